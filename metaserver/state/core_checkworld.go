package state

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// world gives the invariant checks all rows, decoded and in key order. Only tables with a small size limit are slices.
type world struct {
	rowSource
	cluster        *record.Cluster
	layout         *record.Layout
	layouts        []keyed[keptLayout]
	sweeps         []keyed[*record.Sweep]
	blocks         tableRows[*record.Block]
	stripes        tableRows[*record.Stripe]
	nodes          []keyed[*record.Node]
	objects        tableRows[*record.Object]
	history        tableRows[*record.Object]
	inlineSizes    tableRows[int]
	versionIDs     tableRows[[]byte]
	cursors        tableRows[*pb.ImportCursor]
	uploads        tableRows[*record.Upload]
	pages          tableRows[*record.UploadPage]
	jobs           tableRows[*record.Job]
	holds          tableRows[*record.Hold]
	heldContents   tableRows[[]byte]
	sessions       tableRows[*record.Session]
	results        tableRows[*record.Result]
	members        []keyed[*record.MetaMember]
	identities     tableRows[[]byte]
	sessionUploads tableRows[[]byte]
	buckets        tableRows[*record.Bucket]
	conversions    tableRows[*record.Conversion]
	settings       tableRows[*record.Setting]
	usage          tableRows[*record.Usage]
	ownerUsage     tableRows[*record.OwnerUsage]
	feeds          tableRows[*record.Feed]
	events         tableRows[*record.FeedRow]
	webhooks       tableRows[*record.Webhook]
	deliveries     tableRows[*record.Delivery]
	multiparts     tableRows[[]byte]
	tags           tableRows[[]byte]
	trash          tableRows[*record.Trashed]
	trashDues      tableRows[[]byte]
	works          tableRows[DueWork]
	prefixJobs     []keyed[*record.PrefixJob]
	pendingCopies  tableRows[*record.PendingCopy]
	audit          tableRows[*pb.AuditRow]
	auditSummaries tableRows[*pb.AuditRow]
	auditBursts    tableRows[*record.AuditBurst]
	auditSenders   tableRows[*record.AuditSender]
	senders        tableRows[[]byte]
	joinTokens     []keyed[*record.JoinToken]
	revokedKeys    tableRows[[]byte]
	clientKeys     tableRows[*record.Key]
	standbyKeys    tableRows[*record.StandbyKey]
	revoked        tableRows[[]byte]
	authorities    *record.Authorities
	past           pastWorld
	people         identityWorld
	// dues are the rows of table 'w': the due times of work by hash.
	dues tableRows[[]byte]
}

// readWorld decodes every row. It returns an error if a row cannot be decoded, if encoding
// it again gives other bytes, or if its key belongs to no table.
func readWorld(r Reader, maxDecoded int) (*world, error) {
	w := &world{rowSource: rowSource{r: r, maxDecoded: maxDecoded}, cluster: &record.Cluster{}, layout: &record.Layout{}, authorities: &record.Authorities{}}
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
		return addRow(&w.rowSource, &w.blocks, key, value, protocol.HashSize)
	case tableStripes:
		return addRow(&w.rowSource, &w.stripes, key, value, 8)
	case tableBuckets:
		return addRow(&w.rowSource, &w.buckets, key, value, len(id))
	case tableConversions:
		return addRow(&w.rowSource, &w.conversions, key, value, len(id))
	case tableSettings:
		return addRow(&w.rowSource, &w.settings, key, value, max(len(id), protocol.MinBucketLength+2))
	case tableUsage:
		return addRow(&w.rowSource, &w.usage, key, value, len(id))
	case tableOwnerUsage:
		return addRow(&w.rowSource, &w.ownerUsage, key, value, len(id))
	case tableFeeds:
		return addRow(&w.rowSource, &w.feeds, key, value, len(id))
	case tableEvents:
		return addRow(&w.rowSource, &w.events, key, value, max(len(id), protocol.MinBucketLength+1+protocol.VersionSize))
	case tableTags:
		addBytes(&w.rowSource, &w.tags, key, value)
	case tableWebhooks:
		return addRow(&w.rowSource, &w.webhooks, key, value, len(id))
	case tableDeliveries:
		return addRow(&w.rowSource, &w.deliveries, key, value, len(id))
	case tableMultiparts:
		addBytes(&w.rowSource, &w.multiparts, key, value)
	case tableAudit:
		return addRow(&w.rowSource, &w.audit, key, value, protocol.VersionSize+4)
	case tableAuditSummaries:
		return addRow(&w.rowSource, &w.auditSummaries, key, value, protocol.VersionSize+4)
	case tableAuditSenders:
		return addRow(&w.rowSource, &w.auditSenders, key, value, protocol.HashSize)
	case tableAuditBursts:
		return addRow(&w.rowSource, &w.auditBursts, key, value, protocol.HashSize)
	case tableSenders:
		addBytes(&w.rowSource, &w.senders, key, value)
	case tableFindings:
		return decodeWithKeySize(key, value, 0, &pb.FindingHistory{})
	case tablePrefixJobs:
		return appendRow(&w.prefixJobs, key, value, protocol.VersionSize)
	case tablePendingCopies:
		return addRow(&w.rowSource, &w.pendingCopies, key, value, max(len(id), protocol.VersionSize+1))
	case tableCluster:
		return decodeExactly(key, value, w.cluster)
	case tableIdentities:
		addBytes(&w.rowSource, &w.identities, key, value)
	case tableHolds:
		return addRow(&w.rowSource, &w.holds, key, value, 16)
	case tableHeldContents:
		addBytes(&w.rowSource, &w.heldContents, key, value)
	case tableJobs:
		return addRow(&w.rowSource, &w.jobs, key, value, protocol.VersionSize)
	case tableLayouts:
		return w.addKeptLayout(key, value)
	case tableSweeps:
		return appendRow(&w.sweeps, key, value, 8)
	case tableLayout:
		return decodeExactly(key, value, w.layout)
	case tableMetaMembers:
		return appendRow(&w.members, key, value, len(id))
	case tableNodes:
		return appendRow(&w.nodes, key, value, 4)
	case tableObjects:
		return addRow(&w.rowSource, &w.objects, key, value, len(id))
	case tableHistory:
		return addRow(&w.rowSource, &w.history, key, value, len(id))
	case tableInline:
		w.inlineSizes.add(&w.rowSource, key, value, len(value), func(_, value []byte) (int, error) { return len(value), nil })
	case tableVersionIDs:
		addBytes(&w.rowSource, &w.versionIDs, key, value)
	case tableCursors:
		return addRow(&w.rowSource, &w.cursors, key, value, len(id))
	case tablePages:
		return addRow(&w.rowSource, &w.pages, key, value, 16+8)
	case tableResults:
		return addRow(&w.rowSource, &w.results, key, value, 16+8)
	case tableSessions:
		return addRow(&w.rowSource, &w.sessions, key, value, 16)
	case tableJoinTokens:
		return appendRow(&w.joinTokens, key, value, joinTokenIDSize)
	case tableClientKeys:
		return addRow(&w.rowSource, &w.clientKeys, key, value, len(id))
	case tableIdentityRows, tableIdentityIndex, tableOwners:
		return w.people.decodeRow(&w.rowSource, key, value)
	case tableStandbyKeys:
		return addRow(&w.rowSource, &w.standbyKeys, key, value, len(id))
	case tableRevokedKeys:
		addBytes(&w.rowSource, &w.revokedKeys, key, value)
	case tableRevoked:
		addBytes(&w.rowSource, &w.revoked, key, value)
	case tableAuthorities:
		return decodeExactly(key, value, w.authorities)
	case tableRecoveryKey:
		return decodeExactly(key, value, &record.RecoveryKey{})
	case tableTrash:
		return addRow(&w.rowSource, &w.trash, key, value, len(id))
	case tableDeletedBuckets:
		return addRow(&w.rowSource, &w.past.deleted, key, value, len(id))
	case tableTrashDue:
		addBytes(&w.rowSource, &w.trashDues, key, value)
	case tableSpans, tableSpanWaits, tableSnapshots, tablePins, tableTimelines, tableDates:
		return w.past.decodeRow(&w.rowSource, key, value)
	case tableUploads:
		return addRow(&w.rowSource, &w.uploads, key, value, 16)
	case tableWork:
		return w.addWorkRow(key, value)
	case tableWorkDue:
		addBytes(&w.rowSource, &w.dues, key, value)
	case tableSessionUploads:
		addBytes(&w.rowSource, &w.sessionUploads, key, value)
	default:
		return brokenInvariant("rows", "key %x belongs to no table", key)
	}
	return nil
}

func (w *world) addWorkRow(key, value []byte) error {
	row, err := decodeWork(key, value)
	w.works.add(&w.rowSource, key, value, row, decodeWork)
	if err == nil && len(value) > 0 {
		err = decodeExactly(key, value, &record.Work{})
	}
	return err
}

// rowPointer is a pointer to a message that is stored in the table.
type rowPointer[T any] interface {
	*T
	row
}

func addBytes(s *rowSource, t *tableRows[[]byte], key, value []byte) {
	t.add(s, key, value, slices.Clone(value), func(_, value []byte) ([]byte, error) { return slices.Clone(value), nil })
}

func addRow[T any, PT rowPointer[T]](s *rowSource, t *tableRows[PT], key, value []byte, size int) error {
	out := PT(new(T))
	t.add(s, key, value, out, func(key, value []byte) (PT, error) {
		again := PT(new(T))
		return again, decode(key, value, again)
	})
	return decodeWithKeySize(key, value, size, out)
}

func appendRow[T any, PT rowPointer[T]](list *[]keyed[PT], key, value []byte, size int) error {
	out := PT(new(T))
	*list = append(*list, keyed[PT]{key[1:], out})
	return decodeWithKeySize(key, value, size, out)
}

func decodeWithKeySize(key, value []byte, size int, out row) error {
	if len(key) != 1+size {
		return brokenInvariant("rows", "key %x should have %d bytes after its table's letter", key, size)
	}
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
