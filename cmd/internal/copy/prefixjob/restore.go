package prefixjob

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Restore carries out a plan whose restore point is the moment m, and calls finish if the job has run to its end.
func (j *Job) Restore(ctx context.Context, m query.Moment, plan *query.RestorePlan, finish func(report.Restored) error) (err error) {
	a, c, o, at := j.App, j.Client, j.Place, plan.To.Version
	out := plan.Describe()
	out.Snapshot, out.Incomplete = m.Snapshot, plan.To.Incomplete
	if !plan.SkipsUndo {
		if out.Undo, err = query.NameUndo(ctx, c, o.Bucket); err != nil {
			return err
		}
	}
	kept, isSpare := "", false // the snapshot that pins the restore point, and whether it can be deleted
	if m.Snapshot == "" {
		kept, isSpare, err = query.KeepVersion(ctx, c, o.Bucket, at)
		if err != nil {
			return err
		}
		defer func() { releaseMoment(ctx, a, c, o.Bucket, kept, isSpare) }()
	}
	isDeleted := m.Snapshot == "" && kept == "" && !pointintime.Is(at) // A deleted bucket takes no snapshot.
	job, err := j.run(ctx, func(ctx context.Context) (client.Version, error) {
		id, err := c.RestorePrefix(ctx, o.Bucket, o.Below(), at, client.Restore{KeepNew: plan.KeepsNew, Undo: out.Undo})
		if err == nil && m.Snapshot == "" && kept == "" {
			// The deleted bucket has only just been recreated, so its restore point could not be snapshotted earlier.
			// An error is ignored, because the job detects if its restore point expires.
			kept, _, _ = query.KeepVersion(ctx, c, o.Bucket, at)
		}
		isSpare = isSpare && err != nil && !errors.Is(err, client.ErrUnknownOutcome)
		if err == nil && out.Undo != "" && !a.Screen.JSON {
			a.Screen.Notef("ashlar: to undo this, run `ashlar snapshot restore %s %s`", text.SafeName(o.String()), out.Undo)
		}
		return id, err
	})
	isRunning := job == nil && err == nil
	if isRunning || job != nil && (job.Objects > 0 || isDeleted) {
		restored := query.Restored{Bucket: o.Bucket, Prefix: o.Below(), HasVersions: isDeleted}
		a.Screen.Warn(query.WarnOfExpiry(ctx, c, restored)...)
	}
	if job == nil {
		return err
	}
	out.Restored, out.Bytes, out.Deleted, out.Unchanged = job.Objects, job.Bytes, job.Copy.Deleted, job.Copy.Skipped
	out.Kept, out.Failed = job.Kept, uint64(j.NoteFailures(*job))
	out.BucketReturn, out.Noncurrent = job.Copy.BucketReturn, job.Copy.Noncurrent
	out.LeftOut = job.Copy.LeftOut
	transfer.NoteLeftOut(a, carry.Restore, out.LeftOut)
	if job.State != "done" {
		ended := "was canceled"
		if job.Copy.Lapsed {
			ended = "has ended early, because a part of that moment was deleted meanwhile"
		}
		return protocol.Errorf(protocol.Canceled, "the job %s %s, with %s; `ashlar snapshot restore %s %s` with the same flags restores the rest",
			j.Name(), ended, out.Summary(), text.SafeName(o.String()), m.NameExactly(plan.To))
	}
	isSpare = out.Failed+out.Kept == 0
	return finish(out)
}

// releaseMoment deletes the temporary snapshot that protected the restore point (query.KeepVersion). If the snapshot is
// still needed or cannot be deleted, for example for lack of permission, it tells the user that the snapshot remains.
func releaseMoment(ctx context.Context, a *app.App, c *client.Client, bucket, name string, isSpare bool) {
	if name == "" {
		return
	}
	if isSpare {
		if _, err := c.DeleteSnapshot(ctx, bucket, name); err == nil || errors.Is(err, client.ErrNotFound) {
			return
		}
	}
	a.Screen.Notef("ashlar: a snapshot keeps that moment until you run `ashlar snapshot rm %s %s`", bucket, name)
}

// Undo takes back the changes of a plan that begins at the moment m. It replaces the counts of the preview in out by
// those of the job.
func (j *Job) Undo(ctx context.Context, m query.Moment, plan *query.RestorePlan, out *report.Undone) (err error) {
	since := plan.To.Version
	if out.Undo, err = query.NameUndo(ctx, j.Client, out.Bucket); err != nil {
		return err
	}
	job, err := j.run(ctx, func(ctx context.Context) (client.Version, error) {
		id, err := j.Client.UndoPrefix(ctx, out.Bucket, out.Prefix, since, client.Undo{Who: plan.Who, Snapshot: out.Undo})
		if err == nil && !j.App.Screen.JSON {
			j.App.Screen.Notef("ashlar: to take this undo back, run `ashlar snapshot restore %s %s`", text.SafeName(j.Place.String()), out.Undo)
		}
		return id, err
	})
	if err != nil {
		return err
	}
	done := job.Copy
	if now := done.Undo; now.Stayed != out.Stayed || now.Lost != out.Lost || now.Retagged != out.Retagged || now.Moved != out.Moved {
		j.App.Screen.Notef("ashlar: names have changed since they were listed; the same command with --dry-run lists them again")
	}
	out.UndoJob, out.LeftOut = *done.Undo, done.LeftOut
	out.Restored.Restored, out.Bytes, out.Deleted, out.Unchanged = job.Objects, job.Bytes, done.Deleted, done.Skipped
	out.Kept, out.Noncurrent = job.Kept, done.Noncurrent
	out.Failed = uint64(j.NoteFailures(client.PrefixJob{Prefix: job.Prefix, Copy: done})) // Its advice about kept names is for copies.
	if job.Kept > 0 {
		j.App.Screen.Notef("ashlar: the sender has changed %s again during the job; take its access away, and repeat the command", text.Count(job.Kept, "name"))
	}
	transfer.NoteLeftOut(j.App, carry.Restore, out.LeftOut)
	if job.Objects > 0 {
		j.App.Screen.Warn(query.WarnOfExpiry(ctx, j.Client, query.Restored{Bucket: out.Bucket, Prefix: out.Prefix})...)
	}
	if job.State == "done" {
		return nil
	}
	ended := "was canceled"
	if done.Lapsed {
		ended = "has ended early, because the bucket's history no longer reaches back that far"
	}
	return protocol.Errorf(protocol.Canceled, "the job %s %s, with %s; the same command with `--since %s` takes back the rest",
		j.Name(), ended, out.Summary(), m.NameExactly(client.Moment{Version: since}))
}
