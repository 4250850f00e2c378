package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxReferencesWork bounds one call of ListReferences, which may exceed it by one page of a block list. A scanned row
	// counts 1, and 1 more for each KiB. A point lookup counts workOfLookup.
	maxReferencesWork = 4000
	workOfLookup      = 8
	// sampleBaseWeight is added to a block's size for its probability of being sampled (pb.ReferencesRequest).
	sampleBaseWeight = 4096
)

// ListReferences returns one page of the block references that a bucket, a prefix or a snapshot holds. now decides
// which object locks still apply.
func ListReferences(r Reader, q *pb.ReferencesRequest, now Instant) (*pb.ReferencesAnswer, error) {
	if err := cmp.Or(protocol.CheckBucket(q.Bucket), protocol.CheckPrefix(q.Prefix)); err != nil {
		return nil, err
	}
	l := &referenceList{r: r, q: q, now: now, answer: &pb.ReferencesAnswer{}}
	if err := l.readBucket(); err != nil {
		return nil, err
	}
	l.answer.Redundancy, l.answer.Unreleased = l.cluster.Settings.GetRedundancy(), l.cluster.Counters.GetUnreferenceLeft()

	// This is the reverse of the order in which content moves. So an object that is overwritten or deleted between two
	// pages is not listed twice, which would make a shared block look unique.
	var ranges []referenceRange
	for _, table := range slices.Backward(contentTables) {
		if q.Snapshot == "" || table != tableObjects {
			ranges = append(ranges, referenceRange{keyOfName(table, q.Bucket, q.Prefix), l.addVersion})
		}
	}
	if q.Snapshot == "" {
		ranges = append(ranges, referenceRange{keyObject(protocol.GatewayBucket, uploadRecordsOf(q.Bucket)+q.Prefix), l.addMultipart})
	}
	if at := q.After; at != nil && (at.Range >= uint32(len(ranges)) || !bytes.HasPrefix(at.Key, ranges[at.Range].prefix)) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "\"after\" must be the \"next\" of the previous page")
	}
	for i := q.After.GetRange(); i < uint32(len(ranges)); i++ {
		stopped, err := l.scanRange(ranges[i], q.After.GetKey())
		if err != nil {
			return nil, err
		}
		if next := l.answer.Next; next != nil {
			next.Range, next.Key = i, stopped
			break
		}
	}
	return l.answer, nil
}

// referenceRange is the rows whose keys begin with prefix, and the function that lists the references of one.
type referenceRange struct {
	prefix []byte
	add    func(key, value []byte) error
}

type referenceList struct {
	r       Reader
	q       *pb.ReferencesRequest
	now     Instant
	cluster *record.Cluster
	bucket  *record.Bucket
	// snapshots has the log version of each of the bucket's snapshots, in ascending order. chosen is the index of the
	// requested one.
	snapshots []protocol.Version
	chosen    int
	answer    *pb.ReferencesAnswer
	work      int
}

func (l *referenceList) readBucket() (err error) {
	if l.cluster, err = ClusterRow(l.r); err != nil {
		return err
	}
	if l.bucket, err = BucketRow(l.r, l.q.Bucket); err != nil {
		return err
	}
	snapshots, err := Snapshots(l.r, l.q.Bucket)
	if err != nil {
		return err
	}
	for _, s := range snapshots {
		l.snapshots = append(l.snapshots, VersionFromPB(s.At))
	}
	l.chosen = slices.IndexFunc(snapshots, func(s *pb.Snapshot) bool { return s.Name == l.q.Snapshot })
	if l.q.Snapshot != "" && l.chosen < 0 {
		return noSnapshotError(l.q.Bucket, l.q.Snapshot)
	}
	return nil
}

// scanRange begins at the key resume if that is in the range. If the page becomes full, it returns the key of the row
// at which the next page resumes.
func (l *referenceList) scanRange(rows referenceRange, resume []byte) (stopped []byte, err error) {
	if !bytes.HasPrefix(resume, rows.prefix) {
		resume = rows.prefix
	}
	l.work += workOfLookup
	var failed error
	err = l.r.Scan(resume, prefixEnd(rows.prefix), func(key, value []byte) bool {
		if l.work >= maxReferencesWork {
			l.answer.Next = &pb.ReferencesCursor{}
		} else {
			l.work += 1 + len(value)>>10
			failed = rows.add(key, value)
		}
		if l.answer.Next != nil {
			stopped = bytes.Clone(key)
		}
		return failed == nil && stopped == nil
	})
	return stopped, cmp.Or(err, failed)
}

func (l *referenceList) addVersion(key, value []byte) error {
	span, keptBy, err := decodeLastSpan(key, value)
	if err != nil || span == nil || spanObject(span).DeleteMarker {
		return err
	}
	o := spanObject(span)
	if l.resumeOffset(o) == 0 {
		l.answer.Objects++
	}
	// The snapshots from first on and before end retain the content, as in findPinOf.
	first, _ := slices.BinarySearchFunc(l.snapshots, bornVersion(o), protocol.Version.Compare)
	end := len(l.snapshots)
	if span.Ended != nil {
		end, _ = slices.BinarySearchFunc(l.snapshots, VersionFromPB(span.Ended), protocol.Version.Compare)
	}
	switch ofSnapshot, inBucket := l.q.Snapshot != "", key[0] == tableObjects || key[0] == tableHistory; {
	case ofSnapshot && (first != l.chosen || end != l.chosen+1):
		return nil
	case inBucket && IsLocked(l.cluster, l.bucket, o, max(l.now.ElapsedMs, 0), l.now.UnixMs):
		keptBy = pb.KeptBy_KEPT_BY_LOCK
	case !ofSnapshot && first < end:
		keptBy = pb.KeptBy_KEPT_BY_SNAPSHOT
	}
	return l.addObject(o, keptBy)
}

// decodeLastSpan decodes a row of contentTables into the last period in which its object was current. The span of a
// current object has no end. It returns nil for a row that owns no references.
func decodeLastSpan(key, value []byte) (*record.Span, pb.KeptBy, error) {
	switch key[0] {
	case tableSpans:
		span := &record.Span{}
		if err := decode(key, value, span); err != nil || !span.Owns {
			return nil, 0, err
		}
		return span, pb.KeptBy_KEPT_BY_SNAPSHOT, nil
	case tableTrash:
		trashed := &record.Trashed{}
		err := decode(key, value, trashed)
		return spanOfTrashed(trashed), pb.KeptBy_KEPT_BY_TRASH, err
	}
	o := &record.Object{}
	err := decodeSharingInline(key, value, o)
	if key[0] == tableHistory {
		return lastSpanOf(o, nil, 0), pb.KeptBy_KEPT_BY_NONCURRENT, err
	}
	return &record.Span{Object: o}, pb.KeptBy_KEPT_BY_CURRENT, err
}

// addMultipart lists the parts of the multipart upload whose record has this key.
func (l *referenceList) addMultipart(key, _ []byte) error {
	_, recordName := splitObjectKey(key)
	name, id, ok := splitUploadRecord(l.q.Bucket, recordName)
	if !ok || !strings.HasPrefix(name, l.q.Prefix) {
		return nil
	}
	parts := referenceRange{keyObject(protocol.GatewayBucket, protocol.PartPrefix+id+"/"), l.addPart}
	stopped, err := l.scanRange(parts, l.q.After.GetPartKey())
	if next := l.answer.Next; next != nil {
		next.PartKey = stopped
	} else {
		l.answer.Objects++
	}
	return err
}

func (l *referenceList) addPart(key, value []byte) error {
	part := &record.Object{}
	if err := decode(key, value, part); err != nil {
		return err
	}
	return l.addObject(part, pb.KeptBy_KEPT_BY_UPLOAD)
}

// resumeOffset returns how many bytes of the object earlier pages have listed.
func (l *referenceList) resumeOffset(o *record.Object) uint64 {
	if len(o.Upload) > 0 && bytes.Equal(o.Upload, l.q.After.GetUpload()) {
		return l.q.After.Offset
	}
	return 0
}

func (l *referenceList) addObject(o *record.Object, keptBy pb.KeptBy) error {
	if l.q.Snapshot == "" || keptBy == pb.KeptBy_KEPT_BY_SNAPSHOT {
		l.answer.InlineBytes += inlineSize(o)
	}
	if len(o.Upload) == 0 {
		return l.addBlocks(o.Blocks, o.Redundancy, keptBy)
	}
	for offset := l.resumeOffset(o); offset < o.Size; {
		page, key, err := pageAtOffset(l.r, o.Upload, offset)
		if err != nil {
			return err
		}
		if page == nil {
			return protocol.Errorf(protocol.Corrupt, "the page of byte %d of the block list %x is missing; run `ashlar verify`", offset, o.Upload)
		}
		l.work += workOfLookup + len(page.Blocks.GetHashes())>>10
		if err := l.addBlocks(page.Blocks, page.Redundancy, keptBy); err != nil {
			return err
		}
		if offset = binary.BigEndian.Uint64(key[len(key)-8:]); offset < o.Size && l.work >= maxReferencesWork {
			l.answer.Next = &pb.ReferencesCursor{Upload: o.Upload, Offset: offset}
			break
		}
	}
	return nil
}

func (l *referenceList) addBlocks(blocks *pb.Blocks, redundancy uint32, keptBy pb.KeptBy) error {
	for i, size := range blocks.GetPlainSizes() {
		hash := hashAt(blocks.Hashes, i)
		if float64(binary.BigEndian.Uint64(hash))*float64(l.q.SampleThreshold) > float64(size+sampleBaseWeight)*math.MaxUint64 {
			continue
		}
		reference := &pb.BlockReference{Hash: hash, KeptBy: keptBy, Redundancy: redundancy, PlainSize: size}
		if err := l.describeBlock(reference); err != nil {
			return err
		}
		l.answer.References = append(l.answer.References, reference)
	}
	return nil
}

// describeBlock fills in the fields that come from the records of the block and its stripes.
func (l *referenceList) describeBlock(out *pb.BlockReference) error {
	b, found, err := BlockRow(l.r, protocol.Hash(out.Hash))
	if !found {
		return cmp.Or(err, error(protocol.Errorf(protocol.Corrupt, "block %x is referenced but has no record; run `ashlar verify`", out.Hash)))
	}
	l.work += workOfLookup * (1 + len(b.Stripes))
	out.StoredSize, out.Copies = b.StoredSize, uint32(len(b.Copies))
	if own := ownReferences(b); own < b.Refs {
		out.Counts = append(out.Counts, &pb.ReferenceCount{References: b.Refs - own})
	}
	for _, level := range b.Levels {
		out.Counts = append(out.Counts, &pb.ReferenceCount{Redundancy: level.Redundancy, References: level.Refs})
	}
	for _, link := range b.Stripes {
		if isParityLink(link) {
			continue
		}
		stripe, found, err := StripeRow(l.r, link.Stripe)
		if !found {
			return cmp.Or(err, missingStripeError(link.Stripe))
		}
		out.Stripes = append(out.Stripes, describeParity(stripe, link.Position))
	}
	return nil
}

func describeParity(stripe *record.Stripe, position uint32) *pb.StripeParity {
	out := &pb.StripeParity{}
	for i, shard := range stripe.Pieces {
		if uint32(i) == position {
			out.OwnSize = shard.Size
		}
		if i < protocol.Code(stripe.Code).Data() {
			out.DataSize += uint64(shard.Size)
		} else if shard.Node != 0 {
			out.Shards, out.ShardSize = out.Shards+1, shard.Size
		}
	}
	return out
}
