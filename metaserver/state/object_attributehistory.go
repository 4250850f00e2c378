package state

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Tags and ACLs change in place, and are still part of an object's state. So the object's row lists their changes, each
// with the values that it has replaced. Reads of the past rewind that list, and an undo replays it (undo_attributes.go).
//
// With versioning, the list lasts as long as its version. Otherwise a history entry (snapshot_span.go) waits until neither
// the trash nor a snapshot reaches back before the last change, and then the list goes.

const attributeHistoryLevel = protocol.AttributeHistoryLevel

// maxAttributeChanges and maxAttributeHistoryBytes bound the list. A single change may be larger.
const (
	maxAttributeChanges      = 16
	maxAttributeHistoryBytes = 16 << 10
)

// storeAttributes gives a stored object new attributes, at a new log version. c says which have changed.
func (a *applier) storeAttributes(v *Stored, at *pb.Attributes, c *pb.AttributeChange, restores bool) {
	a.addAttributeChange(v, ownAttributes(v.Object), restores)
	a.limitAttributeLifetime(v)
	a.replaceAttributes(v, at)
	a.publish(pb.FeedKind_FEED_KIND_UPDATE, v, &eventDetails{changed: changesOfAttributes(c, at)})
}

// addAttributeChange lists a change that replaces before, at a new log version. The caller stores v.
func (a *applier) addAttributeChange(v *Stored, before *pb.Attributes, restores bool) {
	previous := v.AttributesChanged
	v.AttributesChanged = VersionToPB(a.takeVersion())
	change := a.currentChange(v.Bucket)
	if a.level() < attributeHistoryLevel {
		v.Retagged = addChange(v.Retagged, change)
		return
	}
	a.askForDate(v.Bucket)
	a.takeAttributeSpan(v)
	if len(v.Retagged) == 0 && previous != nil { // The values are known only since then.
		v.Retagged = []*record.Change{{Version: previous}}
	}
	change.Before, change.Restores = cmp.Or(before, &pb.Attributes{}), restores
	v.Retagged = append(v.Retagged, change)
	for isTooLong(v.Retagged) {
		a.mergeAttributeChanges(v)
	}
}

func isTooLong(changes []*record.Change) bool {
	isTooLarge := (&record.Object{Retagged: changes}).SizeVT() > maxAttributeHistoryBytes
	return len(changes) > maxAttributeChanges || len(changes) > 1 && isTooLarge
}

// mergeAttributeChanges makes one change without old values of the two neighbors whose values matter least.
func (a *applier) mergeAttributeChanges(v *Stored) {
	costs := make([]int, len(v.Retagged)-1)
	for i := range costs {
		costs[i] = a.weighOldAttributes(v, i) + a.weighOldAttributes(v, i+1)
	}
	i := slices.Index(costs, slices.Min(costs))
	merged := v.Retagged[i+1]
	merged.Before, merged.Restores = nil, false
	if merged.By != v.Retagged[i].By {
		merged.By = 0
	}
	v.Retagged = slices.Delete(v.Retagged, i, i+1)
}

// weighOldAttributes ranks the values that change i has replaced. Those of a snapshot matter most, and then those that a
// sender has found, so that a script in a loop pushes out only its own. Each rank outweighs two of the next.
func (a *applier) weighOldAttributes(v *Stored, i int) int {
	c, previous := v.Retagged[i], &record.Change{Version: v.Version}
	if i > 0 {
		previous = v.Retagged[i-1]
	}
	switch {
	case c.Before == nil:
		return 0
	case a.findPin(v.Bucket, VersionFromPB(previous.Version), VersionFromPB(c.Version)) != nil:
		return 7
	case previous.By != c.By:
		return 3
	}
	return 1
}

// limitAttributeLifetime makes the list of v go with the bucket's history, or at once if there is none. The caller stores v.
func (a *applier) limitAttributeLifetime(v *Stored) {
	if len(v.Retagged) == 0 || a.level() < attributeHistoryLevel || a.versioningOf(v.Bucket) != pb.Versioning_VERSIONING_OFF {
		return
	}
	a.takeAttributeSpan(v)
	last := v.Retagged[len(v.Retagged)-1]
	s := &record.Span{Object: &record.Object{Version: last.Version, Born: v.Version}, Ended: last.Version, EndedUnixMs: last.UnixMs, OfAttributes: true}
	a.keepShadow(v.Bucket, v.Name, s)
	if s.DueElapsedMs == 0 && s.Pin == nil {
		v.Retagged = nil
	}
}

func (a *applier) takeAttributeSpan(v *Stored) {
	if n := len(v.Retagged); n > 0 {
		if s := a.findSpanRow(v.Bucket, v.Name, VersionFromPB(v.Retagged[n-1].Version)); s.GetOfAttributes() {
			a.takeSpan(v.Bucket, v.Name, s)
		}
	}
}

// forgetOldAttributes removes the list for which the history entry s has waited, if its object is still current.
func (a *applier) forgetOldAttributes(bucket, name string, s *record.Span) {
	o := a.findObject(keyObject(bucket, name))
	if n := len(o.GetRetagged()); n > 0 && VersionFromPB(o.Retagged[n-1].Version) == VersionFromPB(s.Ended) {
		o.Retagged = nil
		a.rewrite(&Stored{Bucket: bucket, Name: name, Object: o})
	}
}

// isChangeBefore reports whether a change was made by a point in time: a log version, or a time (package pointintime).
func isChangeBefore(c *record.Change, at protocol.Version) bool {
	if t, isDated := pointintime.Parse(at); isDated {
		return c.GetUnixMs()/1000 < t.Second
	}
	return !at.Less(VersionFromPB(c.GetVersion()))
}

// rewindAttributes returns o, which may be nil, with the attributes that it had at a point in time. It returns o itself if
// they have not changed since, or if their old values are not kept.
func rewindAttributes(o *record.Object, at protocol.Version) *record.Object {
	i := slices.IndexFunc(o.GetRetagged(), func(c *record.Change) bool { return !isChangeBefore(c, at) })
	if i < 0 || o.Retagged[i].Before == nil {
		return o
	}
	past := proto.CloneOf(o)
	past.Attributes, past.Retagged, past.AttributesChanged = past.Retagged[i].Before, past.Retagged[:i], nil
	if i > 0 {
		past.AttributesChanged = past.Retagged[i-1].Version
	}
	return past
}

// hasLaterAttributes reports whether a result of rewindAttributes has attributes from after that point in time.
func hasLaterAttributes(o *record.Object, at protocol.Version) bool {
	last := &record.Change{Version: o.AttributesChanged}
	if n := len(o.Retagged); n > 0 {
		last = o.Retagged[n-1]
	}
	return !isChangeBefore(last, at)
}

// lacksOldAttributes reports whether the job is a restore that cannot give source the attributes of its restore point.
func (s *copyStep) lacksOldAttributes(source *record.Object) bool {
	c := s.job.Copy
	isRestore := c.Restore != nil && c.Undo == nil
	return isRestore && source != nil && s.level() >= attributeHistoryLevel && hasLaterAttributes(source, VersionFromPB(c.At))
}

// restoresInPlace reports whether source is the current object old, which may be nil, so that a restore or an undo changes
// only its attributes. A copy would leave the wrong ones on a noncurrent version, which its ACL may make public.
func (s *copyStep) restoresInPlace(source, old *record.Object) bool {
	return s.job.Copy.Restore != nil && VersionFromPB(old.GetVersion()) == VersionFromPB(source.Version)
}

func (s *copyStep) restoreInPlace(v *Stored, source *record.Object, at *pb.Attributes) {
	to := s.job.Copy
	if to.Undo == nil && VersionFromPB(s.job.Upto).Less(VersionFromPB(v.AttributesChanged)) {
		s.job.Kept++
		return
	}
	s.changeInPlace(v, at)
	to.LeftOut = s.countLeftOut(to.LeftOut, ownAttributes(source), nil, v.Object)
	s.bytes += len(v.Name) + v.SizeVT()
	s.job.Objects++
	s.job.Bytes += source.Size
}

func (s *copyStep) changeInPlace(v *Stored, at *pb.Attributes) {
	had := ownAttributes(v.Object)
	change := &pb.AttributeChange{ReplaceTags: !proto.Equal(had.GetTags(), at.GetTags()), ReplaceAcl: !proto.Equal(had.GetAcl(), at.GetAcl())}
	s.storeAttributes(v, at, change, true)
	line := &pb.AuditObject{Name: v.Name, Version: v.Version}
	if v.Area == AreaHistory {
		line.VersionId = VersionID(v.Object)
	}
	s.retagged = append(s.retagged, line)
}

// chooseAttributes returns the attributes that the job gives its target. old is the present target, or nil. BlockPublicAcls
// refuses new grants, so it leaves alone an ACL that stays on the same version.
func (s *copyStep) chooseAttributes(source, old *record.Object) *pb.Attributes {
	at := s.attributesOfTarget(source)
	isInPlace := s.level() >= attributeHistoryLevel && s.restoresInPlace(source, old)
	if isInPlace && proto.Equal(at.GetAcl(), ownAttributes(old).GetAcl()) {
		return at
	}
	return s.withoutBlockedGrants(s.job.Copy.ToBucket, at)
}
