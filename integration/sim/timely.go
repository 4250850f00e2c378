package sim

import (
	"fmt"
	"math"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// deletion says when an object was moved to the trash, and for how long its bucket keeps
// it. The time is the simulation's own, which no machine can read.
type deletion struct{ at, keep int64 }

// checkTrashTimes checks that an object which a leader deletes from the trash was there for
// the whole time that was promised. That time begins when the deletion was proposed, or later if
// the log had counted further before the entry. After a restore it is called without a batch and checks
// nothing then: an object that is in the trash again keeps the time of its first deletion.
func (f *facts) checkTrashTimes(batch []proposal, results []*record.Result, before *record.Cluster) {
	if f.w.shape.keepMs == 0 {
		return
	}
	if f.deletions == nil {
		f.deletions = map[string]deletion{}
	}
	present := map[string]deletion{}
	for _, bucket := range f.w.shape.buckets {
		for q := (&pb.TrashListRequest{Bucket: bucket}); ; {
			page, err := state.ListTrash(f.w.log.truth.table, q)
			if err != nil {
				f.w.fail("state", "trash: %v", err)
				return
			}
			for _, t := range page.Objects {
				key := trashKey(bucket, t.Object.Name, t.Object.Version)
				known, was := f.trashed[key]
				if !was && batch == nil {
					known, was = f.deletions[key]
				}
				if !was {
					// An entry has several commands, which were proposed at different times.
					at := max(f.findDeletion(t.Object, batch, results).at, f.countedTime(before))
					known = deletion{at, t.DueUnixMs - max(t.DeletedUnixMs, 0)}
				}
				present[key], f.deletions[key] = known, known
			}
			if q.After, q.AfterVersion = page.Next, page.NextVersion; page.Next == "" {
				break
			}
		}
	}
	for _, p := range batch {
		q := p.cmd.GetEmptyTrash()
		if q.GetIfGeneration() == 0 {
			continue
		}
		for _, item := range q.Items {
			key := trashKey(item.Bucket, item.Name, item.Version)
			d, was := f.trashed[key]
			if _, is := present[key]; was && !is && f.w.now < d.at+d.keep && !undeletes(batch, item) {
				f.w.fail("time", "%s was to be kept for %d ms and is gone after %d", key, d.keep, f.w.now-d.at)
			}
		}
	}
	f.trashed = present
}

// checkCount checks that the log never counts more time than has really passed since any
// earlier command was proposed. All waiting times depend on that.
func (f *facts) checkCount(batch []proposal, results []*record.Result) {
	if f.cluster.GetSettings().GetFeatureLevel() < 2 {
		return
	}
	if f.ahead == nil {
		// This entry has raised the level. Its first commands may be from before that.
		f.ahead = new(int64)
		*f.ahead = math.MaxInt64
		return
	}
	counted := int64(f.cluster.ElapsedMs)
	if counted-f.w.now > *f.ahead {
		f.w.fail("time", "since an earlier command, the log has counted %d ms more than have passed", counted-f.w.now-*f.ahead)
	}
	for i, p := range batch {
		if kind := protocol.Kind(results[i].GetKind()); kind == protocol.Busy || kind == protocol.Unsupported {
			continue // refused before its time was counted
		}
		*f.ahead = min(*f.ahead, counted-p.at)
	}
}

// findDeletion returns the command of an entry that has moved an object to the trash.
func (f *facts) findDeletion(o *pb.ObjectInfo, batch []proposal, results []*record.Result) proposal {
	key, ended := trashKey(o.Bucket, o.Name, o.Version), f.readEnded(o)
	for i, p := range batch {
		// A move deletes its source after the version that it returns. With suspended versioning, its delete marker also
		// replaces an older null version of that name.
		source := p.cmd.GetCommit().GetRemoves()
		moves := source != nil && results[i].Kind == 0 && source.Bucket == o.Bucket && source.Name == o.Name
		if moves || !state.VersionFromPB(results[i].Version).Less(ended) {
			return p
		}
	}
	f.w.fail("time", "%s is in the trash, and no command has deleted it", key)
	return proposal{}
}

// readEnded returns the log version at which an object in the trash was deleted. No listing has
// it, so this reads the rows of the object's name (state/core_tablekeys.go).
func (f *facts) readEnded(o *pb.ObjectInfo) (ended protocol.Version) {
	name := "t" + o.Bucket + "\x00" + o.Name
	err := f.w.log.truth.table.Scan([]byte(name+"\x00"), []byte(name+"\x01"), func(_, value []byte) bool {
		row := &record.Trashed{}
		if row.UnmarshalVT(value) == nil && state.VersionFromPB(row.GetObject().GetVersion()) == state.VersionFromPB(o.Version) {
			ended = state.VersionFromPB(row.Ended)
		}
		return ended.IsZero()
	})
	if ended.IsZero() {
		f.w.fail("state", "the row of %s in the trash cannot be read: %v", trashKey(o.Bucket, o.Name, o.Version), err)
	}
	return ended
}

// countedTime returns the earliest time from which the log may go on counting. That is a little in the
// past, because a command has the time when it was proposed, and is applied later.
func (f *facts) countedTime(c *record.Cluster) int64 {
	s := f.w.leader()
	switch {
	case s == nil:
		return f.w.now
	case s.term != c.LedTerm:
		return s.since
	}
	return s.since + int64(c.LedMs)
}

// undeletes reports whether the same entry also restores an object of this name.
func undeletes(batch []proposal, item *record.TrashItem) bool {
	for _, p := range batch {
		if q := p.cmd.GetUndelete(); q != nil && q.Bucket == item.Bucket && q.Name == item.Name {
			return true
		}
	}
	return false
}

func trashKey(bucket, name string, v *pb.Version) string {
	return fmt.Sprintf("%s/%s@%d.%d", bucket, name, v.GetGeneration(), v.GetCounter())
}
