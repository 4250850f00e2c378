package state

import (
	"bytes"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// checkAuditRows checks that rows have known kinds, no version is above the current one,
// and the cluster's row names the oldest audit row.
func checkAuditRows(w *world) error {
	var first []byte
	if oldest, ok := w.audit.first(nil, nil); ok {
		first = append([]byte{tableAudit}, oldest.key...)
	}
	if !bytes.Equal(first, w.cluster.AuditFirst) {
		return brokenInvariant("audit", "the oldest row is %x and the cluster's %x", first, w.cluster.AuditFirst)
	}
	for row := range w.audit.all {
		version, _, err := splitAuditKey(row.key)
		_, known := pb.AuditKind_name[int32(row.row.Kind)]
		if err != nil || PresentVersion(w.cluster).Less(version) || !known || row.row.Kind == 0 || row.row.Version != nil {
			return brokenInvariant("audit", "the row at %x has kind %d", row.key, row.row.Kind)
		}
		if len(row.row.Hashes)%protocol.HashSize != 0 {
			return brokenInvariant("audit", "the row at %x has %d bytes of hashes", row.key, len(row.row.Hashes))
		}
	}
	return nil
}

// checkAuditSummaries checks that the summaries are counted and bounded, that they are older than all rows, and that
// every burst has its newest summary, which bounds the bursts too.
func checkAuditSummaries(w *world) error {
	count, open, bySender := uint32(0), map[string]bool{}, map[string]uint32{}
	for summary := range w.auditSummaries.all {
		count++
		bySender[string(keyAuditSender(summary.row)[1:])]++
		open[string(summary.key)] = summary.row.Omitted != nil
		if bytes.Compare(append([]byte{tableAudit}, summary.key...), w.cluster.AuditFirst) >= 0 {
			return brokenInvariant("audit", "the summary at %x is not older than the oldest row", summary.key)
		}
	}
	if count != w.cluster.AuditSummaries || count > protocol.MaxAuditSummaries {
		return brokenInvariant("audit", "there are %d summaries, and the cluster counts %d", count, w.cluster.AuditSummaries)
	}
	for sender := range w.auditSenders.all {
		if n := bySender[string(sender.key)]; n == 0 || n != sender.row.Summaries {
			return brokenInvariant("audit", "the sender %x has %d summaries, and counts %d", sender.key, n, sender.row.Summaries)
		}
		count -= sender.row.Summaries
	}
	if count != 0 {
		return brokenInvariant("audit", "no sender counts %d of the summaries", count)
	}
	for burst := range w.auditBursts.all {
		if len(burst.row.Open) == 0 || !open[string(burst.row.Open[1:])] {
			return brokenInvariant("audit", "the burst %x has no summary at %x", burst.key, burst.row.Open)
		}
	}
	return nil
}
