package state

import (
	"bytes"

	"github.com/ashlar/ashlar/metaserver/state/record"
)

// A server imports the secrets in its settings at each start. A new secret must replace a leaked one, and a machine with
// old settings must not bring the leaked one back. So from feature level 10 on, a key remembers its former secrets. If it
// may have had others, nobody can tell new settings from old ones.

// maxFormerSecrets bounds the row of a key, which requests read.
const maxFormerSecrets = 32

// KnowsFormerSecrets reports whether FormerSealed has every secret that k has had, and will get its present one.
func KnowsFormerSecrets(c *record.Cluster, k *record.Key) bool {
	switch {
	case c.GetSettings().GetFeatureLevel() < 10:
		return false
	case k.HasAllFormer != nil:
		return *k.HasAllFormer
	}
	return VersionFromPB(k.Version) == VersionFromPB(k.Created)
}

// noteFormerSecrets must run before an existing key changes, because until then its versions show whether it has changed
// at a lower feature level.
func (a *applier) noteFormerSecrets(row *record.Key) {
	if a.level() >= 10 {
		row.HasAllFormer = new(KnowsFormerSecrets(a.cluster, row))
	}
}

// retireSecret remembers the secret of a key that is about to get another.
func (a *applier) retireSecret(row *record.Key) {
	if a.level() < 10 {
		return
	}
	row.FormerSealed = append(row.FormerSealed, row.Sealed)
	if len(row.FormerSealed) > maxFormerSecrets {
		row.FormerSealed, row.HasAllFormer = row.FormerSealed[1:], new(false)
	}
}

// noteForeignSecrets marks a key that has had secrets outside of its row: before it was revoked, or in another cluster.
func (a *applier) noteForeignSecrets(id string, row *record.Key) {
	if a.level() < 10 {
		return
	}
	standby := &record.StandbyKey{}
	isPromoted := a.load(keyStandbyKey(id), standby) && bytes.Equal(standby.Sealed, row.Sealed)
	if isPromoted || CheckNotRevoked(a, id) != nil {
		row.HasAllFormer = new(false)
	}
}
