package minioadmin

import (
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MinIO refuses every request of a disabled group's members. In Ashlar such a group only stops allowing, so it also gets
// this inline policy.
const (
	disabledPolicy   = "minio-disabled"
	disabledDocument = `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}]}`
)

func isDisabledPolicy(p *pb.InlinePolicy) bool { return p.Name == disabledPolicy }

type membersBody struct {
	Group, GroupStatus string
	Members            []string
	IsRemove           bool
}

// updateGroup adds members to a group, which it creates, or removes them. A removal without members deletes the group.
func updateGroup(r *request) (any, error) {
	var body membersBody
	if err := parseJSON(r.Body, &body); err != nil {
		return nil, err
	}
	if disabled, err := parseStatus(body.GroupStatus); disabled || err != nil {
		return nil, invalid("a change of members cannot set the status %.64q; use `mc admin group disable`", body.GroupStatus)
	}
	var users []*pb.IdentityRef
	for _, name := range slices.Compact(slices.Sorted(slices.Values(body.Members))) {
		user, err := r.find(identities.User, name)
		if err != nil {
			return nil, err
		}
		users = append(users, identities.Ref(user))
	}
	if !body.IsRemove {
		return nil, r.addMembers(body.Group, users)
	}
	group, err := r.find(identities.Group, body.Group)
	if err != nil {
		return nil, err
	}
	if len(users) == 0 {
		return nil, r.removeGroup(group)
	}
	return nil, r.editMemberships(group, users, without)
}

func (r *request) addMembers(name string, users []*pb.IdentityRef) error {
	group, err := r.findOrCreate(&pb.Identity{Kind: identities.Group, Name: name})
	if err == nil && group.Disabled && miniopolicy.IsMark(group.Description) { // An imported group does not have disabledPolicy yet.
		err = r.setGroupDisabled(group, true)
	}
	if err != nil {
		return err
	}
	return r.editMemberships(group, users, with)
}

func (r *request) editMemberships(group *pb.Identity, users []*pb.IdentityRef, edit func(had, named []string) []string) error {
	if group.Mirror != nil {
		return conflict("the members of the group %q come from an OIDC provider; change them there", group.Name)
	}
	for _, ref := range users {
		user, err := r.service.Update(r.ctx, ref, func(x *pb.Identity) error {
			x.Groups = edit(x.Groups, []string{group.Name})
			return r.restrict(x)
		})
		if err == nil { // A concurrent change of the group's policies may have missed the new member.
			err = r.updateRestrictions(user)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *request) removeGroup(group *pb.Identity) error {
	members, err := r.listNames(identities.User, identities.Ref(group))
	if err != nil {
		return err
	}
	if len(members) > 0 {
		return awsquery.Errorf(http.StatusBadRequest, "XMinioAdminGroupNotEmpty",
			"the group %q is not empty; first remove its members, such as %q", group.Name, members[0])
	}
	return r.remove(identities.Group, group.Name)
}

func setGroupStatus(r *request) (any, error) {
	disabled, err := parseStatus(r.Params["status"])
	if err != nil {
		return nil, err
	}
	group, err := r.find(identities.Group, r.Params["group"])
	if err != nil {
		return nil, err
	}
	return nil, r.setGroupDisabled(group, disabled)
}

func (r *request) setGroupDisabled(group *pb.Identity, disabled bool) error {
	_, err := r.service.Update(r.ctx, identities.Ref(group), func(x *pb.Identity) error {
		x.Disabled = disabled
		x.InlinePolicies = slices.DeleteFunc(x.InlinePolicies, isDisabledPolicy)
		if disabled {
			x.InlinePolicies = append(x.InlinePolicies, &pb.InlinePolicy{Name: disabledPolicy, Document: disabledDocument})
		}
		return nil
	})
	return err
}

func listGroups(r *request) (any, error) { return r.listNames(identities.Group, nil) }

// showGroup is also called by mc for each group of a user that it shows.
func showGroup(r *request) (any, error) {
	group, err := r.find(identities.Group, r.Params["group"])
	if err != nil {
		return nil, err
	}
	members, err := r.listNames(identities.User, identities.Ref(group))
	return object{
		"name": group.Name, "status": statusOf(group), "members": members,
		"policy": strings.Join(group.Attached, ","), "updatedAt": date(group.ChangedUnixMs),
	}, err
}

// listNames returns the names of all identities of a kind, or of those that refer to using.
func (r *request) listNames(kind pb.IdentityKind, using *pb.IdentityRef) ([]string, error) {
	names := []string{} // protocol.MaxIdentitiesOfOwner names fit into a response.
	err := r.each(&pb.IdentityListRequest{Kind: kind, Using: using}, func(x *pb.Identity) error {
		names = append(names, x.Name)
		return nil
	})
	return names, err
}
