package keys

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Holder is the authenticated access key or STS session of a request.
type Holder struct {
	ID string
	// Grants and Policy are those of a key without a user. Policy is nil if the key has none.
	Grants access.Grants
	// Owner is empty for the default owner.
	Owner  string
	Policy *access.Policy
	// Bindings are those of a key without a user, also in its sessions.
	Bindings *access.Bindings
	// Checked is the metadata version at which the credentials were verified.
	Checked protocol.Version
	// Actor holds the permissions of a user's access key or of an STS session. If it is set, Grants is empty, except
	// that a console session may have the grant "admin".
	Actor *access.Actor
	// Session is the STS session, or nil for a long-term access key.
	Session *Session

	// provider is the id of the provider at which the user signs in, if any.
	provider string
}

// KeyID returns the id to which the holder's requests are accounted (rpc.NamedKey). A client can create any number of
// STS sessions, so these are accounted to their parent access key, or else to their role or user.
func (h *Holder) KeyID() string {
	if h.Actor != nil {
		return cmp.Or(h.Actor.Key, h.Actor.ID)
	}
	return h.ID
}

// Principal returns the holder as policies see it.
func (h *Holder) Principal() access.Principal {
	return access.Principal{
		Key: h.ID, Owner: cmp.Or(h.Owner, protocol.DefaultOwner), Grants: h.Grants, Policy: h.Policy, Bindings: h.Bindings, Actor: h.Actor,
	}
}

// Describe returns the user or the session as commands and logs name it. It is nil for a key without a user.
func (h *Holder) Describe() *pb.Actor {
	if h == nil || h.Actor == nil {
		return nil
	}
	a := &pb.Actor{Parent: "key/" + h.Actor.Key, Owner: cmp.Or(h.Owner, protocol.DefaultOwner), Key: h.Actor.Key}
	switch {
	case h.Actor.Role != "":
		a.Parent = nameIdentity(identities.Role, h.Actor.Role)
	case h.Actor.User != "":
		a.Parent = nameIdentity(identities.User, h.Actor.User)
	}
	ids := []string{h.Actor.ID, h.provider}
	if s := h.Session; s != nil {
		a.Session, a.Subject, a.Issued = s.Name, s.Subject, state.VersionToPB(s.Issued)
		ids = append(ids, s.Parents...)
		for _, limit := range s.Limits {
			ids = append(ids, limit.Attached...)
		}
	}
	for _, id := range ids {
		if _, isBuiltin := access.BuiltinPolicy(id); id != "" && !isBuiltin && !slices.Contains(a.Ids, id) {
			a.Ids = append(a.Ids, id)
		}
	}
	return a
}

// HolderOf describes a key that was read from the state at the version checked. A user's key gets no permissions here,
// because its own grants and policy only restrict the user's.
func (v *Verbs) HolderOf(k state.ClientKey, checked protocol.Version) *Holder {
	if k.UserId != "" {
		return &Holder{ID: k.ID, Owner: k.Owner, Checked: checked, Actor: &access.Actor{Key: k.ID, Limits: []access.Rights{{Of: "key/" + k.ID}}}}
	}
	return &Holder{
		ID: k.ID, Grants: state.GrantsFromPB(k.Grants), Owner: k.Owner, Policy: v.policies.parse(k.Policy), Checked: checked,
		Bindings: state.BindingsFromPB(k.Bindings),
	}
}
