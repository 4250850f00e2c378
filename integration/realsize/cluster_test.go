//go:build scenarios

package realsize

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	disksPerMachine = 12
	diskBytes       = 20_000_000_000_000
	filesPerDisk    = diskBytes * 70 / 100 / blockSize
	bucket          = "large"
)

// shape describes a cluster. Each machine is a zone.
type shape struct {
	machines, disksPerNode int
	// code is 0 for three copies.
	code protocol.Code
}

type cluster struct {
	shape
	t       *testing.T
	log     *log
	nodes   nodes
	content *content
}

func newCluster(t *testing.T, s shape) *cluster {
	c := &cluster{shape: s, t: t, log: &log{begun: time.Now(), written: table.NewMemory()}}
	c.nodes.byAddress = map[string]*node{}
	c.must(c.log.open(&content{}))
	c.apply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: idOf("cluster"), Settings: &record.Settings{Redundancy: 3, Quorum: 2, FeatureLevel: state.FeatureLevel},
	}}})
	for machine := range s.machines {
		c.registerMachine(machine)
	}
	if s.code != 0 {
		c.apply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, Code: uint32(s.code)}}})
	}
	c.fill()
	return c
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) apply(command *record.Command) {
	c.t.Helper()
	r, _, err := c.log.apply(command)
	if c.must(err); r.Kind != 0 {
		c.t.Fatalf("%T: %s", command.Body, r.Detail)
	}
}

func idOf(words ...any) []byte {
	h := protocol.HashOf(fmt.Append(nil, words...))
	return h[:16]
}

func addressOf(id uint32) string { return fmt.Sprint("127.0.0.1:", id) }

func (c *cluster) node(id uint32) *node { return c.nodes.byAddress[addressOf(id)] }

func (c *cluster) nodesOf(machine int) (ids []uint32) {
	each := disksPerMachine / c.disksPerNode
	for i := range each {
		ids = append(ids, uint32(machine*each+i+1))
	}
	return ids
}

func (c *cluster) registerMachine(machine int) {
	for _, id := range c.nodesOf(machine) {
		q := &pb.RegisterRequest{Identity: idOf("node", id), Address: addressOf(id), Start: idOf("start", id), Zone: fmt.Sprint("machine", machine)}
		for d := range c.disksPerNode {
			q.Disks = append(q.Disks, &pb.DiskInfo{Disk: idOf("disk", id, d), CapacityBytes: diskBytes})
		}
		c.apply(&record.Command{Body: &record.Command_Register{Register: q}})
		c.nodes.byAddress[q.Address] = &node{id: id, disks: make([]disk, c.disksPerNode)}
	}
}

func (c *cluster) placing() *state.Placing {
	p, err := state.ReadPlacing(c.log.written)
	c.must(err)
	return p
}

func (c *cluster) row() *record.Cluster {
	row, err := state.ClusterRow(c.log.written)
	c.must(err)
	return row
}

// wantedNodes returns those of each partition, sorted.
func (c *cluster) wantedNodes() (all [][]uint32) {
	placing := c.placing()
	for p := range uint32(protocol.Partitions) {
		nodes := placing.WantedNodes([]byte{byte(p >> 4), byte(p << 4)}, nil)
		if c.code != 0 {
			nodes = placing.WantedForStripe(c.code, p)
		}
		slices.Sort(nodes)
		all = append(all, nodes)
	}
	return all
}

func (c *cluster) fill() {
	c.content = newContent(c.code, c.wantedNodes(), uint64(c.machines)*disksPerMachine*filesPerDisk, c.log.machine.Version())
	row, nodes := c.row(), c.placing().Nodes
	c.content.addCounts(row, nodes)
	row.Settings.CodeAfterMs = 1
	row.Counter++ // so that no copy of the content looks as if a client were still writing
	write := func(key []byte, row interface{ MarshalVT() ([]byte, error) }) {
		value, err := row.MarshalVT()
		c.must(err)
		c.must(c.log.written.Write([]state.Mutation{{Key: key, Value: value}}))
	}
	write([]byte{tableCluster}, row)
	for i, n := range nodes {
		write(binary.BigEndian.AppendUint32([]byte{tableNodes}, uint32(i+1)), n)
	}
	c.must(c.log.open(c.content))
}

func (c *cluster) kill(ids []uint32) {
	for _, id := range ids {
		c.node(id).dead = true
	}
}

// sendAway does what the leader does when dead nodes have been silent for ten minutes.
func (c *cluster) sendAway(ids []uint32) {
	const up, down = pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN
	for _, id := range ids {
		for _, from := range []pb.NodeState{up, down} {
			c.apply(&record.Command{Body: &record.Command_SetNodeState{SetNodeState: &record.SetNodeState{
				Node: id, IfIncarnation: 1, IfState: from, State: down, Away: from == down,
			}}})
		}
	}
}

func (c *cluster) remove(ids []uint32) {
	for _, id := range ids {
		c.apply(&record.Command{Body: &record.Command_RemoveNode{RemoveNode: &record.RemoveNode{Node: id, AcceptLoss: true}}})
	}
}

func (c *cluster) drain(ids []uint32) { c.changeLayout(pb.NodeChange_DRAIN, ids) }

func (c *cluster) add(ids []uint32) { c.changeLayout(pb.NodeChange_ADD, ids) }

func (c *cluster) changeLayout(kind pb.NodeChange_Kind, ids []uint32) {
	var changes []*pb.NodeChange
	for _, id := range ids {
		changes = append(changes, &pb.NodeChange{Node: id, Kind: kind})
	}
	plan, err := state.PlanLayout(c.log.written, changes)
	c.must(err)
	c.apply(&record.Command{Body: &record.Command_ChangeLayout{ChangeLayout: &record.ChangeLayout{
		IfLayoutVersion: plan.LayoutVersion, Changes: plan.Changes, Algorithm: plan.Algorithm, TableDigest: plan.TableDigest,
	}}})
}

// put commits new blocks, with copies on their wanted nodes except the absent one.
func (c *cluster) put(blocks int, absent uint32) {
	placing := c.placing()
	for page := range blocks / protocol.MaxBlocksPerPage {
		v := state.PresentVersion(c.row())
		q := &pb.CommitRequest{Bucket: bucket, Name: fmt.Sprint(page), Size: protocol.MaxBlocksPerPage * blockSize, Blocks: &pb.Blocks{}}
		for i := range uint32(protocol.MaxBlocksPerPage) {
			h := protocol.HashOf(fmt.Append(nil, page, i))
			q.Blocks.Hashes = append(q.Blocks.Hashes, h[:]...)
			q.Blocks.PlainSizes, q.Blocks.StoredSizes = append(q.Blocks.PlainSizes, blockSize), append(q.Blocks.StoredSizes, blockSize)
			for _, id := range slices.DeleteFunc(placing.WantedNodes(h[:], nil), func(id uint32) bool { return id == absent }) {
				q.Claims = append(q.Claims, &pb.Claim{Block: i, Node: id, Incarnation: 1, Ack: c.node(id).acks.Add(1), Generation: v.Generation, Counter: v.Counter})
			}
		}
		c.apply(&record.Command{Body: &record.Command_Commit{Commit: q}})
	}
}

// backlog returns how many files each disk has to receive, now that the wanted nodes have changed.
func (c *cluster) backlog() map[*disk]float64 {
	files := map[*disk]float64{}
	for p, wanted := range c.wantedNodes() {
		for _, id := range wanted {
			if n := c.node(id); !slices.Contains(c.content.wanted[p], id) {
				for d := range n.disks {
					files[&n.disks[d]] += float64(c.content.filesPerPlace()) / float64(len(n.disks))
				}
			}
		}
	}
	return files
}
