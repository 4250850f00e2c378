package schedule_test

import (
	"encoding/binary"
	"testing"

	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bed is what plans are tested with: the real state machine, and blockservers that keep the
// versions of their files in maps.
type bed struct {
	tb    testing.TB
	m     *state.Machine
	table *table.Memory
	index uint64
	now   int64
	// elapsed is the time in milliseconds that the log has counted.
	elapsed int64
	files   []map[protocol.Hash]protocol.Version // by node: files[0] is node 1's
	down    map[protocol.NodeID]bool
	// overdue is a node that has been down for long, or 0.
	overdue protocol.NodeID
}

// newBed returns a bed with n nodes, three copies of each block (R) and a quorum of two
// (Q).
func newBed(tb testing.TB, n int, settings ...func(*record.Settings)) *bed {
	tb.Helper()
	t := table.NewMemory()
	m, err := state.Open(t)
	if err != nil {
		tb.Fatal(err)
	}
	b := &bed{tb: tb, m: m, table: t, now: 1_000_000, down: map[protocol.NodeID]bool{}}
	s := &record.Settings{Redundancy: 3, Quorum: 2}
	for _, set := range settings {
		set(s)
	}
	b.mustApply(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: idOf("cluster", 0), Settings: s}}})
	for range n {
		b.addNode()
	}
	return b
}

func idOf(name string, i uint32) []byte {
	h := protocol.HashOf(binary.BigEndian.AppendUint32([]byte(name), i))
	return h[:16]
}

// addNode registers a new node and returns its number.
func (b *bed) addNode() protocol.NodeID {
	b.tb.Helper()
	b.files = append(b.files, map[protocol.Hash]protocol.Version{})
	return protocol.NodeID(b.registerNode(uint32(len(b.files)), 1, 0))
}

func (b *bed) registerNode(node, start uint32, acks uint64) uint32 {
	b.tb.Helper()
	return b.mustApply(&record.Command{Body: &record.Command_Register{Register: &pb.RegisterRequest{
		Identity: idOf("node", node), Address: "10.0.0.1:1", Start: idOf("start", node<<8|start),
		Disks: []*pb.DiskInfo{{Disk: idOf("disk", node), CapacityBytes: 1 << 30, Acks: acks}},
	}}}).GetRegister().GetNode()
}

func (b *bed) apply(c *record.Command) *record.Result {
	b.tb.Helper()
	c.NowUnixMs, c.LedMs, c.LedTerm = b.now, uint64(b.elapsed), 1
	data, err := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
	if err != nil {
		b.tb.Fatal(err)
	}
	b.index++
	results, err := b.m.Apply(b.index, 1, data)
	if err != nil {
		b.tb.Fatal(err)
	}
	if err := state.Check(b.table); err != nil {
		b.tb.Fatalf("after %T: %v", c.Body, err)
	}
	return results[0]
}

func (b *bed) mustApply(c *record.Command) *record.Result {
	b.tb.Helper()
	r := b.apply(c)
	if r.Kind != 0 {
		b.tb.Fatalf("%T: %s: %s", c.Body, protocol.Kind(r.Kind), r.Detail)
	}
	return r
}

func hashOf(text string) protocol.Hash { return protocol.HashOf([]byte(text)) }

// storeFiles stores a block on nodes, at the present version, and returns their claims.
func (b *bed) storeFiles(text string, nodes ...protocol.NodeID) []*pb.Claim {
	v := b.m.Version()
	var claims []*pb.Claim
	for _, n := range nodes {
		files := b.files[n-1]
		files[hashOf(text)] = files[hashOf(text)].Max(v)
		claims = append(claims, &pb.Claim{Node: uint32(n), Incarnation: b.incarnation(n), Generation: v.Generation, Counter: v.Counter})
	}
	return claims
}

func (b *bed) incarnation(n protocol.NodeID) uint64 {
	nodes, err := state.Nodes(b.table)
	if err != nil {
		b.tb.Fatal(err)
	}
	return nodes[n-1].Incarnation
}

// commitBlock stores a block on nodes and commits an object that consists of it.
func (b *bed) commitBlock(text string, nodes ...protocol.NodeID) {
	b.tb.Helper()
	h := hashOf(text)
	b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: "bucket", Name: text, Size: 100, Claims: b.storeFiles(text, nodes...),
		Blocks: &pb.Blocks{Hashes: h[:], PlainSizes: []uint32{100}, StoredSizes: []uint32{60}},
	}}})
}

// deleteObject deletes an object and removes its references to blocks.
func (b *bed) deleteObject(text string) {
	b.tb.Helper()
	b.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "bucket", Items: []*pb.DeleteItem{{Name: text}}}}})
	jobs, err := state.ListUnreferenceJobs(b.table, 100)
	if err != nil {
		b.tb.Fatal(err)
	}
	for _, j := range jobs {
		b.mustApply(&record.Command{Body: &record.Command_Unreference{Unreference: &record.Unreference{
			Steps: []*record.UnreferenceStep{{Job: state.VersionToPB(j.Job), Cursor: j.Cursor, Count: uint32(j.Left)}},
		}}})
	}
}

// observe returns what a leader sees that has led for some time: all nodes answer, except
// those in down.
func (b *bed) observe() schedule.Observation {
	obs := schedule.Observation{NowUnixMs: b.now, ElapsedMs: b.elapsed, Chance: 7, Generation: b.m.Version().Generation, Term: 1, SessionsSettled: true}
	for i := range b.files {
		n := protocol.NodeID(i + 1)
		obs.Nodes = append(obs.Nodes, schedule.Node{ID: n, Address: "n" + n.String(), Reachable: !b.down[n], Overdue: n == b.overdue, FreeSlots: 16})
	}
	return obs
}

func (b *bed) plan(obs schedule.Observation) schedule.Plan {
	b.tb.Helper()
	p, err := schedule.NextPlan(b.table, obs)
	if err != nil {
		b.tb.Fatal(err)
	}
	return p
}

// carryOutOrders lets node n carry out a batch of orders, and applies the commands that
// follow from its answers.
func (b *bed) carryOutOrders(obs schedule.Observation, n protocol.NodeID, orders []*pb.Order) {
	b.tb.Helper()
	var answers []*pb.OrderAnswer
	for _, o := range orders {
		answers = append(answers, b.executeOrder(n, o))
	}
	b.interpretAnswers(obs, n, orders, answers)
}

func (b *bed) interpretAnswers(obs schedule.Observation, n protocol.NodeID, orders []*pb.Order, answers []*pb.OrderAnswer) []*record.Command {
	b.tb.Helper()
	commands, err := schedule.InterpretAnswers(b.table, obs, n, orders, answers)
	if err != nil {
		b.tb.Fatal(err)
	}
	for _, c := range commands {
		b.mustApply(c)
	}
	return commands
}

// executeOrder does with a map of files what a blockserver does with an order.
func (b *bed) executeOrder(n protocol.NodeID, o *pb.Order) *pb.OrderAnswer {
	h := protocol.Hash(o.Hash)
	files := b.files[n-1]
	have, found := files[h]
	v := protocol.Version{Generation: o.Version.Generation, Counter: o.Version.Counter}
	ack := func(outcome pb.Outcome) *pb.OrderAnswer {
		return &pb.OrderAnswer{Id: o.Id, Outcome: outcome, Ack: &pb.Ack{
			Hash: o.Hash, Node: uint32(n), Incarnation: b.incarnation(n), Version: state.VersionToPB(files[h]), PlainSize: 100, StoredSize: 60,
		}}
	}
	switch o.Kind {
	case pb.OrderKind_ORDER_KIND_DELETE:
		if found && !have.Less(v) {
			return ack(pb.Outcome_OUTCOME_KEPT)
		}
		delete(files, h)
		return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_NONE_BELOW}
	case pb.OrderKind_ORDER_KIND_COPY:
		if !found && len(o.Sources) > protocol.MaxSources {
			return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.InvalidArgument), Detail: "too many sources"}
		}
		if !found && !b.canFetch(h, o.Sources) {
			return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.NotFound), Detail: "no source has it"}
		}
		files[h] = have.Max(v)
		return ack(pb.Outcome_OUTCOME_HELD)
	}
	if !found {
		return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_LOST}
	}
	return ack(pb.Outcome_OUTCOME_HELD)
}

func (b *bed) canFetch(h protocol.Hash, sources []string) bool {
	for i := range b.files {
		n := protocol.NodeID(i + 1)
		for _, s := range sources {
			if _, ok := b.files[i][h]; ok && s == "n"+n.String() && !b.down[n] {
				return true
			}
		}
	}
	return false
}

// runRounds carries out plans until one is empty. It returns how many were needed, which
// must be below most.
func (b *bed) runRounds(most int) int {
	b.tb.Helper()
	for i := range most {
		obs := b.observe()
		p := b.plan(obs)
		if p.IsEmpty() {
			return i
		}
		for _, n := range p.Orders {
			b.carryOutOrders(obs, n.Node, n.Orders)
		}
		for _, c := range p.Commands {
			b.mustApply(c)
		}
	}
	b.tb.Fatalf("%d rounds were not enough; still planned:\n%s", most, b.plan(b.observe()))
	return most
}

func (b *bed) blockRow(text string) *record.Block {
	b.tb.Helper()
	row, ok, err := state.BlockRow(b.table, hashOf(text))
	if err != nil {
		b.tb.Fatal(err)
	}
	if !ok {
		return nil
	}
	return row
}

func hashBytes(text string) []byte {
	h := hashOf(text)
	return h[:]
}

// partitionNodes returns the nodes of a block's partition, best first.
func (b *bed) partitionNodes(text string) []uint32 {
	b.tb.Helper()
	p, err := state.ReadPlacing(b.table)
	if err != nil {
		b.tb.Fatal(err)
	}
	return p.PartitionNodes(hashBytes(text), nil)
}
