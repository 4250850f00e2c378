package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/history"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// settleTimeout bounds the wait for each state after healing. It is long enough for
	// abandoned sessions to expire.
	settleTimeout = 15 * time.Minute
	pollInterval  = 100 * time.Millisecond
	// restartWalks is how often leadership is transferred while the run waits for orphaned files to be deleted. A new
	// leader scans the inventories at once, an old one only every minute.
	restartWalks = 15 * time.Second
)

// checkAll checks everything that the store promises.
func (t *run) checkAll(ctx context.Context) error {
	for _, c := range []struct {
		what string
		fn   func(context.Context) error
	}{
		{"a write succeeds", t.checkWrites},
		{"what is there reads back", t.checkReads},
		{"gateways read the same", t.checkGateways},
		{"abandoned uploads end", t.endUploads},
		{"with codes: objects take each, and survive a restore", t.checkCodes},
		{"redundancy is full and the garbage is gone", t.waitForRepair},
		{"the metaservers hold the same state", t.checkSameState},
		{"their counters are right", t.checkRecounts},
		{"every block can be read from R blockservers", t.checkEveryCopy},
		{"blockservers hold what is counted and nothing else", t.waitForNoStrays},
		{"when everything is deleted, nothing remains", t.checkNothingRemains},
	} {
		begun := time.Now()
		if err := c.fn(ctx); err != nil {
			return fmt.Errorf("%s: %w", c.what, err)
		}
		t.cfg.Log("  %-52s %.1f s", c.what, time.Since(begun).Seconds())
	}
	return nil
}

// waitUntil polls until missing returns nil; its error says what is still missing.
func waitUntil(ctx context.Context, missing func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var before error
	for {
		err := missing(ctx)
		var final fatalError
		if err == nil || errors.As(err, &final) {
			return err
		}
		if ctx.Err() != nil {
			// The timeout may have interrupted the last check, so show the previous error
			// too.
			return fmt.Errorf("not within %v: %w; the look before: %w", settleTimeout, err, before)
		}
		before = err
		sleep.For(ctx, pollInterval)
	}
}

// fatalError is an error that waiting cannot fix.
type fatalError struct{ error }

// newChecker returns a client that records what it reads, like the others.
func (t *run) newChecker(sdk *client.Client) *worker {
	return &worker{
		pacer: pacer{r: rand.New(rand.NewPCG(t.cfg.Seed, 3)), careful: true}, id: t.allClients(),
		sdk: sdk, keys: t.keys, contents: newContents(t.cfg.Seed+1, t.cfg.Codes),
		record: t.record, surprise: t.addSurprise,
	}
}

func (t *run) checkWrites(ctx context.Context) error {
	return t.withClient(ctx, func(sdk *client.Client) error {
		w := t.newChecker(sdk)
		return waitUntil(ctx, func(ctx context.Context) error {
			o := w.doOperation(ctx, history.Operation{Client: w.id, Verb: history.Put, Key: "p9999/k0", Level: history.Linearizable})
			if o.Outcome != history.Done {
				return errors.New(o.Error)
			}
			return nil
		})
	})
}

// checkReads reads every key that was ever used and lists every prefix, as part of the
// history.
func (t *run) checkReads(ctx context.Context) error {
	used := t.usedKeys()
	return t.withClient(ctx, func(sdk *client.Client) error {
		w := t.newChecker(sdk)
		for _, key := range slices.Sorted(maps.Keys(used)) {
			err := waitUntil(ctx, func(ctx context.Context) error {
				o := w.doOperation(ctx, history.Operation{Client: w.id, Verb: used[key], Key: key, Level: history.Linearizable})
				if !o.IsAnswered() {
					return fmt.Errorf("%s: %s", key, o.Error)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// usedKeys returns the keys and prefixes of the history, and how to read them.
func (t *run) usedKeys() map[string]history.Verb {
	used := map[string]history.Verb{}
	for _, o := range t.record.Operations() {
		if o.Verb == history.List {
			used[o.Key] = history.List
		} else {
			used[o.Key] = history.Get
		}
	}
	return used
}

// checkGateways reads the newest keys through the gateways, as part of the history. These keys cover all kinds of
// objects.
func (t *run) checkGateways(ctx context.Context) error {
	const newest = 50
	used := t.usedKeys()
	keys := slices.Sorted(maps.Keys(used))
	w := t.newS3Worker(t.allClients() + 1)
	for _, key := range keys[max(0, len(keys)-newest):] {
		if used[key] == history.List {
			continue
		}
		err := waitUntil(ctx, func(ctx context.Context) error {
			if o, _ := w.read(ctx, history.Get, key); !o.IsAnswered() {
				return fmt.Errorf("%s: %s", key, o.Error)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// removeGrace sets the grace period to 0, so that unreferenced blocks are marked for deletion at once.
func (t *run) removeGrace(ctx context.Context) error {
	return t.withClient(ctx, func(sdk *client.Client) error {
		none := uint64(0)
		return sdk.Ask(ctx, protocol.PathWorkSet, &pb.WorkSetRequest{GraceMs: &none}, &pb.WorkSetAnswer{})
	})
}

// waitForRepair waits until every block has its copies and nothing is left to delete.
func (t *run) waitForRepair(ctx context.Context) error {
	return t.withClient(ctx, func(sdk *client.Client) error {
		return waitUntil(ctx, func(ctx context.Context) error {
			status, err := sdk.Status(ctx)
			if err != nil {
				return err
			}
			n := status.GetCounters()
			if n.GetUnderReplicatedBlocks()+n.GetUnreferencedBlocks()+n.GetCondemnedBlocks()+n.GetUnreferenceJobs()+n.GetMovingBlocks()+n.GetSessions() > 0 {
				return fmt.Errorf("%d blocks lack copies, %d are unreferenced, %d condemned, %d are moving; %d jobs and %d sessions are left; %s",
					n.GetUnderReplicatedBlocks(), n.GetUnreferencedBlocks(), n.GetCondemnedBlocks(),
					n.GetMovingBlocks(), n.GetUnreferenceJobs(), n.GetSessions(), describeWork(ctx, sdk))
			}
			return nil
		})
	})
}

// describeWork says what the leader would do next and what it is waiting for.
func describeWork(ctx context.Context, sdk *client.Client) string {
	ans := &pb.WorkPlanAnswer{}
	if err := sdk.Ask(ctx, protocol.PathWorkPlan, &pb.WorkPlanRequest{}, ans); err != nil {
		return err.Error()
	}
	text := fmt.Sprint(ans.GetSteps())
	for _, w := range ans.GetWaiting() {
		text += fmt.Sprintf("; class %d, lane %d: %d wait: %s", w.GetClass(), w.GetLane(), w.GetCount(), w.GetWhy())
	}
	return text
}
