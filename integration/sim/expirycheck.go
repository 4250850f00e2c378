package sim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// expiryFacts is the checker's ground truth, in true time. It shares no code with the state machine's rule evaluation.
type expiryFacts struct {
	// rules is the proposal that stored the present rules.
	rules expiryProposal
	rows  map[rowID]rowTimes
}

type rowID struct {
	name  string
	first protocol.Version
}

func idOfRow(v *state.Stored) rowID { return rowID{v.Name, state.FirstVersion(v.Object)} }

// rowTimes has the proposal times of the commands that stored a row and made it noncurrent. replaced is 0 for a current
// row.
type rowTimes struct {
	stored, replaced int64
	// isMoved means that stored is the date at the source, and wasReplacedAtSource the same for replaced.
	isMoved, wasReplacedAtSource bool
}

func (f *expiryFacts) observe(rows []*state.Stored, p expiryProposal) {
	next := map[rowID]rowTimes{}
	for _, v := range rows {
		times, known := f.rows[idOfRow(v)]
		if !known {
			times.stored, times.isMoved = cmp.Or(p.movedDate, p.at), p.movedDate != 0
		}
		switch {
		case v.Replaced == nil:
			times.replaced, times.wasReplacedAtSource = 0, false
		case times.replaced != 0:
		case times.isMoved && p.movedDate != 0:
			times.replaced, times.wasReplacedAtSource = p.movedDate, true
		default:
			times.replaced = p.at
		}
		next[idOfRow(v)] = times
	}
	f.rows = next
}

// checkExpiry checks that a command has removed or hidden only versions that were due, and that the removed ones are in
// the trash. cluster is the row from before the command.
func (w *expiryWorld) checkExpiry(clock int64, cluster *record.Cluster, before, after []*state.Stored) {
	findAfter := func(v *state.Stored) int {
		return slices.IndexFunc(after, func(other *state.Stored) bool { return idOfRow(other) == idOfRow(v) })
	}
	trashed, hidden := uint64(0), map[string]bool{}
	for _, v := range before {
		at := findAfter(v)
		if at >= 0 && after[at].Area == v.Area {
			continue
		}
		if at < 0 && !v.DeleteMarker && v.Bucket == expiryBucket {
			trashed++
		}
		newer := countNewer(before, v)
		if hidden[v.Name] {
			newer++
		}
		switch {
		case cluster.Settings.PausedClasses != 0:
			w.fail("expiry", "%s has expired during a pause", v.Name)
		case at < 0 && w.isRetained(v):
			w.fail("expiry", "%s of version %s has expired although it is locked", v.Name, idOfRow(v).first)
		case at < 0 && w.isUnread(v):
			w.fail("feed", "%s of version %s has expired although the registered reader lacks it", v.Name, idOfRow(v).first)
		case hidden[v.Name] && !v.Versioned && w.isSuspended(): // The new marker replaces the null version.
		case !w.isDue(v, clock, newer, hasOlder(after, v)):
			w.fail("expiry", "%s of version %s has expired early: it was stored and replaced at %+v, and the clock says %d",
				v.Name, idOfRow(v).first, w.known.rows[idOfRow(v)], clock)
		}
		hidden[v.Name] = hidden[v.Name] || v.Area == state.AreaCurrent
	}
	if grown := w.clusterRow().Counters.TrashObjects - cluster.Counters.TrashObjects; grown != trashed {
		w.fail("expiry", "%d objects have left the bucket, and %d have entered the trash", trashed, grown)
	}
}

func (w *expiryWorld) isRetained(v *state.Stored) bool {
	return v.Lock != nil && w.now-w.known.rows[idOfRow(v)].stored < expiryLockDays*dayMs
}

func (w *expiryWorld) isSuspended() bool {
	row, err := state.BucketRow(w.table, expiryBucket)
	w.check(err)
	return row.Versioning == pb.Versioning_VERSIONING_SUSPENDED
}

func (w *expiryWorld) checkNothingIsDue() {
	rows := w.readRows()
	for _, v := range rows {
		if w.isDue(v, w.now, countNewer(rows, v), hasOlder(rows, v)) {
			w.fail("quiet", "%s of version %s never expires", v.Name, idOfRow(v).first)
		}
	}
}

func countNewer(rows []*state.Stored, v *state.Stored) (newer int64) {
	for _, other := range rows {
		if other.Name == v.Name && other.Replaced != nil && idOfRow(v).first.Less(idOfRow(other).first) {
			newer++
		}
	}
	return newer
}

func hasOlder(rows []*state.Stored, v *state.Stored) bool {
	return slices.ContainsFunc(rows, func(other *state.Stored) bool {
		return other.Name == v.Name && idOfRow(other).first.Less(idOfRow(v).first)
	})
}

// isDue reports whether any rule expires v, by the true time and by the date of a clock.
func (w *expiryWorld) isDue(v *state.Stored, clock, newer int64, hides bool) bool {
	times, set := w.known.rows[idOfRow(v)], w.known.rules
	isOld := func(days, since, date int64) bool {
		return days == 0 || w.now-since >= days*dayMs && clock/dayMs*dayMs >= date+days*dayMs
	}
	return slices.ContainsFunc(set.rules, func(r lifecycle.Rule) bool {
		name, isUpload := strings.CutPrefix(v.Name, uploadRecords)
		tags := v.Attributes.GetTags().GetTags()
		switch {
		case r.Disabled || !strings.HasPrefix(name, r.Prefix):
		case len(r.Tags) > 0 && (len(tags) == 0 || tags[0].Value != r.Tags[0].Value):
		case r.LargerThan != nil && (int64(v.Size) <= *r.LargerThan || int64(v.Size) >= *r.SmallerThan):
		case isUpload:
			return r.UploadDays > 0 && isOld(r.UploadDays, times.stored, v.ModifiedUnixMs)
		case v.Replaced != nil:
			date := v.Replaced.UnixMs
			if times.wasReplacedAtSource {
				date = min(date, times.replaced)
			}
			return r.NoncurrentDays+r.NewerVersions > 0 && newer >= r.NewerVersions && isOld(r.NoncurrentDays, times.replaced, date)
		case v.DeleteMarker:
			return !hides && (r.ExpiredMarkers || r.Days > 0) && isOld(r.Days, times.stored, v.ModifiedUnixMs)
		case r.Days > 0:
			return isOld(r.Days, times.stored, v.ModifiedUnixMs)
		case !r.Date.IsZero():
			return clock >= r.Date.UnixMilli() && w.now-set.at >= r.Date.UnixMilli()-set.sent
		}
		return false
	})
}
