package movein

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/ashlar/ashlar/internal/miniofolder"
)

// maxPendingLastCopies is the number of objects that are looked up in one pass over a plan.
const maxPendingLastCopies = 100_000

// verifyRemaining refuses to resume a plan if a copy has gone bad since. The plan may be months old. It stays in force,
// because only it knows the files of a half-deleted object.
func (f Free) verifyRemaining(ctx context.Context, store *miniofolder.Store, planID string) error {
	unused, err := createPlan(nil, true)
	if err != nil {
		return err
	}
	resumed := &resumedPlan{Free: f, id: planID, pending: map[string]string{}}
	f.Keep = func(string, string) {}
	v := &verifier{Free: f, store: store, plan: unused, wasAllCopied: true, resumed: resumed}
	if err := v.verifyAll(ctx); err != nil {
		return err
	}
	return resumed.reportLastCopies(ctx)
}

// resumedPlan finds out which of the originals without a copy an earlier run's plan will delete.
type resumedPlan struct {
	Free
	id string
	// pending maps the last file of each such original to its name.
	pending map[string]string
}

func (p *resumedPlan) addLastCopy(ctx context.Context, item string, files []string) error {
	if len(files) > 0 {
		p.pending[files[len(files)-1]] = item
	}
	if len(p.pending) < maxPendingLastCopies {
		return nil
	}
	return p.reportLastCopies(ctx)
}

func (p *resumedPlan) reportLastCopies(ctx context.Context) error {
	defer clear(p.pending)
	err := readPlan(ctx, p.Source.Folders, p.id, func(e planEntry) error {
		if item, ok := p.pending[filepath.Join(p.Source.Folders[e.Drive], e.Path)]; ok {
			p.Supersede(item)
		}
		return nil
	})
	if errors.Is(err, errPlanOutdated) { // The deletion stops at the same entry, and drops the plan.
		return nil
	}
	return err
}
