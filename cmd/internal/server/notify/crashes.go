package notify

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A crash loop is minCrashes runs in a row that end uncleanly within stableAfter polling intervals.
const minCrashes, stableAfter = 3, 20

// RecordStart marks the server as running, and reports a crash loop. Call it before Run and before the server starts: it
// waits for the delivery, which the next crash would cut short.
func (n *Notifier) RecordStart(ctx context.Context) {
	var sending sync.WaitGroup
	for _, r := range n.receivers {
		sending.Go(func() {
			r.loading.Do(r.load)
			if r.ledger.IsRunning {
				r.ledger.Crashes++
			}
			r.ledger.IsRunning = true
			// Only a ledger that can be saved limits the messages.
			if err := r.save(); err == nil && r.ledger.Crashes >= minCrashes {
				n.update(ctx, r, Observation{Findings: r.ledger.findCrashLoop(), isLast: true})
			}
		})
	}
	sending.Wait()
}

// RecordStop notes that this run has not crashed. Run must have returned. Do not defer it, or a panic would call it too.
func (n *Notifier) RecordStop() {
	for _, r := range n.receivers {
		r.forgetCrashes()
	}
}

func (n *Notifier) isStable() bool { return time.Since(n.created) >= stableAfter*n.cfg.Every }

func (r *receiver) forgetCrashes() {
	if r.ledger.IsRunning {
		r.ledger.IsRunning, r.ledger.Crashes = false, 0
		_ = r.save() // At worst, this run counts as a crash.
	}
}

func (l *ledger) findCrashLoop() []*pb.Finding {
	if l.Crashes < minCrashes {
		return nil
	}
	f := advice.ServerStopped.New("crash loop", fmt.Sprintf("the server has crashed or was killed soon after its start, %d times in a row", l.Crashes))
	f.Severity = pb.Finding_CRITICAL
	f.Evidence = []string{"look for a panic in its log, and for a lack of memory in the kernel's log"}
	return []*pb.Finding{f}
}
