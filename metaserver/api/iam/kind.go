package iam

import (
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// kind holds IAM's names for one kind of identity. Its methods are the actions that several kinds share.
type kind struct {
	pb pb.IdentityKind
	// noun is the kind's name in actions and fields, such as "User". inARN is its name in ARNs.
	noun, inARN string
	// param is the request parameter that names an identity of this kind, such as UserName.
	param string
}

var (
	user     = kind{identities.User, "User", access.KindUser, "UserName"}
	group    = kind{identities.Group, "Group", access.KindGroup, "GroupName"}
	role     = kind{identities.Role, "Role", access.KindRole, "RoleName"}
	policy   = kind{identities.Policy, "Policy", access.KindPolicy, "PolicyArn"}
	provider = kind{identities.Provider, "OpenIDConnectProvider", access.KindProvider, "OpenIDConnectProviderArn"}
)

func (k kind) arnOf(one *pb.Identity) string {
	arn := access.NewARN(one.GetOwner(), k.inARN, one.GetPath(), one.GetName())
	switch {
	case one.GetBuiltIn():
		arn.Account = access.BuiltinAccount
	case k == provider:
		arn = access.NewARN(one.GetOwner(), k.inARN, "", access.IssuerName(one.GetProvider().GetIssuer()))
	}
	return arn.String()
}

// summarize returns the fields of an identity that appear in listings.
func (k kind) summarize(one *pb.Identity) object {
	o := object{
		{"Path", one.GetPath()},
		{k.noun + "Name", one.GetName()},
		{k.noun + "Id", one.GetId()},
		{"Arn", k.arnOf(one)},
		{"CreateDate", formatDate(one.GetCreatedUnixMs())},
	}
	if k == role {
		o = append(o, field{"AssumeRolePolicyDocument", escapeDocument(one.GetTrustPolicy())}, field{"MaxSessionDuration", one.GetMaxSessionSeconds()})
	}
	if (k == role || k == policy) && one.GetDescription() != "" {
		o = append(o, field{"Description", one.GetDescription()})
	}
	return o
}

// describe returns the result of an action that creates or gets an identity.
func (k kind) describe(one *pb.Identity, more ...field) object {
	o := append(k.summarize(one), more...)
	if k != group && len(one.GetTags()) > 0 {
		o = append(o, field{"Tags", listOf(one.GetTags(), describeTag)})
	}
	return object{{k.noun, o}}
}

func (r *request) refTo(k kind, name string) *pb.IdentityRef {
	return &pb.IdentityRef{Kind: k.pb, Owner: r.caller.Owner, Name: name}
}

func (r *request) get(ref *pb.IdentityRef) (*pb.Identity, error) {
	ans, err := r.service.Get(r.ctx, &pb.IdentityGetRequest{Identity: ref})
	return ans.GetIdentity(), err
}

// getAll returns the identities with the given names, skipping those that were deleted since the names were read.
func (r *request) getAll(k kind, names []string) (found []*pb.Identity, err error) {
	for _, name := range names {
		switch one, err := r.get(r.refTo(k, name)); {
		case err == nil:
			found = append(found, one)
		case protocol.KindOf(err) != protocol.NotFound:
			return nil, err
		}
	}
	return found, nil
}

// find returns the identity that the request names.
func (r *request) find(k kind) (*pb.Identity, error) {
	switch k {
	case policy:
		return r.findPolicy()
	case provider:
		return r.findProvider()
	}
	return r.get(r.refTo(k, r.params[k.param]))
}

// refToChange returns the identity that the request names, if it can be changed.
func (r *request) refToChange(k kind) (*pb.IdentityRef, error) {
	if k != policy && k != provider {
		return r.refTo(k, r.params[k.param]), nil
	}
	one, err := r.find(k)
	if err != nil {
		return nil, err
	}
	if one.GetBuiltIn() {
		return nil, unmodifiable("the policy %q is built in; create a policy of your own instead", one.GetName())
	}
	return identities.Ref(one), nil
}

// update edits the identity that the request names.
func (r *request) update(k kind, edit func(*pb.Identity) error) (*pb.Identity, error) {
	ref, err := r.refToChange(k)
	if err != nil {
		return nil, err
	}
	return r.service.Update(r.ctx, ref, edit)
}

// change is update for an action without a result.
func (r *request) change(k kind, edit func(*pb.Identity) error) (object, error) {
	_, err := r.update(k, edit)
	return nil, err
}

// add creates an identity, with the request's path, description and tags.
func (r *request) add(k kind, one *pb.Identity) (*pb.Identity, error) {
	tags, err := r.tags(k)
	if err != nil {
		return nil, err
	}
	one.Kind, one.Owner, one.Path, one.Description, one.Tags = k.pb, r.caller.Owner, r.params["Path"], r.params["Description"], tags
	ans, err := r.service.Put(r.ctx, &pb.IdentityPutRequest{Identity: one})
	if err == nil && !ans.GetChanged() {
		err = alreadyExists("the %s %q exists already", identities.KindName(k.pb), one.GetName())
	}
	return ans.GetIdentity(), err
}

func (k kind) create(r *request) (object, error) {
	one, err := r.add(k, &pb.Identity{Name: r.params[k.param]})
	return k.describe(one), err
}

func (k kind) get(r *request) (object, error) {
	one, err := r.find(k)
	return k.describe(one), err
}

func (k kind) list(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	found, next, err := r.readPage(p, &pb.IdentityListRequest{Kind: k.pb}, r.hasPathPrefix)
	return endPage(object{{k.noun + "s", listOf(found, k.summarize)}}, next), err
}

func (k kind) rename(r *request) (object, error) {
	return r.change(k, func(one *pb.Identity) error {
		if name, sent := r.params["New"+k.param]; sent {
			one.Name = name
		}
		if path, sent := r.params["NewPath"]; sent {
			one.Path = path
		}
		return nil
	})
}

func (k kind) delete(r *request) (object, error) {
	ref, err := r.refToChange(k)
	if err == nil {
		_, err = r.service.Delete(r.ctx, &pb.IdentityDeleteRequest{Identity: ref, OnlyIfEmpty: true})
	}
	return nil, err
}
