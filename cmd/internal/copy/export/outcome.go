package export

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/copy/export/lastrun"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// minLostObjects keeps the ordinary changes of a tiny bucket from being reported.
const minLostObjects = 10

// noteShrinkage warns of a bucket that has lost more than half of its objects since its last copy.
func (w *writer) noteShrinkage(before Bucket, objects int64) {
	if info, err := before.Info(); err == nil && info.GetVersioning() == pb.Versioning_VERSIONING_OFF {
		before.Objects = before.Versions // Release 0.5 has counted only versions.
	}
	if before.Objects-objects < minLostObjects || 2*objects >= before.Objects {
		return
	}
	run := w.manifest.Runs.last().Number
	w.shrunk = append(w.shrunk, &pb.ShrunkBucket{
		Bucket: before.Name, Run: run, ObjectsBefore: before.Objects, ObjectsAfter: objects, NoticedUnixMs: time.Now().UnixMilli(),
	})
	w.warnf(before.Name, "the bucket has shrunk from %d to %s; if that is a mistake, import run %d before it expires",
		before.Objects, text.Count(objects, "object"), run)
}

// recordOutcome tells the cluster how the run has ended. It returns failure, or else the error of the record.
func (w *writer) recordOutcome(ctx context.Context, failure error) error {
	r := lastrun.Run{
		Started: w.run.Time, Chosen: w.Config.Buckets, Encrypted: w.Keys != nil, Every: w.Every, Failure: failure,
		DamagedFiles: uint64(w.result.DamagedFiles), LostFiles: uint64(w.lostFiles), Shrunk: w.shrunk, Objects: map[string]int64{},
	}
	if failure == nil && w.result.Problems > 0 {
		r.Failure = fmt.Errorf("run %d has %s: %s", w.run.Number, text.Count(w.result.Problems, "problem"), w.firstProblem)
	}
	for _, b := range w.buckets {
		if b.Run == w.run.Number {
			r.Buckets++
			r.Versions += uint64(b.Versions)
			r.Bytes += uint64(b.Bytes)
			r.Objects[b.Name] = b.Objects
		}
	}
	err := lastrun.Save(ctx, w.Client, w.Target.Name(), r)
	if refusesWrites(err) {
		w.warnf("", "`ashlar status` will not show this run: %v", err)
		return failure
	}
	return cmp.Or(failure, err)
}

// refusesWrites reports whether an error of the cluster means that it is full, or serves only reads.
func refusesWrites(err error) bool { return readonly.Is(err) || protocol.KindOf(err) == protocol.Full }

// refusesRecord reports whether the cluster will not keep a record of this target. That is no reason to skip a backup,
// and recordOutcome reports it.
func refusesRecord(err error) bool {
	return refusesWrites(err) || protocol.KindOf(err) == protocol.LimitExceeded || protocol.KindOf(err) == protocol.Unauthorized
}
