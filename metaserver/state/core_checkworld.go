package state

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// world holds a whole table, decoded, for the invariants. Every list but jobs is in key order.
type world struct {
	cluster        *record.Cluster
	layout         *record.Layout
	layouts        []keyed[keptLayout]
	sweeps         []keyed[*record.Sweep]
	blocks         []keyed[*record.Block]
	stripes        []keyed[*record.Stripe]
	nodes          []keyed[*record.Node]
	objects        []keyed[*record.Object]
	history        []keyed[*record.Object]
	versionIDs     []keyed[[]byte]
	cursors        []keyed[*pb.ImportCursor]
	uploads        []keyed[*record.Upload]
	pages          []keyed[*record.UploadPage]
	jobs           []keyed[*record.Job]
	holds          []keyed[*record.Hold]
	heldContents   []keyed[[]byte]
	sessions       []keyed[*record.Session]
	results        []keyed[*record.Result]
	members        []keyed[*record.MetaMember]
	identities     []keyed[[]byte]
	sessionUploads []keyed[[]byte]
	buckets        []keyed[*record.Bucket]
	conversions    []keyed[*record.Conversion]
	settings       []keyed[*record.Setting]
	usage          []keyed[*record.Usage]
	feeds          []keyed[*record.Feed]
	events         []keyed[*record.FeedRow]
	webhooks       []keyed[*record.Webhook]
	deliveries     []keyed[*record.Delivery]
	multiparts     []keyed[[]byte]
	tags           []keyed[[]byte]
	trash          []keyed[*record.Trashed]
	trashDues      []keyed[[]byte]
	works          []DueWork
	prefixJobs     []keyed[*record.PrefixJob]
	pendingCopies  []keyed[*record.PendingCopy]
	audit          []keyed[*pb.AuditRow]
	joinTokens     []keyed[*record.JoinToken]
	revokedKeys    []keyed[[]byte]
	clientKeys     []keyed[*record.Key]
	standbyKeys    []keyed[*record.StandbyKey]
	revoked        []keyed[[]byte]
	authorities    *record.Authorities
	past           pastWorld
	people         identityWorld
	// dues are the rows of table 'w': the due times of work by hash.
	dues []keyed[[]byte]
}

// keyed is a row with its key. The key has no table letter.
type keyed[T any] struct {
	key []byte
	row T
}

// readWorld decodes every row. It returns an error if a row cannot be decoded, if encoding
// it again gives other bytes, or if its key belongs to no table.
func readWorld(r Reader) (*world, error) {
	w := &world{cluster: &record.Cluster{}, layout: &record.Layout{}, authorities: &record.Authorities{}}
	var failed error
	err := r.Scan([]byte{0}, nil, func(key, value []byte) bool {
		failed = w.decodeRow(slices.Clone(key), value)
		return failed == nil
	})
	if err == nil {
		err = failed
	}
	return w, err
}

// decodeRow decodes one row into its list. value is valid only during the call.
func (w *world) decodeRow(key, value []byte) error {
	switch id := key[1:]; key[0] {
	case tableBlocks:
		return addRow(&w.blocks, key, value, protocol.HashSize)
	case tableStripes:
		return addRow(&w.stripes, key, value, 8)
	case tableBuckets:
		return addRow(&w.buckets, key, value, len(id))
	case tableConversions:
		return addRow(&w.conversions, key, value, len(id))
	case tableSettings:
		return addRow(&w.settings, key, value, max(len(id), protocol.MinBucketLength+2))
	case tableUsage:
		return addRow(&w.usage, key, value, len(id))
	case tableFeeds:
		return addRow(&w.feeds, key, value, len(id))
	case tableEvents:
		return addRow(&w.events, key, value, max(len(id), protocol.MinBucketLength+1+protocol.VersionSize))
	case tableTags:
		w.tags = append(w.tags, keyed[[]byte]{id, nil})
	case tableWebhooks:
		return addRow(&w.webhooks, key, value, len(id))
	case tableDeliveries:
		return addRow(&w.deliveries, key, value, len(id))
	case tableMultiparts:
		w.multiparts = append(w.multiparts, keyed[[]byte]{id, slices.Clone(value)})
	case tableAudit:
		return addRow(&w.audit, key, value, protocol.VersionSize+4)
	case tablePrefixJobs:
		return addRow(&w.prefixJobs, key, value, protocol.VersionSize)
	case tablePendingCopies:
		return addRow(&w.pendingCopies, key, value, max(len(id), protocol.VersionSize+1))
	case tableCluster:
		return decodeExactly(key, value, w.cluster)
	case tableIdentities:
		w.identities = append(w.identities, keyed[[]byte]{id, slices.Clone(value)})
	case tableHolds:
		return w.addHold(key, value)
	case tableHeldContents:
		w.heldContents = append(w.heldContents, keyed[[]byte]{id, nil})
	case tableJobs:
		return addRow(&w.jobs, key, value, protocol.VersionSize)
	case tableLayouts:
		return w.addKeptLayout(key, value)
	case tableSweeps:
		return addRow(&w.sweeps, key, value, 8)
	case tableLayout:
		return decodeExactly(key, value, w.layout)
	case tableMetaMembers:
		return addRow(&w.members, key, value, len(id))
	case tableNodes:
		return addRow(&w.nodes, key, value, 4)
	case tableObjects:
		return addRow(&w.objects, key, value, len(id))
	case tableHistory:
		return addRow(&w.history, key, value, len(id))
	case tableVersionIDs:
		w.versionIDs = append(w.versionIDs, keyed[[]byte]{id, slices.Clone(value)})
	case tableCursors:
		return addRow(&w.cursors, key, value, len(id))
	case tablePages:
		return addRow(&w.pages, key, value, 16+8)
	case tableResults:
		return addRow(&w.results, key, value, 16+8)
	case tableSessions:
		return addRow(&w.sessions, key, value, 16)
	case tableJoinTokens:
		return addRow(&w.joinTokens, key, value, joinTokenIDSize)
	case tableClientKeys:
		return addRow(&w.clientKeys, key, value, len(id))
	case tableIdentityRows, tableIdentityIndex, tableOwners:
		return w.people.decodeRow(key, value)
	case tableStandbyKeys:
		return addRow(&w.standbyKeys, key, value, len(id))
	case tableRevokedKeys:
		w.revokedKeys = append(w.revokedKeys, keyed[[]byte]{id, slices.Clone(value)})
	case tableRevoked:
		w.revoked = append(w.revoked, keyed[[]byte]{id, slices.Clone(value)})
	case tableAuthorities:
		return decodeExactly(key, value, w.authorities)
	case tableRecoveryKey:
		return decodeExactly(key, value, &record.RecoveryKey{})
	case tableTrash:
		return addRow(&w.trash, key, value, len(id))
	case tableDeletedBuckets:
		return addRow(&w.past.deleted, key, value, len(id))
	case tableTrashDue:
		w.trashDues = append(w.trashDues, keyed[[]byte]{id, slices.Clone(value)})
	case tableSpans, tableSpanWaits, tableSnapshots, tablePins, tableTimelines, tableDates:
		return w.past.decodeRow(key, value)
	case tableUploads:
		return addRow(&w.uploads, key, value, 16)
	case tableWork:
		return w.addWorkRow(key, value)
	case tableWorkDue:
		w.dues = append(w.dues, keyed[[]byte]{id, slices.Clone(value)})
	case tableSessionUploads:
		w.sessionUploads = append(w.sessionUploads, keyed[[]byte]{id, slices.Clone(value)})
	default:
		return brokenInvariant("rows", "key %x belongs to no table", key)
	}
	return nil
}

func (w *world) addWorkRow(key, value []byte) error {
	row, err := decodeWork(key, value)
	w.works = append(w.works, row)
	if err == nil && len(value) > 0 {
		err = decodeExactly(key, value, &record.Work{})
	}
	return err
}

func addRow[T any, PT interface {
	*T
	row
}](list *[]keyed[PT], key, value []byte, size int) error {
	if len(key) != 1+size {
		return brokenInvariant("rows", "key %x should have %d bytes after its table's letter", key, size)
	}
	out := PT(new(T))
	*list = append(*list, keyed[PT]{key[1:], out})
	return decodeExactly(key, value, out)
}

func decodeExactly(key, value []byte, out row) error {
	if err := decode(key, value, out); err != nil {
		return err
	}
	again, err := out.MarshalVT()
	if err == nil && !bytes.Equal(again, value) {
		return brokenInvariant("rows", "the row at key %x is not in canonical form", key)
	}
	return err
}

// findRow finds a row by its key without the table letter.
func findRow[T any](list []keyed[T], key []byte) (out T, ok bool) {
	at, ok := slices.BinarySearchFunc(list, key, func(k keyed[T], key []byte) int { return bytes.Compare(k.key, key) })
	if ok {
		out = list[at].row
	}
	return out, ok
}

// rowsWithPrefix returns the rows whose keys begin with prefix.
func rowsWithPrefix[T any](list []keyed[T], prefix []byte) []keyed[T] {
	from, _ := slices.BinarySearchFunc(list, prefix, func(k keyed[T], key []byte) int { return bytes.Compare(k.key, key) })
	to := from
	for to < len(list) && bytes.HasPrefix(list[to].key, prefix) {
		to++
	}
	return list[from:to]
}
