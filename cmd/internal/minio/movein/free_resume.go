package movein

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/ashlar/ashlar/internal/minio/miniofolder"
)

// maxPendingLastCopies is the number of objects that are looked up in one pass over a plan.
const maxPendingLastCopies = 100_000

// errUnknownVersions means that a stored plan would delete an object whose copies can no longer be checked.
var errUnknownVersions = errors.New("the metadata of a verified object has become unreadable")

// verifyRemaining refuses to resume a plan if a copy has gone bad since. The plan may be months old. Unless the error is
// errUnknownVersions, it stays in force, because only it knows the files of a half-deleted object.
func (f Free) verifyRemaining(ctx context.Context, store *miniofolder.Store, begun *freeing) error {
	unused, err := createPlan(nil, true)
	if err != nil {
		return err
	}
	resumed := &resumedPlan{Free: f, id: begun.Plan, pending: map[string]lastCopy{}}
	v := &verifier{Free: f, store: store, plan: unused, wasAllCopied: true, resumed: resumed}
	if err := v.verifyAll(ctx); err != nil {
		return err
	}
	err = resumed.reportLastCopies(ctx)
	// The earlier run may have counted the same versions.
	more := max(resumed.reported-begun.Counts.Superseded, 0)
	begun.Counts.Superseded += more
	begun.Counts.Verified -= more
	return err
}

// countWithoutCopy checks the copy of each version, also if the original is half deleted or its key is missing.
func (v *verifier) countWithoutCopy(ctx context.Context, o miniofolder.Object) (count int64, err error) {
	for _, version := range o.Versions {
		switch err := v.verifyVersion(ctx, version); {
		case errors.Is(err, errBadCopy):
			return 0, err
		case errors.Is(err, errNoCopy), errors.Is(err, errOtherVersion):
			count++
		}
	}
	return count, nil
}

// lastCopy is an object with versions that only MinIO's files have.
type lastCopy struct {
	item     string
	versions int64
	// isUnknown means that the object's metadata is unreadable, so any version may be one.
	isUnknown bool
}

// resumedPlan finds out which of the originals without a copy an earlier run's plan will delete.
type resumedPlan struct {
	Free
	id string
	// pending has each such original by its last file, and reported counts the versions that were found in the plan.
	pending  map[string]lastCopy
	reported int64
}

func (p *resumedPlan) addLastCopy(ctx context.Context, c lastCopy, files []string) error {
	if len(files) > 0 {
		p.pending[files[len(files)-1]] = c
	} else if c.isUnknown { // a folder that cannot be listed
		return errUnknownVersions
	}
	if len(p.pending) < maxPendingLastCopies {
		return nil
	}
	return p.reportLastCopies(ctx)
}

func (p *resumedPlan) reportLastCopies(ctx context.Context) error {
	defer clear(p.pending)
	var planned []lastCopy
	// An object's entries end with its metadata file on each drive. If the first of those is gone, so is its content.
	var first planEntry
	err := readPlan(ctx, p.Source.Folders, p.id, func(e planEntry) error {
		if e.Path != first.Path {
			first = e
		}
		c, isPending := p.pending[e.locate(p.Source.Folders)]
		if isPending && !c.isUnknown {
			planned = append(planned, c)
		} else if isPending && !isGone(first.locate(p.Source.Folders)) {
			return errUnknownVersions
		}
		return nil
	})
	if err != nil && !errors.Is(err, errPlanOutdated) { // The deletion stops at the same entry, and drops the plan.
		return err
	}
	for _, c := range planned {
		p.Supersede(c.item)
		p.reported += c.versions
	}
	return nil
}

func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
