package minioadmin

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxListSize bounds a listing, in bytes. MinIO's listings have no pages.
const maxListSize = protocol.MaxMetaAnswer * 3 / 4

// minSecretLength is the same as in MinIO.
const minSecretLength = 8

var missingCodes = map[pb.IdentityKind]string{
	identities.User:   "XMinioAdminNoSuchUser",
	identities.Group:  "XMinioAdminNoSuchGroup",
	identities.Policy: "XMinioAdminNoSuchPolicy",
}

// lookUp returns the named identity, or nil if it does not exist. MinIO's names are case-sensitive, so "App" must never
// match "app".
func (r *request) lookUp(kind pb.IdentityKind, name string) (*pb.Identity, error) {
	ans, err := r.service.Get(r.ctx, &pb.IdentityGetRequest{Identity: &pb.IdentityRef{Kind: kind, Owner: r.Caller.Owner, Name: name}})
	if protocol.KindOf(err) == protocol.NotFound || err == nil && ans.Identity.Name != name {
		return nil, nil
	}
	return ans.GetIdentity(), err
}

func (r *request) find(kind pb.IdentityKind, name string) (*pb.Identity, error) {
	x, err := r.lookUp(kind, name)
	if x == nil && err == nil {
		err = awsquery.Errorf(http.StatusNotFound, missingCodes[kind], "the %s %.128q does not exist", identities.KindName(kind), name)
	}
	return x, err
}

// findOrCreate returns the identity with the name of x, and creates x if there is none.
func (r *request) findOrCreate(x *pb.Identity) (*pb.Identity, error) {
	if found, err := r.lookUp(x.Kind, x.Name); found != nil || err != nil {
		return found, err
	}
	x.Owner, x.Description = r.Caller.Owner, miniopolicy.Administered
	if err := r.restrict(x); err != nil {
		return nil, err
	}
	ans, err := r.service.Put(r.ctx, &pb.IdentityPutRequest{Identity: x})
	if protocol.KindOf(err) != protocol.PreconditionFailed {
		return ans.GetIdentity(), err
	}
	if found, err := r.lookUp(x.Kind, x.Name); found != nil || err != nil { // A concurrent call has created it.
		return found, err
	}
	return nil, conflict("the name of the %s differs from an existing name only in case; choose another name", identities.Title(x))
}

func (r *request) remove(kind pb.IdentityKind, name string) error {
	x, err := r.find(kind, name)
	if err == nil {
		_, err = r.service.Delete(r.ctx, &pb.IdentityDeleteRequest{Identity: identities.Ref(x)})
	}
	return err
}

// each visits the identities on all pages of a listing.
func (r *request) each(q *pb.IdentityListRequest, visit func(*pb.Identity) error) error {
	for q.Owner = r.Caller.Owner; ; {
		page, err := r.service.List(r.ctx, q)
		if err != nil {
			return err
		}
		for _, x := range page.Identities {
			if err := visit(x); err != nil {
				return err
			}
		}
		if q.After = page.Next; len(q.After) == 0 {
			return nil
		}
	}
}

// list describes all identities of a kind, by name.
func (r *request) list(kind pb.IdentityKind, describe func(*pb.Identity) any) (object, error) {
	all, size := object{}, 0
	return all, r.each(&pb.IdentityListRequest{Kind: kind}, func(x *pb.Identity) error {
		text, err := json.Marshal(describe(x))
		if size += len(x.Name) + len(text); size > maxListSize {
			return protocol.Errorf(protocol.LimitExceeded, "the listing exceeds %d bytes; use `ashlar %s list`",
				maxListSize, identities.KindName(kind))
		}
		all[x.Name] = json.RawMessage(text)
		return err
	})
}

// lookUpKey returns nil if the key does not exist, or the caller may not see it.
func (r *request) lookUpKey(id string) (*pb.KeyInfo, error) {
	ans, err := r.service.ListKeys(r.ctx, &pb.KeyListRequest{Id: id})
	if protocol.KindOf(err) == protocol.NotFound {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return ans.Keys[0], nil
}

func (r *request) isOfOwner(k *pb.KeyInfo) bool {
	return cmp.Or(k.Owner, protocol.DefaultOwner) == r.Caller.Owner
}

// checkImport validates an access key with a caller-chosen id and secret before anything is changed. exists is true if
// the user already has the key.
func (r *request) checkImport(user, id, secret string) (exists bool, err error) {
	if !r.Caller.IsOperator() {
		return false, protocol.RefusedGrant.Errorf("choosing an access key requires the grant admin, because all owners share the key ids; use a key from `ashlar key create --allow admin`, or `ashlar user create` and `ashlar key create --user`")
	}
	if len(secret) < minSecretLength {
		return false, invalid("the secret key must have at least %d characters", minSecretLength)
	}
	if _, err := access.NewKey(id, secret); err != nil {
		return false, err
	}
	k, err := r.lookUpKey(id)
	if k != nil && (k.User != user || !r.isOfOwner(k)) {
		err = conflict("the access key %q exists, and does not belong to the user %q; choose another one", id, user)
	}
	return k != nil, err
}
