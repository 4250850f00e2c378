package client

import (
	"cmp"
	"strings"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// SenderName is a key, a user, a role, or a sender without a key. UndoPrefix accepts its ID and its Name.
type SenderName struct {
	ID string `json:"id,omitempty"`
	// Name is a key's name, user/NAME, role/NAME, certificate/NAME, local-key/NAME, anonymous or lifecycle. Only operators
	// get the Name and the Owner of another owner's sender.
	Name  string `json:"name,omitempty"`
	Owner string `json:"owner,omitempty"`
}

// Sender says who has made a change: the key first, if there is one, and then the users and roles in whose name it acted.
type Sender []SenderName

// String returns the names, or the id where there is no name.
func (s Sender) String() string {
	words := make([]string, len(s))
	for i, n := range s {
		words[i] = cmp.Or(n.Name, n.ID)
		if holder, ok := strings.CutPrefix(words[i], "certificate/"); ok {
			role, _, _ := strings.Cut(holder, "/") // The rest is a long id.
			words[i] = "certificate/" + role
		}
		if n.Owner != "" && n.Owner != protocol.DefaultOwner {
			words[i] += " of " + n.Owner
		}
	}
	return strings.Join(words, ", ")
}

// WithSenders makes Stat, ListVersions and ListDeleted fill By and EndedBy. They stay empty unless the caller is an
// operator, or the bucket's owner with the permission configure.
func WithSenders() Option {
	return Option{"WithSenders", verbStat | verbListVersions | verbListDeleted, func(o *options) { o.withSenders = true }}
}

// SenderFromWire converts the names of a sender.
func SenderFromWire(names []*pb.SenderName) (s Sender) {
	for _, n := range names {
		s = append(s, SenderName{ID: n.GetId(), Name: n.GetName(), Owner: n.GetOwner()})
	}
	return s
}
