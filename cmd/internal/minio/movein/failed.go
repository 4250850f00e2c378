package movein

import (
	"context"
	"errors"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/minio/minioimport"
	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/internal/text"
)

// retryFailed copies the names that the cursor has left behind. It succeeds if nothing is lost, or exactly what the operator has
// accepted. Their originals are left for `ashlar minio free`.
func (r *run) retryFailed(ctx context.Context) error {
	rec := r.record
	if r.choice == "" || r.choice != rec.Offered {
		lost, err := r.importFailed(ctx, false)
		if err != nil || lost.count == 0 {
			return err
		}
		if skip := r.skipChoice(lost); r.choice != skip {
			return r.blockForLosses(lost, skip)
		}
	}
	lost, err := r.importFailed(ctx, true)
	if err != nil || lost.count == 0 {
		return err
	}
	rec.Offered = r.skipChoice(lost)
	if err := rec.save(ctx, r.client); err != nil {
		return err
	}
	if r.choice != rec.Offered {
		return r.blockForLosses(lost, rec.Offered)
	}
	r.log.Warn("the move from MinIO ends without the items that cannot be copied, as was chosen", "items", lost.count)
	rec.Problems += lost.count
	rec.HasGaps = true
	if err := rec.save(ctx, r.client); err != nil {
		return err
	}
	for _, bucket := range r.move.Buckets() {
		if err := r.move.Finish(ctx, bucket); err != nil {
			return err
		}
	}
	return nil
}

// importFailed makes one pass over the buckets that have failed names, and gives Ashlar those whose copies are whole now.
func (r *run) importFailed(ctx context.Context, skipsFailed bool) (losses, error) {
	buckets := r.move.Buckets()
	if len(buckets) == 0 {
		return losses{}, nil
	}
	var out outcome
	failed := map[string]bool{}
	m := minioimport.Move{Import: s3.Import{SkipFailed: skipsFailed}, Places: listPlaces(buckets, objectName{})}
	m.Problem = func(p s3.ImportProblem) {
		if p.LacksData {
			failed[nameItem(p.Bucket, p.Name, "")] = true
		}
	}
	if err := r.runImport(ctx, m, &out); err != nil {
		return out.lost, err
	}
	for _, bucket := range buckets {
		for _, kept := range r.move.Kept(bucket) {
			name := objectName{bucket, []byte(kept)}
			if failed[name.String()] {
				continue
			}
			if err := r.adoptIfWhole(ctx, name, &out.lost); err != nil {
				return out.lost, err
			}
		}
	}
	if err := r.finishBuckets(ctx, func(string) bool { return true }); err != nil || !r.move.IsActive() {
		return losses{}, err
	}
	return out.lost, nil
}

func (r *run) adoptIfWhole(ctx context.Context, name objectName, lost *losses) error {
	switch err := r.checkCopy(ctx, name); {
	case errors.Is(err, errBadCopy):
		r.log.Error("not moved in from MinIO", "item", name.String(), "why", err)
		lost.add(name.String(), err.Error())
		return nil
	case err != nil:
		return err
	}
	if err := r.store.CheckStopped(); err != nil { // A name on a drive that has gone would seem to be deleted.
		return err
	}
	return r.move.Adopt(ctx, name.Bucket, string(name.Name))
}

func (r *run) blockForLosses(lost losses, skip string) error {
	steps := []movestatus.Step{{Text: "repair their files, or upload or delete the objects through S3; then try again", Choice: movestatus.Resume}}
	if strings.Contains(strings.Join(lost.examples, "\n"), miniofolder.ErrKey.Error()) {
		steps[0].Text = "see the manual if you have MINIO_KMS_SECRET_KEY; otherwise " + steps[0].Text
	}
	steps = append(steps, movestatus.Step{
		Text:   "end the move without these items, which stay in MinIO's files and are no longer served; an object whose current version is among them counts as deleted",
		Choice: skip, LosesData: true,
	})
	why := text.Count(lost.count, "item") + " cannot be copied, so these buckets have not moved: " + nameBuckets(r.move.Buckets()) + "; the log has the full list"
	return &blockage{needsOperator: true, Trouble: movestatus.Trouble{Why: why, Evidence: lost.examples, Steps: steps}}
}

func nameBuckets(buckets []string) string {
	if len(buckets) > maxExamples {
		return strings.Join(buckets[:maxExamples], ", ") + " and more"
	}
	return strings.Join(buckets, ", ")
}
