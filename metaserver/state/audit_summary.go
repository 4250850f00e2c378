package state

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/logging/auditlog"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 8 on, the rows that the audit log drops leave summaries, so that a flood cannot hide when it began.
// A change by an operator is its own summary. Other rows form bursts, each of one sender, bucket and kind. The summary
// of a burst is its first row, with a count of the rest. So a flood of any size takes a few summaries.
//
// A burst begins after a pause, or when the rate surges, as when a busy application's key is stolen. To see a surge,
// rows are first counted in short windows. A window joins its burst only after the next one is complete, because a
// surge may have begun in its last moments. The times are those of the rows, and decide only what is kept.
const (
	burstWindowMs = 10_000
	burstPauseMs  = 60_000
	// A window is a surge if it has surgeFactor times as many objects as the one before, and at least smallestSurge.
	// A rise may be spread over two windows, so a tenfold one is always seen.
	surgeFactor, smallestSurge = 3, 10
	// evictionSample is how many neighboring summaries are compared to evict the lightest.
	evictionSample = 16
	// weightOfChange is the number of objects that an operator's change is worth.
	weightOfChange = 1000
	// senderShare is the number of summaries beyond which a sender evicts only its own.
	senderShare = protocol.MaxAuditSummaries / 4
	// rowsOfSummary is the most rows that summarize touches: it adds one, merges two and evicts one, with two bursts
	// and two senders.
	rowsOfSummary = 8
)

// formsBursts reports whether programs write rows of this kind all day.
func formsBursts(row *pb.AuditRow) bool {
	switch row.Kind {
	case pb.AuditKind_AUDIT_KIND_UPLOAD, pb.AuditKind_AUDIT_KIND_UPLOAD_EXPIRED, pb.AuditKind_AUDIT_KIND_LOST,
		pb.AuditKind_AUDIT_KIND_PREFIX_BEGIN, pb.AuditKind_AUDIT_KIND_PREFIX_COPY, pb.AuditKind_AUDIT_KIND_PREFIX_MOVE,
		pb.AuditKind_AUDIT_KIND_SNAPSHOT_CREATED, pb.AuditKind_AUDIT_KIND_SNAPSHOT_DELETED, pb.AuditKind_AUDIT_KIND_IMPORT,
		pb.AuditKind_AUDIT_KIND_SIGNED_IN, pb.AuditKind_AUDIT_KIND_KEY_EXPORTED, pb.AuditKind_AUDIT_KIND_BACKUP_RELEASED:
		return true
	}
	return len(row.Objects) > 0
}

// summarize adds a row that the audit log has dropped to the summaries.
func (a *applier) summarize(auditKey []byte, row *pb.AuditRow) {
	key := append([]byte{tableAuditSummaries}, auditKey[1:]...)
	if auditlog.IsRoutine(row.Kind) || row.Bucket == protocol.BackupBucket {
		return
	}
	if !formsBursts(row) {
		a.addSummary(key, row)
		return
	}
	shortenRow(row)
	burstKey, burst := keyAuditBurst(row), &record.AuditBurst{}
	a.load(burstKey, burst)
	open := a.findSummary(burst.Open)
	if open != nil && distance(row.AtUnixMs, open.AtUnixMs) < burstWindowMs {
		mergeSummary(open, row)
		a.store(burst.Open, open)
		return
	}
	a.closeWindow(burst, open)
	burst.Open = key
	a.store(burstKey, burst)
	a.addSummary(key, row)
}

// closeWindow makes the open window the last one. The former last one joins its burst, or begins a new one.
func (a *applier) closeWindow(burst *record.AuditBurst, open *pb.AuditRow) {
	merged, last := a.findSummary(burst.Merged), a.findSummary(burst.Last)
	isSurge := follows(open, last) && weighSummary(open) >= max(surgeFactor*weighSummary(last), smallestSurge)
	beginsSurge := isSurge && !burst.HasSurged
	if follows(last, merged) && !beginsSurge {
		mergeSummary(merged, last)
		a.store(burst.Merged, merged)
		a.deleteSummary(burst.Last, last)
	} else {
		burst.Merged = burst.Last
	}
	burst.Last, burst.HasSurged = burst.Open, isSurge
}

// follows reports whether both summaries exist, and have no pause between them.
func follows(later, earlier *pb.AuditRow) bool {
	return later != nil && earlier != nil && distance(later.AtUnixMs, earlier.Omitted.UntilUnixMs) < burstPauseMs
}

// distance is symmetric, because a clock may be set back.
func distance(x, y int64) uint64 { return uint64(max(x, y)) - uint64(min(x, y)) }

func (a *applier) findSummary(key []byte) *pb.AuditRow {
	row := &pb.AuditRow{}
	if len(key) == 0 || !a.load(key, row) {
		return nil
	}
	return row
}

// shortenRow turns a row into a summary of itself, which names only its first object or block.
func shortenRow(row *pb.AuditRow) {
	row.Omitted = &pb.AuditOmitted{UntilUnixMs: row.AtUnixMs}
	if len(row.Objects) > 0 {
		row.Omitted.Count, row.Omitted.Prefix = uint64(len(row.Objects)-1), row.Objects[0].Name
		for _, o := range row.Objects {
			row.Omitted.Prefix = commonFolder(row.Omitted.Prefix, o.Name)
		}
		row.Objects = row.Objects[:1]
	}
	row.Hashes, row.Nodes = row.Hashes[:min(len(row.Hashes), protocol.HashSize)], row.Nodes[:min(len(row.Nodes), 1)]
}

func mergeSummary(into, later *pb.AuditRow) {
	into.Omitted.Count += 1 + later.Omitted.Count
	into.Omitted.UntilUnixMs = max(into.Omitted.UntilUnixMs, later.Omitted.UntilUnixMs)
	into.Omitted.Prefix = commonFolder(into.Omitted.Prefix, later.Omitted.Prefix)
}

func commonFolder(x, y string) string {
	same := 0
	for same < min(len(x), len(y)) && x[same] == y[same] {
		same++
	}
	return x[:strings.LastIndexByte(x[:same], '/')+1]
}

func weighSummary(row *pb.AuditRow) uint64 {
	if row.Omitted == nil {
		return weightOfChange
	}
	return 1 + row.Omitted.Count
}

func (a *applier) addSummary(key []byte, row *pb.AuditRow) {
	a.store(key, row)
	sender := a.countSummary(row, 1)
	if a.cluster.AuditSummaries <= protocol.MaxAuditSummaries {
		return
	}
	var victim keyed[*pb.AuditRow]
	if own := shareOf(row); sender.Summaries > senderShare {
		victim, sender.EvictionCursor = a.chooseVictim(sender.EvictionCursor, func(other *pb.AuditRow) bool { return shareOf(other) == own })
		a.store(keyAuditSender(row), sender)
	} else {
		victim, a.cluster.AuditEvictionCursor = a.chooseVictim(a.cluster.AuditEvictionCursor, func(*pb.AuditRow) bool { return true })
	}
	if a.err == nil {
		a.evictSummary(victim)
	}
}

func (a *applier) deleteSummary(key []byte, row *pb.AuditRow) {
	a.delete(key)
	a.countSummary(row, ^uint32(0))
}

// countSummary adds a summary to the counts, or subtracts it if sign is ^0. It returns the row of its sender.
func (a *applier) countSummary(row *pb.AuditRow, sign uint32) *record.AuditSender {
	key, sender := keyAuditSender(row), &record.AuditSender{}
	a.load(key, sender)
	a.cluster.AuditSummaries += sign
	sender.Summaries += sign
	if sender.Summaries == 0 {
		a.delete(key)
	} else {
		a.store(key, sender)
	}
	return sender
}

// chooseVictim returns the lightest of the next few candidates, and of equals the latest. The cursor goes round the table,
// so small bursts thin out with age, and a large one yields only to neighbors that are all larger.
func (a *applier) chooseVictim(cursor []byte, isCandidate func(*pb.AuditRow) bool) (victim keyed[*pb.AuditRow], next []byte) {
	sample := a.sampleSummaries(cursor, isCandidate)
	if len(sample) < evictionSample {
		sample = a.sampleSummaries(nil, isCandidate)
	}
	if a.err != nil {
		return victim, cursor
	}
	next = append(slices.Clone(sample[len(sample)-1].key), 0)
	slices.Reverse(sample)
	return slices.MinFunc(sample, func(x, y keyed[*pb.AuditRow]) int { return cmp.Compare(weighSummary(x.row), weighSummary(y.row)) }), next
}

func (a *applier) evictSummary(victim keyed[*pb.AuditRow]) {
	a.deleteSummary(victim.key, victim.row)
	burstKey, burst := keyAuditBurst(victim.row), &record.AuditBurst{}
	if a.load(burstKey, burst) && bytes.Equal(burst.Open, victim.key) {
		a.delete(burstKey)
	}
}

func (a *applier) sampleSummaries(from []byte, isCandidate func(*pb.AuditRow) bool) (sample []keyed[*pb.AuditRow]) {
	table := []byte{tableAuditSummaries}
	if len(from) == 0 {
		from = table
	}
	a.noteError(scanRowsBetween(a, from, prefixEnd(table), func(key []byte, row *pb.AuditRow) bool {
		if isCandidate(row) {
			sample = append(sample, keyed[*pb.AuditRow]{slices.Clone(key), row})
		}
		return len(sample) < evictionSample
	}))
	return sample
}

// nameSender leaves out the address and the STS session, of which a sender can have any number.
func nameSender(row *pb.AuditRow) string {
	if x := row.Actor; x != nil && x.Key == "" {
		return x.Owner + " " + x.Parent + " " + x.Subject
	}
	return cmp.Or(row.ForLocalKey, auditlog.SenderKey(row), row.ByCertificate)
}

// share names the summaries that count together. A sender's changes and bursts count apart, so that a stolen key cannot
// bury its deletes under changes of settings.
type share struct {
	sender               string
	isAnonymous, isBurst bool
}

func shareOf(row *pb.AuditRow) share {
	return share{nameSender(row), row.ForAnonymous, row.Omitted != nil}
}

func keyAuditSender(row *pb.AuditRow) []byte {
	s := shareOf(row)
	sum := protocol.HashOf(fmt.Appendf(nil, "%t %t %s", s.isAnonymous, s.isBurst, s.sender))
	return append([]byte{tableAuditSenders}, sum[:]...)
}

func keyAuditBurst(row *pb.AuditRow) []byte {
	sum := protocol.HashOf(fmt.Appendf(nil, "%d %t %s %s", int32(row.Kind), row.ForAnonymous, row.Bucket, nameSender(row)))
	return append([]byte{tableAuditBursts}, sum[:]...)
}
