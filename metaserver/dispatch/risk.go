package dispatch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// riskPage is how many block records are read from one database snapshot when counting under-replicated blocks.
	riskPage = 2_000
	// riskShare limits the scan that counts under-replicated blocks to about 1/riskShare of the time, while the same
	// nodes are unreliable.
	riskShare = 20
	// riskPace is the pause after each page of that scan, in percent of the page's duration. Without it, the scan would
	// occupy a whole CPU for as long as it takes.
	riskPace = 100
)

// risk caches the last full count of the blocks at risk (under-replicated). The count is valid while the same nodes are
// unreliable for the same reasons, and until a copy is reported lost.
type risk struct {
	mu      sync.Mutex
	counted schedule.Risk
	doubts  []doubt
	// losing counts the Raft commands in flight that record lost block copies, and losses those that have finished.
	losing, losses int
}

// doubt records a node whose block copies may not all be readable, and why. A node that loses another disk gets a new
// incarnation number, so the new value compares unequal to the old one.
type doubt struct {
	node        protocol.NodeID
	incarnation protocol.Incarnation
	silent      bool
	// removed means that the node was removed, which may have lost blocks. Node 0 stands for missing shards and copies
	// that belong to no particular node.
	removed bool
}

func doubtsOf(obs *schedule.Observation) (out []doubt) {
	for _, n := range obs.Nodes {
		if n.IsUnreliable() {
			out = append(out, doubt{node: n.ID, incarnation: n.Incarnation, silent: !n.Reachable})
		}
	}
	return out
}

// reasonsToCount returns why the blocks at risk must be counted by a scan; nil if the state's counters suffice. The
// counters count stripes rather than their blocks, and include the copies of a removed node until it is cleared from
// the block records.
func reasonsToCount(r state.Reader, obs *schedule.Observation) ([]doubt, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return nil, err
	}
	nodes, err := state.Nodes(r)
	doubts, c := doubtsOf(obs), cluster.GetCounters()
	isUsed := func(n uint64) bool { return n > 0 }
	lack := c.GetStripesByLack()
	if len(doubts) == 0 && !slices.ContainsFunc(lack[min(1, len(lack)):], isUsed) && !state.MayHaveDamage(c, 0) && len(listUncleaned(nodes)) == 0 {
		return nil, err
	}
	doubts = append(doubts, doubt{})
	for i, n := range nodes {
		if !state.IsMember(n) {
			doubts = append(doubts, doubt{node: protocol.NodeID(i + 1), removed: true})
		}
	}
	return doubts, err
}

// listUncleaned returns the removed nodes whose block copies are still included in the cluster's counters.
func listUncleaned(nodes []*record.Node) (ids []protocol.NodeID) {
	for i, n := range nodes {
		if !state.IsMember(n) && !n.GetCleaned() && n.GetCopies() > 0 {
			ids = append(ids, protocol.NodeID(i+1))
		}
	}
	return ids
}

// countLosses returns how many commands that remove lost copies were proposed.
func (k *risk) countLosses() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.losses
}

// set caches a count of under-replicated blocks. losses is what countLosses returned before counting began. If more
// copies have been lost since, the count may be stale and is discarded.
func (k *risk) set(counted schedule.Risk, doubts []doubt, losses int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if losses == k.losses {
		k.counted, k.doubts = counted, doubts
	}
}

// beginLoss invalidates the cached count of under-replicated blocks. Call it before proposing a command that records
// lost copies.
func (k *risk) beginLoss() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.losing++
}

// endLoss discards the cached count of under-replicated blocks after a command that records lost copies has finished.
func (k *risk) endLoss() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.losing--
	k.losses++
	k.doubts = nil
}

// countedWhile returns the cached count of under-replicated blocks, and whether it is still valid: the same nodes are
// unreliable for the same reasons, and no copy has been lost since.
func (k *risk) countedWhile(doubts []doubt) (schedule.Risk, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.counted, k.losing == 0 && len(doubts) > 0 && slices.Equal(k.doubts, doubts)
}

// watchRisk periodically recounts the under-replicated blocks while the stored counters are insufficient (see
// reasonsToCount). The rest after a count takes hours in a large cluster, so it ends when other nodes are unreliable.
func (l *leading) watchRisk(ctx context.Context) {
	var scan riskScan
	for ctx.Err() == nil {
		begun, more := time.Now(), false
		losses := l.risk.countLosses()
		err := l.readState(ctx, func(r state.Reader) (err error) {
			more, err = l.advanceRiskScan(r, &scan, losses)
			if err != nil {
				return err
			}
			return l.publishRisk(r)
		})
		l.logFailure(ctx, "count blocks at risk", err)
		if more {
			_ = l.throttle(ctx, time.Since(begun), riskPace)
		} else {
			sleep.ToTick(ctx, l.cfg.Timing.PingEvery)
		}
	}
}

// riskScan is a count of the blocks at risk that is in progress, or begins at restUntil.
type riskScan struct {
	doubts    []doubt
	restUntil time.Time
	counted   schedule.Risk
	// after is the last hash that was counted, and losses what risk.countLosses returned before the first.
	after  protocol.Hash
	losses int
	worked time.Duration
	// ofBackups is true for the lost blocks that only backups referred to when the count began.
	ofBackups map[protocol.Hash]bool
}

// advanceRiskScan counts the next block records if that is due, and caches the count after the last one. losses is what
// risk.countLosses returned before r was opened.
func (l *leading) advanceRiskScan(r state.Reader, s *riskScan, losses int) (more bool, err error) {
	begun := time.Now()
	obs, err := l.observeCopies(r, l.listSightings())
	if err != nil {
		return false, err
	}
	doubts, err := reasonsToCount(r, &obs)
	if err != nil {
		return false, err
	}
	if !slices.Equal(doubts, s.doubts) {
		l.risk.set(schedule.Risk{}, nil, losses)
		*s = riskScan{doubts: doubts}
	}
	if len(doubts) == 0 || begun.Before(s.restUntil) {
		return false, nil
	}
	if s.after.IsZero() {
		s.losses = losses
		if s.ofBackups, err = state.FindLostBackupBlocks(r); err != nil {
			return false, err
		}
	}
	s.after, more, err = s.counted.AddBlocks(r, &obs, s.after, riskPage, s.ofBackups)
	s.worked += time.Since(begun)
	if err == nil && more {
		return true, nil
	}
	if err == nil {
		l.risk.set(s.counted, doubts, s.losses)
	}
	*s = riskScan{doubts: doubts, restUntil: time.Now().Add(riskShare * s.worked)}
	return false, err
}

// observeCopies is observe for the count of blocks at risk. The schedule avoids a node whose orders fail. But if that
// node is registered, it serves its copies, so they count until its pings fail too (checkWork).
func (l *leading) observeCopies(r state.Reader, seen sightings) (schedule.Observation, error) {
	obs, err := l.observe(r)
	for i, n := range obs.Nodes {
		node := seen.of(n.ID)
		cannotRegister := !node.isRegistered && !n.Reachable // It may have started on an empty folder.
		obs.Nodes[i].Reachable, obs.Nodes[i].Missing = node.Reachable && !cannotRegister, node.BadDisks > 0
	}
	return obs, err
}

func (l *leading) publishRisk(r state.Reader) error {
	now, _, err := l.currentRisk(r, l.listSightings())
	l.metrics.atRisk.Set(float64(now.Blocks))
	l.metrics.unreadable.Set(float64(now.Unreadable))
	return err
}

// currentRisk returns the number of under-replicated blocks. It recounts them if there are at most riskPage block
// records. For a larger cluster it returns the cached count, or an upper bound if there is none. isListed means that
// the schedule has a row for each of them. Only an upper bound includes the lost blocks that only backups refer to.
func (l *leading) currentRisk(r state.Reader, seen sightings) (now schedule.Risk, isListed bool, err error) {
	obs, err := l.observeCopies(r, seen)
	if err != nil {
		return now, false, err
	}
	doubts, err := reasonsToCount(r, &obs)
	if err != nil {
		return now, false, err
	}
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return now, false, err
	}
	c := cluster.GetCounters()
	if len(doubts) > 0 && c.GetLiveBlocks()+c.GetUnreferencedBlocks()+c.GetCondemnedBlocks() < riskPage {
		ofBackups, err := l.backups.findOwnLost(r)
		if err != nil {
			return now, false, err
		}
		if _, more, err := now.AddBlocks(r, &obs, protocol.Hash{}, riskPage, ofBackups); err != nil || !more {
			return now, false, err
		}
	}
	if counted, ok := l.risk.countedWhile(doubts); ok {
		return counted, false, nil
	}
	nodes, err := state.Nodes(r)
	now = schedule.BoundRisk(c, nodes, append(obs.UnreliableNodes(), listUncleaned(nodes)...))
	if err == nil && !now.AtMost && now.Lost > 0 {
		var ofBackups uint64
		ofBackups, err = l.backups.countWithoutCopies(r)
		now.Blocks, now.Unreadable, now.Lost = now.Blocks-min(now.Blocks, ofBackups), now.Unreadable-ofBackups, now.Lost-ofBackups
	}
	// These scans add rows in steps, so a repair can empty the schedule while blocks still lack copies.
	isScanning := cluster.GetIndexed() != nil || slices.ContainsFunc(nodes, func(n *record.Node) bool { return n.GetInventoryDue() != nil })
	return now, len(doubts) == 0 && !isScanning, err
}

// DescribeCluster adds the leader's observations to s: which nodes respond, and how many blocks have too few readable
// copies. Both come from the same term, because the count is meaningless until the nodes have responded. A follower
// knows only the copy counts in the metadata, and returns NotLeader if level is linearizable.
func (d *Dispatcher) DescribeCluster(ctx context.Context, level pb.Level, s *pb.ClusterStatus) error {
	l := d.leading.Load()
	if l == nil && level == pb.Level_LEVEL_LINEARIZABLE {
		return protocol.Errorf(protocol.NotLeader, "only the leader counts the blocks at risk")
	}
	if err := d.describeUpgrade(ctx, l, s); err != nil {
		return err
	}
	seen := l.listSightings()
	for _, n := range s.GetNodes() {
		node := seen.of(protocol.NodeID(n.GetNode()))
		node.Describe(n)
	}
	if l == nil {
		s.AtRiskBlocks = s.GetCounters().GetUnderReplicatedBlocks()
		if s.AtRiskBlocks == 0 {
			return nil
		}
		err := d.readState(ctx, func(r state.Reader) error { return d.backups.omitLostBlocks(r, s) })
		s.AtRiskBlocks = s.GetCounters().GetUnderReplicatedBlocks()
		return err
	}
	return d.readState(ctx, func(r state.Reader) error {
		now, isListed, err := l.currentRisk(r, seen)
		s.AtRiskBlocks, s.UnreadableBlocks, s.AtRiskAtMost, s.AtRiskIsListed = now.Blocks, now.Unreadable, now.AtMost, isListed
		if !now.AtMost {
			s.LostBlocks = &now.Lost
		}
		if err == nil {
			s.RepairEtaSeconds, err = l.estimateRepairTime(r, now)
		}
		if err == nil {
			err = d.backups.omitLostBlocks(r, s)
		}
		return err
	})
}
