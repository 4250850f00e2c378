package iam

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Service manages identities and the keys of users. Each method authorizes the caller of its context.
type Service interface {
	Put(context.Context, *pb.IdentityPutRequest) (*pb.IdentityPutAnswer, error)
	Get(context.Context, *pb.IdentityGetRequest) (*pb.IdentityGetAnswer, error)
	List(context.Context, *pb.IdentityListRequest) (*pb.IdentityListAnswer, error)
	// Count returns how many identities List has on all its pages.
	Count(context.Context, *pb.IdentityListRequest) (int, error)
	// Update calls edit again if the identity has changed meanwhile.
	Update(ctx context.Context, ref *pb.IdentityRef, edit func(*pb.Identity) error) (*pb.Identity, error)
	Delete(context.Context, *pb.IdentityDeleteRequest) (*pb.IdentityDeleteAnswer, error)

	CreateKey(context.Context, *pb.KeyCreateRequest) (*pb.KeyCreateAnswer, error)
	ListKeys(context.Context, *pb.KeyListRequest) (*pb.KeyListAnswer, error)
	SetKey(context.Context, *pb.KeySetRequest) (*pb.KeySetAnswer, error)
	RevokeKey(context.Context, *pb.KeyRevokeRequest) (*pb.KeyRevokeAnswer, error)
}

// Caller is the authenticated signer of a request, who may manage the identities of the tenant Owner.
type Caller struct {
	Owner string
	// User is the caller's IAM user name, if any. IsRole is set if the caller has assumed a role.
	User   string
	IsRole bool
}

// request is one call of an action.
type request struct {
	ctx     context.Context
	service Service
	caller  Caller
	params  awsquery.Params
}

// HasAction reports whether Serve knows the action.
func HasAction(name string) bool {
	_, found := actions[name]
	return found
}

// Serve runs an action. Its result and its errors are those of an [awsquery.Handler].
func Serve(ctx context.Context, service Service, caller Caller, name string, params awsquery.Params) (any, error) {
	a, found := actions[name]
	if !found {
		return nil, refuseAction(name)
	}
	if err := a.checkParams(name, params); err != nil {
		return nil, err
	}
	result, err := a.serve(&request{ctx, service, caller, params})
	if err != nil || result == nil {
		return nil, translateError(err)
	}
	return result, nil
}

const noBoundaries = "permissions boundaries are not supported; attach a policy with a Deny instead"

func refuseAction(name string) error {
	why := "Ashlar serves IAM's actions on users, groups, roles, access keys, policies and OIDC providers; docs/reference/iam.md lists them"
	switch {
	case strings.HasSuffix(name, "PermissionsBoundary"):
		why = noBoundaries
	case strings.Contains(name, "LoginProfile"), strings.Contains(name, "Password"), strings.Contains(name, "MFA"), strings.Contains(name, "SAML"):
		why = "Ashlar keeps no passwords; let people sign in at an OIDC provider"
	case strings.HasPrefix(name, "Simulate"):
		why = "use `ashlar key can` to see what a user or a role may do"
	}
	return awsquery.Errorf(http.StatusBadRequest, "InvalidAction", "the action %.64q is not supported: %s", name, why)
}

// listParams are the request parameters whose values are lists.
var listParams = []string{"Tags", "TagKeys", "ClientIDList", "ThumbprintList"}

func (a action) checkParams(name string, params awsquery.Params) error {
	required := strings.Fields(a.required)
	known := slices.Concat(required, strings.Fields(a.optional), []string{"Action", "Version"})
	for _, param := range slices.Sorted(maps.Keys(params)) {
		if list, _, isMember := strings.Cut(param, ".member."); isMember && slices.Contains(listParams, list) {
			param = list
		} else if slices.Contains(listParams, param) && params[param] != "" {
			return awsquery.Invalid("%s must be a list; send its first member as %[1]s.member.1", param)
		}
		switch {
		case slices.Contains(known, param), strings.HasPrefix(param, "X-Amz-"): // the signature of a presigned URL
		case param == "PermissionsBoundary":
			return awsquery.Invalid(noBoundaries)
		default:
			return awsquery.Invalid("the parameter %.64q of %s is not supported; leave it out", param, name)
		}
	}
	for _, param := range required {
		// Clients send an empty list as the bare name.
		if _, sent := params[param]; slices.Contains(listParams, param) && (sent || len(params.Members(param)) > 0) {
			continue
		}
		if err := params.Require(param); err != nil {
			return err
		}
	}
	return nil
}

// translateError gives IAM's own codes to the errors that package awsquery does not know.
func translateError(err error) error {
	switch protocol.KindOf(err) {
	case protocol.PreconditionFailed:
		return alreadyExists("%s", protocol.AsError(err).Detail)
	case protocol.Conflict:
		return deleteConflict("%s", protocol.AsError(err).Detail)
	}
	return err
}

func alreadyExists(format string, args ...any) error {
	return awsquery.Errorf(http.StatusConflict, "EntityAlreadyExists", format, args...)
}

func deleteConflict(format string, args ...any) error {
	return awsquery.Errorf(http.StatusConflict, "DeleteConflict", format, args...)
}

func unmodifiable(format string, args ...any) error {
	return awsquery.Errorf(http.StatusBadRequest, "UnmodifiableEntity", format, args...)
}

func notFound(format string, args ...any) error {
	return protocol.Errorf(protocol.NotFound, format, args...)
}

// choice returns a parameter that has one of these values. The first is the default.
func (r *request) choice(name string, values ...string) (string, error) {
	value, sent := r.params[name]
	if !sent {
		return values[0], nil
	}
	if !slices.Contains(values, value) {
		return "", awsquery.Invalid("%s must be one of %s, not %.64q", name, strings.Join(values, ", "), value)
	}
	return value, nil
}

// flag returns a parameter that is false by default.
func (r *request) flag(name string) (bool, error) {
	value, err := r.choice(name, "false", "true")
	return value == "true", err
}
