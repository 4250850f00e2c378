package keys

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// Holder is the key or the session that a request came with, after it was found valid.
type Holder struct {
	ID string
	// Grants and Policy are those of a key without a user. Policy is nil if the key has none.
	Grants access.Grants
	// Owner is empty for the default owner.
	Owner  string
	Policy *access.Policy
	// Checked is the version of the state in which it was valid.
	Checked protocol.Version
	// Actor has the rights of a user's key or of a session. Grants is then empty, or admin in the console.
	Actor *access.Actor
}

// KeyID returns the id of the key, for which all of its requests count (rpc.NamedKey).
func (h *Holder) KeyID() string { return h.ID }

// Principal returns the holder as policies see it.
func (h *Holder) Principal() access.Principal {
	return access.Principal{Key: h.ID, Owner: cmp.Or(h.Owner, protocol.DefaultOwner), Grants: h.Grants, Policy: h.Policy, Actor: h.Actor}
}

// HolderOf describes a key that was read from the state at the version checked.
func (v *Verbs) HolderOf(k state.ClientKey, checked protocol.Version) *Holder {
	return &Holder{ID: k.ID, Grants: state.GrantsFromPB(k.Grants), Owner: k.Owner, Policy: v.policies.parse(k.Policy), Checked: checked}
}
