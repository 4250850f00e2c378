package madeup_test

import (
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/madeup"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestGrowth measures inventories and sweeps at two sizes. The test of the same name in cmd/backup measures backups.
func TestGrowth(t *testing.T) {
	sizes := madeup.Sizes(t)
	s := madeup.New(t)
	var rows, entries [2]int
	for i, size := range sizes {
		s.Grow(size)
		rows[i], entries[i] = takeInventories(t, s), sweepForOneNode(t, s)
	}
	madeup.WantLinear(t, "the rows that all inventories read for each block", sizes, rows)
	madeup.WantLinear(t, "the log entries of a sweep for each block", sizes, entries)
	// A record is read for its section and for each of its files. The rest is the rows of nodes, for each page.
	if most := 10 * sizes[1]; rows[1] > most {
		t.Errorf("the inventories of %d nodes have read %d rows, not at most %d", madeup.Nodes, rows[1], most)
	}
}

type rowCounter struct {
	state.Reader
	rows int
}

func (c *rowCounter) Get(key []byte) ([]byte, bool, error) {
	c.rows++
	return c.Reader.Get(key)
}

func (c *rowCounter) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return c.Reader.Scan(lower, upper, func(key, value []byte) bool {
		c.rows++
		return fn(key, value)
	})
}

// files are what the nodes would have on their disks.
type files struct {
	// hashes are sorted, and ofNode[n] has the places in it of the files of node n.
	hashes  []protocol.Hash
	ofNode  [madeup.Nodes + 1][]int32
	version *pb.Version
}

// listFiles gives each node the blocks that belong on it, except for its first one.
func listFiles(s *madeup.State) *files {
	cluster, err := state.ClusterRow(s.Table)
	s.Must(err)
	placing, err := state.ReadPlacing(s.Table)
	s.Must(err)
	f := &files{hashes: make([]protocol.Hash, s.Blocks), version: state.VersionToPB(state.PresentVersion(cluster))}
	for n := range f.hashes {
		f.hashes[n] = madeup.HashOf(n)
	}
	slices.SortFunc(f.hashes, protocol.Hash.Compare)
	for at := range f.hashes {
		for _, node := range placing.WantedNodes(f.hashes[at][:], nil) {
			f.ofNode[node] = append(f.ofNode[node], int32(at))
		}
	}
	for node := 1; node <= madeup.Nodes; node++ {
		f.ofNode[node] = f.ofNode[node][1:]
	}
	return f
}

// page returns the page of a node's inventory after a hash, and the hash up to which it goes.
func (f *files) page(node protocol.NodeID, after protocol.Hash) (*pb.InventoryPage, protocol.Hash) {
	rest, to := f.ofNode[node], schedule.LastHash()
	rest = rest[sort.Search(len(rest), func(i int) bool { return f.hashes[rest[i]].Compare(after) > 0 }):]
	if len(rest) > protocol.MaxInventoryPage {
		rest = rest[:protocol.MaxInventoryPage]
		to = f.hashes[rest[len(rest)-1]]
	}
	page := &pb.InventoryPage{Node: uint32(node)}
	for _, at := range rest {
		page.Items = append(page.Items, &pb.InventoryItem{Hash: f.hashes[at][:], Version: f.version, State: "good"})
	}
	return page, to
}

// takeInventories compares the files of all nodes with the records, as a pass of the leader does, and returns
// the number of rows that it has read.
func takeInventories(t *testing.T, s *madeup.State) int {
	f := listFiles(s)
	cluster, err := state.ClusterRow(s.Table)
	s.Must(err)
	nodes, err := state.Nodes(s.Table)
	s.Must(err)
	copies, shared := schedule.SectionSize(cluster, nodes, dispatch.DefaultWalkSection)
	if !shared {
		t.Fatalf("%d blocks are too few for a pass", s.Blocks)
	}
	r, begun := &rowCounter{Reader: s.Table}, time.Now()
	var sections, missing, strays int
	for from := (protocol.Hash{}); from != schedule.LastHash(); sections++ {
		section, err := schedule.ReadSection(r, from, copies)
		s.Must(err)
		for node := protocol.NodeID(1); node <= madeup.Nodes; node++ {
			for at := from; at != section.To; {
				page, to := f.page(node, at)
				found, err := section.CompareInventory(r, schedule.Observation{}, node, page, at, to)
				s.Must(err)
				at, missing, strays = found.Upto, missing+found.Open, strays+found.Strays
			}
		}
		from = section.To
	}
	t.Logf("%d blocks: all inventories take %d sections and %v", s.Blocks, sections, time.Since(begun))
	if missing != madeup.Nodes || strays != 0 {
		t.Errorf("each of %d nodes lacks one file, but %d missing copies and %d strays were found", madeup.Nodes, missing, strays)
	}
	return r.rows
}

// sweepForOneNode lets a node go away and return, and returns the number of log entries of the first sweep.
func sweepForOneNode(t *testing.T, s *madeup.State) int {
	const id, up, down = 7, pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN
	node, err := state.FindNode(s.Table, id)
	s.Must(err)
	setState := func(from, to pb.NodeState, away bool) {
		s.Apply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
			Node: id, IfIncarnation: node.Incarnation, IfState: from, State: to, Away: away,
		}}})
	}
	// stepUntil returns the number of steps.
	stepUntil := func(reached func(*record.Sweep) bool) int {
		for steps := 0; ; steps++ {
			number, sweep, err := state.RunningSweep(s.Table)
			s.Must(err)
			if sweep == nil || sweep.Walked || reached(sweep) {
				return steps
			}
			s.Apply(&record.Command{Body: &record.Command_SweepStep{SweepStep: &record.SweepStep{Sweep: number, Cursor: sweep.Cursor, Count: state.MaxBatch}}})
		}
	}
	never := func(*record.Sweep) bool { return false }

	setState(up, down, false)
	setState(down, down, true)
	begun := time.Now()
	early := stepUntil(func(sweep *record.Sweep) bool { return len(sweep.EarlyPartitions) == 0 })
	took := time.Since(begun)
	_, sweep, err := state.RunningSweep(s.Table)
	s.Must(err)
	if sweep.GetBlocksMarked() != node.Copies || sweep.GetBlocksSeen() > uint64(s.Blocks/20) {
		t.Errorf("the node has %d copies, of %d blocks; after the early partitions, the sweep is %v", node.Copies, s.Blocks, sweep)
	}
	all := early + stepUntil(never)
	t.Logf("%d blocks: a sweep marks those of a lost node in %d entries and %v, and ends after %d and %v", s.Blocks, early, took, all, time.Since(begun))
	setState(down, up, false)
	stepUntil(never)
	return all
}
