package state

import (
	"cmp"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Clients authenticate with access keys (package access). The state holds their secrets only in encrypted form, and
// cannot decrypt them. So the log, the snapshots and the backups reveal no secret.
//
// Metaservers authenticate a request's access key before they propose its command. If any key was revoked or rotated
// since then, the command is refused (guardKey). So once a revocation is acknowledged, no further command runs with
// that key. This guarantee does not depend on clocks.

// maxSealedSecret bounds an encrypted secret, in bytes.
const maxSealedSecret = 256

func validateKeyID(id string) error { return access.CheckAnyID(id) }

func validateSealed(sealed []byte) error {
	if len(sealed) == 0 || len(sealed) > maxSealedSecret {
		return protocol.Errorf(protocol.InvalidArgument, "the sealed secret of a key must have 1 to %d bytes, not %d", maxSealedSecret, len(sealed))
	}
	return nil
}

func validateKeyTime(ms uint64) error {
	if ms > protocol.MaxKeyKeepMs {
		return protocol.Errorf(protocol.InvalidArgument, "a key or its old secret must expire after at most %d ms, not %d", uint64(protocol.MaxKeyKeepMs), ms)
	}
	return nil
}

// keyRights is implemented by the commands and rows that describe an access key's permissions.
type keyRights interface {
	GetName() string
	GetGrants() []*pb.Grant
	GetOwner() string
	GetPolicy() string
	GetUserId() string
}

func validateKeyRights(k keyRights, keepMs uint64) error {
	name, grants := k.GetName(), k.GetGrants()
	if len(name) > protocol.MaxKeyNameLength {
		return protocol.Errorf(protocol.InvalidArgument, "the name of a key must have at most %d bytes, not %d", protocol.MaxKeyNameLength, len(name))
	}
	if err := protocol.CheckPlainText("the name of a key", name); err != nil {
		return err
	}
	if err := protocol.CheckOwner(k.GetOwner()); err != nil {
		return err
	}
	if size := len(k.GetPolicy()); size > access.MaxPolicySize {
		return protocol.Errorf(protocol.TooLarge, "the policy of a key must have at most %d bytes, not %d", access.MaxPolicySize, size)
	}
	if len(grants) == 0 && k.GetOwner() == "" && k.GetPolicy() == "" && k.GetUserId() == "" || len(grants) > protocol.MaxGrants {
		return protocol.Errorf(protocol.InvalidArgument, "a key must have 1 to %d grants, not %d", protocol.MaxGrants, len(grants))
	}
	for _, g := range GrantsFromPB(grants) {
		if err := g.Check(); err != nil {
			return err
		}
	}
	return validateKeyTime(keepMs)
}

func validatePutKey(q *record.PutKey) error {
	if err := validateKeyRights(q, q.KeepMs); err != nil {
		return err
	}
	if err := cmp.Or(validateBindings(q.Bindings), validateUserOfKey(q, q.Grants), validateSealed(q.Sealed)); err != nil {
		return err
	}
	return access.CheckID(q.Id)
}

func validateRotateKey(q *record.RotateKey) error {
	if err := validateKeyTime(q.KeepOldMs); err != nil {
		return err
	}
	if err := validateSealed(q.Sealed); err != nil {
		return err
	}
	return validateKeyID(q.Id)
}

func validateRemoveKey(q *record.RemoveKey) error { return validateKeyID(q.Id) }

func validateNoteKeyUses(q *record.NoteKeyUses) error {
	if len(q.Uses) > MaxBatch {
		return protocol.Errorf(protocol.InvalidArgument, "a command may record at most %d uses of keys, not %d", MaxBatch, len(q.Uses))
	}
	for _, u := range q.Uses {
		if err := validateKeyID(u.Id); err != nil {
			return err
		}
	}
	return nil
}

// GrantsFromPB converts grants from a row or message.
func GrantsFromPB(list []*pb.Grant) access.Grants {
	out := make(access.Grants, len(list))
	for i, g := range list {
		out[i] = identities.GrantFromPB(g)
	}
	return out
}

// guardKeyRights refuses, below feature level 3, the grants that this level introduced, as older releases do.
func (a *applier) guardKeyRights(c *record.Command) error {
	for _, g := range c.GetPutKey().GetGrants() {
		if a.level() < 3 && access.Verbs(g.GetVerbs())&(access.Special|access.Gateway) != 0 {
			return protocol.Errorf(protocol.InvalidArgument, "a grant must have one or more known verbs, not %#x", g.GetVerbs())
		}
	}
	return a.guardInactive(c.GetImportKey(), c.GetImportKey().GetInactive())
}

// guardKey refuses a command whose key may have expired or been revoked since it was checked.
func (a *applier) guardKey(c *record.Command) error {
	if c.KeyChecked == nil || a.level() < 2 {
		return nil
	}
	return CheckKeyKept(a.cluster, VersionFromPB(c.KeyChecked))
}

// CheckKeyKept returns Busy if any key was revoked or rotated after the version checked, because it may be the key that
// authenticated the request. The retry authenticates again.
func CheckKeyKept(cluster *record.Cluster, checked protocol.Version) error {
	if !checked.Less(VersionFromPB(cluster.GetKeyEnded())) {
		return nil
	}
	return protocol.Errorf(protocol.Busy, "a key was revoked or rotated while the request was in flight; send it again")
}

// putKey adds an access key. Its id has 80 random bits, so ids do not collide.
func (a *applier) putKey(q *record.PutKey) *record.Result {
	if a.load(keyClientKey(q.Id), &record.Key{}) {
		return a.refuse(protocol.PreconditionFailed, "there is a key %s already", q.Id)
	}
	// A tenant chooses this id, and must not reuse the id of a revoked key that policies still name.
	if q.UserId != "" {
		if err := CheckNotRevoked(a, q.Id); err != nil {
			return a.refuseWith(err)
		}
	}
	if q.OfGateway {
		if err := CheckGatewayKeyNotRevoked(a, q.Id); err != nil {
			return a.refuseWith(err)
		}
	}
	row := &record.Key{
		Name: q.Name, Grants: q.Grants, Owner: q.Owner, Policy: q.Policy, Sealed: q.Sealed, UserId: q.UserId, SelfMade: q.SelfMade, OfGateway: q.OfGateway,
		Bindings: q.Bindings,
	}
	if row.SelfMade {
		a.removeExpiredKeys(row)
	}
	return a.addKey(q.Id, row, q.KeepMs, pb.AuditKind_AUDIT_KIND_KEY_CREATED)
}

// addKey stores a new access key, and sets the versions and dates in row. The caller has checked that id is unused.
func (a *applier) addKey(id string, row *record.Key, keepMs uint64, kind pb.AuditKind) *record.Result {
	if err := a.guardNewKey(id, row); err != nil {
		return a.refuseWith(err)
	}
	a.trimTombstones()
	a.cluster.Keys++
	made := VersionToPB(a.takeVersion())
	row.Version, row.Created, row.CreatedUnixMs = made, made, a.nowUnixMs
	a.setKeyEnd(row, keepMs)
	a.noteMakers(id, row)
	a.noteForeignSecrets(id, row)
	a.store(keyClientKey(id), row)
	a.renameSender(id, row)
	a.indexUserKey(id, row, 1)
	if a.level() >= 3 && CheckNotRevoked(a, id) != nil {
		a.delete(keyRevokedKey(id))
	}
	a.auditKeyOf(kind, id, row, a.describeRights(row)...)
	return a.success()
}

// setKeyEnd makes a key expire keepMs from now; 0 means never.
func (a *applier) setKeyEnd(row *record.Key, keepMs uint64) {
	row.DueUnixMs, row.DueElapsedMs = 0, 0
	if keepMs > 0 {
		row.DueUnixMs, row.DueElapsedMs = a.dueAfter(keepMs)
	}
}

// dueAfter returns the deadline ms from now, both by the proposer's wall clock and in the log's monotonic elapsed time.
// Whichever is reached first applies, so setting a clock back cannot extend an access key or a join token.
func (a *applier) dueAfter(ms uint64) (unixMs, elapsedMs int64) {
	return AddWait(a.nowUnixMs, ms), AddWait(int64(a.cluster.ElapsedMs), ms)
}

// rotateKey gives a key a new secret. The current secret stays valid for the given time, so that programs can switch
// one by one, and any older secret is revoked. If the current secret is revoked at once, it may have been stolen, so
// the join tokens created with the key are revoked too, and its jobs are canceled.
func (a *applier) rotateKey(q *record.RotateKey) *record.Result {
	key, row := keyClientKey(q.Id), &record.Key{}
	if !a.load(key, row) {
		return a.refuseMissingKey(q.Id)
	}
	if q.IfVersion != nil && VersionFromPB(q.IfVersion) != VersionFromPB(row.Version) {
		return a.refuse(protocol.Changed, "the key %s was rotated in the meantime; try again", q.Id)
	}
	a.noteFormerSecrets(row)
	a.retireSecret(row)
	row.OfGateway = false
	row.OldSealed, row.OldDueUnixMs, row.OldDueElapsedMs = nil, 0, 0
	if q.KeepOldMs > 0 {
		row.OldSealed = row.Sealed
		row.OldDueUnixMs, row.OldDueElapsedMs = a.dueAfter(q.KeepOldMs)
	} else {
		a.removeJoinTokens(func(t *record.JoinToken) bool { return t.MadeWith == q.Id })
		a.noteSecretRevoked(row, a.nextVersion())
	}
	row.Sealed, row.RightsKeptSince = q.Sealed, nil
	a.cluster.KeyEnded = VersionToPB(a.takeVersion())
	if q.FollowsSource {
		a.store(key, row)
		a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_STANDBY, q.Id, row, "secret ended, as at the source")
		return a.success()
	}
	row.Version = a.cluster.KeyEnded
	a.noteMakers(q.Id, row)
	a.store(key, row)
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_ROTATED, q.Id, row)
	return a.success()
}

// noteSecretRevoked makes admitStep cancel the jobs that the key has begun before the version at.
func (a *applier) noteSecretRevoked(row *record.Key, at *pb.Version) {
	if a.level() >= 10 {
		row.SecretRevoked = at
	}
}

// removeKey revokes a key, and the join tokens that were created with it.
func (a *applier) removeKey(q *record.RemoveKey) *record.Result {
	if q.MayReturn {
		return a.removeKeyOfGateway(q.Id)
	}
	key, row := keyClientKey(q.Id), &record.Key{}
	if !a.load(key, row) {
		return a.revokeMissingKey(q.Id)
	}
	a.deleteKeyRow(q.Id, false)
	a.indexUserKey(q.Id, row, -1)
	a.removeJoinTokens(func(t *record.JoinToken) bool { return t.MadeWith == q.Id })
	a.cluster.Keys--
	a.cluster.KeyEnded = VersionToPB(a.takeVersion())
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_REVOKED, q.Id, row)
	return a.success()
}

func (a *applier) refuseMissingKey(id string) *record.Result {
	return a.refuse(protocol.NotFound, "there is no key %s; it may have been revoked", id)
}

func (a *applier) auditKey(kind pb.AuditKind, id string) {
	a.addAuditRow(&pb.AuditRow{Kind: kind, Key: id})
}

// noteKeyUses records the last use of keys. It allocates no log version, so that reading objects does not change the
// version of the metadata.
func (a *applier) noteKeyUses(q *record.NoteKeyUses) *record.Result {
	for _, u := range q.Uses {
		key, row := keyClientKey(u.Id), &record.Key{}
		if a.load(key, row) && u.UsedUnixMs > row.UsedUnixMs {
			row.UsedUnixMs = u.UsedUnixMs
			a.store(key, row)
		}
	}
	return a.success()
}
