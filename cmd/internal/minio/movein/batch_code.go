package movein

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// codeAtOnceMs replaces the delay of background coding while the move waits for it. 0 would mean the default.
	codeAtOnceMs = 1
	// codingTimeout is how long the move waits for background coding that makes no progress.
	codingTimeout = 5 * time.Minute
	codingPause   = 200 * time.Millisecond
	// The move waits for all but one in codingRest bytes, because clients keep adding blocks.
	codingRest = 16
)

// codeWaitingBlocks has the cluster code the blocks that filled no stripe during their upload, once their copies take half
// as much space as is usable. That would otherwise happen a day later. It needs some space itself.
func (b *batcher) codeWaitingBlocks(ctx context.Context) error {
	if b.redundancy.Code == 0 || b.hasStalled {
		return nil
	}
	status, err := b.client.Status(ctx)
	if err != nil {
		return err
	}
	waiting := status.GetCounters().GetWaitingStoredBytes()
	canCode := countWorking(status) >= b.redundancy.Code.Pieces()
	if !canCode || int64(waiting)*int64(b.redundancy.Copies) <= b.measureUsable()/2 {
		return nil
	}
	b.log.Info("erasure coding replicated blocks, to make space for the move", "size", text.Size(waiting))
	if err := b.rememberCodeDelay(ctx); err != nil {
		return err
	}
	if _, err := admin.New(b.client).SetWork(ctx, &pb.WorkSetRequest{CodeAfterMs: new(uint64(codeAtOnceMs))}); err != nil {
		return err
	}
	if err := b.awaitCoding(ctx, waiting/codingRest); errors.Is(err, errCodingStalled) {
		b.log.Warn("the move goes on without that space", "why", err)
		b.hasStalled = true
	} else if err != nil {
		return err
	}
	return b.restoreCodeDelay(ctx)
}

var errCodingStalled = errors.New("erasure coding makes no progress; `ashlar resync list` says why")

// awaitCoding returns when at most rest bytes wait for a stripe, or for the deletion of their copies.
func (r *run) awaitCoding(ctx context.Context, rest uint64) error {
	var last [3]uint64
	changed, backup := time.Now(), &pb.WorkBackupRequest{}
	for sleep.For(ctx, codingPause) {
		status, err := r.client.Status(ctx)
		if err != nil {
			return err
		}
		n := status.GetCounters()
		hasSurplus := n.GetStripedCopiesBytes() > n.GetCodedStoredBytes()+n.GetSpentStoredBytes()+n.GetParityStoredBytes()+rest
		switch now := [...]uint64{n.GetWaitingBlocks(), n.GetFormingStripes(), n.GetStripedCopiesBytes()}; {
		case n.GetWaitingStoredBytes() <= rest && !hasSurplus:
			return nil
		case countWorking(status) < r.redundancy.Code.Pieces():
			return errCodingStalled
		case now != last:
			last = now
			changed = time.Now()
		case time.Since(changed) > codingTimeout:
			return errCodingStalled
		}
		if n.GetFormingStripes() == 0 {
			continue
		}
		// A stripe is sealed only when a backup of the metadata has it.
		answer, err := admin.New(r.client).Backup(ctx, backup)
		switch {
		case err != nil:
			return err
		case answer.GetFailure() != "":
			return errors.Join(errCodingStalled, errors.New(answer.GetFailure()))
		case answer.GetBackup() != nil:
			backup.Asked = nil
		default:
			backup.Asked = answer.GetAsked()
		}
	}
	return context.Cause(ctx)
}

func (r *run) rememberCodeDelay(ctx context.Context) error {
	settings, err := admin.New(r.client).WorkSettings(ctx)
	if err != nil {
		return err
	}
	delay := settings.GetCodeAfterMs()
	if delay == state.DefaultCodeAfterMs {
		delay = 0
	}
	r.record.CodeAfterMs = &delay
	return r.record.save(ctx, r.client)
}

// restoreCodeDelay also runs before each attempt, because the last one may have ended while it waited.
func (r *run) restoreCodeDelay(ctx context.Context) error {
	if r.record.CodeAfterMs == nil {
		return nil
	}
	operator := admin.New(r.client)
	settings, err := operator.WorkSettings(ctx)
	if err == nil && settings.GetCodeAfterMs() == codeAtOnceMs {
		_, err = operator.SetWork(ctx, &pb.WorkSetRequest{CodeAfterMs: r.record.CodeAfterMs})
	}
	if err != nil {
		return err
	}
	r.record.CodeAfterMs = nil
	return r.record.save(ctx, r.client)
}
