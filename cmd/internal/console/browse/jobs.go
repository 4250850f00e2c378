package browse

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// jobWait is how long a request waits for the job that it has started. After that, the listing shows the job.
	jobWait = 2 * time.Second
	// troubleShown is how long a listing shows a job that has ended without doing all its work.
	troubleShown = 10 * time.Minute
)

// jobRow is a job that deletes, moves, copies or restores a folder, or fills a fork.
type jobRow struct{ client.PrefixJob }

// Doing returns the label for the job's activity, such as "Deleting".
func (j jobRow) Doing() string {
	switch {
	case j.Copy == nil:
		return "Deleting"
	case j.Copy.Undo != nil:
		return "Undoing changes in"
	case j.Copy.Restore != nil:
		return "Restoring"
	case j.Copy.Fork != nil:
		return "Forking"
	case j.Copy.Moves:
		return "Moving"
	}
	return "Copying"
}

// Failed counts the objects that the job could not copy or move.
func (j jobRow) Failed() uint64 {
	if j.Copy == nil {
		return 0
	}
	return j.Copy.Failed
}

// Total is how many objects a fork has to copy, or 0.
func (j jobRow) Total() uint64 {
	if j.Copy == nil || j.Copy.Fork == nil {
		return 0
	}
	return j.Copy.Fork.Total
}

func (j jobRow) isComplete() bool {
	lacks := j.Copy != nil && j.Copy.BucketReturn != nil && len(j.Copy.BucketReturn.Missing) > 0
	hasLosses := j.Copy != nil && j.Copy.Undo != nil && !j.Copy.Undo.IsLossless()
	return j.State == "done" && j.Kept+j.Failed() == 0 && !lacks && !hasLosses
}

// hasFallenShort reports whether a job has ended without doing all its work.
func hasFallenShort(job client.PrefixJob) bool {
	return job.State != "" && job.State != "running" && !jobRow{job}.isComplete()
}

func listJobs(r *web.Request, bucket string) (rows []jobRow, err error) {
	deletes, err := r.Direct.PrefixJobs(r.DirectContext(), true)
	if err != nil {
		return nil, err
	}
	copies, err := r.Direct.CopyJobs(r.DirectContext(), true)
	for _, job := range slices.Concat(deletes, copies) {
		j := jobRow{job}
		isOfBucket := j.Bucket == bucket || j.Copy != nil && j.Copy.Fork != nil && j.Copy.ToBucket == bucket
		if isOfBucket && (j.State == "running" || !j.isComplete() && time.Since(time.UnixMilli(j.EndedUnixMs)) < troubleShown) {
			rows = append(rows, j)
		}
	}
	return rows, err
}

// awaitJobs reports whether the jobs complete within jobWait. ids must be jobs that this request started, because
// r.Client sees the jobs of all keys.
func awaitJobs(r *web.Request, ids ...client.Version) bool {
	_, isComplete := awaitLastJob(r, ids...)
	return isComplete
}

// awaitLastJob is awaitJobs, and also returns the last of the jobs.
func awaitLastJob(r *web.Request, ids ...client.Version) (last client.PrefixJob, isComplete bool) {
	ctx, cancel := context.WithTimeout(r.Context(), jobWait)
	defer cancel()
	for _, id := range ids {
		job, err := r.Client.WaitPrefix(ctx, id, nil)
		if err != nil || !(jobRow{job}).isComplete() {
			return job, false
		}
		last = job
	}
	return last, true
}

func cancelJob(r *web.Request) error {
	id, err := protocol.ParseVersion(param(r, "job"))
	if err != nil {
		return err
	}
	said := "Canceled the job; its changes so far are not rolled back"
	if err := r.Direct.CancelPrefix(r.DirectContext(), id); errors.Is(err, client.ErrPreconditionFailed) {
		said = "The job had already finished"
	} else if err != nil {
		return err
	}
	return r.Done(web.BucketURL(r.PathValue("bucket"), "", "prefix", param(r, "prefix")), said)
}
