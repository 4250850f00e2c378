package keys

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// LimitSubjects returns the keys, users and owners whose rate limits apply to h, as pb.RateLimit names them. An STS
// session counts for all its parents, so assuming a role escapes no limit.
func (v *Verbs) LimitSubjects(ctx context.Context, h *Holder) (subjects []string, err error) {
	add := func(limit *pb.IdentityRef) {
		if subject := identities.LimitSubject(limit); !slices.Contains(subjects, subject) {
			subjects = append(subjects, subject)
		}
	}
	if add(identities.OwnerLimit(h.Owner)); h.Session == nil {
		if add(identities.KeyLimit(h.ID)); h.Actor != nil && h.Actor.User != "" {
			add(identities.UserLimit(h.Owner, h.Actor.User))
		}
		return subjects, nil
	}
	err = v.read(ctx, pb.Level_LEVEL_STALE, func(r state.Reader, _ *record.Cluster, _ state.KeyTimes) error {
		if id := h.Session.Key; id != "" {
			key, err := state.FindKey(r, id)
			if err != nil {
				return err
			}
			add(identities.KeyLimit(id))
			add(identities.OwnerLimit(key.Owner))
		}
		for _, id := range h.Session.Parents {
			parent, err := state.IdentityByID(r, id)
			if err != nil {
				return err
			}
			if add(identities.OwnerLimit(parent.Owner)); parent.Kind == identities.User {
				add(identities.UserLimit(parent.Owner, parent.Name))
			}
		}
		return nil
	})
	if protocol.KindOf(err) == protocol.NotFound { // A parent was just deleted, so the session's requests will be refused.
		err = nil
	}
	return subjects, err
}
