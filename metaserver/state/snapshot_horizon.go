package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A bucket's horizon is the oldest log version since which every version supports point-in-time reads. The versions of
// its snapshots are readable too. Without a trash, the horizon is the current version, so such a bucket stores no
// history. With a trash, the horizon starts when the trash is enabled, and advances to the end of each discarded
// history entry (span).
//
// From feature level 11 on, turning the trash off only pauses the horizon, as long as the trash has objects. The bucket
// gets it back with its trash, unless it has meanwhile lost something that the trash would have kept.

func keyTimeline(bucket string) []byte { return keyInTable(tableTimelines, []byte(bucket)) }

func readTimeline(r Reader, bucket string) (*record.Timeline, error) {
	t := &record.Timeline{}
	_, err := load(r, keyTimeline(bucket), t)
	return t, err
}

func (a *applier) timelineOf(bucket string) *record.Timeline {
	t, err := readTimeline(a, bucket)
	a.noteError(err)
	return t
}

func (a *applier) storeTimeline(bucket string, t *record.Timeline) {
	if t.Horizon == nil && t.VersionsHorizon == nil && t.Snapshots == 0 && t.Versions == nil && t.PausedAt == nil {
		a.delete(keyTimeline(bucket))
	} else {
		a.store(keyTimeline(bucket), t)
	}
}

func (a *applier) currentMoment() *record.Moment {
	return &record.Moment{Version: VersionToPB(a.version()), UnixMs: a.nowUnixMs}
}

// laterMoment returns whichever point in time has the higher log version. Either may be nil.
func laterMoment(x, y *record.Moment) *record.Moment {
	if VersionFromPB(x.GetVersion()).Less(VersionFromPB(y.GetVersion())) {
		return y
	}
	return x
}

// ensurePast returns the cluster's record of object history, ready to be modified.
func (a *applier) ensurePast() *record.Past {
	if a.cluster.Past == nil {
		a.cluster.Past = &record.Past{}
	}
	return a.cluster.Past
}

// beginPastOfOlderTrash starts the point-in-time history of buckets that already have a trash when feature level 3
// takes effect. Earlier levels did not record all periods in which an object was current (snapshot_span.go).
func (a *applier) beginPastOfOlderTrash() {
	hasTrash := false
	a.noteError(scanRows(a, []byte{tableBuckets}, func(_ []byte, row *record.Bucket) bool {
		hasTrash = row.TrashKeepMs > 0
		return !hasTrash
	}))
	if hasTrash {
		a.ensurePast().Since = a.currentMoment()
		a.beginDates()
	}
}

// switchHorizon changes the oldest readable version (horizon) of a bucket after its trash was turned on or off.
func (a *applier) switchHorizon(bucket string, hasTrash bool) {
	old := a.timelineOf(bucket)
	a.endPausedHorizon(bucket)
	t := a.timelineOf(bucket)
	t.Horizon, t.VersionsHorizon = nil, nil
	isSameBucket := !VersionFromPB(old.PausedAt).Less(VersionFromPB(a.bucketRow(bucket).Created))
	switch {
	case hasTrash && old.PausedAt != nil && isSameBucket:
		t.Horizon, t.VersionsHorizon = old.PausedHorizon, VersionToPB(a.version()) // Removed delete markers were not kept meanwhile.
	case hasTrash:
		a.beginDates()
		if a.m.enforces(TrashBeginsHorizon) {
			t.Horizon = a.currentMoment()
		}
	case a.level() >= recoveryLevel && a.hasRows(keyTrashName(bucket, "")):
		t.PausedAt, t.PausedHorizon = VersionToPB(a.version()), old.Horizon
		a.ensurePast().PausedTrashes++
	}
	a.storeTimeline(bucket, t)
}

// hasPausedHorizon costs no read while no bucket has one.
func (a *applier) hasPausedHorizon(bucket string) bool {
	return a.cluster.Past.GetPausedTrashes() > 0 && a.timelineOf(bucket).PausedAt != nil
}

// endPausedHorizon runs when a bucket whose trash is off loses a part of its past.
func (a *applier) endPausedHorizon(bucket string) {
	if a.hasPausedHorizon(bucket) {
		t := a.timelineOf(bucket)
		t.PausedAt, t.PausedHorizon = nil, nil
		a.cluster.Past.PausedTrashes--
		a.storeTimeline(bucket, t)
	}
}

func (a *applier) raisePausedHorizon(bucket string, s *record.Span) {
	t := a.timelineOf(bucket)
	t.PausedHorizon = laterMoment(t.PausedHorizon, &record.Moment{Version: s.Ended, UnixMs: s.EndedUnixMs})
	a.storeTimeline(bucket, t)
	if !a.hasRows(keyTrashName(bucket, "")) {
		a.endPausedHorizon(bucket)
	}
}

// raiseHorizon raises the oldest readable version of a bucket to the end of a history entry (span).
func (a *applier) raiseHorizon(bucket string, s *record.Span) {
	if a.hasPausedHorizon(bucket) {
		a.raisePausedHorizon(bucket, s)
	}
	if a.level() < 3 || a.bucketRow(bucket).TrashKeepMs == 0 || !a.m.enforces(DiscardRaisesHorizon) {
		return
	}
	if t := a.timelineOf(bucket); VersionFromPB(t.Horizon.GetVersion()).Less(VersionFromPB(s.Ended)) {
		t.Horizon = &record.Moment{Version: s.Ended, UnixMs: s.EndedUnixMs}
		a.storeTimeline(bucket, t)
	}
}

// beginPastOfVersions records, when feature level 4 takes effect, the log version from which the history of object
// versions is complete. Earlier levels did not record which object versions were discarded.
func (a *applier) beginPastOfVersions() {
	if a.cluster.Past != nil && a.cluster.VersioningUsed {
		a.cluster.Past.VersionsSince = VersionToPB(a.version())
	}
}

// noteVersionGone records that a bucket's version history is incomplete before the log version ended. It runs when an
// object version or delete marker that was deleted then can no longer be restored.
func (a *applier) noteVersionGone(bucket string, ended *pb.Version) {
	if a.level() < 4 || a.peekBucketRow(bucket).TrashKeepMs == 0 {
		return
	}
	if t := a.timelineOf(bucket); VersionFromPB(t.VersionsHorizon).Less(VersionFromPB(ended)) {
		t.VersionsHorizon = ended
		a.storeTimeline(bucket, t)
	}
}

// keepsVersionsAt reports whether every object version and delete marker that a bucket had at a log version still
// exists or can be restored.
func (a *applier) keepsVersionsAt(bucket string, at protocol.Version) bool {
	horizon, err := readHorizon(a, a.cluster, bucket)
	a.noteError(err)
	return !slices.ContainsFunc([]*pb.Version{horizon.GetVersion(), a.cluster.Past.GetVersionsSince(), a.timelineOf(bucket).VersionsHorizon},
		func(from *pb.Version) bool { return at.Less(VersionFromPB(from)) })
}

// endGenerationOfPast records the last known log version before a disaster recovery starts a new generation. The
// metadata may come from a backup, so clients may have seen later versions of the old generation, whose state is lost
// and cannot be read. Only the latest such gap is tracked.
func (a *applier) endGenerationOfPast() {
	if past := a.cluster.Past; past != nil {
		if past.PreviousEnd != nil {
			past.Since = laterMoment(past.Since, &record.Moment{Version: a.cluster.First})
		}
		past.PreviousEnd = VersionToPB(a.version())
	}
}

// readHorizon returns the oldest readable version (horizon) of a bucket. Its date is 0 if unknown, or if the bucket has
// no trash.
func readHorizon(r Reader, c *record.Cluster, bucket string) (*record.Moment, error) {
	row, err := BucketRow(r, bucket)
	if err != nil || row.TrashKeepMs == 0 {
		return &record.Moment{Version: VersionToPB(PresentVersion(c))}, err
	}
	t, err := readTimeline(r, bucket)
	return laterMoment(c.Past.GetSince(), t.Horizon), err
}

// CheckReadable returns BeyondHorizon unless all objects that a bucket had at the given log version are still retained.
func CheckReadable(r Reader, c *record.Cluster, bucket string, at protocol.Version) error {
	if err := validateCreatable(bucket); err != nil {
		return err
	}
	if err := readingApplier(r, c).guardLevel(3); err != nil {
		return err
	}
	if present := PresentVersion(c); at.IsZero() || present.Less(at) {
		return protocol.Errorf(protocol.InvalidArgument, "there has been no version %s; the log is at %s", at, present)
	}
	if pinned, err := hasRows(r, keyPins(bucket, at)); pinned || err != nil {
		return err
	}
	if ref, err := readShown(r, c, bucket); ref != nil || err != nil {
		return cmp.Or(err, error(protocol.Errorf(protocol.BeyondHorizon,
			"bucket %s is a published snapshot, and has no history of its own; read that of bucket %s", bucket, ref.GetBucket())))
	}
	horizon, err := readHorizon(r, c, bucket)
	row, errRow := BucketRow(r, bucket)
	switch from, end := VersionFromPB(horizon.GetVersion()), VersionFromPB(c.Past.GetPreviousEnd()); {
	case err != nil || errRow != nil:
		return cmp.Or(err, errRow)
	case at.Less(from) && pointintime.Is(at):
		return protocol.Errorf(protocol.BeyondHorizon,
			"only its object versions have bucket %s as of %s, and a snapshot or a fork needs the trash or another snapshot; copy that state with `ashlar cp -r --at`, or restore it",
			bucket, text.Moment(at))
	case at.Less(from) && HasVersioning(row):
		return protocol.Errorf(protocol.BeyondHorizon,
			"neither a snapshot nor the trash of bucket %s has log version %s; give a time instead, which its object versions can serve", bucket, at)
	case at.Less(from) && from == PresentVersion(c):
		return protocol.Errorf(protocol.BeyondHorizon,
			"bucket %s keeps no history except its snapshots, and none has version %s; `ashlar snapshot list %s` shows them, and `ashlar bucket set %s --trash 7d` keeps every moment from now on",
			bucket, at, bucket, bucket)
	case at.Less(from):
		return protocol.Errorf(protocol.BeyondHorizon,
			"the trash of bucket %s goes back to version %s, and no snapshot has version %s; choose a later moment, or one from `ashlar snapshot list %s`",
			bucket, from, at, bucket)
	case at.Generation < c.Generation && end.Less(at):
		return protocol.Errorf(protocol.BeyondHorizon, "the metadata was restored as of version %s, so version %s is lost; choose that one, or one from %s on",
			end, at, VersionFromPB(c.First))
	}
	return nil
}

// checkAt rejects a request that specifies both a point in time and an object version id.
func checkAt(at *pb.Version, versionID string) error {
	if at != nil && versionID != "" {
		return protocol.Errorf(protocol.InvalidArgument, "a request must not name both a version id and a point in time")
	}
	return nil
}
