package minioadmin

import (
	"slices"

	"github.com/ashlar/ashlar/internal/minio/miniopolicy"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// restrict gives a MinIO user the restricting inline policies that an import from MinIO would derive from the user's
// current policies.
func (r *request) restrict(x *pb.Identity) error {
	if x.Kind != identities.User || !miniopolicy.IsMark(x.Description) {
		return nil
	}
	names := slices.Clone(x.Attached)
	for _, name := range x.Groups {
		group, err := r.lookUp(identities.Group, name)
		if err != nil {
			return err
		}
		names = append(names, group.GetAttached()...)
	}
	slices.Sort(names)
	var policies []*miniopolicy.Translation
	for _, name := range slices.Compact(names) {
		policy, err := r.lookUp(identities.Policy, name)
		if err != nil {
			return err
		}
		// A policy that the translation cannot read was not written for MinIO, and needs no restriction.
		if t, err := miniopolicy.Inspect(identities.Document(policy)); err == nil {
			policies = append(policies, t)
		}
	}
	others := slices.DeleteFunc(slices.Clone(x.InlinePolicies), miniopolicy.IsRestriction)
	x.InlinePolicies = append(others, miniopolicy.Restrictions(policies, false)...)
	return nil
}

// restrictUsersOf updates the restrictions of all users who have rights from a policy or group.
func (r *request) restrictUsersOf(source *pb.Identity) error {
	return r.each(&pb.IdentityListRequest{Using: identities.Ref(source)}, func(x *pb.Identity) error {
		if x.Kind == identities.Group {
			return r.restrictUsersOf(x)
		}
		return r.updateRestrictions(x)
	})
}

// updateRestrictions stores the restrictions of x, if they have changed.
func (r *request) updateRestrictions(x *pb.Identity) error {
	had := x.InlinePolicies
	isSame := func(a, b *pb.InlinePolicy) bool { return a.Name == b.Name && a.Document == b.Document }
	if err := r.restrict(x); err != nil || slices.EqualFunc(had, x.InlinePolicies, isSame) {
		return err
	}
	_, err := r.service.Update(r.ctx, identities.Ref(x), r.restrict)
	if protocol.KindOf(err) == protocol.NotFound { // The user was deleted meanwhile.
		return nil
	}
	return err
}
