package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Servers and operators get their certificates with join tokens (docs/internals/authority.md). The
// state has only a hash of each token's secret. So it may be in backups.

const (
	joinTokenIDSize = 8
	// joinKeySize is the size of the hash with which a join token records each public key that has used it.
	joinKeySize = 16
	// maxRoleLength bounds the name of a role. The server that issues the certificates knows
	// which roles there are.
	maxRoleLength = 16
)

func validateJoinTokenID(id []byte) error {
	if len(id) != joinTokenIDSize {
		return protocol.Errorf(protocol.InvalidArgument, "the id of a join token must have %d bytes, not %d", joinTokenIDSize, len(id))
	}
	return nil
}

func validateJoinSecret(id, hash []byte) error {
	if len(hash) != sha256.Size {
		return protocol.Errorf(protocol.InvalidArgument, "the hash of a token's secret must have %d bytes, not %d", sha256.Size, len(hash))
	}
	return validateJoinTokenID(id)
}

func validatePutJoinToken(q *record.PutJoinToken) error {
	switch {
	case q.Role == "" || len(q.Role) > maxRoleLength:
		return protocol.Errorf(protocol.InvalidArgument, "the role of a join token must have 1 to %d bytes, not %d",
			maxRoleLength, len(q.Role))
	case q.KeepMs == 0 || q.KeepMs > protocol.MaxJoinTokenKeepMs:
		return protocol.Errorf(protocol.InvalidArgument, "a join token must be valid for 1 to %d ms, not %d", uint64(protocol.MaxJoinTokenKeepMs), q.KeepMs)
	case q.Uses == 0 || q.Uses > protocol.MaxJoinTokenUses:
		return protocol.Errorf(protocol.InvalidArgument, "a join token must have 1 to %d uses, not %d", protocol.MaxJoinTokenUses, q.Uses)
	}
	return validateJoinSecret(q.Id, q.SecretHash)
}

// validateUseJoinToken does not validate the field Node. Replicas that support only feature level 2 cannot see that
// field, and all replicas must reach the same result.
func validateUseJoinToken(q *record.UseJoinToken) error {
	if len(q.Key) != joinKeySize {
		return protocol.Errorf(protocol.InvalidArgument, "the hash of a key must have %d bytes, not %d", joinKeySize, len(q.Key))
	}
	return validateJoinSecret(q.Id, q.SecretHash)
}

func validateRemoveJoinToken(q *record.RemoveJoinToken) error { return validateJoinTokenID(q.Id) }

// putJoinToken adds a token, and deletes those that are no longer valid. It is idempotent.
func (a *applier) putJoinToken(q *record.PutJoinToken) *record.Result {
	key, present := keyJoinToken(q.Id), &record.JoinToken{}
	if a.load(key, present) {
		if present.Role != q.Role || present.Uses != q.Uses || !bytes.Equal(present.SecretHash, q.SecretHash) {
			return a.refuse(protocol.PreconditionFailed, "there is another join token with the id %x", q.Id)
		}
		return a.success()
	}
	var ended [][]byte
	valid := 0
	a.noteError(scanRows(a, []byte{tableJoinTokens}, func(key []byte, t *record.JoinToken) bool {
		if a.hasExpired(t) {
			ended = append(ended, slices.Clone(key))
		} else {
			valid++
		}
		return true
	}))
	if valid >= protocol.MaxJoinTokens {
		return a.refuse(protocol.LimitExceeded, "there are %d join tokens, which is the limit; revoke one, or wait until one expires", valid)
	}
	for _, key := range ended {
		a.delete(key)
	}
	t := &record.JoinToken{Role: q.Role, SecretHash: q.SecretHash, Uses: q.Uses, MadeBy: certificateID(a.asked.certificate), MadeWith: a.asked.maker()}
	t.MadeByLogin = a.findLoginOfSender()
	t.DueUnixMs, t.DueElapsedMs = a.dueAfter(q.KeepMs)
	a.store(key, t)
	a.takeVersion()
	a.auditJoinToken(pb.AuditKind_AUDIT_KIND_TOKEN_CREATED, q.Id, t)
	return a.success()
}

func (a *applier) auditJoinToken(kind pb.AuditKind, id []byte, t *record.JoinToken) {
	a.addAuditRow(&pb.AuditRow{Kind: kind, Key: hex.EncodeToString(id), Role: t.Role})
}

// hasExpired reports whether a join token has expired, by the wall clock or by the elapsed time recorded in the log.
func (a *applier) hasExpired(t *record.JoinToken) bool {
	now := KeyTimes{UnixMs: a.nowUnixMs, ElapsedMs: int64(a.cluster.ElapsedMs)}
	return now.areAt(t.DueUnixMs, t.DueElapsedMs)
}

// hasMakerExpired reports whether a join token has outlasted the access key with which it was made.
func (a *applier) hasMakerExpired(t *record.JoinToken) bool {
	if a.level() < 10 || t.MadeWith == "" {
		return false
	}
	maker := ClientKey{t.MadeWith, &record.Key{}}
	a.load(keyClientKey(maker.ID), maker.Key)
	return isInactiveWithoutUser(maker.Key) || maker.HasEnded(KeyTimes{UnixMs: a.nowUnixMs, ElapsedMs: int64(a.cluster.ElapsedMs)})
}

// useJoinToken spends one use of a join token to authorize a certificate for a public key. A retry with the same key
// succeeds, because the response may have been lost.
func (a *applier) useJoinToken(q *record.UseJoinToken) *record.Result {
	key, t := keyJoinToken(q.Id), &record.JoinToken{}
	switch {
	case !a.load(key, t) || !bytes.Equal(t.SecretHash, q.SecretHash):
		return a.refuse(protocol.Unauthorized, "there is no such join token; it may have been revoked")
	case a.hasExpired(t):
		return a.refuse(protocol.Unauthorized, "the join token has expired; `ashlar token create` makes a new one")
	case a.hasMakerExpired(t):
		return a.refuse(protocol.Unauthorized, "the key that made the join token has expired or is inactive; `ashlar token create` makes a new token")
	case slices.ContainsFunc(t.Keys, func(used []byte) bool { return bytes.Equal(used, q.Key) }):
		return a.success()
	case len(t.Keys) >= int(t.Uses):
		return a.refuse(protocol.Unauthorized, "the join token was used %d times, which is its limit; `ashlar token create` makes a new one", t.Uses)
	}
	if a.level() >= 3 && len(q.Node) > 0 {
		if id, known := a.nodeByIdentity(q.Node); known {
			a.noteCertificate(id, q.Key)
		}
	}
	t.Keys = append(t.Keys, q.Key)
	a.store(key, t)
	a.takeVersion()
	a.addAuditRow(&pb.AuditRow{
		Kind: pb.AuditKind_AUDIT_KIND_CERTIFICATE_ISSUED, Key: hex.EncodeToString(q.Key), Role: t.Role, Token: hex.EncodeToString(q.Id),
	})
	return a.success()
}

func (a *applier) removeJoinToken(q *record.RemoveJoinToken) *record.Result {
	key, t := keyJoinToken(q.Id), &record.JoinToken{}
	if !a.load(key, t) {
		return a.refuse(protocol.NotFound, "there is no join token %x; `ashlar token list` shows them", q.Id)
	}
	a.delete(key)
	a.takeVersion()
	a.auditJoinToken(pb.AuditKind_AUDIT_KIND_TOKEN_REVOKED, q.Id, t)
	return a.success()
}

// removeAllJoinTokens revokes all tokens. Restored metadata may contain tokens that were revoked or used after the
// backup.
func (a *applier) removeAllJoinTokens() {
	a.removeJoinTokens(func(*record.JoinToken) bool { return true })
}

// removeJoinTokens revokes the matching tokens, so that revoking a stolen certificate or key leaves no token behind.
func (a *applier) removeJoinTokens(match func(*record.JoinToken) bool) {
	var ended [][]byte
	a.noteError(scanRows(a, []byte{tableJoinTokens}, func(key []byte, t *record.JoinToken) bool {
		if match(t) {
			ended = append(ended, slices.Clone(key))
		}
		return true
	}))
	for _, key := range ended {
		a.delete(key)
	}
}

// JoinToken is a join token and its id.
type JoinToken struct {
	ID []byte
	*record.JoinToken
}

// JoinTokens returns all join tokens by id, including those that are no longer valid but not yet deleted.
func JoinTokens(r Reader) ([]JoinToken, error) {
	var out []JoinToken
	err := scanRows(r, []byte{tableJoinTokens}, func(key []byte, t *record.JoinToken) bool {
		out = append(out, JoinToken{append([]byte(nil), key[1:]...), t})
		return true
	})
	return out, err
}
