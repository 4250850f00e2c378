package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An imported key has an id and a secret that a program already uses. Servers import such a key again at each start. So
// from feature level 3 on, a revocation leaves a tombstone with the id, which only an import with Revive overrides.
// Keys that Ashlar has generated get a tombstone too, because they can also be imported. Some tombstones are deleted
// later (key_tombstones.go).

func validateImportKey(q *record.ImportKey) error {
	if err := cmp.Or(validateKeyRights(q, q.KeepMs), validateBindings(q.Bindings), validateUserOfKey(q, q.Grants)); err != nil {
		return err
	}
	if q.IfVersion == nil || len(q.Sealed) > 0 {
		if err := validateSealed(q.Sealed); err != nil {
			return err
		}
	}
	return validateKeyID(q.Id)
}

// guardKeyIDs refuses the free-form ids of imported access keys below feature level 3, as the older builds do.
func (a *applier) guardKeyIDs(c *record.Command) error {
	switch body := c.Body.(type) {
	case *record.Command_RotateKey:
		return a.checkKeyID(body.RotateKey.GetId())
	case *record.Command_RemoveKey:
		return a.checkKeyID(body.RemoveKey.GetId())
	case *record.Command_NoteKeyUses:
		for _, u := range body.NoteKeyUses.GetUses() {
			if err := a.checkKeyID(u.Id); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkKeyID returns InvalidArgument unless a key can have this id at the current feature level.
func (a *applier) checkKeyID(id string) error {
	if a.level() >= 3 {
		return validateKeyID(id)
	}
	return access.CheckID(id)
}

// importKey adds an access key, or updates the one that has the version IfVersion. The proposing server has already
// compared the old and new secrets, because the state machine cannot decrypt them.
func (a *applier) importKey(q *record.ImportKey) *record.Result {
	row := &record.Key{}
	exists := a.load(keyClientKey(q.Id), row)
	if exists != (q.IfVersion != nil) || VersionFromPB(q.IfVersion) != VersionFromPB(row.Version) {
		return a.refuse(protocol.Changed, "the key %s was changed in the meantime; try again", q.Id)
	}
	if exists && (q.UserId != row.UserId || row.UserId != "" && q.Owner != row.Owner) {
		return a.refuse(protocol.PreconditionFailed, "the key %s cannot change or lose its user, or get one; revoke it, and import it again", q.Id)
	}
	if exists {
		return a.changeKey(q, row)
	}
	if err := CheckNotRevoked(a, q.Id); err != nil && !q.Revive {
		return a.refuseWith(err)
	}
	row = &record.Key{
		Name: q.Name, Grants: q.Grants, Owner: q.Owner, Policy: q.Policy, Sealed: q.Sealed, UserId: q.UserId, SelfMade: q.SelfMade, Inactive: q.Inactive,
		Bindings: q.Bindings,
	}
	row.Imported = a.level() >= 5
	return a.addKey(q.Id, row, q.KeepMs, pb.AuditKind_AUDIT_KIND_KEY_IMPORTED)
}

// changeKey applies an import to an existing key. If the key loses a grant, changes owner, or gets a new secret or a
// policy that may allow less, its join tokens are revoked and its prefix jobs canceled (admitStep), as at a revocation.
func (a *applier) changeKey(q *record.ImportKey, row *record.Key) *record.Result {
	a.noteFormerSecrets(row)
	grants := a.readGrants(q.Grants)
	narrowed := slices.ContainsFunc(a.readGrants(row.Grants), func(g access.Grant) bool { return !grants.Cover(g) }) ||
		q.Owner != row.Owner || q.Policy != row.Policy ||
		row.UserId != "" && len(row.Grants) == 0 && len(q.Grants) > 0 // its first limit
	if a.keepsRights(row.Version) {
		narrowed, row.RightsKeptSince = false, lastLossOfKey(row)
	} else {
		row.RightsKeptSince = nil
	}
	row.OfGateway = false
	row.InactiveByOwner = false // only operators import
	if narrowed || len(q.Sealed) > 0 {
		a.removeJoinTokens(func(t *record.JoinToken) bool { return t.MadeWith == q.Id })
	}
	row.Name, row.Grants, row.Version = q.Name, q.Grants, VersionToPB(a.takeVersion())
	row.Owner, row.Policy, row.SelfMade, row.Inactive = q.Owner, q.Policy, q.SelfMade, q.Inactive
	row.Bindings = q.Bindings
	row.Imported = a.level() >= 5
	if narrowed {
		row.Created = row.Version
	}
	if q.SetsEnd {
		a.setKeyEnd(row, q.KeepMs)
	}
	kind := pb.AuditKind_AUDIT_KIND_KEY_CHANGED
	if len(q.Sealed) > 0 {
		kind = pb.AuditKind_AUDIT_KIND_KEY_IMPORTED
		a.retireSecret(row)
		a.noteSecretRevoked(row, row.Version)
		row.Sealed, row.OldSealed, row.OldDueUnixMs, row.OldDueElapsedMs = q.Sealed, nil, 0, 0
		a.noteForeignSecrets(q.Id, row)
		a.noteMakers(q.Id, row)
	}
	a.cluster.KeyEnded = row.Version
	a.store(keyClientKey(q.Id), row)
	a.renameSender(q.Id, row)
	a.auditKeyOf(kind, q.Id, row, a.describeRights(row)...)
	return a.success()
}

// readGrants returns a key's grants as all replicas understand them. They are stored whole at every feature level, so
// decodeCommands does not hide their newer fields.
func (a *applier) readGrants(list []*pb.Grant) access.Grants {
	grants := GrantsFromPB(list)
	if a.level() < 10 {
		for i := range grants {
			grants[i].IsPlace, grants[i].IsStarred = false, false
		}
	}
	return grants
}

// CheckNotRevoked returns PreconditionFailed if the key with this id was revoked at feature level 3 or later.
func CheckNotRevoked(r Reader, id string) error {
	_, revoked, err := r.Get(keyRevokedKey(id))
	if err == nil && revoked {
		err = protocol.Errorf(protocol.PreconditionFailed, "the key %s was revoked", id)
	}
	return err
}
