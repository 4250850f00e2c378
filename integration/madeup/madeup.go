// Package madeup generates synthetic metadata for a large cluster. It applies real commits to a real table on disk,
// with the write acknowledgements that 300 nodes would have given. Tests use it to show that work on the whole state
// grows at most linearly. They count work, and only log times. TestGrowth in cmd/internal/recovery/backup is such a test.
package madeup

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The cluster has Nodes nodes in ten zones, and Copies copies of each block.
const (
	Nodes  = 300
	Copies = 3
	zones  = 10
)

// Sizes returns the two numbers of blocks that a test compares. It skips the test in the quick tier.
func Sizes(t *testing.T) [2]int {
	tier.Need(t, tier.Full)
	return tier.Pick([2]int{}, [2]int{80_000, 240_000}, [2]int{2_500_000, 10_000_000})
}

// State is the metadata.
type State struct {
	Table *table.Pebble
	// hashes are those of all blocks, sorted.
	hashes  []protocol.Hash
	t       *testing.T
	dir     string
	machine *state.Machine
	index   uint64
}

// New returns a cluster without blocks, which ends with the test.
func New(t *testing.T) *State {
	s := &State{t: t, dir: filepath.Join(t.TempDir(), "table")}
	s.open()
	s.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster", 0), Settings: &record.Settings{Redundancy: Copies, Quorum: 2, FeatureLevel: state.FeatureLevel},
	}}})
	for n := range Nodes {
		s.apply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
			Identity: idOf("node", n), Address: "127.0.0.1:1", Start: idOf("start", n), Zone: fmt.Sprint("zone", n%zones),
			Disks: []*pb.DiskInfo{{Disk: idOf("disk", n), CapacityBytes: 20 << 40}},
		}}})
	}
	return s
}

func (s *State) open() {
	db, err := table.OpenPebble(table.PebbleConfig{Dir: s.dir, Create: s.Table == nil, CacheBytes: 1 << 30})
	s.Must(err)
	s.t.Cleanup(func() { s.Must(db.Close()) })
	s.Table = db
	s.machine, err = state.Open(db)
	s.Must(err)
}

// Pause closes the table, so that the flushes and compactions of earlier writes do not count as other work.
func (s *State) Pause() (resume func()) {
	s.Must(s.Table.Close())
	return s.open
}

func idOf(kind string, n int) []byte {
	h := protocol.HashOf(fmt.Append(nil, kind, n))
	return h[:16]
}

// Must ends the test after an error.
func (s *State) Must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// apply applies an entry with one command, which must not be refused.
func (s *State) apply(c *record.Command) {
	s.t.Helper()
	entry, err := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
	s.Must(err)
	s.index++
	results, err := s.machine.Apply(s.index, 1, entry)
	s.Must(err)
	if r := results[0]; r.Kind != 0 {
		s.t.Fatalf("%T: %s: %s", c.Body, protocol.Kind(r.Kind), r.Detail)
	}
}

// Grow commits objects with one full block list page each, until there are this many blocks. Each block has its copies
// where the layout places them. New blocks are inserted in hash order, which avoids most compactions.
func (s *State) Grow(blocks int) {
	placing, err := state.ReadPlacing(s.Table)
	s.Must(err)
	clock, before := StartStopwatch(), len(s.hashes)
	for n := before; n < blocks; n++ {
		s.hashes = append(s.hashes, protocol.HashOf(binary.BigEndian.AppendUint64(nil, uint64(n))))
	}
	slices.SortFunc(s.hashes[before:], protocol.Hash.Compare)
	for page := range slices.Chunk(s.hashes[before:], protocol.MaxBlocksPerPage) {
		v := s.machine.Version()
		q := &pb.CommitRequest{Bucket: "large", Name: fmt.Sprint("object-", s.index), Size: uint64(len(page)) * protocol.DefaultBlockSize, Blocks: &pb.Blocks{}}
		for i, h := range page {
			q.Blocks.Hashes = append(q.Blocks.Hashes, h[:]...)
			q.Blocks.PlainSizes = append(q.Blocks.PlainSizes, protocol.DefaultBlockSize)
			q.Blocks.StoredSizes = append(q.Blocks.StoredSizes, protocol.DefaultBlockSize)
			for _, node := range placing.WantedNodes(h[:], nil) {
				q.Claims = append(q.Claims, &pb.Claim{
					Block: uint32(i), Node: node, Incarnation: placing.Nodes[node-1].Incarnation, Ack: v.Counter, Generation: v.Generation, Counter: v.Counter,
				})
			}
		}
		s.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
	}
	slices.SortFunc(s.hashes, protocol.Hash.Compare)
	s.t.Logf("%d blocks are made up: %v", blocks, clock)
}

// WantLinear fails the test if the work for each unit of size is more than a quarter higher at the second size.
func WantLinear(t *testing.T, what string, sizes, work [2]int) {
	t.Helper()
	small, large := float64(work[0])/float64(sizes[0]), float64(work[1])/float64(sizes[1])
	t.Logf("%s: %.4g at size %d, %.4g at size %d", what, small, sizes[0], large, sizes[1])
	if work[0] == 0 || large > 1.25*small {
		t.Errorf("%s grow with the state", what)
	}
}
