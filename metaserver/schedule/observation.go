package schedule

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

// Observation is what one leader sees at one moment. It is not replicated, and no decision
// is unsafe if it is wrong.
type Observation struct {
	// NowUnixMs is the leader's wall clock. It decides when failed work is tried again.
	NowUnixMs int64
	// ElapsedMs is the leader's count of the time that has passed (state.Elapsed). It
	// decides when the grace period of a block is over.
	ElapsedMs int64
	// Chance is a new random number for each observation. Waiting times use it for jitter.
	Chance uint64
	// Generation (the metadata's recovery generation) and Term (the leader's Raft term) are included in the orders sent
	// to nodes.
	Generation uint32
	Term       uint64
	// SessionsSettled is set once clients have had time to report the uploads that they began before this leader was
	// elected. Only then may Reap raise the garbage collection watermark (reclamation.md, Lag of W).
	SessionsSettled bool
	// MakesBackups says that this leader backs the metadata up. BackupFailure is why its last
	// attempt has failed, if it has.
	MakesBackups  bool
	BackupFailure string
	// MetadataFull says that the metaservers refuse new objects for lack of space, on a disk that a node may share.
	MetadataFull bool
	// Nodes are the known blockservers, sorted by ID.
	Nodes []Node
	// InFlight lists the (block, node) pairs with a work order whose result is still outstanding, sorted by SortRefs.
	InFlight []Ref
	// Surveyed lists the blocks of the parity computations in flight, sorted.
	Surveyed []protocol.Hash
	// SkipsCoding defers building, replacing and finalizing stripes (the work classes code, recode and seal) to a later
	// plan. That work is not urgent, and each plan that includes it rereads its waiting items.
	SkipsCoding bool
	// StrayAbove is the highest version among the orphaned block files that cannot be deleted until the garbage
	// collection watermark passes their version; zero if none is known.
	StrayAbove protocol.Version
	// YoungFrom is a recent metadata version: a client may still be writing a block whose copies are at least this new.
	// If such a block has a write quorum of copies, the leader delays its repair. Zero means that no block is that new.
	YoungFrom protocol.Version
	// Cursors are the work queue positions at which the previous plan stopped. A new leader has none.
	Cursors []Cursor
	Limits  Limits
}

// Node is one blockserver as the leader sees it.
type Node struct {
	ID protocol.NodeID
	// Incarnation is the node's incarnation in the log. Orders carry it.
	Incarnation protocol.Incarnation
	// Address is where the node gets its orders, and where other nodes copy blocks from.
	Address string
	// Reachable says that the node responds.
	Reachable bool
	// Overdue says that the node has not responded for as long as the cluster waits before it re-replicates.
	Overdue bool
	// Flaps says that the node keeps coming back for seconds. Each start of it undoes its being away in the log, but must
	// not undo the repair of its blocks.
	Flaps bool
	// Full says that the node reports that it accepts no more blocks from clients. NearlyFull says that it leaves the
	// rest of its space to them, and to blocks that one more failure would destroy (reserve.go).
	Full, NearlyFull bool
	// Room is how many more bytes of clients' blocks the node accepts. Filling says that writes at their recent rate
	// will use that up within the default grace period.
	Room    uint64
	Filling bool
	// RecopyLacksSpace says that the node's last inventory found no space to replace some file of a missing disk.
	RecopyLacksSpace bool
	// Missing says that the node reports that it runs without one of its disks.
	Missing bool
	// FreeSlots is how many more orders the node accepts now.
	FreeSlots int
}

// Ref names a copy: one block on one node.
type Ref struct {
	Hash protocol.Hash
	Node protocol.NodeID
}

// Compare sorts refs by hash, then by node.
func (r Ref) Compare(o Ref) int {
	if c := bytes.Compare(r.Hash[:], o.Hash[:]); c != 0 {
		return c
	}
	return cmp.Compare(r.Node, o.Node)
}

// SortRefs sorts refs in place, in the order that Observation.InFlight needs.
func SortRefs(refs []Ref) { slices.SortFunc(refs, Ref.Compare) }

// Cursor is where the next plan resumes reading a work queue (lane). A plan returns one when it has reached its scan
// limit on items that could not proceed.
type Cursor struct {
	Class, Lane uint32
	// After is the position of the last row that was read.
	After state.Place
}

// Limits are the limits of one plan. Zero fields mean the defaults.
type Limits struct {
	// Scan bounds the items that a plan reads from one work queue, not counting those already in flight.
	Scan int
	// Batch is the maximum number of items, such as block hashes, in one log command.
	Batch int
	// Count caps how many waiting items of a work queue a plan counts. A result equal to Count means "at least this
	// many".
	Count int
	// Marked is how many blocks a rebalancing scan (sweep) may mark for moving before it waits until some have moved. A
	// large cluster may have more (sweep.go).
	Marked int
}

// The defaults of Limits.
const (
	DefaultScan   = 1024
	DefaultBatch  = 200
	DefaultCount  = 1
	DefaultMarked = 10_000
	// DefaultOrdersPerNode is how many orders a node gets at once if the settings do not
	// say.
	DefaultOrdersPerNode = 128
	// maxCommands bounds the log commands that one plan proposes for each class of work.
	maxCommands = 4
	// maxReasons is the most entries in Plan.Waiting.
	maxReasons = 256
)

func (l Limits) withDefaults() Limits {
	l.Scan = cmp.Or(l.Scan, DefaultScan)
	l.Batch = cmp.Or(l.Batch, DefaultBatch)
	l.Count = cmp.Or(l.Count, DefaultCount)
	l.Marked = cmp.Or(l.Marked, DefaultMarked)
	return l
}

// node returns the node with this number, or nil if it is unknown.
func (o *Observation) node(id uint32) *Node {
	at, found := o.findNode(id)
	if !found {
		return nil
	}
	return &o.Nodes[at]
}

func (o *Observation) findNode(id uint32) (at int, found bool) {
	return slices.BinarySearchFunc(o.Nodes, protocol.NodeID(id), func(n Node, id protocol.NodeID) int { return cmp.Compare(n.ID, id) })
}

// isInFlight reports whether an order for the copy of h on this node is in flight.
func (o *Observation) isInFlight(h protocol.Hash, node uint32) bool {
	_, found := slices.BinarySearchFunc(o.InFlight, Ref{h, protocol.NodeID(node)}, Ref.Compare)
	return found
}

func (o *Observation) hasComputedParity(h protocol.Hash) bool {
	_, found := slices.BinarySearchFunc(o.Surveyed, h, protocol.Hash.Compare)
	return found
}

// cursor returns the position at which this plan starts reading a work queue (lane).
func (o *Observation) cursor(class, lane uint32) (from state.Place) {
	for _, c := range o.Cursors {
		if c.Class == class && c.Lane == lane {
			return c.After
		}
	}
	return from
}
