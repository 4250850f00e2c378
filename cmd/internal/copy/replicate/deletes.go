package replicate

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
)

// A comparison and the change feed can both bring one deletion, and deleting a missing version succeeds. So a deletion counts
// only if the target has the version, and in a dry run only the first time.

// maxPlannedDeletes bounds the deletions that a dry run remembers for one bucket. Further ones may count twice.
const maxPlannedDeletes = 100_000

// plannedDelete is a version that a dry run has counted.
type plannedDelete struct{ name, id string }

// isAtTarget waits for the earlier changes in the lane, and reports whether the target has v.
func (t *turn) isAtTarget(ctx context.Context, v version) (bool, error) {
	if err := t.await(ctx); err != nil || t.absent {
		return false, err
	}
	o, err := t.Target.Stat(ctx, t.name, t.step.name, client.WithVersionID(v.ID), client.AcceptIncomplete())
	marker, isMarker := errors.AsType[*client.DeleteMarkerError](err)
	switch {
	case isMarker:
		o.Modified = marker.Modified
	case errors.Is(err, client.ErrNotFound):
		return false, nil
	case err != nil:
		return false, err
	}
	return v.Modified.IsZero() || v.Modified.Equal(o.Modified), nil
}

func (t *turn) countDelete(v version) {
	deleted := plannedDelete{t.step.name, v.ID}
	t.count(func(r *Result) {
		if t.plannedDeletes[deleted] {
			return
		}
		r.Deletes++
		if t.DryRun && len(t.plannedDeletes) < maxPlannedDeletes {
			t.plannedDeletes[deleted] = true
		}
	})
}
