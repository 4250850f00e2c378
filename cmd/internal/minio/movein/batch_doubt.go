package movein

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

// Freeing may have been stopped at a bad copy of a name that is Ashlar's already. The move cannot copy that again, because clients
// may have changed the name. It must not end without saying so.

// checkPassedCopies verifies the copies of the passed names whose originals remain.
func (r *run) checkPassedCopies(ctx context.Context) error {
	if !r.record.DoubtsPassed {
		return nil
	}
	buckets, err := r.store.Buckets(ctx)
	if err != nil {
		return err
	}
	var bad losses
	for _, bucket := range buckets {
		for o := range listAll(ctx, r.store, []string{bucket}) {
			if (objectName{bucket, []byte(o.Name)}).follows(r.record.Passed.Last) {
				break
			}
			if err := r.noteBadCopy(ctx, bucket, o, &bad); err != nil {
				return err
			}
		}
	}
	if err := r.store.CheckStopped(); err != nil {
		return err
	}
	if err := r.acceptBadCopies(bad); err != nil {
		return err
	}
	r.record.DoubtsPassed = false
	return r.record.save(ctx, r.client)
}

// checkTakenCopies verifies the copies of the batch's names that are Ashlar's by a mark.
func (b *batcher) checkTakenCopies(ctx context.Context) error {
	var bad losses
	for _, name := range b.names {
		isAshlars, err := b.move.IsAshlars(ctx, name.Bucket, string(name.Name))
		if err != nil {
			return err
		}
		if !isAshlars {
			continue
		}
		o, _ := b.store.Object(ctx, name.Bucket, string(name.Name)) // Without an original, no version is compared.
		if err := b.noteBadCopy(ctx, name.Bucket, o, &bad); err != nil {
			return err
		}
	}
	return b.acceptBadCopies(bad)
}

func (r *run) noteBadCopy(ctx context.Context, bucket string, o miniofolder.Object, bad *losses) error {
	isAshlars, err := r.move.IsAshlars(ctx, bucket, o.Name)
	if err != nil || !isAshlars {
		return err
	}
	_, err = r.newCopyChecker().countWithoutCopy(ctx, o)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if errors.Is(err, errBadCopy) {
		item := nameItem(bucket, o.Name, "")
		r.log.Error("not moved in from MinIO", "item", item, "why", err)
		bad.add(item, err.Error())
	}
	return nil
}

func (r *run) acceptBadCopies(bad losses) error {
	skip := choiceFor("skip", r.client.Cluster(), "bad copies", bad.sum)
	if bad.count == 0 || r.choice == skip {
		r.record.Problems += bad.count
		return nil
	}
	return &blockage{needsOperator: true, Trouble: movestatus.Trouble{
		Why: "Ashlar has a bad copy of " + text.Count(bad.count, "object") + " that it serves; the log has the full list", Evidence: bad.examples,
		Steps: []movestatus.Step{
			{Text: "repair them as `ashlar doctor` says, or upload or delete them through S3; then try again", Choice: movestatus.Resume},
			{Text: "go on with these copies; what is left of their originals stays in MinIO's files", Choice: skip, LosesData: true},
		},
	}}
}
