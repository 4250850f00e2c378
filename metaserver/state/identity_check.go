package state

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identityWorld holds the identity tables (users, groups, roles and so on) for the invariant checker.
type identityWorld struct {
	rows   tableRows[*record.Identity]
	index  tableRows[[]byte]
	owners tableRows[*record.Owner]
}

func (w *identityWorld) decodeRow(s *rowSource, key, value []byte) error {
	switch key[0] {
	case tableIdentityRows:
		return addRow(s, &w.rows, key, value, identities.IDLength)
	case tableOwners:
		return addRow(s, &w.owners, key, value, len(key)-1)
	}
	addBytes(s, &w.index, key, value)
	return nil
}

func (w *identityWorld) find(id string) *pb.Identity {
	row, _ := w.rows.find([]byte(id))
	return row.GetInfo()
}

// checkIdentities checks that each identity passes the validation of PutIdentity, that it refers only to identities of
// the same tenant, and that the index and the counts match the rows.
func checkIdentities(w *world) error {
	counts, total := map[string]*record.Owner{}, &record.Owner{}
	count := func(owner string, rows, keys uint32) {
		counts[owner] = &record.Owner{Identities: counts[owner].GetIdentities() + rows, Keys: counts[owner].GetKeys() + keys}
		total.Identities, total.Keys = total.Identities+rows, total.Keys+keys
	}
	for row := range w.people.rows.all {
		x := row.row.Info
		if x.GetId() != string(row.key) {
			return brokenInvariant("identities", "the row %s has the id %s", row.key, x.GetId())
		}
		if err := checkIdentity(w, row.row); err != nil {
			return brokenInvariant("identities", "the %s (%s): %v", identities.Title(x), x.Id, err)
		}
		count(x.Owner, 1, 0)
	}
	for k := range w.clientKeys.all {
		if k.row.UserId == "" {
			if w.people.index.hasPrefix(keyByUserName(string(k.key), "")[1:]) {
				return brokenInvariant("identities", "a user is named like the key %s, which has no user", k.key)
			}
			continue
		}
		owner := cmp.Or(k.row.Owner, protocol.DefaultOwner)
		if w.people.find(k.row.UserId).GetOwner() != owner {
			return brokenInvariant("identities", "the key %s has no user of its owner", k.key)
		}
		count(owner, 0, 1)
	}
	if err := checkIdentityIndex(w); err != nil {
		return err
	}
	if len(counts) != w.people.owners.count || total.Identities != w.cluster.Identities || total.Keys != w.cluster.UserKeys {
		return brokenInvariant("identities", "%d owners have %d, with %d keys; counted are %d, %d and %d",
			len(counts), total.Identities, total.Keys, w.people.owners.count, w.cluster.Identities, w.cluster.UserKeys)
	}
	for o := range w.people.owners.all {
		if c := counts[o.row.Name]; c == nil || c.Identities != o.row.Identities || c.Keys != o.row.Keys || !bytes.Equal(keyOwner(o.row.Name)[1:], o.key) {
			return brokenInvariant("identities", "the row of the owner %s differs from a recount", protocol.Quote(o.row.Name))
		}
	}
	return nil
}

func checkIdentityIndex(w *world) error {
	row, lacking := findImbalance(func(add addAmount) {
		count := func(key, id []byte, sign int64) { add(fmt.Appendf(nil, "%q to %q", key, id), sign) }
		for x := range w.people.rows.all {
			for _, key := range indexKeys(x.row.Info) {
				count(key[1:], x.key, 1)
			}
		}
		for k := range w.clientKeys.all {
			if k.row.UserId != "" {
				count(keyOfUserKey(k.row.UserId, string(k.key))[1:], k.key, 1)
			}
		}
		for i := range w.people.index.all {
			if i.key[0] != purposeReserved {
				count(i.key, i.row, -1)
			}
		}
	})
	if lacking != 0 {
		return brokenInvariant("identities", "the index and the identities disagree about the row from %s", row)
	}
	return nil
}

func checkIdentity(w *world, row *record.Identity) error {
	x := row.Info
	d := &describer{r: noRows{}, names: map[string]string{}}
	for _, id := range references(x) {
		other := w.people.find(id)
		if other.GetOwner() != x.Owner || other.GetMirror() != nil {
			return invalidIdentity("it refers to %s, which is missing, a mirror, or of another owner", id)
		}
		d.names[id] = other.Name
	}
	created, version, present := VersionFromPB(x.Created), VersionFromPB(x.Version), PresentVersion(w.cluster)
	if created.IsZero() || version.Less(created) || present.Less(version.Max(VersionFromPB(x.RightsChanged)).Max(VersionFromPB(x.SessionsEnded))) {
		return invalidIdentity("it was made at %s and changed at %s, and the present is %s", created, version, present)
	}
	described, err := d.describe(Identity{Identity: x})
	return cmp.Or(err, validatePutIdentity(&record.PutIdentity{Identity: described, SealedSecret: row.SealedSecret}))
}

// noRows is an empty table.
type noRows struct{}

func (noRows) Get([]byte) ([]byte, bool, error)                 { return nil, false, nil }
func (noRows) Scan(_, _ []byte, _ func(_, _ []byte) bool) error { return nil }
