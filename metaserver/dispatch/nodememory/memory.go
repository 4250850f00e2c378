// Package nodememory holds the leader's in-memory state of the blockservers: which of them have
// responded, which orders are in progress, how many orders a node takes, until when a failed
// node is in backoff, and how far the leader has read its inventory.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The leader's loops (package dispatch) and the simulation (integration/sim) both use it,
// so the simulation tests the code that runs in production. For this, the package does no
// I/O: the time is an argument, and it returns what the caller should send or propose.
//
// A [Memory] belongs to one term of a leader. A new leader starts with an empty one and
// loses nothing: if the state does not show the effect of an order, the order is planned
// and sent again.
//
// The life cycle of an order, which instructs a blockserver to copy, rebuild, verify or delete a block:
//
//  1. [Memory.Observe] reports to package schedule which block operations are in flight, and which nodes can accept
//     more.
//  2. [Memory.BeginBatches] builds each node's batch: first the scheduler's operations, then unplanned ones, which
//     result from a scan of the node's files or a report of a bad copy. [Memory.GiveErrands] queues the latter.
//  3. [Memory.EndBatch] records the result of the batch.
//
// An inventory scan compares a node's block files with the metadata. [Memory.BeginWalk] starts one when it is due.
// [Walk.JudgePage] turns each page of the file listing into block operations and Raft commands. [Memory.EndWalk]
// records the result.
//
// A Memory is not safe for concurrent use.
package nodememory

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxSuspectCopies bounds both the list of possibly bad block copies awaiting verification and each node's queue of
	// unplanned operations. A node that is unreachable or has a full queue gets no more verifications, and its entries
	// are dropped first from a full list. That is safe, because clients will report the copies again.
	maxSuspectCopies = 1024
	// failuresUntilSilent is how many batches in a row must fail before a node counts as
	// not reachable.
	failuresUntilSilent = 3
	// momentsKept is how many samples of the metadata version are taken per Timing.WriterWait, to look up the version
	// from that long ago.
	momentsKept = 16
)

// Timing has the pauses in the leader's work with nodes. No decision about data depends on
// them.
type Timing struct {
	// Rest is the backoff after the first failure of a node. It doubles up to MaxRest.
	Rest, MaxRest time.Duration
	// EffectWait is how long the result of a completed blockserver operation may take to appear in the metadata before
	// the operation is sent again.
	EffectWait time.Duration
	// WriterWait is how long a client gets to write a block's remaining copies after reaching the write quorum, before
	// repair begins.
	WriterWait time.Duration
	// WalkRest is the pause between two scans of a node's block files, unless the node may have lost files.
	WalkRest time.Duration
}

// Sight is a node's health, as pings have shown it.
type Sight struct {
	Reachable, Full bool
	// Room, Filling and NearlyFull are as in schedule.Node.
	Room                uint64
	Filling, NearlyFull bool
	// BadDisks is how many of its disks are missing or have failed.
	BadDisks int
	// Acks is the total of the acknowledgement counters of the node's disks, which grow whenever a block is stored or
	// touched (given a higher version); 0 if unknown.
	Acks uint64
	// FoundBad is how many corrupt copies the node has ever quarantined.
	FoundBad uint64
}

// Memory is what a leader knows about the blockservers in one term.
type Memory struct {
	timing  Timing
	see     func(protocol.NodeID) Sight
	links   map[protocol.NodeID]*link
	cursors []schedule.Cursor
	doubts  []schedule.Ref
	// moments are timestamped samples of recent metadata versions, oldest first.
	moments []moment
}

type moment struct {
	at      time.Time
	version protocol.Version
}

// New returns an empty memory. see returns what pings have shown about a node.
func New(t Timing, see func(protocol.NodeID) Sight) *Memory {
	return &Memory{timing: t, see: see, links: map[protocol.NodeID]*link{}}
}

// link is the leader's in-memory state for one blockserver.
type link struct {
	// met is set if the node has responded to a batch of operations from this leader, and no batch has failed since.
	met bool
	// generation is the highest recovery generation (the epoch that a restore raises) of any batch that the node has
	// responded to.
	generation uint32
	// busy is set while a batch of operations is in flight. sent lists the block copies that the batch affects.
	busy bool
	sent []schedule.Ref
	// computed lists the blocks for which the current batch computes parity. That modifies no copy, so other operations
	// on them need not wait.
	computed []protocol.Hash
	// answered holds recently completed operations whose results may not be in the metadata yet.
	answered answered
	// credit is how many block operations the node will accept, according to its last response.
	credit   int
	failures int
	// rest is when the node's backoff or throttling pause ends. The node is sent no work until then.
	rest      time.Time
	unplanned unplannedQueue
	// wasUnreachable is what the last call of VerifyDoubts has observed.
	wasUnreachable bool
	// stray is the highest version among the node's orphaned block files that cannot be deleted yet. Such a file
	// becomes deletable once the garbage collection watermark (W) has passed its version.
	stray protocol.Version
	// walking is set while the node's block files are being scanned. walked is the last finished scan, or nil if the
	// next may begin at once.
	walking bool
	walked  *walked
	// pausedDeletes is set if a batch was built while deletes were paused, since the last scan of the node's files
	// began. Deletes that the scan queued may then have been dropped.
	pausedDeletes bool
	// unclean counts the consecutive file scans that failed to confirm all of the node's block copies.
	unclean int
	// activity holds the node's last observed activity counters, and activeAt is when they last changed.
	activity activity
	activeAt time.Time
}

func (m *Memory) link(n protocol.NodeID) *link {
	at := m.links[n]
	if at == nil {
		at = &link{}
		m.links[n] = at
	}
	return at
}

// IsReachable reports whether the node responds to pings and has not failed several batches in
// a row.
func (m *Memory) IsReachable(n protocol.NodeID) bool {
	return m.link(n).failures < failuresUntilSilent && m.see(n).Reachable
}

// Observe fills in the fields of obs that describe nodes, block operations in flight and recent metadata versions. The
// caller sets the rest. If a node has operations queued outside the scheduler, half of its slots are reserved for them.
func (m *Memory) Observe(r state.Reader, now time.Time, obs *schedule.Observation) error {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return err
	}
	nodes, err := state.Nodes(r)
	if err != nil {
		return err
	}
	most := schedule.OrdersPerNode(cluster)
	obs.Generation, obs.Cursors = cluster.Generation, m.cursors
	obs.YoungFrom = m.versionBefore(now, state.PresentVersion(cluster))
	for i, n := range nodes {
		id := protocol.NodeID(i + 1)
		if !state.IsMember(n) {
			if m.links[id] != nil {
				// Cancel the node's queued operations before forgetting it, because a caller of GiveErrands may be
				// waiting for their completion.
				m.EndErrands(id)
				delete(m.links, id)
			}
			continue
		}
		at, seen := m.link(id), m.see(id)
		if !seen.Reachable || at.failures > 0 { // Their blocks must be free to go to other nodes.
			at.unplanned.endIf(func(one unplannedOrder) bool { return one.wasRunning })
		}
		free := at.freeSlots(now, most)
		obs.Nodes = append(obs.Nodes, schedule.Node{
			ID: id, Incarnation: protocol.Incarnation(n.Incarnation), Address: n.Address, FreeSlots: free - min(len(at.unplanned.list), (free+1)/2),
			Reachable: at.failures < failuresUntilSilent && seen.Reachable, Full: seen.Full, Missing: seen.BadDisks > 0,
			Room: seen.Room, Filling: seen.Filling, NearlyFull: seen.NearlyFull, RecopyLacksSpace: at.walked != nil && at.walked.lacksSpace,
		})
		obs.InFlight = at.appendRefs(obs.InFlight, id, now)
		obs.Surveyed = append(obs.Surveyed, at.computed...)
		for _, e := range at.unplanned.list {
			obs.Surveyed = append(obs.Surveyed, schedule.SurveyedBlocks(e.order)...)
		}
		obs.StrayAbove = obs.StrayAbove.Max(at.stray)
	}
	schedule.SortRefs(obs.InFlight)
	slices.SortFunc(obs.Surveyed, protocol.Hash.Compare)
	return nil
}

// versionBefore samples the current metadata version. It returns the version from WriterWait ago, or the oldest sample.
func (m *Memory) versionBefore(now time.Time, present protocol.Version) protocol.Version {
	wait := m.timing.WriterWait
	if n := len(m.moments); n == 0 || now.Sub(m.moments[n-1].at) >= wait/momentsKept {
		m.moments = append(m.moments, moment{now, present})
	}
	for len(m.moments) > 1 && now.Sub(m.moments[1].at) >= wait {
		m.moments = m.moments[1:]
	}
	return m.moments[0].version
}

// freeSlots returns how many block operations can be sent to the node now.
func (at *link) freeSlots(now time.Time, most int) int {
	if at.busy || !at.met || now.Before(at.rest) {
		return 0
	}
	return min(max(at.credit, 1), most)
}

// appendRefs appends to out the node's block copies that have an operation in progress.
func (at *link) appendRefs(out []schedule.Ref, node protocol.NodeID, now time.Time) []schedule.Ref {
	out = append(out, at.sent...)
	at.answered.forgetOld(now)
	for _, a := range at.answered.list {
		out = append(out, schedule.Ref{Hash: a.hash, Node: node})
	}
	for _, e := range at.unplanned.list {
		out = append(out, schedule.Ref{Hash: protocol.Hash(e.order.Hash), Node: node})
	}
	return out
}

// hasOrderAbout reports whether an operation on this block copy is queued, in flight or just completed.
func (at *link) hasOrderAbout(ref schedule.Ref) bool {
	return at.answered.of[ref.Hash] > 0 || at.unplanned.of[ref.Hash] || slices.Contains(at.sent, ref)
}

// noteFailure puts a node into backoff. Afterwards, the node must respond to a handshake (an empty batch) before it
// gets more work.
func (m *Memory) noteFailure(at *link, now time.Time) {
	at.failures++
	at.met = false
	at.rest = now.Add(backoff(at.failures, m.timing.Rest, m.timing.MaxRest))
}

// backoff returns the exponential backoff after a number of failures. It starts at the duration first, doubles with
// each further failure, and is capped at most.
func backoff(failures int, first, most time.Duration) time.Duration {
	if failures > 16 {
		return most
	}
	return min(most, first<<(failures-1))
}

// TellIncarnation forces a new handshake with a node whose incarnation number is older than the one in the metadata.
// The handshake carries the recorded number, which makes the node register again.
func (m *Memory) TellIncarnation(n protocol.NodeID) { m.link(n).met = false }

// answered holds completed blockserver operations whose results may not be in the metadata yet. All entries have the
// same timeout, so they expire in FIFO order.
type answered struct {
	list []answeredOrder
	// of counts the entries for each block.
	of map[protocol.Hash]int
}

type answeredOrder struct {
	hash  protocol.Hash
	until time.Time
}

func (a *answered) add(o *pb.Order, until time.Time) {
	if a.of == nil {
		a.of = map[protocol.Hash]int{}
	}
	h := protocol.Hash(o.Hash)
	a.of[h]++
	a.list = append(a.list, answeredOrder{h, until})
}

func (a *answered) forgetOld(now time.Time) {
	for len(a.list) > 0 && !now.Before(a.list[0].until) {
		if h := a.list[0].hash; a.of[h] > 1 {
			a.of[h]--
		} else {
			delete(a.of, h)
		}
		a.list = a.list[1:]
	}
}
