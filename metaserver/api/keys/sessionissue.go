package keys

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const epochSize = 32

// NewSession returns a session with the rights and limits of s. Anything that revokes s also revokes the new session.
func (s Signer) NewSession() Session {
	if s.Session == nil {
		return Session{Owner: cmp.Or(s.Owner, protocol.DefaultOwner), Key: s.ID, keyMark: markSecret(s.sealed)}
	}
	next := *s.Session
	next.Limits, next.Parents = slices.Clone(next.Limits), slices.Clone(next.Parents)
	next.Console, next.Chained = false, true
	return next
}

// Issue returns the credentials of an STS session, and their expiry. The caller must have authorized the session in a
// linearizable read at version s.Issued. Issue adds the identities that s references to s.Parents. It writes to the
// Raft log only if no token key epoch exists yet.
func (v *Verbs) Issue(ctx context.Context, s Session, lasts time.Duration) (key access.Key, ends time.Time, err error) {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return key, ends, err
	}
	var epoch []byte
	prepare := func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) error {
		now, s.lastsMs = v.countToNow(cluster, now), lasts.Milliseconds()
		// Clients get the expiry in whole seconds.
		s.ends = state.KeyTimes{UnixMs: (now.UnixMs + s.lastsMs) / 1000 * 1000, ElapsedMs: now.ElapsedMs + s.lastsMs}
		epoch = slices.Clone(cluster.GetSessionEpoch())
		// Fail now if the session's combined policies exceed the size limit, because every request with it would be
		// rejected.
		if _, err := v.resolveSession(r, cluster, &s, now); err != nil {
			return err
		}
		return s.addParents(r)
	}
	if err = v.read(ctx, pb.Level_LEVEL_STALE, prepare); err == nil && len(epoch) == 0 {
		begin := &record.BeginEpoch{Epoch: securerandom.Bytes(epochSize)}
		if _, err = v.cfg.Propose(ctx, &record.Command{Body: &record.Command_BeginEpoch{BeginEpoch: begin}}); err == nil {
			err = v.read(ctx, pb.Level_LEVEL_STALE, prepare)
		}
	}
	switch {
	case protocol.KindOf(err) == protocol.NotFound, err == nil && len(epoch) == 0:
		return key, ends, protocol.Errorf(protocol.Busy, "something was revoked while the request was in flight; send it again")
	case err != nil:
		return key, ends, err
	}
	key, err = sealer.sealSession(epoch, securerandom.Bytes(saltSize), &s)
	return key, time.UnixMilli(s.ends.UnixMs).UTC(), err
}

func (s *Session) addParents(r state.Reader) error {
	user := s.User
	if s.Key != "" {
		k, err := state.FindKey(r, s.Key)
		if err != nil {
			return err
		}
		user = k.UserId
	}
	ids := []string{user, s.Role, s.Provider}
	if user != "" {
		row, err := state.IdentityByID(r, user)
		if err != nil {
			return err
		}
		ids = append(ids, row.GetAccount().GetProviderId())
	}
	for _, id := range ids {
		if id != "" && !slices.Contains(s.Parents, id) {
			s.Parents = append(slices.Clip(s.Parents), id)
		}
	}
	return nil
}
