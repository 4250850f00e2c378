package state

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// This file handles one object in a step of a prefix job (prefix_copy.go). The result finished reports whether the job
// is done with the object, whatever the outcome. A function that returns false may change the pending copy only if it
// also decreases copyStep.budget, the step's remaining work allowance.

// continueObject continues an unfinished object copy, provided that the source's version has not changed. If the source
// was deleted, there is nothing left to copy.
func (s *copyStep) continueObject(p pendingCopy) (finished bool) {
	if s.job.Copy.Undo != nil {
		return s.undoName(p, s.findObject(keyObject(s.job.Bucket, p.name)))
	}
	source := s.findCopied(p.name)
	switch {
	case source == nil:
		return true
	case VersionFromPB(source.Version) != VersionFromPB(p.Version) && s.m.enforces(CopyNamesVersion):
		s.noteFailure(p, protocol.Changed)
		return true
	}
	return s.copyObject(p, source)
}

func (s *copyStep) noteFailure(p pendingCopy, kind protocol.Kind) {
	c := s.job.Copy
	if c.Failed++; len(c.Failures) < protocol.MaxCopyFailures {
		c.Failures = append(c.Failures, &pb.CopyFailure{Name: p.name, Kind: uint32(kind)})
	}
}

func (s *copyStep) copyObject(p pendingCopy, source *record.Object) (finished bool) {
	to := s.job.Copy
	if to.Moves && s.mustKeep(s.job, source) {
		s.job.Kept++
		return true
	}
	name := s.targetName(p.name)
	if protocol.CheckName(name) != nil || to.At == nil && to.ToBucket == s.job.Bucket && strings.HasPrefix(name, s.job.Prefix) {
		s.noteFailure(p, protocol.InvalidArgument)
		return true
	}
	key := keyObject(to.ToBucket, name)
	old := s.findObject(key)
	attributes := s.chooseAttributes(source, old)
	table := s.findPartTable(source, &pb.ObjectVersion{Bucket: cmp.Or(to.PastBucket, s.job.Bucket), Name: p.name}, to.ToBucket, name)
	release, hasRoom := s.promiseRows(table)
	defer release()
	if !hasRoom {
		s.full = true
		return false
	}
	same, known := s.compareTarget(p, source, old, attributes)
	switch {
	case same:
		if table != nil && table.old == nil { // the copy is from before feature level 4
			s.placePartTable(table)
		}
		to.LeftOut = s.countLeftOut(to.LeftOut, ownAttributes(source), source.Lock, old)
		to.Skipped++
		return true
	case s.restoresInPlace(source, old):
		s.restoreInPlace(&Stored{Bucket: to.ToBucket, Name: name, Object: old}, source, attributes)
		return true
	case s.isLaterWrite(old):
		s.job.Kept++
		return true
	case !known:
		return false
	case s.deniesEncryptionOf(s.job, source):
		s.noteFailure(p, protocol.Unauthorized)
		return true
	}
	w := s.writeOfCopy(p, name, source)
	if s.guardQuota(w) != nil { // in every step, including the one that stores the object
		s.noteFailure(p, protocol.QuotaExceeded)
		return true
	}

	inline, err := ReadInline(s, source)
	if err != nil { // A failure of the table is in s.err, and fails the whole entry.
		s.noteFailure(p, protocol.DataLost)
		return true
	}
	// The source's legacy gateway labels are not copied, just as an undelete does not restore them.
	object := &record.Object{
		Size: source.Size, ContentType: source.ContentType, UserMetadata: source.UserMetadata, Digest: source.Digest,
		ModifiedUnixMs: s.nowUnixMs, Inline: inline, BlockCount: source.BlockCount,
		Attributes: attributes,
	}
	if source.InlineKey != nil && !s.m.enforces(CopyOwnsInline) {
		object.Inline, object.InlineKey = nil, source.InlineKey
	}
	if to.Restore != nil { // A later undo may have to take back more of these changes.
		object.Retagged = source.Retagged
	}
	if to.Fork != nil {
		keepDateAndETag(object, source)
	}
	handedOver := s.canHandOver(p, source)
	switch {
	case w.restores != removedContent{}:
		s.moveContent(w, object)
	case handedOver:
		object.Blocks, object.Upload, object.Redundancy = source.Blocks, source.Upload, source.Redundancy
	case source.BlockCount > 0:
		switch s.copyBlocks(p, source, object) {
		case blocksPending:
			return false
		case blocksLost:
			s.noteFailure(p, protocol.DataLost)
			return true
		}
	}
	s.bytes += len(p.name) + source.SizeVT() + len(key) + old.SizeVT()
	if source.InlineKey != nil {
		s.bytes += len(inline)
	}
	s.placePartTable(table)
	s.noteMove(to.ToBucket, object, w.removes)
	if s.replacedAttributes != nil {
		s.addAttributeChange(&Stored{Bucket: to.ToBucket, Name: name, Object: object}, s.replacedAttributes, true)
	}
	if s.asked.asOf != nil {
		s.asked.sourceUnixMs = dateOfLastPeriod(source)
	}
	s.placeObject(to.ToBucket, name, object, old, &eventDetails{copied: true})
	s.asked.sourceUnixMs = 0
	to.LeftOut = s.countLeftOut(to.LeftOut, ownAttributes(source), source.Lock, object)
	if old != nil {
		s.replaced = append(s.replaced, &pb.AuditObject{Name: name, Version: old.Version, Ended: object.Version})
	}
	if to.Moves {
		s.removeSource(p.name, source, handedOver)
	}
	s.job.Objects++
	s.job.Bytes += source.Size
	s.job.References += object.BlockCount
	return true
}

func (s *copyStep) targetName(source string) string {
	return s.job.Copy.ToPrefix + strings.TrimPrefix(source, s.job.Prefix)
}

// writeOfCopy describes the copy of source to name.
func (s *copyStep) writeOfCopy(p pendingCopy, name string, source *record.Object) write {
	w := write{bucket: s.job.Copy.ToBucket, name: name, size: source.Size, jobOwner: s.job.Owner, markerOwner: oldOwner(source)}
	w.restores, w.allowance = s.findReusable(name, source), s.allowance()
	if s.job.Copy.Moves {
		w.removes = &pb.ObjectVersion{Bucket: s.job.Bucket, Name: p.name}
	}
	return w
}

// canHandOver reports whether the new object can take over the references of its source. The
// move then costs the same for an object of any size.
func (s *copyStep) canHandOver(p pendingCopy, source *record.Object) bool {
	if !s.job.Copy.Moves || len(p.Upload) > 0 || source.Redundancy != s.redundancy || s.mayBeHalfConverted(s.job.Bucket, source) {
		return false
	}
	if s.staysAsVersion(source, s.versioningOf(s.job.Bucket)) && s.m.enforces(MoveLeavesReferences) {
		return false
	}
	if s.isPinned(s.job.Bucket, source) && s.m.enforces(MoveLeavesPinned) {
		return false
	}
	due, _ := s.trashDue(s.job.Bucket)
	return due == 0
}

func (s *copyStep) removeSource(name string, source *record.Object, handedOver bool) {
	if handedOver {
		source.BlockCount = 0 // so no job takes references back
	}
	s.moved = append(s.moved, s.removeObject(s.job.Bucket, name, source, pb.TrashCause_TRASH_CAUSE_DELETED))
}

// compareTarget reports whether old, which may be nil, already is what a copy of source with these attributes would be.
// known is as in compareObjects.
func (s *copyStep) compareTarget(p pendingCopy, source, old *record.Object, attributes *pb.Attributes) (same, known bool) {
	switch {
	case old == nil:
		return false, true
	case VersionFromPB(old.Version) == VersionFromPB(source.Version): // In a restore, source and target can be one object.
		isRewound := s.level() >= attributeHistoryLevel && !proto.Equal(source.Attributes, old.Attributes)
		return !isRewound || s.hasAttributes(old, attributes), true
	case s.job.Copy.Moves || !s.hasAttributes(old, attributes):
		return false, true
	}
	return s.compareObjects(p, source, old)
}

// compareObjects reports whether old has the bytes and the metadata of source. Objects that
// were made of parts have no digest, so their blocks are compared, which may take more steps.
// Until then, known is false.
func (s *copyStep) compareObjects(p pendingCopy, source, old *record.Object) (same, known bool) {
	if source.Size != old.Size || source.ContentType != old.ContentType || !bytes.Equal(source.Digest, old.Digest) ||
		!slices.EqualFunc(source.UserMetadata, old.UserMetadata, isSamePair) {
		return false, true
	}
	switch {
	case len(source.Digest) == protocol.HashSize && !protocol.Hash(source.Digest).IsZero():
		return true, true
	case source.BlockCount == 0 || old.BlockCount == 0:
		return s.hasSameInline(source, old), true
	case s.isLaterWrite(old) && p.Same > 0:
		return false, true // earlier steps may have compared another object
	}
	for p.Same < source.Size {
		if s.budget <= 0 {
			return false, false
		}
		x, _, errX := s.readBlocksFrom(source, p.Same)
		y, _, errY := s.readBlocksFrom(old, p.Same)
		if errX != nil || errY != nil {
			return false, false
		}
		// The two objects' block lists may be split into batches at different points, so compare only the common
		// length.
		n := min(len(x.PlainSizes), len(y.PlainSizes))
		if !bytes.Equal(x.Hashes[:n*protocol.HashSize], y.Hashes[:n*protocol.HashSize]) || !slices.Equal(x.PlainSizes[:n], y.PlainSizes[:n]) {
			return false, true
		}
		_, size := measureBlocks(&pb.Blocks{PlainSizes: x.PlainSizes[:n]})
		p.Same += size
		s.budget -= n
	}
	return true, true
}

// hasSameInline compares the inline content of two objects. Its reads count toward the step's bytes.
func (s *copyStep) hasSameInline(source, old *record.Object) bool {
	x, errX := ReadInline(s, source)
	y, errY := ReadInline(s, old)
	if s.level() >= 7 {
		s.bytes += len(x) + len(y)
	}
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

func isSamePair(x, y *pb.Meta) bool { return x.Key == y.Key && x.Value == y.Value }

// hasAttributes reports whether the existing target object, old, already has the wanted tags; it is true if none are
// wanted. For a restore, from feature level 4 on, the tags, the ACL and the owner must all match exactly.
func (s *copyStep) hasAttributes(old *record.Object, wanted *pb.Attributes) bool {
	isExact := s.level() >= 4 && s.job.Copy.Restore != nil
	if !isExact && wanted.GetTags() == nil {
		return true
	}
	has := AttributesOf(s.bucketRow(s.job.Copy.ToBucket), old)
	return slices.EqualFunc(has.GetTags().GetTags(), wanted.GetTags().GetTags(), isSamePair) &&
		(!isExact || has.GetOwner() == wanted.GetOwner() && slices.Equal(aclEntries(has.GetAcl()), aclEntries(wanted.GetAcl())))
}

// blocksState is the progress of copying an object's blocks.
type blocksState int

const (
	blocksPending blocksState = iota
	blocksReady
	blocksLost
)

// copyBlocks adds references to the blocks of source, within the job step's work limit and the log entry's row limit.
// Once all blocks have enough replicas, it attaches them to object. The references come first because they make repair
// create the missing replicas, which would otherwise be deleted as surplus.
func (s *copyStep) copyBlocks(p pendingCopy, source, object *record.Object) blocksState {
	if len(p.Upload) == 0 && source.BlockCount <= protocol.MaxBlocksPerPage && s.referenceAtOnce(source, object) {
		return blocksReady
	}
	upload := s.readUpload(p)
	for {
		state := s.checkQuorums(p, upload.Size)
		switch {
		case state == blocksLost:
			return blocksLost
		case upload.Size < source.Size:
			if !s.canGoOn() || !s.holdNextPage(p, source, upload) {
				return blocksPending
			}
		case state == blocksReady:
			object.Upload, object.Redundancy, p.Upload = p.Upload, upload.Redundancy, nil
			s.convertUploaded(s.job.Copy.ToBucket, "", object)
			return blocksReady
		default:
			return blocksPending
		}
	}
}

// referenceAtOnce gives object the blocks of source as a normal commit would, if the block list is a single batch. So
// most small objects need no staged upload.
func (s *copyStep) referenceAtOnce(source, object *record.Object) bool {
	blocks, groups := s.readPage(source, 0)
	if groups == nil || uint64(len(blocks.PlainSizes)) != source.BlockCount || s.referenceBlocks(groups, s.redundancy, written{}) != nil {
		return false
	}
	object.Blocks, object.Redundancy = blocks, s.redundancy
	s.budget -= len(blocks.PlainSizes)
	return true
}

// readPage returns the blocks of source from offset to the end of that batch of its block list, both in order and
// grouped by hash. On an error, groups is nil and the whole log entry fails.
func (a *applier) readPage(source *record.Object, offset uint64) (blocks *pb.Blocks, groups []mention) {
	blocks, _, err := a.readBlocksFrom(source, offset)
	if err == nil {
		groups, err = a.groupMentions(blocks, nil)
		a.noteError(err)
	}
	return blocks, groups
}

// readUpload returns the staged upload that collects a pending copy's block list, or a new empty one that is not stored
// yet.
func (s *copyStep) readUpload(p pendingCopy) *record.Upload {
	if len(p.Upload) == 0 {
		return &record.Upload{Closed: true, Bucket: s.job.Copy.ToBucket, Redundancy: s.redundancy}
	}
	upload := &record.Upload{}
	if !s.load(keyUpload(p.Upload), upload) {
		s.noteError(protocol.Errorf(protocol.Corrupt, "the upload %x of a pending copy is missing", p.Upload))
	}
	return upload
}

// holdNextPage appends the next batch of the source's block list to the staged upload, if it fits within the log
// entry's row limit. The new references ask for the target bucket's replication factor, so background repair creates
// any missing replicas.
func (s *copyStep) holdNextPage(p pendingCopy, source *record.Object, upload *record.Upload) bool {
	blocks, groups := s.readPage(source, upload.Size)
	if groups == nil {
		return false
	}
	if refusal := s.holdBlocks(groups, upload.Redundancy); refusal != nil {
		s.full = protocol.Kind(refusal.Kind) == protocol.Busy
		return false
	}
	if len(p.Upload) == 0 {
		p.Upload = s.takeUploadID()
	}
	s.storePage(p.Upload, upload, blocks)
	s.budget -= len(blocks.PlainSizes)
	return true
}

// takeUploadID returns a unique upload id that is the same on every replica: a new log version, followed by "copy".
func (a *applier) takeUploadID() []byte {
	for {
		if id := append(a.takeVersion().AppendBinary(nil), "copy"...); !a.load(keyUpload(id), &record.Upload{}) {
			return id
		}
	}
}

// checkQuorums advances the byte offset p.Ready toward end, past blocks that have a write quorum of non-suspect copies.
func (s *copyStep) checkQuorums(p pendingCopy, end uint64) blocksState {
	held := &record.Object{Version: p.Version, Upload: p.Upload, Size: end}
	for p.Ready < end {
		blocks, _, err := s.readBlocksFrom(held, p.Ready)
		if err != nil || s.budget <= 0 {
			return blocksPending
		}
		for i, size := range blocks.PlainSizes {
			row := &record.Block{}
			s.load(keyBlock(hashAt(blocks.Hashes, i)), row)
			if exists, err := isRecoverable(s.applier, row, s.isMember); !exists {
				s.noteError(err)
				return blocksLost
			}
			if !s.hasQuorum(row, settingsOf(s.cluster).quorumOf(row), sharesObject) && s.m.enforces(CopyAwaitsQuorum) {
				s.lacking = true
				return blocksPending
			}
			p.Ready += uint64(size)
			s.budget--
		}
	}
	return blocksReady
}
