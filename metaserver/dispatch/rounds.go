package dispatch

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch/health"
	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/schedule/gc"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// minRound is the minimum interval between two rounds of planning background work, so that a burst of events is handled
// in one round.
const minRound = 5 * time.Millisecond

// After a plan, the next one waits planPauseFactor times as long as planning took, but at most maxPlanPause. Planning a
// long backlog costs the same however few nodes are free, and the pause lets more nodes become free.
const (
	planPauseFactor = 2
	maxPlanPause    = 100 * time.Millisecond
)

// maxThrottleDelay bounds the pause that throttling imposes on a node after one batch.
const maxThrottleDelay = time.Minute

// runRounds plans block operations and sends them to blockservers until ctx ends. A round starts after an event, on a
// tick, or when postponed work is due.
func (l *leading) runRounds(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	for {
		wait, err := l.planAndSend(ctx, &sending)
		l.logFailure(ctx, "round of orders", err)
		if err != nil {
			wait = l.cfg.Timing.RoundTick
		}
		earliest := time.Now().Add(max(minRound, time.Until(l.nextPlan)))
		if !sleep.OrWake(ctx, wait, l.nudge) || !sleep.For(ctx, time.Until(earliest)) {
			return
		}
	}
}

// planAndSend runs one round of planning and dispatching background work, and returns how long to wait before the next.
func (l *leading) planAndSend(ctx context.Context, sending *sync.WaitGroup) (wait time.Duration, err error) {
	var (
		batches  []*nodememory.Batch
		plan     schedule.Plan
		pace     int
		inFlight bool
		mayYield bool
	)
	started := time.Now()
	rest := l.coding.restLeft(started)
	err = l.readUnlessRolledBack(ctx, func(r state.Reader) error {
		obs, err := l.observe(r)
		if err != nil {
			return err
		}
		cluster, err := state.ClusterRow(r)
		if err != nil {
			return err
		}
		pace = int(cluster.GetSettings().GetTranquilityPercent())
		l.users.SetOff(cluster.GetSettings().GetNeverYields())
		if err := l.verifyDoubts(r, obs); err != nil {
			return err
		}
		inFlight = len(obs.InFlight)+len(obs.Surveyed) > 0
		if inFlight && cluster.GetCounters().GetWaitingBlocks() >= longCodingBacklog && !l.users.IsBusy() {
			rest = 0
		}
		obs.SkipsCoding = rest > 0
		if plan, err = schedule.NextPlan(r, obs); err != nil {
			return err
		}
		l.withMemory(func(m *nodememory.Memory) { batches = m.BeginBatches(time.Now(), obs, plan, cluster) })
		mayYield = len(batches) > 0 && l.mayOrdersYield(r, &obs)
		return nil
	})
	if err != nil {
		return 0, err
	}
	l.nextPlan = time.Now().Add(min(planPauseFactor*time.Since(started), maxPlanPause))
	l.backups.noteNeed(l.coding.notePlan(plan, inFlight, started, time.Now()))
	for _, b := range batches {
		sending.Go(func() { l.sendBatch(ctx, b, pace, mayYield) })
	}
	begun := time.Now()
	steps, others := splitRecordSteps(plan.Commands)
	applied, err := l.proposeAll(ctx, others)
	if err != nil {
		return 0, err
	}
	stepped, err := l.takeRecordSteps(ctx, steps, pace, plan.SweepIsAhead)
	if err != nil {
		return 0, err
	}
	if applied+stepped > 0 {
		return 0, l.throttle(ctx, time.Since(begun), pace)
	}
	wait = l.waitForRound(plan)
	if rest > 0 {
		wait = min(wait, rest)
	}
	if len(steps) > 0 {
		due := max(time.Until(l.nextRecordStep), 0)
		if plan.SweepIsAhead {
			due = max(due, time.Until(l.nextSweepStep))
		}
		wait = min(wait, due)
	}
	return wait, nil
}

// throttle throttles background work: it pauses in proportion to the time that the work took, by the configured ratio.
func (l *leading) throttle(ctx context.Context, took time.Duration, pace int) error {
	if d := throttleDelay(took, pace); d > 0 {
		sleep.For(ctx, d)
	}
	return ctx.Err()
}

// throttleDelay returns how long to pause after work that took this long: pace percent of it.
func throttleDelay(took time.Duration, pace int) time.Duration {
	return min(took*time.Duration(pace)/100, maxThrottleDelay)
}

// waitForRound returns the time until the next planning round, unless an event triggers it earlier.
func (l *leading) waitForRound(plan schedule.Plan) time.Duration {
	tick := sleep.UntilTick(l.cfg.Timing.RoundTick)
	if plan.NextDueUnixMs == 0 {
		return tick
	}
	due := max(plan.NextDueUnixMs-l.cfg.Now().UnixMilli(), 0)
	if due > tick.Milliseconds() {
		return tick
	}
	return max(time.Duration(due)*time.Millisecond, minRound)
}

// observe collects the scheduler's non-replicated inputs, such as the time, node health and operations in flight.
func (l *leading) observe(r state.Reader) (schedule.Observation, error) {
	led, _ := l.cfg.Log.LeadershipAge()
	obs := schedule.Observation{
		NowUnixMs: l.cfg.Now().UnixMilli(), Chance: rand.Uint64(), Term: l.term,
		MakesBackups: l.cfg.MakesBackups, BackupFailure: l.backups.failureText(),
		MetadataFull: l.cfg.IsLogFull() && l.sight.hasReachable(func(n *Sighting) bool { return gc.HasNearlyFullDisk(n.Disks) }),
		// Until it has led for WriterWait, a new leader cannot tell which writes may still be in progress: it does not
		// know the age of recent metadata versions, and uploads that have just begun have not been reported.
		SessionsSettled: milliseconds(led) >= l.cfg.Timing.WriterWait,
	}
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return obs, err
	}
	obs.ElapsedMs = l.elapsed(cluster)
	l.withMemory(func(m *nodememory.Memory) { err = m.Observe(r, time.Now(), &obs) })
	for i, n := range obs.Nodes {
		obs.Nodes[i].Overdue = l.healthSight(n.ID).Silent >= health.AwayAfter(cluster.GetSettings())
		obs.Nodes[i].Flaps = l.health.IsFlapping(n.ID)
	}
	return obs, err
}

// verifyDoubts makes nodes verify the copies that may be bad or missing.
func (l *leading) verifyDoubts(r state.Reader, obs schedule.Observation) (err error) {
	l.withMemory(func(m *nodememory.Memory) { err = m.VerifyDoubts(r, obs) })
	return err
}

// proposeAll proposes commands one after the other, and counts those that changed
// something.
func (l *leading) proposeAll(ctx context.Context, commands []*record.Command) (applied int, err error) {
	for _, c := range commands {
		res, err := l.proposeWork(ctx, c)
		if err != nil {
			return applied, err
		}
		l.metrics.countCommand(c)
		if res.GetEffect() == nil || res.GetEffect().GetApplied() > 0 || c.GetReap() != nil {
			applied++
		}
		if c.GetCopied() != nil || c.GetPlacePieces() != nil {
			l.repairs.Add(1)
			signal(l.copies)
		}
	}
	return applied, nil
}

// proposeWork proposes one command. If that removes lost copies, the blocks at risk must be
// counted again.
func (l *leading) proposeWork(ctx context.Context, c *record.Command) (*record.Result, error) {
	if c.GetLost() != nil {
		l.risk.beginLoss()
		defer l.risk.endLoss()
	}
	return l.propose(ctx, c)
}
