package state

import (
	"bytes"
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A conversion switches the block references of a bucket's existing objects to the bucket's erasure code or replication
// factor. Nothing else about an object changes, so it gets no new version and no event. Background work then codes,
// copies or drops the blocks. An object that would survive fewer failures stays as it is, unless an operator has accepted
// that for this conversion.
//
// An object and each page of its block list record the redundancy of their own block references, so a half-converted
// object can be deleted safely. One scan visits all objects. An object that appears in the part already scanned
// triggers another scan.

// convertedTables lists the tables whose objects hold block references, in the order in which an object moves through
// them.
const convertedTables = string(tableObjects) + string(tableHistory) + string(tableTrash) + string(tableSpans)

// costOfBlock limits how many blocks one step changes. The blocks of one step are queued for coding at the same time,
// so they are mixed in stripes. After a long step, deleting one object would leave unreferenced blocks in many stripes.
const costOfBlock = 32

func keyConversion(bucket string) []byte { return keyInTable(tableConversions, []byte(bucket)) }

func validateConvertStep(q *record.ConvertStep) error {
	if q.Bucket == allBuckets {
		return validateBatch(int(q.Count))
	}
	return cmp.Or(protocol.CheckBucket(q.Bucket), validateBatch(int(q.Count)))
}

// LowersCopiesLevel is the feature level from which a conversion can take copies from existing objects, and needs consent
// to weaken them.
const LowersCopiesLevel = 11

func (a *applier) needsConversion(from, to uint32) bool {
	if a.level() >= LowersCopiesLevel {
		return from != to
	}
	changesCode := from != to && max(from, to) > protocol.MaxRedundancy
	return changesCode || a.addsCopies(from, to)
}

// addsCopies reports whether from and to are replication factors, and to is the higher one at present. It is false
// below raisesCopiesLevel.
func (a *applier) addsCopies(from, to uint32) bool {
	if a.level() < raisesCopiesLevel || max(from, to) > protocol.MaxRedundancy {
		return false
	}
	clusters := a.cluster.Settings.Redundancy
	return cmp.Or(to, clusters) > cmp.Or(from, clusters)
}

func (a *applier) hasConversions() bool {
	return len(a.cluster.Codes) > 0 || a.level() >= raisesCopiesLevel
}

func (a *applier) isConverting(bucket string) bool {
	return a.hasConversions() && a.load(keyConversion(bucket), &record.Conversion{})
}

// mayBeHalfConverted reports whether a running conversion may have given some pages of an object's block list a
// different redundancy from that in the object's row.
func (a *applier) mayBeHalfConverted(bucket string, o *record.Object) bool {
	return len(o.Upload) > 0 && a.isConverting(bucket)
}

// convertUploaded requests a redundancy conversion, if needed, when an object takes over the blocks of a staged upload.
// The upload may have begun before the bucket's redundancy changed. name matters only for a part that a client has
// sent.
func (a *applier) convertUploaded(bucket, name string, o *record.Object) {
	if a.hasConversions() && a.needsConversion(o.Redundancy, a.bucketRedundancy(bucket)) &&
		a.needsConversion(o.Redundancy, a.objectRedundancy(bucket, name)) {
		a.askForPass(bucket)
	}
}

// convertReturned requests another conversion scan, if needed, when an object is restored from the trash or from a
// noncurrent version.
func (a *applier) convertReturned(bucket string, o *record.Object) {
	asked := a.bucketRedundancy(bucket)
	mayBeMissed := o.BlockCount > 0 && a.needsConversion(o.Redundancy, asked) && a.isConverting(bucket)
	// The deletion of a bucket can raise the factor of its name, and does not convert its trash (dropWeakRedundancy).
	lacksCopies := o.BlockCount > 0 && a.addsCopies(o.Redundancy, asked)
	if mayBeMissed || lacksCopies || a.mayBeHalfConverted(bucket, o) {
		a.askForPass(bucket)
	}
}

// convertChanged begins the conversion, if any, that a change of the bucket's row calls for.
func (a *applier) convertChanged(row *record.Bucket, q *record.PutBucket) {
	from, to := askedByBucket(row), cmp.Or(q.Code, q.Redundancy)
	running := &record.Conversion{}
	isConverting := a.hasConversions() && a.load(keyConversion(q.Bucket), running)
	// A conversion of the gateways' bucket would take the erasure code from the parts of multipart uploads.
	isAsked := a.level() >= LowersCopiesLevel && (from != to || q.MayWeaken) && q.Bucket != protocol.GatewayBucket
	keepsConsent := running.MayWeaken && (from == to || !a.m.enforces(ConsentEndsWithItsTarget))
	mayWeaken := q.MayWeaken || keepsConsent
	switch {
	case isAsked && from != to: // The bucket's row changes, and takes the command's version.
		if isConverting || a.findConvertedRow(q.Bucket, nil) != nil {
			a.store(keyConversion(q.Bucket), &record.Conversion{MayWeaken: mayWeaken})
		}
	case isAsked, q.Convert && len(a.cluster.Codes) > 0, from != to && isConverting:
		a.beginConversion(q.Bucket, mayWeaken)
	case a.addsCopies(from, to) && q.Bucket != protocol.GatewayBucket && a.findConvertedRow(q.Bucket, nil) != nil:
		a.askForPass(q.Bucket)
	}
}

// askForPass starts converting a bucket's objects to its current redundancy, or makes the running conversion scan the
// bucket again.
func (a *applier) askForPass(bucket string) {
	c := &record.Conversion{}
	c.Repeats = a.load(keyConversion(bucket), c)
	a.store(keyConversion(bucket), c)
}

// beginConversion starts converting a bucket's objects to its current redundancy, replacing any running conversion. It
// does nothing if the bucket has no objects.
func (a *applier) beginConversion(bucket string, mayWeaken bool) {
	if first := a.findConvertedRow(bucket, nil); first != nil {
		a.takeVersion()
		a.store(keyConversion(bucket), &record.Conversion{Cursor: first, MayWeaken: mayWeaken})
	}
}

// findConvertedRow returns the key of the bucket's first row of convertedTables at or after cursor, or nil.
func (a *applier) findConvertedRow(bucket string, cursor []byte) (found []byte) {
	for _, table := range []byte(convertedTables) {
		prefix := keyOfName(table, bucket, "")
		lower := prefix
		if len(cursor) > 0 {
			if cursor[0] != table {
				continue
			}
			lower, cursor = cursor, nil
		}
		a.noteError(a.Scan(lower, prefixEnd(prefix), func(key, _ []byte) bool {
			found = bytes.Clone(key)
			return false
		}))
		if found != nil {
			break
		}
	}
	return found
}

// convertStep holds the state for converting one batch of a bucket's objects.
type convertStep struct {
	*applier
	*record.Conversion
	bucket string
	// asked is the bucket's replication factor or erasure code, and budget how many more rows the step may read.
	asked  uint32
	budget int
	effect
}

// convertObjects converts the next batch of objects to the bucket's redundancy. The command carries no cursor, so a
// duplicate just converts further objects.
func (a *applier) convertObjects(q *record.ConvertStep) *record.Result {
	s := &convertStep{applier: a, Conversion: &record.Conversion{}, bucket: q.Bucket, asked: a.bucketRedundancy(q.Bucket), budget: int(q.Count)}
	if !a.load(keyConversion(q.Bucket), s.Conversion) || !a.hasRoom(fewRows) {
		return a.finishBatch(effect{ignored: 1}, false)
	}
	if q.Bucket == allBuckets {
		return a.searchBuckets(s.Conversion, s.budget)
	}
	for s.budget > 0 && a.err == nil {
		key := a.findConvertedRow(q.Bucket, s.Cursor)
		switch {
		case key == nil && s.Repeats:
			s.Cursor, s.Repeats, s.Locked = nil, false, 0
			s.applied++
		case key == nil:
			return s.finish()
		case s.convertRow(key):
			s.Cursor, s.Upload, s.Offset = append(bytes.Clone(key), 0), nil, 0
		default:
			s.Cursor, s.budget = key, 0
		}
	}
	if s.applied == 0 {
		return a.finishBatch(effect{ignored: 1}, false)
	}
	a.store(keyConversion(q.Bucket), s.Conversion)
	return a.finishBatch(s.effect, true)
}

func (s *convertStep) finish() *record.Result {
	s.delete(keyConversion(s.bucket))
	result := s.finishBatch(effect{applied: s.applied + 1}, true)
	s.auditChanges(pb.AuditKind_AUDIT_KIND_BUCKET_SETTINGS, s.bucket, []*pb.AuditSetting{
		{Name: "objects_converted", After: s.Converted}, {Name: "locked_objects_left", After: s.Locked},
	})
	return result
}

// convertRow converts the redundancy of the object at key. It returns false if the next batch must continue with this
// object.
func (s *convertStep) convertRow(key []byte) (done bool) {
	stored, o := s.loadOwner(key)
	to, isLeft := o.Redundancy, false
	if o.BlockCount > 0 && s.needsConversion(o.Redundancy, s.asked) {
		if isLeft = s.isLocked(o) && s.weakensLocked(o.Redundancy); !isLeft && !s.lacksConsent(o.Redundancy) {
			to = s.asked
		}
	}
	if !s.convertPages(o.Upload, to) {
		return false
	}
	switch {
	case isLeft:
		s.Locked++
	case to == o.Redundancy:
	case !s.convertReferences(o.Blocks, o.Redundancy, to):
		return false
	default:
		o.Redundancy = to
		s.store(key, stored)
		s.Converted++
	}
	s.spend(1)
	return true
}

func (s *convertStep) isLocked(o *record.Object) bool {
	return s.guardsLocks() && IsLocked(s.cluster, s.bucketRow(s.bucket), o, s.elapsed(), s.nowUnixMs)
}

// loadOwner returns a row of convertedTables, and the object in it. The object is empty for a history entry that holds
// no block references.
func (s *convertStep) loadOwner(key []byte) (row, *record.Object) {
	switch key[0] {
	case tableTrash:
		trashed := &record.Trashed{}
		s.load(key, trashed)
		return trashed, trashedObject(trashed)
	case tableSpans:
		span := &record.Span{}
		if s.load(key, span) && span.Owns {
			return span, spanObject(span)
		}
		return span, &record.Object{}
	}
	o := &record.Object{}
	s.load(key, o)
	return o, o
}

// convertPages gives all pages of a large object's block list the same redundancy. It also runs for an object that is
// not being converted, because an earlier batch may have converted some of its pages.
func (s *convertStep) convertPages(upload []byte, to uint32) (done bool) {
	if !bytes.Equal(upload, s.Upload) || !s.haveDonePages(to) {
		s.Upload, s.Offset = upload, 0
	}
	for len(upload) > 0 {
		page, key, err := pageAtOffset(s.applier, upload, s.Offset)
		if s.noteError(err); page == nil {
			break
		}
		if s.budget <= 0 {
			return false
		}
		if page.Redundancy != to {
			if !s.convertReferences(page.Blocks, page.Redundancy, to) {
				return false
			}
			page.Redundancy = to
			s.store(key, page)
		}
		s.Offset = endOfPage(key)
		s.spend(1)
	}
	return true
}

// haveDonePages reports whether the block list pages that earlier batches processed have this redundancy. The target
// may have changed since then, if an object lock was set or lifted, or the cluster's replication factor has changed.
func (s *convertStep) haveDonePages(redundancy uint32) bool {
	if s.Offset == 0 {
		return true
	}
	last, _, err := pageAtOffset(s.applier, s.Upload, s.Offset-1)
	s.noteError(err)
	return last.GetRedundancy() == redundancy
}

func (s *convertStep) spend(count int) {
	s.budget -= count
	s.applied++
}

// lacksConsent reports whether an object with the redundancy from would survive fewer failures, which nobody has accepted.
func (s *convertStep) lacksConsent(from uint32) bool {
	return s.level() >= LowersCopiesLevel && s.strengthens(s.asked, from) && !s.MayWeaken && s.m.enforces(WeakeningNeedsConsent)
}

// weakensLocked reports whether the log could leave a block, even temporarily, with less fault tolerance than its old
// redundancy, from. A lock does not rely on the leader to keep the copies meanwhile.
func (s *convertStep) weakensLocked(from uint32) bool {
	if !s.m.enforces(LockKeepsRedundancy) {
		return false
	}
	clusters := s.cluster.Settings.Redundancy
	oldCopies, oldCode := SplitRedundancy(cmp.Or(from, clusters))
	copies, code := SplitRedundancy(cmp.Or(s.asked, clusters))
	switch {
	case code == 0:
		return copies < max(oldCopies, CopiesLike(oldCode))
	case s.placing().CheckCode(code, false) != nil:
		return true
	case oldCode == 0: // Until it is coded, a block has the cluster's copies.
		return min(clusters, CopiesLike(code)) < oldCopies
	}
	return code.Parity() < oldCode.Parity()
}

// convertReferences changes the redundancy of one reference to each block. If that would touch more rows than the log
// entry may, it changes none.
func (s *convertStep) convertReferences(blocks *pb.Blocks, from, to uint32) (fits bool) {
	groups, err := s.groupMentions(cmp.Or(blocks, &pb.Blocks{}), nil)
	s.noteError(err)
	s.readMentions(groups)
	for _, m := range groups {
		for range m.count {
			if !loseReference(m.row, from) {
				s.noteError(protocol.Errorf(protocol.Corrupt, "block %x is held by an object and has no such reference, of redundancy %d", m.hash, from))
			}
		}
		gainReferences(m.row, to, m.count)
	}
	if s.storeMentions(groups, 0) != nil || s.err != nil {
		return false
	}
	s.budget -= costOfBlock * len(groups)
	return true
}
