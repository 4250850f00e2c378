package iam

import (
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func getGroup(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(group)
	if err != nil {
		return nil, err
	}
	members, next, err := r.readPage(p, &pb.IdentityListRequest{Kind: user.pb, Using: identities.Ref(one)}, func(*pb.Identity) bool { return true })
	return endPage(append(group.describe(one), field{"Users", listOf(members, user.summarize)}), next), err
}

func listGroupsForUser(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(user)
	if err != nil {
		return nil, err
	}
	names, next := cutPage(p, slices.Concat(one.GetGroups(), one.GetAccount().GetMirroredGroups()), byName)
	groups, err := r.getAll(group, names)
	return endPage(object{{"Groups", listOf(groups, group.summarize)}}, next), err
}

func addUserToGroup(r *request) (object, error) { return r.changeMembership(addOnce) }

// removeUserFromGroup succeeds for a user who is no member, as in AWS.
func removeUserFromGroup(r *request) (object, error) { return r.changeMembership(without) }

func (r *request) changeMembership(edit func(groups []string, name string) []string) (object, error) {
	g, err := r.find(group)
	if err != nil {
		return nil, err
	}
	if g.GetMirror() != nil {
		return nil, unmodifiable("the group %q mirrors a group of the provider %q; change its members there", g.GetName(), g.GetMirror().GetProvider())
	}
	return r.change(user, func(one *pb.Identity) error {
		// Look the group up by id, in case it has just been renamed.
		name := g.GetName()
		if i := slices.Index(one.GetGroupIds(), g.GetId()); i >= 0 {
			name = one.GetGroups()[i]
		}
		one.Groups = edit(one.GetGroups(), name)
		return nil
	})
}

func addOnce(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

func without(list []string, item string) []string {
	return slices.DeleteFunc(list, func(other string) bool { return other == item })
}
