package iam

import (
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// getUser implements GetUser. A caller whose access key belongs to no user is described as the account root, which is
// how clients learn the account number.
func getUser(r *request) (object, error) {
	if _, named := r.params[user.param]; !named && r.caller.User == "" && !r.caller.IsRole {
		account := access.AccountOf(r.caller.Owner)
		return object{{"User", object{{"UserId", account}, {"Arn", "arn:aws:iam::" + account + ":root"}, {"CreateDate", formatDate(0)}}}}, nil
	}
	one, err := r.findUserOrCaller()
	return user.describe(one), err
}

// findUserOrCaller serves the actions whose UserName is optional.
func (r *request) findUserOrCaller() (*pb.Identity, error) {
	if _, named := r.params[user.param]; named {
		return r.find(user)
	}
	if r.caller.User == "" {
		return nil, awsquery.Invalid("give a UserName, because these credentials belong to no user; `ashlar key` manages keys without a user")
	}
	return r.get(r.refTo(user, r.caller.User))
}

// getSummary reports the quota that all kinds of identities share as the quota of each kind.
func getSummary(r *request) (object, error) {
	var entries object
	add := func(key string, value int) {
		entries = append(entries, field{"entry", object{{"key", key}, {"value", value}}})
	}
	for _, counted := range []struct {
		key  string
		kind kind
	}{{"Users", user}, {"Groups", group}, {"Roles", role}, {"Policies", policy}, {"Providers", provider}} {
		count, err := r.service.Count(r.ctx, &pb.IdentityListRequest{Kind: counted.kind.pb, Owner: r.caller.Owner})
		if err != nil {
			return nil, err
		}
		if add(counted.key, count); counted.kind != provider {
			add(counted.key+"Quota", protocol.MaxIdentitiesOfOwner)
		}
	}
	for _, k := range []kind{user, group, role} {
		add("AttachedPoliciesPer"+k.noun+"Quota", protocol.MaxAttachedPolicies)
	}
	add("AccessKeysPerUserQuota", protocol.MaxKeysOfUser)
	add("GroupsPerUserQuota", protocol.MaxGroupsOfUser)
	add("VersionsPerPolicyQuota", protocol.MaxPolicyVersions)
	return object{{"SummaryMap", entries}}, nil
}

// listNothing returns an action with an empty list, which still refuses a user or role that does not exist.
func listNothing(name string) func(*request) (object, error) {
	return func(r *request) (object, error) {
		for _, k := range []kind{user, role} {
			if _, named := r.params[k.param]; named {
				if _, err := r.find(k); err != nil {
					return nil, err
				}
			}
		}
		return endPage(object{{name, object{}}}, ""), nil
	}
}

func findNoPassword(*request) (object, error) {
	return nil, notFound("no user has a login profile, because Ashlar keeps no passwords")
}
