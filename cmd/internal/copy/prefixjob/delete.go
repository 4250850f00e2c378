package prefixjob

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// Delete deletes all objects, and counts them in done. If the command is stopped meanwhile, the job continues.
func (j *Job) Delete(ctx context.Context, done *transfer.Removal) (err error) {
	j.id, err = j.Client.DeletePrefix(ctx, j.Place.Bucket, j.Place.Below())
	switch {
	case errors.Is(err, client.ErrNotFound):
		return protocol.Errorf(protocol.NotFound, "no object begins with %s; `ashlar ls` lists the buckets, and `ashlar ls BUCKET/` what is in one",
			text.SafeName(j.folder()))
	case err != nil:
		return err
	case j.NoWait:
		return j.printBackground()
	}
	count := j.App.Screen.ShowCount(j.doing())
	defer count.Done()
	job, err := j.Client.WaitPrefix(ctx, j.id, func(now client.PrefixJob) { count.Set(now.Objects) })
	switch {
	case errors.Is(err, client.ErrCanceled):
		count.Done()
		j.App.Screen.Notef("ashlar: the job %s continues to delete in the background", j.Name())
	case err == nil && job.State != "done":
		err = protocol.Errorf(protocol.Canceled, "the job %s was canceled after it had deleted %s; run the same command again to delete the rest",
			j.Name(), text.Count(uint64(job.Objects), "object"))
	}
	done.Add(int(job.Objects), keptUntil(ctx, j.Client, j.Place.Bucket, job))
	return err
}

// keptUntil returns the earliest time at which an object of this delete leaves the trash.
// It returns zero if the bucket has no trash, or if objects may have stayed as versions.
func keptUntil(ctx context.Context, c *client.Client, bucket string, job client.PrefixJob) (due time.Time) {
	settings, err := c.Bucket(ctx, bucket)
	if err != nil || settings.TrashKeep == 0 || settings.Versioning != client.VersioningOff || job.Objects == 0 {
		return due
	}
	return time.UnixMilli(job.StartedUnixMs).Add(settings.TrashKeep)
}
