package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A replica site stores the source cluster's bucket settings and access keys in its own log, as inactive (standby)
// copies. So it can be promoted while the source is down, and until then these copies can neither delete data nor grant
// access.

const kindStandby = pb.SettingKind_SETTING_KIND_STANDBY

var standbySetting = settingKind{
	kind: kindStandby, name: "standby", maxSize: protocol.MaxStandbySize, decidesAccess: true,
	validate: func(_ string, value []byte) error { return decodeSetting("standby", value, &pb.Standby{}) },
}

// standbyOf returns the standby setting among valid settings. It is empty if there is none.
func standbyOf(settings ...*pb.BucketSetting) *pb.Standby {
	standby := &pb.Standby{}
	if at := slices.IndexFunc(settings, func(s *pb.BucketSetting) bool { return s.GetKind() == kindStandby }); at >= 0 {
		_ = standby.UnmarshalVT(settings[at].Value)
	}
	return standby
}

// DescribeForCopies adds to the description of a bucket what an export or a second site must take along besides its settings.
// It adds nothing while release 0.10 must be able to read an export.
func DescribeForCopies(r Reader, info *pb.BucketInfo) error {
	cluster, err := ClusterRow(r)
	if err != nil || cluster.GetSettings().GetFeatureLevel() < OwnersLevel {
		return err
	}
	row, err := BucketRow(r, info.Bucket)
	if err != nil {
		return err
	}
	rule, err := SlashRule(r, info.Bucket)
	info.SlashRule, info.PreviousOwners = string(rule), row.PreviousOwners
	return err
}

// guardSecondSite refuses the standby setting and the grants for replication below feature level 4, with the same error
// kinds as older releases.
func (a *applier) guardSecondSite(c *record.Command) error {
	if a.level() >= 4 {
		return nil
	}
	isOfSite := func(g *pb.Grant) bool { return access.Verbs(g.GetVerbs())&access.OfSite != 0 }
	if slices.ContainsFunc(c.GetPutKey().GetGrants(), isOfSite) || slices.ContainsFunc(c.GetImportKey().GetGrants(), isOfSite) {
		return protocol.Errorf(protocol.InvalidArgument,
			"the grants replicate and secrets need feature level 4, and the cluster is at %d; upgrade all metaservers", a.level())
	}
	change := cmp.Or(c.GetCreateBucket().GetChange(), c.GetUpdateBucket().GetChange())
	if slices.ContainsFunc(change.GetSettings(), func(s *pb.BucketSetting) bool { return s.GetKind() == kindStandby }) {
		return a.guardLevel(4)
	}
	return nil
}

// maxStandbyKeys bounds the access keys and identities replicated from other clusters. maxStandbyPage is the size in
// bytes at which a page of their listing ends.
const (
	maxStandbyKeys = protocol.MaxKeys + protocol.MaxUserKeys + protocol.MaxIdentities
	maxStandbyPage = protocol.MaxMetaAnswer / 2
)

// validateStandbyID accepts the id of an access key or identity replicated from another cluster. Both are stored in the
// table of standby keys.
func validateStandbyID(id string) error {
	if identities.FromStandbyID(id) != "" {
		return nil
	}
	return validateKeyID(id)
}

func validatePutStandbyKey(q *record.PutStandbyKey) error {
	if q.Reserved != nil {
		return validateReservedName(q.Reserved)
	}
	if err := validateStandbyID(q.Id); err != nil || q.Row == nil {
		return err
	}
	s, key := q.Row.Standby, q.Row.Standby.GetKey()
	switch {
	case key.GetId() != q.Id || len(s.Source) != len(protocol.ID{}):
		return protocol.Errorf(protocol.InvalidArgument, "a standby key must have an id, and the id of its source cluster")
	case s.Revoked && (len(q.Row.Sealed) > 0 || s.Identity != nil):
		return protocol.Errorf(protocol.InvalidArgument, "a revoked key must not have a secret or an identity")
	case s.Revoked:
		return nil
	case s.Identity != nil || identities.FromStandbyID(q.Id) != "":
		return validateStandbyIdentity(q)
	case GrantsFromPB(key.Grants).AllowSomewhere(access.OfCluster): // The source would be an operator here.
		return protocol.Errorf(protocol.InvalidArgument,
			"the key %s has the grant admin, gateway, replicate or secrets, which is valid only in its own cluster", q.Id)
	}
	return cmp.Or(validateKeyRights(key, 0), validateSealed(q.Row.Sealed))
}

func validateStandbyIdentity(q *record.PutStandbyKey) error {
	x := q.Row.Standby.Identity
	switch {
	case q.Id != identities.StandbyID(x.GetId()) || len(q.Row.Sealed) > 0:
		return protocol.Errorf(protocol.InvalidArgument, "a standby identity must be stored under its own id, and must not have a secret")
	case GrantsFromPB(x.Grants).AllowSomewhere(access.OfCluster):
		return protocol.Errorf(protocol.InvalidArgument, "the %s has the grant admin, which is valid only in its own cluster", identities.Title(x))
	}
	return validatePutIdentity(&record.PutIdentity{Identity: x})
}

// putStandbyKey stores, replaces or removes a standby key: an access key replicated from another cluster, inactive
// until this site is promoted.
func (a *applier) putStandbyKey(q *record.PutStandbyKey) *record.Result {
	if q.Reserved != nil {
		return a.copyReservation(q.Reserved)
	}
	key := keyStandbyKey(q.Id)
	exists := a.load(key, &record.StandbyKey{})
	switch {
	case q.Row == nil && !exists:
		return a.success()
	case q.Row == nil:
		a.noteShared()
		a.takeVersion()
		a.cluster.StandbyKeys--
		a.delete(key)
		return a.success()
	case !exists && a.cluster.StandbyKeys >= maxStandbyKeys:
		return a.refuse(protocol.LimitExceeded, "there are %d keys and identities of other clusters, which is the limit", a.cluster.StandbyKeys)
	case !exists:
		a.cluster.StandbyKeys++
	}
	a.noteShared()
	a.takeVersion()
	a.store(key, q.Row)
	if x := q.Row.Standby.Identity; x != nil {
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_KEY_STANDBY, Identity: identities.Ref(x)})
	} else {
		a.auditKey(pb.AuditKind_AUDIT_KIND_KEY_STANDBY, q.Id)
	}
	return a.success()
}

func validateNoteKeyExport(q *record.NoteKeyExport) error { return validateStandbyID(q.Id) }

// noteKeyExport records in the audit log that a key's secret or an identity is about to be exported. It runs before the
// export, so that none goes unrecorded.
func (a *applier) noteKeyExport(q *record.NoteKeyExport) *record.Result {
	if id := identities.FromStandbyID(q.Id); id != "" {
		x, err := IdentityByID(a, id)
		if err != nil {
			return a.refuseWith(err)
		}
		a.noteShared()
		a.takeVersion()
		a.addAuditRow(&pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_KEY_EXPORTED, Identity: identities.Ref(x.Identity)})
		return a.success()
	}
	row := &record.Key{}
	if !a.load(keyClientKey(q.Id), row) {
		return a.refuseMissingKey(q.Id)
	}
	if GrantsFromPB(row.Grants).AllowSomewhere(access.OfCluster) {
		return a.refuse(protocol.Unauthorized,
			"the secret of the key %s never leaves the cluster, because it has the grant admin, gateway, replicate or secrets", q.Id)
	}
	a.noteShared()
	a.takeVersion()
	var purpose []string
	if q.ToFiles {
		purpose = []string{identities.ExportedToFiles}
	}
	a.auditKeyOf(pb.AuditKind_AUDIT_KIND_KEY_EXPORTED, q.Id, row, purpose...)
	return a.success()
}

// FindStandbyKey returns NotFound if no key of another cluster has this id.
func FindStandbyKey(r Reader, id string) (*record.StandbyKey, error) {
	row := &record.StandbyKey{}
	found, err := load(r, keyStandbyKey(id), row)
	if err == nil && !found {
		err = protocol.Errorf(protocol.NotFound, "no key %s waits for a promotion", protocol.Quote(id))
	}
	return row, err
}

// ListStandbyKeys returns one page of the keys of other clusters, by id and without their secrets.
func ListStandbyKeys(r Reader, q *pb.KeyStandbyListRequest) (*pb.KeyStandbyListAnswer, error) {
	ans, size := &pb.KeyStandbyListAnswer{}, 0
	return ans, scanRowsBetween(r, append(keyStandbyKey(q.After), 0), prefixEnd([]byte{tableStandbyKeys}), func(_ []byte, row *record.StandbyKey) bool {
		if ans.More = len(ans.Keys) == protocol.MaxKeyPage || size > maxStandbyPage; !ans.More {
			ans.Keys, size = append(ans.Keys, row.Standby), size+row.SizeVT()
		}
		return !ans.More
	})
}

// ListRevokedKeys returns up to limit ids of revoked keys above after, and whether there are more. Deleted identities are
// among them, by their identities.StandbyID.
func ListRevokedKeys(r Reader, after string, limit int) (ids []string, more bool, err error) {
	err = r.Scan(append(keyRevokedKey(after), 0), prefixEnd([]byte{tableRevokedKeys}), func(key, _ []byte) bool {
		if more = len(ids) == limit; !more {
			ids = append(ids, string(key[1:]))
		}
		return !more
	})
	return ids, more, err
}

func checkStandbyKeys(w *world) error {
	if int(w.cluster.StandbyKeys) != w.standbyKeys.count {
		return brokenInvariant("keys", "%d wait for a promotion, and the cluster counts %d", w.standbyKeys.count, w.cluster.StandbyKeys)
	}
	for k := range w.standbyKeys.all {
		if err := validatePutStandbyKey(&record.PutStandbyKey{Id: string(k.key), Row: k.row}); err != nil {
			return brokenInvariant("keys", "standby key %s: %v", k.key, err)
		}
	}
	return nil
}
