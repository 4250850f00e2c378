package query

import (
	"cmp"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
)

const (
	// recentPeriod is how long before the time of a restore a write counts as recent. The command and the console name it.
	recentPeriod = time.Hour
	maxNewest    = 5
)

// RecentWrites collects the objects that a restore keeps although they were written shortly before its time. New objects have
// no row in the audit log, so an attack may have begun with them.
type RecentWrites struct {
	// Before is the time of the restore. Nothing is collected if it is zero.
	Before time.Time
	Count  int
	newest []client.Object
	oldest client.Object
}

// Add takes a step of a RestorePlan.
func (w *RecentWrites) Add(action Action, o *client.Object) {
	if action == Delete || w.Before.IsZero() || w.Before.Sub(o.Modified) > recentPeriod {
		return
	}
	if w.Count == 0 || compareWrites(*o, w.oldest) < 0 {
		w.oldest = *o
	}
	w.Count++
	i, _ := slices.BinarySearchFunc(w.newest, *o, func(x, y client.Object) int { return compareWrites(y, x) })
	w.newest = slices.Insert(w.newest, i, *o)
	w.newest = w.newest[:min(len(w.newest), maxNewest)]
}

// Samples returns the newest few objects, the newest first, and then the oldest one.
func (w RecentWrites) Samples() []client.Object {
	if w.Count <= maxNewest {
		return w.newest
	}
	return append(slices.Clone(w.newest), w.oldest)
}

func compareWrites(x, y client.Object) int {
	return cmp.Or(x.Modified.Compare(y.Modified), cmp.Compare(x.Name, y.Name))
}
