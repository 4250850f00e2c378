package transfer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// Remove deletes the objects below from that the filter includes. It returns NotFound if there is no
// object at all.
func Remove(ctx context.Context, cfg Config, from location.Object) (Summary, error) {
	m, err := newMover(cfg, "delete")
	if err != nil {
		return Summary{}, err
	}
	return m.summarize(m.deleteObjects(ctx, from, func(emit func(client.Object) error) error {
		return m.visitSource(ctx, from, func(_ string, o client.Object) error { return emit(o) })
	}))
}

// noteExtra returns the callback that notes, during the copy phase, that the target has an object which the source
// lacks. It returns nil without Config.Delete.
func (m *mover) noteExtra() func(client.Object) error {
	if !m.Delete {
		return nil
	}
	return func(client.Object) error {
		m.hasExtra = true
		return nil
	}
}

// mayDelete reports whether everything was copied that can be. If not, it tells the user that nothing is deleted.
func (m *mover) mayDelete(target string) bool {
	if m.failed.Load() == m.special {
		return true
	}
	m.noteLoss(target, "--delete is skipped, because not everything was copied; fix that or use --exclude, and run the command again")
	return false
}

// deleteExtraObjects deletes the objects under to that have no counterpart in the local folder m.root. It stops at the
// first unreadable path. It compares both sides a second time, because deleting during the copy phase could begin
// before an unreadable folder is discovered.
func (m *mover) deleteExtraObjects(ctx context.Context, to location.Object) error {
	if err := m.refuseEmptying(ctx, to); err != nil {
		return err
	}
	var unread error
	return m.deleteObjects(ctx, to, func(emit func(client.Object) error) error {
		return m.pairItems(ctx, to, func(o client.Object) error {
			switch {
			case unread != nil:
				return fmt.Errorf("--delete has stopped, because a part of the source cannot be read: %w", unread)
			case !m.isRootThere() || !m.Force && isEmptyFolder(m.root.path):
				return protocol.Errorf(protocol.NotFound, "--delete has stopped, because %s was removed, replaced or emptied meanwhile",
					protocol.Quote(m.root.path))
			}
			return emit(o)
		}, func(upload) error { return nil }, func(_ string, err error) {
			if !isSpecial(err) {
				unread = err
			}
		})
	})
}

// deleteObjects deletes the objects below a folder that produce emits, in batches. An object that was
// written after it was listed stays. If produce fails, the batch that it has begun is dropped.
func (m *mover) deleteObjects(ctx context.Context, below location.Object, produce func(emit func(client.Object) error) error) error {
	var batch []client.Deletion
	err := produce(func(o client.Object) (err error) {
		if m.DryRun {
			m.plan(Step{Action: "delete", Name: strings.TrimPrefix(o.Name, below.Below())}, &m.deleted)
			return nil
		}
		if batch = append(batch, client.Deletion{Name: o.Name, IfVersion: o.Version}); len(batch) == protocol.MaxDeleteBatch {
			batch, err = batch[:0], m.deleteBatch(ctx, below.Bucket, batch)
		}
		return err
	})
	if err != nil || len(batch) == 0 {
		return err
	}
	return m.deleteBatch(ctx, below.Bucket, batch)
}

func (m *mover) deleteBatch(ctx context.Context, bucket string, batch []client.Deletion) error {
	outcomes, err := outage.Idempotent(ctx, m.Client, func() ([]client.Deleted, error) {
		return m.Client.DeleteVersions(ctx, bucket, batch, client.WithTrashDue(&m.trashDue))
	})
	for i, d := range outcomes {
		switch name := bucket + "/" + batch[i].Name; {
		case d.Err == nil:
			m.deleted.Add(1)
		case errors.Is(d.Err, client.ErrPreconditionFailed):
			m.noteLoss(name, "was changed after it was listed, so it is not deleted")
		case !errors.Is(d.Err, client.ErrNotFound):
			m.noteFailure(name, d.Err)
		}
	}
	m.Progress.ShowDeleted(m.deleted.Load())
	return err
}

// Removal counts what `ashlar rm` has deleted, and is its JSON output.
type Removal struct {
	Deleted int `json:"deleted"`
	Failed  int `json:"failed"`
	// Markers counts the delete markers that --all-versions has deleted.
	Markers int `json:"delete_markers,omitempty"`
	// InTrash counts the deleted objects that are in a trash now. TrashUntil is when the
	// first of them will be deleted permanently.
	InTrash    int       `json:"in_trash,omitempty"`
	TrashUntil time.Time `json:"trash_until,omitzero"`
	DryRun     bool      `json:"dry_run,omitempty"`
}

// Add counts n objects that were deleted together. due is zero if they are not in a trash.
func (r *Removal) Add(n int, due time.Time) {
	r.Deleted += n
	if n == 0 || due.IsZero() {
		return
	}
	r.InTrash += n
	if r.TrashUntil.IsZero() || due.Before(r.TrashUntil) {
		r.TrashUntil = due
	}
}
