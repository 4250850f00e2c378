package state

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/identities"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// identityWorld holds the tables of identities.
type identityWorld struct {
	rows   []keyed[*record.Identity]
	index  []keyed[[]byte]
	owners []keyed[*record.Owner]
}

func (w *identityWorld) decodeRow(key, value []byte) error {
	switch key[0] {
	case tableIdentityRows:
		return addRow(&w.rows, key, value, identities.IDLength)
	case tableOwners:
		return addRow(&w.owners, key, value, len(key)-1)
	}
	w.index = append(w.index, keyed[[]byte]{key[1:], slices.Clone(value)})
	return nil
}

func (w *identityWorld) find(id string) *pb.Identity {
	row, _ := findRow(w.rows, []byte(id))
	return row.GetInfo()
}

// checkIdentities checks that each identity could have been put, that it refers only to rows of its own owner, and that
// the index and the counts follow from the rows.
func checkIdentities(w *world) error {
	var index []keyed[[]byte]
	counts, total := map[string]*record.Owner{}, &record.Owner{}
	count := func(owner string, rows, keys uint32) {
		counts[owner] = &record.Owner{Identities: counts[owner].GetIdentities() + rows, Keys: counts[owner].GetKeys() + keys}
		total.Identities, total.Keys = total.Identities+rows, total.Keys+keys
	}
	for _, row := range w.people.rows {
		x := row.row.Info
		if x.GetId() != string(row.key) {
			return brokenInvariant("identities", "the row %s has the id %s", row.key, x.GetId())
		}
		if err := checkIdentity(w, row.row); err != nil {
			return brokenInvariant("identities", "the %s (%s): %v", identities.Title(x), x.Id, err)
		}
		for _, key := range indexKeys(x) {
			index = append(index, keyed[[]byte]{key[1:], row.key})
		}
		count(x.Owner, 1, 0)
	}
	for _, k := range w.clientKeys {
		if k.row.UserId == "" {
			if len(rowsWithPrefix(w.people.index, keyByUserName(string(k.key), "")[1:])) > 0 {
				return brokenInvariant("identities", "a user is named like the key %s, which has no user", k.key)
			}
			continue
		}
		owner := cmp.Or(k.row.Owner, protocol.DefaultOwner)
		if w.people.find(k.row.UserId).GetOwner() != owner {
			return brokenInvariant("identities", "the key %s has no user of its owner", k.key)
		}
		index = append(index, keyed[[]byte]{keyOfUserKey(k.row.UserId, string(k.key))[1:], k.key})
		count(owner, 0, 1)
	}
	slices.SortFunc(index, func(x, y keyed[[]byte]) int { return bytes.Compare(x.key, y.key) })
	if !slices.EqualFunc(index, w.people.index, func(x, y keyed[[]byte]) bool { return bytes.Equal(x.key, y.key) && bytes.Equal(x.row, y.row) }) {
		return brokenInvariant("identities", "the index has %d rows, which are not the %d that follow from the identities", len(w.people.index), len(index))
	}
	if len(counts) != len(w.people.owners) || total.Identities != w.cluster.Identities || total.Keys != w.cluster.UserKeys {
		return brokenInvariant("identities", "%d owners have %d, with %d keys; counted are %d, %d and %d", len(counts), total.Identities, total.Keys, len(w.people.owners), w.cluster.Identities, w.cluster.UserKeys)
	}
	for _, o := range w.people.owners {
		if c := counts[o.row.Name]; c == nil || c.Identities != o.row.Identities || c.Keys != o.row.Keys || !bytes.Equal(keyOwner(o.row.Name)[1:], o.key) {
			return brokenInvariant("identities", "the row of the owner %s differs from a recount", protocol.Quote(o.row.Name))
		}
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
