package state_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestTwin applies random commands to the state machine and to its twin, a second
// implementation that is as simple as possible. Both must give the same answers and have
// the same state after each command, and every invariant must hold. rapid prints the seed
// of a failure, and -rapid.seed repeats that run.
func TestTwin(t *testing.T) {
	checkProperty(t, func(rt *rapid.T) {
		m := newMachine(t)
		m.bootstrapAt(uint32(rapid.IntRange(1, state.FeatureLevel).Draw(rt, "level")), someNodes)
		g := newGenerator(m, newDraw(rt))
		// How far a step of these jobs comes is no rule, so they have their own twin (copyByTwin).
		g.withoutCopyPrefix = true
		w := newTwin(m)
		for range rapid.IntRange(1, max(60, runLength(3000))).Draw(rt, "steps") {
			// Requests of sessions may share an entry with any command before them.
			entry := []*record.Command{g.anyCommand()}
			for range g.draw(4) {
				if c := g.anyCommand(); isExactlyOnce(c) {
					entry = append(entry, c)
				}
			}
			for i, got := range m.apply(entry...) {
				g.learnResult(entry[i], got)
				if text, want := resultText(got), w.apply(entry[i]); text != want {
					rt.Fatalf("%v, command %d\nanswered %s\nexpected %s", entry, i, text, want)
				}
			}
			if text, want := describeState(rt, m), w.printState(); text != want {
				rt.Fatalf("after %v\nstate\n%s\nexpected\n%s", entry, text, want)
			}
		}
	})
}

// newDraw returns a generator of random numbers with one seed from rapid. rapid's own
// numbers are mostly small, so few commands would succeed with them. Only the number of
// steps can be made smaller by rapid.
func newDraw(rt *rapid.T) func(int) int {
	return rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), 0)).IntN
}

func newTwin(m *machine) *twin {
	w := &twin{
		version: m.Version().Counter, nodes: map[uint32]*twinNode{}, blocks: map[string]*twinBlock{}, objects: map[string]*twinObject{},
		uploads: map[string]*twinUpload{}, jobs: map[uint64]*twinJob{}, sessions: map[string]*twinSession{},
		trash: map[string]map[uint64]*twinTrashed{}, identities: map[string]uint32{}, work: map[twinRow]*twinWork{}, quorum: 2, redundancy: 3, settings: 1,
		level: m.Level(), said: -1,
	}
	w.places = func(hash string, redundancy int) []uint32 {
		p, err := state.ReadPlacing(m.table)
		if err != nil {
			m.tb.Fatal(err)
		}
		return p.PartitionNodes([]byte(hash), &record.Block{Refs: 1, Levels: []*record.Level{{Redundancy: uint32(redundancy), Refs: 1}}})
	}
	w.layouts = []twinLayout{{someNodes + 1, "current"}}
	for i := range uint32(someNodes) {
		q := registerCommand(i+1, 1).GetRegister()
		w.identities[string(numberedID("node", i+1))] = i + 1
		w.nodes[i+1] = &twinNode{incarnation: 1, state: up, starts: []string{string(q.Start)}}
		w.version = uint64(i) + 2 // after Bootstrap
		w.auditNewNode(i+1, q)
	}
	return w
}

func resultText(r *record.Result) string {
	// This uses the printer of scenarios without its remark about repeated answers.
	plain := &scenario{}
	return strings.TrimSuffix(strings.TrimSuffix(strings.ReplaceAll(plain.printResult(r), ",", " "), "\n"), " (as before)")
}

// describeState prints the machine's state as twin.printState does.
func describeState(rt *rapid.T, m *machine) string {
	var out strings.Builder
	check := func(err error) {
		if err != nil {
			rt.Fatal(err)
		}
	}
	for i := range someBlocks {
		hash := protocol.HashOf(fmt.Appendf(nil, "block%d", i))
		info, err := state.BlockInfo(m.table, &pb.BlockInfoRequest{Hash: hash[:]})
		check(err)
		out.WriteString(describeBlock(i, info))
	}
	for i := range someNames {
		out.WriteString(describeObject(rt, m, fmt.Sprintf("name%d", i)))
	}
	jobs, err := state.ListUnreferenceJobs(m.table, 1000)
	check(err)
	for _, j := range jobs {
		fmt.Fprintf(&out, "job %s cursor %d left %d\n", j.Job, j.Cursor, j.Left)
	}
	sessions, err := state.Sessions(m.table, protocol.ID{}, 1000)
	check(err)
	for _, s := range sessions {
		fmt.Fprintf(&out, "session %x highest %d lowest %d oldest %s uses %d quiet %v opened %s\n", s.Session[:], s.Highest, s.LowestUnacked, s.OldestUpload, s.Uses, s.NoneUploading, s.Opened)
	}
	check(describeTrash(m, &out))
	check(describeWork(m, &out))
	check(describeJobsAndAudit(m, &out))
	check(describePlacement(m, &out))
	return out.String()
}

// describeWork prints the machine's schedule as twin.printWork does.
func describeWork(m *machine, out *strings.Builder) error {
	nodes, err := state.Nodes(m.table)
	if err != nil {
		return err
	}
	for i, n := range nodes {
		fmt.Fprintf(out, "node %d incarnation %d %s away %v cleaned %v up to %x critical %d copies %d owes %d\n", i+1, n.Incarnation,
			n.State, n.Away, n.Cleaned, n.CleanCursor, n.CriticalBlocks, n.Copies, n.OwedDeletes)
	}
	cluster, err := state.ClusterRow(m.table)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "watermark %d elapsed %d\n", cluster.Watermark.GetCounter(), cluster.ElapsedMs)
	return state.ScanWork(m.table, 0, func(w state.DueWork) bool {
		fmt.Fprintf(out, "work %d lane %d due %d block %x attempts %d cause %d %q\n", w.Class, w.Lane, w.DueUnixMs, w.Hash[:4], w.Attempts, w.Cause, w.Detail)
		return true
	})
}

// describePlacement prints the machine's sweeps and layouts as twin.printPlacement does.
func describePlacement(m *machine, out *strings.Builder) error {
	sweeps, err := state.Sweeps(m.table)
	if err != nil {
		return err
	}
	for _, s := range sweeps {
		fmt.Fprintf(out, "sweep %d %s cause %d node %d layout %d at %x walked %v seen %d marked %d\n", s.Number, s.State, s.Cause, s.Node, s.LayoutVersion, s.Cursor, s.Walked, s.BlocksSeen, s.BlocksMarked)
	}
	history, err := state.LayoutHistory(m.table)
	for _, l := range history.GetLayouts() {
		fmt.Fprintf(out, "layout %d %s\n", l.LayoutVersion, l.State)
	}
	for node := range uint32(someNodes + 1) {
		_, silent := state.PlanRemoval(m.table, node, false)
		_, answering := state.PlanRemoval(m.table, node, true)
		fmt.Fprintf(out, "node %d may go: %v, while it responds %v\n", node, protocol.KindOf(silent), protocol.KindOf(answering))
	}
	return err
}

func describeBlock(i int, b *pb.BlockInfoAnswer) string {
	if b.Phase == "none" {
		return ""
	}
	asked := [6]uint64{b.References}
	copy(asked[:], b.ReferencesByRedundancy)
	out := fmt.Sprintf("block%d %s refs %d%v floor %s", i, b.Phase, b.References, asked, versionText(b.Floor))
	for _, c := range b.Copies {
		out += fmt.Sprintf(" copy %d@%s trusted %v", c.Node, versionText(c.Version), c.Trusted)
	}
	for _, d := range b.Drops {
		out += fmt.Sprintf(" drop %d@%s", d.Node, versionText(d.Version))
	}
	return out + printPending(b.Pending) + "\n"
}

// describeObject reads an object page by page, as a client does.
func describeObject(rt *rapid.T, m *machine, name string) string {
	var hashes []byte
	q := &pb.LookupRequest{Bucket: "random", Name: name}
	for {
		answer, err := state.LookupObject(m.table, q)
		if protocol.KindOf(err) == protocol.NotFound {
			return ""
		}
		if err != nil {
			rt.Fatal(err)
		}
		hashes = append(hashes, answer.Blocks.GetHashes()...)
		if !answer.More {
			return fmt.Sprintf("%s at %s size %d asks for %d blocks %x\n", name, versionText(answer.Object.Version), answer.Object.Size, answer.Object.Redundancy, hashes)
		}
		q.Offset = uint64(100 * len(hashes) / protocol.HashSize)
	}
}

// TestTwice: if a command of a session is applied a second time, it has the same answer and
// changes nothing, except the time of the session's last use.
func TestTwice(t *testing.T) {
	tier.Need(t, tier.CI)
	checkProperty(t, func(rt *rapid.T) {
		m, draw := newMachine(t), newDraw(rt)
		m.bootstrapAt(anyLevel(draw), someNodes)
		g := newGenerator(m, draw)
		for i := range someSessions {
			m.mustApply(openSessionCommand(fmt.Sprintf("session%d", i)))
		}
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			c := g.anyCommand()
			once := m.applyOne(c)
			g.learnResult(c, once)
			if !isExactlyOnce(c) {
				continue
			}
			before, version := dumpRows(t, m.table), m.Version()
			twice := m.applyOne(c)
			if resultText(once) != resultText(twice) {
				rt.Fatalf("%v\nonce %v\ntwice %v", c, once, twice)
			}
			if after := dumpRows(t, m.table); after != before || m.Version() != version {
				rt.Fatalf("%v changed the state when sent again", c)
			}
		}
	})
}

func isExactlyOnce(c *record.Command) bool {
	return c.GetCommit().GetCall() != nil || c.GetDelete().GetCall() != nil || c.GetUndelete().GetCall() != nil || c.GetDeletePrefix().GetCall() != nil || c.GetCreateUpload().GetCall() != nil ||
		c.GetAppendUpload().GetCall() != nil || c.GetAbortUpload().GetCall() != nil || c.GetCopyPrefix().GetCall() != nil || c.GetRegister() != nil
}

// stripSessionUse removes the fields from a session's row that change with each use.
func stripSessionUse(tb testing.TB, key, value []byte) []byte {
	if key[0] != state.TableSessions {
		return value
	}
	var s record.Session
	if err := s.UnmarshalVT(value); err != nil {
		tb.Fatal(err)
	}
	s.Uses, s.RenewedUnixMs = 0, 0
	value, err := s.MarshalVT()
	if err != nil {
		tb.Fatal(err)
	}
	return value
}

// dumpRows returns all rows except the cluster's, which has the applied index.
func dumpRows(tb testing.TB, r state.Reader) string {
	var out []byte
	err := r.Scan([]byte{0}, []byte{0xff}, func(key, value []byte) bool {
		if string(key) != string(state.KeyCluster()) {
			value = stripSessionUse(tb, key, value)
			out = append(binary.AppendUvarint(out, uint64(len(key))), key...)
			out = append(binary.AppendUvarint(out, uint64(len(value))), value...)
		}
		return true
	})
	if err != nil {
		tb.Fatal(err)
	}
	return string(out)
}
