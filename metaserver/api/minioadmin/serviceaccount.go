package minioadmin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// serviceAccountBody is the request body for a MinIO service account. In Ashlar, a service account is any access key of
// a user except the one named after the user.

type serviceAccountBody struct {
	TargetUser, AccessKey, SecretKey, Status string
	// Ashlar's access keys have a name but no description. Older MinIO clients send the description as Comment.
	Name, Description, Comment string
	Policy                     json.RawMessage
	Expiration                 time.Time
}

// toImport converts b to an access key import request, leaving the user unset. It generates a random id and secret if
// the client supplied none.
func (b *serviceAccountBody) toImport(now time.Time) (*pb.KeyImportRequest, error) {
	inactive, err := parseStatus(b.Status)
	if err != nil {
		return nil, err
	}
	q := &pb.KeyImportRequest{
		Id:     cmp.Or(b.AccessKey, fmt.Sprintf("%X", securerandom.Bytes(10))),
		Secret: cmp.Or(b.SecretKey, fmt.Sprintf("%x", securerandom.Bytes(20))),
		Name:   b.Name, Inactive: &inactive, Policy: new(""),
	}
	if text := cmp.Or(b.Description, b.Comment); len(text) <= protocol.MaxKeyNameLength && protocol.CheckPlainText("", text) == nil {
		q.Name = cmp.Or(q.Name, text)
	}
	if !b.Expiration.IsZero() && b.Expiration.Unix() != 0 { // The year 1970 also means never.
		left := b.Expiration.Sub(now).Milliseconds()
		if left <= 0 || left > protocol.MaxKeyKeepMs {
			return nil, invalid("the expiration %s must be within the next ten years", b.Expiration.Format(time.RFC3339))
		}
		q.KeepMs = uint64(left)
	}
	if !miniopolicy.IsEmpty(b.Policy) {
		t, err := checkTranslation(miniopolicy.TranslateLimit(b.Policy, "", false))
		if err != nil {
			return nil, err
		}
		q.Policy = &t.Text
	}
	return q, nil
}

// chooseParent returns the user whose service accounts a request means. An operator's key has no user, and acts as MinIO's root.
func (r *request) chooseParent(named string) (string, error) {
	switch {
	case r.Caller.IsOperator() && (named == "" || named == r.Caller.Key):
		return miniopolicy.RootUser, nil
	case named != "":
		return named, nil
	case r.Caller.Actor != nil && r.Caller.Actor.User != "":
		return r.Caller.Actor.User, nil
	}
	return "", invalid("the request must name a user, because %s has none", r.Caller.Name())
}

func addServiceAccount(r *request) (any, error) {
	var body serviceAccountBody
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	q, err := body.toImport(r.now())
	if err != nil {
		return nil, err
	}
	if q.User, err = r.chooseParent(body.TargetUser); err != nil {
		return nil, err
	}
	if q.Id == q.User {
		return nil, invalid("the access key %.128q must differ from the name of its user", q.Id)
	}
	exists, err := r.checkImport(q.User, q.Id, q.Secret)
	switch {
	case err != nil:
	case q.User == miniopolicy.RootUser:
		_, err = r.findOrCreate(&pb.Identity{Kind: identities.User, Name: q.User, Attached: []string{readWrite}})
	default:
		_, err = r.find(identities.User, q.User)
	}
	if err != nil {
		return nil, err
	}
	// Replace allows reusing the id of a removed service account. Without Replace, an existing key must match the
	// request.
	q.Owner, q.Replace = &r.Caller.Owner, !exists
	ans, err := r.service.ImportKey(r.ctx, q)
	if ans.GetKey().GetEnded() {
		return nil, conflict("the service account %q exists and has expired; remove it first", q.Id)
	}
	return encrypted{"credentials": object{"accessKey": q.Id, "secretKey": q.Secret, "expiration": date(ans.GetKey().GetEndsUnixMs())}}, err
}

func (r *request) findServiceAccount() (*pb.KeyInfo, error) {
	id := r.Params["accessKey"]
	k, err := r.lookUpKey(id)
	if err == nil && (k.GetUser() == "" || k.User == id || !r.isOfOwner(k)) {
		return nil, awsquery.Errorf(http.StatusNotFound, "XMinioInvalidIAMCredentials", "the service account %.128q does not exist", id)
	}
	return k, err
}

func describeServiceAccount(k *pb.KeyInfo) object {
	o := object{"accessKey": k.Id, "parentUser": k.User, "name": k.Name, "accountStatus": "on", "impliedPolicy": k.Policy == ""}
	if k.Inactive || k.Paused || k.Ended {
		o["accountStatus"] = "off"
	}
	o["expiration"] = date(k.EndsUnixMs) // mc crashes on a listing without it.
	return o
}

func showServiceAccount(r *request) (any, error) {
	k, err := r.findServiceAccount()
	if err != nil {
		return nil, err
	}
	o := describeServiceAccount(k)
	if k.EndsUnixMs == 0 {
		delete(o, "expiration")
	}
	o["policy"] = cmp.Or(k.Policy, "{}")
	return encrypted(o), nil
}

func listServiceAccounts(r *request) (any, error) {
	user, err := r.chooseParent(r.Params["user"])
	if err == nil && user != miniopolicy.RootUser {
		_, err = r.find(identities.User, user)
	}
	if err != nil {
		return nil, err
	}
	accounts := []object{} // at most protocol.MaxKeysOfUser
	for q := (&pb.KeyListRequest{Owner: r.Caller.Owner, User: user}); ; {
		page, err := r.service.ListKeys(r.ctx, q)
		if err != nil && protocol.KindOf(err) != protocol.NotFound { // Root has no user before its first account.
			return nil, err
		}
		for _, k := range page.GetKeys() {
			if q.After = k.Id; k.Id != user {
				accounts = append(accounts, describeServiceAccount(k))
			}
		}
		if !page.GetMore() {
			return encrypted{"accounts": accounts}, nil
		}
	}
}

// updateServiceAccount enables or disables a service account.
func updateServiceAccount(r *request) (any, error) {
	var body object
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	status, _ := body["newStatus"].(string)
	if status == "" || len(body) > 1 {
		return nil, awsquery.Errorf(http.StatusNotImplemented, "NotImplemented",
			"this is Ashlar, where this call only enables or disables a service account; remove the account and add it again, or use `ashlar key import --replace`")
	}
	inactive, err := parseStatus(status)
	if err != nil {
		return nil, err
	}
	k, err := r.findServiceAccount()
	if err == nil {
		_, err = r.service.SetKey(r.ctx, &pb.KeySetRequest{Id: k.Id, Inactive: inactive})
	}
	return nil, err
}

func removeServiceAccount(r *request) (any, error) {
	k, err := r.findServiceAccount()
	if err == nil {
		_, err = r.service.RevokeKey(r.ctx, &pb.KeyRevokeRequest{Id: k.Id})
	}
	return nil, err
}
