package dispatch

import (
	"bytes"
	"context"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// isMarkDue reports whether the replicas should compare their state checksums again: after a restore has raised the
// recovery generation, or once `every` metadata changes have been made. mark is the version of the last comparison, and
// now the current version.
func isMarkDue(mark, now protocol.Version, every uint64) bool {
	if mark.Generation != now.Generation {
		return true
	}
	return now.Counter >= mark.Counter && now.Counter-mark.Counter >= every
}

// compareDigests periodically has the replicas compare checksums of their state. The first comparison runs at the start
// of the term, because divergence is most likely after a leader change.
func (l *leading) compareDigests(ctx context.Context) {
	compared, hasFailed := false, false
	for {
		var err error
		compared, err = l.compareIfDue(ctx, compared)
		// The promotion of a member sets a mark of its own, and so makes one comparison fail.
		if hasFailed || protocol.KindOf(err) != protocol.Unavailable {
			l.logFailure(ctx, "digest", err)
		}
		hasFailed = err != nil
		if !sleep.ToTick(ctx, l.cfg.Timing.DigestTick) {
			return
		}
	}
}

// compareIfDue has the replicas compare their state checksums if that is due. compared says whether the last comparison
// succeeded; if not, a new one is due immediately. The result is the new value of compared.
func (l *leading) compareIfDue(ctx context.Context, compared bool) (bool, error) {
	due := false
	err := l.readState(ctx, func(r state.Reader) error {
		row, err := state.ClusterRow(r)
		now := state.PresentVersion(row)
		// Before the cluster's first entry there is nothing to compare.
		due = !now.IsZero() && (!compared || isMarkDue(state.VersionFromPB(row.GetMark()), now, l.cfg.Timing.DigestEvery))
		return err
	})
	if err != nil || !due {
		return compared && err == nil, err
	}
	err = l.markAndCompare(ctx)
	return err == nil, err
}

// markAndCompare appends a log entry at which every replica records its state checksum, and then has each compare its
// checksum with the majority's. A replica that differs shuts down, even if it is the leader.
func (l *leading) markAndCompare(ctx context.Context) error {
	res, err := l.propose(ctx, &record.Command{Body: &record.Command_MarkDigest{MarkDigest: &record.MarkDigest{}}})
	if err != nil {
		return err
	}
	most, err := l.majorityDigest(ctx, res.GetDigest())
	if err != nil {
		return err
	}
	_, err = l.propose(ctx, &record.Command{Body: &record.Command_CompareDigest{CompareDigest: &record.CompareDigest{
		Mark: most.GetMark(), Digest: most.GetDigest(), Index: most.GetIndex(),
	}}})
	if err == nil {
		l.metrics.compared.Inc()
	}
	return err
}

// majorityDigest returns the state checksum that a majority of replicas had at the log position of own, this leader's
// checksum. If replicas differ and there is no majority, the correct state is unknown. This leader then shuts down,
// because its next log entries could permanently stop correct replicas. If too few replicas respond and none differs,
// the comparison is skipped.
func (l *leading) majorityDigest(ctx context.Context, own *record.DigestResult) (*record.DigestResult, error) {
	if l.cfg.Agreed == nil {
		return own, nil
	}
	asking, cancel := context.WithTimeout(ctx, l.cfg.Timing.AgreeWithin)
	defer cancel()
	most, err := l.cfg.Agreed(asking, own)
	if ctx.Err() == nil && protocol.KindOf(err) == protocol.Corrupt {
		l.cfg.Diverged(err)
	}
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(most.GetDigest(), own.GetDigest()) || most.GetMark().GetCounter() != own.GetMark().GetCounter() {
		l.cfg.Logger.Error("this leader's state differs from the majority's; it stops", "own", own, "majority", most)
	}
	return most, nil
}
