package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// An undo walks back through the changes of each name. It takes back those of its senders, until it meets one by somebody
// else, or one from before the restore point. The name gets what that change has left. If there is nothing to take back,
// the walk goes on to the restore point, only to report whether the senders have changed the name earlier.
//
// The change of a restore or an undo says as of which version it has restored the name. The walk skips the changes in
// between, because they no longer have any effect.
//
// From feature level 11 on, a change of tags or of the ACL does not stop the walk. undo_attributes.go takes those back.

// freeUndoRows is how many rows of a name a walk reads before they count toward the step's budget.
const freeUndoRows = 4

// undoWalk is one step's part of the walk of a name.
type undoWalk struct {
	*record.UndoWalk
	step    *copyStep
	history *nameHistory
}

// nameChange is a change of a name's object, or of its tags or its ACL.
type nameChange struct {
	*record.Change
	// left is the object that the name had afterwards, or nil.
	left  *record.Object
	asOf  *pb.Version
	isTag bool
}

// chooseUndone continues the walk of a name, and reports whether it has ended. If w.Oldest is then set, the name is to
// get source, or to be deleted if that is nil. Otherwise it keeps its object, and source is set only if that is to get other
// attributes.
func (s *copyStep) chooseUndone(h *nameHistory, w *record.UndoWalk) (source *record.Object, known bool) {
	walk := undoWalk{w, s, h}
	if !walk.readRows() {
		return nil, false
	}
	if w.Oldest != nil && w.Source != nil {
		if source = h.find(VersionFromPB(w.Source)); source == nil {
			walk.giveUp()
		}
	}
	s.replacedAttributes = nil
	if w.Reason == pb.RestoreStep_VERSION_GONE || w.Reason == pb.RestoreStep_CHANGED_AGAIN {
		w.MovedFrom = ""
		return source, true
	}
	if w.MovedFrom != "" && source == nil { // An object that the move has overwritten comes back in any case.
		w.Oldest = nil
	}
	kept := source
	if w.Oldest == nil {
		kept = h.current
	}
	undone, isComplete := s.undoAttributes(kept)
	if undone != nil {
		source = proto.CloneOf(kept)
		source.Attributes, s.replacedAttributes = undone, kept.Attributes
	}
	switch {
	case w.MovedFrom != "":
		w.Reason = pb.RestoreStep_MOVED_HERE
	case !isComplete:
		w.Reason = pb.RestoreStep_ATTRIBUTES
	}
	return source, true
}

func (w undoWalk) readRows() (done bool) {
	s, free := w.step, 0
	if w.Row == nil {
		free = freeUndoRows
	}
	for !w.IsDone {
		if s.budget <= 0 || s.bytes >= maxPrefixStepBytes || s.err != nil {
			return false
		}
		if free--; free < 0 {
			s.budget--
		}
		row := w.history.readBelow(w.Row)
		if row == nil {
			w.checkLink(period{})
			w.IsDone = true
			break
		}
		s.bytes += row.SizeVT()
		w.Row = VersionToPB(w.history.rowOf(row.Object))
		for _, p := range w.history.periodsOf(row) {
			w.visit(p)
		}
	}
	return true
}

// visit judges the changes of a period, the newest first.
func (w undoWalk) visit(p period) {
	w.checkLink(p)
	switch {
	case !p.object.DeleteMarker:
		w.visitObject(p)
	case !w.deletesNothing(p):
		w.judge(nameChange{Change: p.begun, asOf: p.asOf})
	}
	w.Change, w.NeedsObject = p.begun.Version, p.followsObject
}

// deletesNothing reports whether the walk ignores a delete marker, because the name had no object anyway.
func (w undoWalk) deletesNothing(marker period) bool {
	return !marker.followsObject && !w.step.isOld(marker.begun) && !w.isLater(marker.begun)
}

func (w undoWalk) visitObject(p period) {
	ended := VersionFromPB(p.ended.Version)
	wasDeleted := w.Change == nil || ended.Less(VersionFromPB(w.Change))
	if !ended.IsZero() && wasDeleted {
		w.judge(nameChange{Change: p.ended, asOf: p.endedAsOf})
	}
	if !w.isSkipped(VersionFromPB(p.begun.Version)) {
		w.SkipTo = nil // A restore has copied this object, also with tags from after its restore point.
	}
	if w.step.level() < attributeHistoryLevel {
		w.judgeTags(p)
	}
	w.judge(nameChange{Change: p.begun, left: p.visibleObject(), asOf: p.asOf})
	if w.step.level() >= attributeHistoryLevel && VersionFromPB(w.Oldest) == VersionFromPB(p.begun.Version) {
		w.noteTakenBack(p)
	}
}

// noteTakenBack records what the user must know about an object of the senders that the undo takes back.
func (w undoWalk) noteTakenBack(p period) {
	begun := VersionFromPB(p.begun.Version)
	isOthers := func(c *record.Change) bool { return begun.Less(VersionFromPB(c.Version)) && !w.step.isTheirs(c.By) }
	if slices.ContainsFunc(p.object.Retagged, isOthers) {
		w.Reason = pb.RestoreStep_DROPS_ATTRIBUTES
	}
	if begun == bornVersion(p.object) && w.MovedFrom == "" {
		w.MovedFrom = w.step.findMissingSource(p.object)
	}
}

// judgeTags lets somebody else's change of tags or of the ACL stop the walk, as it does below feature level 11.
func (w undoWalk) judgeTags(p period) {
	ended := VersionFromPB(p.ended.Version)
	for _, c := range slices.Backward(p.object.Retagged) {
		at := VersionFromPB(c.Version)
		isAfterEnd := !ended.IsZero() && ended.Less(at)
		isObstacle := !w.step.isTheirs(c.By) || w.isLater(c)
		if VersionFromPB(p.begun.Version).Less(at) && !isAfterEnd && isObstacle && w.step.m.enforces(UndoSparesTags) {
			w.judge(nameChange{Change: c, left: p.visibleObject(), isTag: true})
			break
		}
	}
}

// checkLink notices if versions that matter are missing between the last change and p. p is zero after the oldest row.
func (w undoWalk) checkLink(p period) {
	ended := VersionFromPB(p.ended.GetVersion())
	isLinked := ended == VersionFromPB(w.Change)
	lacksObject := w.NeedsObject && (!isLinked || p.object.GetDeleteMarker())
	isMissing := lacksObject || !isLinked && w.wouldGoPast(p)
	switch {
	case w.IsDone || !w.history.byVersions || !w.step.m.enforces(UndoNeedsLink):
	case w.lacksRestored(p):
		w.giveUp()
	case !isMissing || w.isSkipped(ended):
	case w.Obstacle == pb.RestoreStep_NONE:
		w.giveUp()
	default:
		w.SkipTo = nil
		w.meetOther()
	}
}

// lacksRestored reports whether the walk has passed the place of the object that a restore has copied, without finding
// it. Nothing then tells whether the senders had stored it.
func (w undoWalk) lacksRestored(p period) bool {
	seeksObject := w.SkipTo != nil && w.Source != nil && w.Obstacle == pb.RestoreStep_NONE
	if !seeksObject || w.isSkipped(VersionFromPB(p.begun.GetVersion())) {
		return false
	}
	return p.object == nil || p.object.DeleteMarker || !w.isSkipped(VersionFromPB(p.ended.Version))
}

// wouldGoPast reports whether the last delete that p knows of would not stop the walk. A missing version after p may be
// somebody else's, and would stop it.
func (w undoWalk) wouldGoPast(p period) bool {
	last, asOf := p.ended, p.endedAsOf
	switch {
	case p.object == nil:
		return false
	case p.object.DeleteMarker && w.deletesNothing(p):
		return true
	case p.object.DeleteMarker:
		last, asOf = p.begun, p.asOf
	}
	isPassed := asOf != nil || w.step.isTheirs(last.By)
	return isPassed && !w.step.isOld(last)
}

func (w undoWalk) judge(c nameChange) {
	isOld := w.step.isOld(c.Change)
	switch {
	case w.IsDone:
	case isOld:
		w.choose(c.left)
		w.IsDone = true
	case w.isSkipped(VersionFromPB(c.Version)):
	case !w.step.isTheirs(c.By):
		w.passOther(c)
	case w.isLater(c.Change):
		w.Reason, w.IsDone = pb.RestoreStep_CHANGED_AGAIN, true
	case w.Obstacle != pb.RestoreStep_NONE:
		w.Reason, w.IsDone = w.Obstacle, true
	default:
		w.Oldest = c.Version
		w.HasChosen, w.Source, w.SkipTo = false, nil, nil
	}
}

// passOther goes past a change that is not the senders'.
func (w undoWalk) passOther(c nameChange) {
	w.choose(c.left)
	w.SkipTo = nil
	switch {
	case c.isTag && w.Obstacle == pb.RestoreStep_NONE:
		w.Obstacle = pb.RestoreStep_TAGGED_BY_OTHER
	case c.isTag:
	case c.asOf != nil && !w.isLater(c.Change) && w.step.m.enforces(UndoSkipsUndone):
		w.SkipTo, w.IsDone = c.asOf, w.isCopyOfOld(c.left)
	default:
		w.meetOther()
	}
}

// isCopyOfOld reports whether a restore or an undo has copied o from a version from before the restore point. The walk
// would end at that version, so it does not matter if that has expired.
func (w undoWalk) isCopyOfOld(o *record.Object) bool {
	return w.history.byVersions && o.GetSourceUnixMs() != 0 && w.step.isOld(&record.Change{UnixMs: o.SourceUnixMs})
}

// meetOther ends the run of changes that can be taken back.
func (w undoWalk) meetOther() {
	w.Obstacle = pb.RestoreStep_CHANGED_BY_OTHER
	w.IsDone = w.Oldest != nil
}

// choose makes left, which is in the row that was read last, the source, unless a later change has decided that.
func (w undoWalk) choose(left *record.Object) {
	if !w.HasChosen && left != nil {
		w.Source = w.Row
	}
	w.HasChosen = true
}

func (w undoWalk) giveUp() {
	w.Oldest, w.Reason, w.IsDone = nil, pb.RestoreStep_VERSION_GONE, true
}

func (w undoWalk) isSkipped(v protocol.Version) bool {
	return w.SkipTo != nil && VersionFromPB(w.SkipTo).Less(v)
}

// isLater reports whether a change was made after the job began.
func (w undoWalk) isLater(c *record.Change) bool {
	return VersionFromPB(w.step.job.Upto).Less(VersionFromPB(c.Version))
}

// isOld reports whether a change was made before the restore point.
func (s *copyStep) isOld(c *record.Change) bool {
	return isChangeBefore(c, VersionFromPB(s.job.Copy.At))
}

// isTheirs reports whether the undo is about the sender with this number.
func (s *copyStep) isTheirs(number uint64) bool {
	is, known := s.theirs[number]
	if known {
		return is
	}
	sender, err := readSender(s, number)
	s.noteError(err)
	for _, who := range s.job.Copy.Undo.Who {
		is = is || slices.ContainsFunc(sender.GetNames(), func(name *pb.SenderName) bool { return name.Id == who.Id })
	}
	if s.theirs == nil {
		s.theirs = map[uint64]bool{}
	}
	s.theirs[number] = is
	return is
}

// mayIncludeTheirs reports whether a list of changes may have a change that the undo is about.
func (s *copyStep) mayIncludeTheirs(changes []*record.Change) bool {
	return slices.ContainsFunc(changes, func(c *record.Change) bool {
		mayBeTheirs := c.By == 0 || s.isTheirs(c.By)
		return mayBeTheirs && !s.isOld(c)
	})
}
