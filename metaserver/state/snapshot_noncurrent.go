package state

import (
	"bytes"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A noncurrent version can be read by its id, as far as its tags and its ACL allow. So after its last name, a restore or an
// undo visits the noncurrent versions of its prefix, which now include those that it has replaced. A version whose upload
// it takes back loses the grants to others. Any other version gets its attributes back as a current object does.

// keyOfNoncurrent returns what the keys of the noncurrent versions that the job visits begin with, or nil if it visits none.
func (a *applier) keyOfNoncurrent(job *record.PrefixJob) []byte {
	if job.Copy.GetRestore() == nil || job.Copy.BucketReturn != nil || a.level() < attributeHistoryLevel {
		return nil
	}
	return keyOfName(tableHistory, job.Bucket, job.Prefix)
}

// visitNoncurrent calls visit for the next versions, as far as the step may. cursor is the last key without keyOfNoncurrent,
// so that a preview's cursor cannot lead out of its prefix.
func (s *copyStep) visitNoncurrent(cursor []byte, visit func(*Stored)) (next []byte, last bool) {
	first := s.keyOfNoncurrent(s.job)
	if first == nil {
		return cursor, true
	}
	lower := first
	if len(cursor) > 0 {
		lower = slices.Concat(first, cursor, []byte{0})
	}
	var page []*Stored
	last = true
	s.noteError(scanRowsBetween(s, lower, prefixEnd(first), func(key []byte, o *record.Object) bool {
		last = len(page) < s.budget*freeUndoRows && s.bytes < maxPrefixStepBytes
		if last {
			_, name, _, err := splitVersionKey(key)
			s.noteError(err)
			page = append(page, &Stored{Bucket: s.job.Bucket, Name: name, Area: AreaHistory, Object: o})
			s.bytes += len(name) + o.SizeVT()
		}
		return last
	}))
	for i, v := range page {
		if s.budget <= 0 || !s.hasRoom(rowsOfCopy) {
			return cursor, false
		}
		if !v.DeleteMarker && mayHaveAttributes(v.Object) {
			visit(v)
		}
		cursor = bytes.TrimPrefix(v.key(), first)
		if (i+1)%freeUndoRows == 0 || i == len(page)-1 {
			s.budget--
		}
	}
	return cursor, last && s.err == nil
}

// chooseNoncurrent returns the attributes that a noncurrent version is to have, or nil if it keeps them. isComplete is false
// if damage may remain.
func (s *copyStep) chooseNoncurrent(v *Stored) (wanted *pb.Attributes, isComplete bool) {
	c, upto := s.job.Copy, VersionFromPB(s.job.Upto)
	isNew := !s.isOld(firstPeriodOf(v.Object, nil).begun)
	source, isComplete := v.Object, true
	switch {
	case upto.Less(FirstVersion(v.Object)):
		return nil, true
	case isNew && c.Undo == nil, isNew && s.isTheirs(v.By):
		return s.closeACL(v), true
	case c.Undo != nil:
		if wanted, isComplete = s.undoAttributes(v.Object); wanted != nil {
			source = &record.Object{Version: v.Version, Attributes: wanted}
		}
	case upto.Less(VersionFromPB(v.AttributesChanged)):
		return nil, true
	default:
		source = rewindAttributes(v.Object, VersionFromPB(c.At))
		wasCurrent := !s.isOld(&record.Change{Version: v.Replaced.GetVersion(), UnixMs: v.Replaced.GetUnixMs()})
		isComplete = wasCurrent || !s.lacksOldAttributes(source) // Otherwise its name was reported already.
	}
	if source == v.Object {
		return nil, isComplete
	}
	if wanted = s.chooseAttributes(source, v.Object); s.hasAttributes(v.Object, wanted) {
		return nil, isComplete
	}
	return wanted, isComplete
}

// closeACL returns the attributes of v with only the grants to its owner and the bucket's, or nil if v keeps its ACL.
func (s *copyStep) closeACL(v *Stored) *pb.Attributes {
	row := s.peekBucketRow(v.Bucket)
	at := AttributesOf(row, v.Object)
	entries := at.GetAcl().GetEntries()
	kept := slices.DeleteFunc(slices.Clone(entries), func(e *pb.ACLEntry) bool { return e.Grantee != at.Owner && e.Grantee != BucketOwner(row) })
	if len(kept) == len(entries) || s.job.Copy.Restore.KeepsNew && s.findCopied(v.Name) == nil {
		return nil
	}
	closed := &pb.Attributes{Tags: at.Tags, Owner: at.Owner}
	if len(kept) > 0 {
		closed.Acl = &pb.ACL{Entries: kept}
	}
	return closed
}

// restoreNoncurrent continues with the job's noncurrent versions, and reports whether none is left.
func (s *copyStep) restoreNoncurrent() (last bool) {
	s.job.VersionCursor, last = s.visitNoncurrent(s.job.VersionCursor, func(v *Stored) {
		wanted, isComplete := s.chooseNoncurrent(v)
		if wanted != nil {
			s.changeInPlace(v, wanted)
			s.job.Copy.Noncurrent++
			s.budget--
		}
		switch {
		case isComplete:
		case s.job.Copy.Undo != nil:
			s.countReason(pb.RestoreStep_ATTRIBUTES)
		default:
			s.noteFailure(pendingCopy{name: v.Name}, protocol.BeyondHorizon)
		}
	})
	return last
}

// previewNoncurrent is restoreNoncurrent for a preview.
func (s *copyStep) previewNoncurrent(cursor []byte, answer *pb.RestorePreviewAnswer) (next []byte, last bool) {
	return s.visitNoncurrent(cursor, func(v *Stored) {
		wanted, isComplete := s.chooseNoncurrent(v)
		if wanted == nil && isComplete {
			return
		}
		step := &pb.RestoreStep{Action: pb.RestoreStep_STAYS, Name: v.Name, VersionId: VersionID(v.Object), Size: v.Size, ModifiedUnixMs: v.ModifiedUnixMs}
		if wanted != nil {
			step.Action = pb.RestoreStep_RESTORE
		}
		if !isComplete {
			step.Reason = pb.RestoreStep_ATTRIBUTES
		}
		if s.job.Copy.Undo != nil {
			s.countReason(step.Reason)
		}
		answer.Noncurrent = append(answer.Noncurrent, step)
		s.budget--
	})
}
