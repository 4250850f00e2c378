package keys

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxSkew is how far the clocks of a client and of the metaservers may differ.
const maxSkew = 15 * time.Minute

// credentials identify a caller: an access key, or an STS session with its token.
type credentials struct {
	id    string
	token access.Token
	// grace is how long a session is accepted after it expires.
	grace time.Duration
	// ago backdates the expiry check: the credentials and their parents need only have been valid this long ago.
	ago time.Duration
}

// Signer is a key or a session that has proven its secret.
type Signer struct {
	*Holder
	// sealed is the encrypted secret, if the signer is an access key.
	sealed []byte
	// left is the remaining lifetime of a session.
	left time.Duration
}

// findSigner is find for both keys and STS sessions. It calls proves for each valid secret, the current one first. If
// proves accepts none, it returns the error in the argument wrong.
func (v *Verbs) findSigner(ctx context.Context, c credentials, wrong error, proves func(secret access.Key, now state.KeyTimes) bool) (s Signer, err error) {
	if c.token != "" && access.IsSessionID(c.id) {
		if s, err = v.findSessionAt(ctx, pb.Level_LEVEL_STALE, c, wrong, proves); protocol.KindOf(err) == protocol.Unauthorized {
			return v.findSessionAt(ctx, pb.Level_LEVEL_LINEARIZABLE, c, wrong, proves)
		}
		return s, err
	}
	s.Holder, err = v.findAsOf(ctx, c.id, c.ago, func(k state.ClientKey, now state.KeyTimes) error {
		secrets, err := v.openSecrets(k, now)
		if err != nil {
			return err
		}
		for i, secret := range secrets {
			if proves(secret, now) {
				s.sealed = [...][]byte{k.Sealed, k.OldSealed}[i]
				return nil
			}
		}
		return wrong
	})
	return s, err
}

func (v *Verbs) findSessionAt(
	ctx context.Context, level pb.Level, c credentials, wrong error, proves func(access.Key, state.KeyTimes) bool,
) (found Signer, err error) {
	sealer, err := v.cfg.Sealer()
	if err != nil {
		return found, err
	}
	err = v.read(ctx, level, func(r state.Reader, cluster *record.Cluster, now state.KeyTimes) error {
		s, secret, err := sealer.openSession(cluster.GetSessionEpoch(), c.id, c.token)
		if err != nil {
			return err
		}
		if !proves(secret, now) {
			return wrong
		}
		if found.left, err = s.checkTime(v.countToNow(cluster, now), c.grace+c.ago); err != nil {
			return err
		}
		now = before(now, c.ago)
		if err := v.checkParents(r, cluster, s, now); err != nil {
			return err
		}
		found.Holder, err = v.resolveSession(r, cluster, s, now)
		return err
	})
	return found, err
}

// countToNow advances the elapsed time counted in the Raft log by the time since the last command, which only the
// leader knows. Otherwise that clock would stand still in an idle cluster, because neither issuing an STS session nor
// reading with it writes to the log.
func (v *Verbs) countToNow(cluster *record.Cluster, now state.KeyTimes) state.KeyTimes {
	if v.cfg.LeadershipAge != nil {
		led, term := v.cfg.LeadershipAge()
		now.ElapsedMs = state.Elapsed(cluster, led, term)
	}
	return now
}

// checkTime returns the session's remaining lifetime.
func (s *Session) checkTime(now state.KeyTimes, grace time.Duration) (time.Duration, error) {
	byDate := s.ends.UnixMs - now.UnixMs
	left := time.Duration(min(byDate, s.ends.ElapsedMs-now.ElapsedMs, s.lastsMs)) * time.Millisecond
	switch {
	case byDate > s.lastsMs+maxSkew.Milliseconds():
		return 0, sessionEnded("it began at %s, and this metaserver's clock says %s, so a clock is or was wrong",
			stamp(s.ends.UnixMs-s.lastsMs), stamp(now.UnixMs))
	case left <= -grace:
		return 0, sessionEnded("it was valid for %s, until %s, and this metaserver's clock says %s",
			time.Duration(s.lastsMs)*time.Millisecond, stamp(s.ends.UnixMs), stamp(now.UnixMs))
	}
	return left, nil
}

// checkParents fails if a key or identity on which the session depends is no longer valid.
func (v *Verbs) checkParents(r state.Reader, cluster *record.Cluster, s *Session, now state.KeyTimes) error {
	if s.Issued.Less(state.VersionFromPB(cluster.GetSessionsEnded())) {
		return sessionEnded("all sessions were revoked")
	}
	if s.Key != "" {
		if err := v.checkParentKey(r, cluster, s, now); err != nil {
			return explainEnd(err)
		}
	}
	for _, id := range s.Parents {
		row, err := state.IdentityByID(r, id)
		if protocol.KindOf(err) == protocol.NotFound {
			return sessionEnded("its user, role or provider was deleted")
		}
		if err == nil {
			err = state.CheckEnabled(r, row)
		}
		if err != nil {
			return explainEnd(err)
		}
		if s.Issued.Less(state.VersionFromPB(row.GetSessionsEnded())) || s.Issued.Less(state.VersionFromPB(row.GetCreated())) {
			return sessionEnded("the sessions of %s were revoked", protocol.Quote(row.GetName()))
		}
		if row.GetProvider() != nil && s.Subject != "" {
			if err := s.checkPerson(r, row); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkPerson fails if the user of the session's subject is disabled, or has lost its sessions. It adds that user to
// the parents, because a token does not name a user that was created later.
func (s *Session) checkPerson(r state.Reader, provider state.Identity) error {
	user, ended, err := state.FindPerson(r, provider, s.Subject)
	switch {
	case err != nil:
		return err
	case user.GetDisabled():
		return explainEnd(state.CheckEnabled(r, user))
	case s.Issued.Less(ended):
		return sessionEnded("the sessions of its user were revoked")
	case user.Identity != nil && !slices.Contains(s.Parents, user.Id):
		s.Parents = append(slices.Clip(s.Parents), user.Id)
	}
	return nil
}

// checkParentKey fails unless the access key secret that created the STS session is still valid. An old secret is
// accepted during a rotation's grace period, when it could create a new session anyway.
func (v *Verbs) checkParentKey(r state.Reader, cluster *record.Cluster, s *Session, now state.KeyTimes) error {
	k, err := state.FindKey(r, s.Key)
	switch {
	case err != nil:
		return err
	case k.HasEnded(now):
		return protocol.RefusedKey.Errorf("its key %s has expired", k.ID)
	case s.keyMark != markSecret(k.Sealed) && (!k.HasOldSecret(now) || s.keyMark != markSecret(k.OldSealed)):
		return protocol.RefusedKey.Errorf("its key %s has another secret", k.ID)
	case k.Inactive:
		return k.CheckActive()
	case k.UserId != "":
		if _, err := state.UserOfKey(r, cluster, k, now); err != nil {
			return err
		}
	}
	v.uses.note(k.ID, k.UsedUnixMs, now.UnixMs)
	return nil
}

// markSecret returns a fingerprint of an encrypted secret. Encryption uses a random nonce, so a key that is imported
// again has another fingerprint.
func markSecret(sealed []byte) string {
	const markSize = 8
	sum := sha256.Sum256(sealed)
	return string(sum[:markSize])
}

// explainEnd converts the refusal of a parent key or identity into an error that says the session is no longer valid.
func explainEnd(err error) error {
	if kind := protocol.KindOf(err); kind == protocol.Unauthorized || kind == protocol.NotFound {
		return sessionEnded("%s", protocol.AsError(err).Detail)
	}
	return err
}
