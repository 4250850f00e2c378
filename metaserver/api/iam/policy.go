package iam

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// arn returns the ARN by which the request names an identity of this kind.
func (r *request) arn(k kind) (access.ARN, error) {
	text := r.params[k.param]
	arn, err := access.ParseARN(text)
	if err != nil || arn.Kind != k.inARN {
		return arn, awsquery.Invalid("%s must have the form arn:aws:iam::%s:%s/NAME, not %.256q", k.param, access.AccountOf(r.caller.Owner), k.inARN, text)
	}
	if !arn.IsOf(r.caller.Owner) && (k != policy || arn.Account != access.BuiltinAccount) {
		return arn, notFound("%.256q is not in your account, %s", text, access.AccountOf(r.caller.Owner))
	}
	return arn, nil
}

func (r *request) findPolicy() (*pb.Identity, error) {
	arn, err := r.arn(policy)
	if err != nil {
		return nil, err
	}
	isBuiltIn := arn.Account == access.BuiltinAccount
	if _, found := access.BuiltinPolicy(arn.Name); isBuiltIn && !found {
		return nil, notFound("the policy %.128q is not built in; these are: %s", arn.Name, strings.Join(access.BuiltinPolicies(), ", "))
	}
	one, err := r.get(r.refTo(policy, arn.Name))
	if err == nil && (one.GetBuiltIn() != isBuiltIn || one.GetPath() != arn.Path) {
		return nil, notFound("there is no policy %.256q; %q has the ARN %s", r.params[policy.param], one.GetName(), policy.arnOf(one))
	}
	return one, err
}

func (r *request) countHolders(one *pb.Identity) (int, error) {
	return r.service.Count(r.ctx, &pb.IdentityListRequest{Owner: r.caller.Owner, Using: r.refTo(policy, one.GetName())})
}

// fieldsOfPolicy returns the response fields that only policies have.
func fieldsOfPolicy(one *pb.Identity, holders int) object {
	updated := one.GetCreatedUnixMs()
	for _, v := range one.GetPolicyVersions() {
		updated = max(updated, v.GetCreatedUnixMs())
	}
	return object{
		{"DefaultVersionId", versionID(one.GetDefaultVersion())},
		{"AttachmentCount", holders},
		{"PermissionsBoundaryUsageCount", 0},
		{"IsAttachable", true},
		{"UpdateDate", formatDate(updated)},
	}
}

func createPolicy(r *request) (object, error) {
	one := &pb.Identity{Name: r.params["PolicyName"]}
	identities.SetDocument(one, r.params["PolicyDocument"])
	one, err := r.add(policy, one)
	return policy.describe(one, fieldsOfPolicy(one, 0)...), err
}

func getPolicy(r *request) (object, error) {
	one, err := r.find(policy)
	if err != nil {
		return nil, err
	}
	holders, err := r.countHolders(one)
	return policy.describe(one, fieldsOfPolicy(one, holders)...), err
}

// asksForBoundaries reports whether a listing is only about permissions boundaries, and so is empty.
func (r *request) asksForBoundaries() (bool, error) {
	usage, err := r.choice("PolicyUsageFilter", "PermissionsPolicy", "PermissionsBoundary")
	return usage == "PermissionsBoundary", err
}

func listPolicies(r *request) (object, error) {
	onlyAttached, err := r.flag("OnlyAttached")
	if err != nil {
		return nil, err
	}
	if none, err := r.asksForBoundaries(); none || err != nil {
		return endPage(object{{"Policies", object{}}}, ""), err
	}
	found, next, err := r.readPolicies()
	if err != nil {
		return nil, err
	}
	list := object{}
	for _, one := range found {
		holders, err := r.countHolders(one)
		if err != nil {
			return nil, err
		}
		if holders > 0 || !onlyAttached {
			list = append(list, field{"member", append(policy.summarize(one), fieldsOfPolicy(one, holders)...)})
		}
	}
	return endPage(object{{"Policies", list}}, next), nil
}

// Built-in policies are listed before the tenant's own. These prefixes of a pagination marker say which of the two
// lists it points into.
const inBuiltIn, inOwn = "b", "o"

func (r *request) readPolicies() (found []*pb.Identity, next string, err error) {
	scope, err := r.choice("Scope", "All", "AWS", "Local")
	if err != nil {
		return nil, "", err
	}
	p, err := r.page()
	if err != nil {
		return nil, "", err
	}
	after, isInOwn := strings.CutPrefix(p.after, inOwn)
	if scope != "Local" && !isInOwn {
		all, err := r.getAll(policy, access.BuiltinPolicies())
		found, next = cutPage(p, r.filterByPath(all), func(one *pb.Identity) string { return inBuiltIn + positionOf(one) })
		if err != nil || next != "" || scope == "AWS" {
			return found, next, err
		}
		if after = ""; len(found) == p.size {
			return found, inOwn, nil
		}
	}
	own, next, err := r.readPage(page{after, p.size - len(found)}, &pb.IdentityListRequest{Kind: policy.pb}, r.hasPathPrefix)
	if next != "" {
		next = inOwn + next
	}
	return append(found, own...), next, err
}

func listHoldersOfPolicy(r *request) (object, error) {
	filter, err := r.choice("EntityFilter", "", "User", "Group", "Role", "LocalManagedPolicy", "AWSManagedPolicy")
	if err != nil {
		return nil, err
	}
	none, err := r.asksForBoundaries()
	if err != nil {
		return nil, err
	}
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	attached, err := r.find(policy)
	if err != nil {
		return nil, err
	}
	var found []*pb.Identity
	var next string
	if !none {
		found, next, err = r.readPage(p, &pb.IdentityListRequest{Using: r.refTo(policy, attached.GetName())}, func(one *pb.Identity) bool {
			return r.hasPathPrefix(one) && (filter == "" || strings.EqualFold(filter, identities.KindName(one.GetKind())))
		})
	}
	var result object
	for _, k := range []kind{user, group, role} {
		ofKind := slices.DeleteFunc(slices.Clone(found), func(one *pb.Identity) bool { return one.GetKind() != k.pb })
		result = append(result, field{"Policy" + k.noun + "s", listOf(ofKind, func(one *pb.Identity) object {
			return object{{k.noun + "Name", one.GetName()}, {k.noun + "Id", one.GetId()}}
		})})
	}
	return endPage(result, next), err
}
