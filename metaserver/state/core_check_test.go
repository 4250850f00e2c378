package state_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

type message interface {
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// damaged is a copy of a valid state, which a test damages on purpose.
type damaged struct {
	t *testing.T
	*table.Memory
}

// changeRow changes the first row of the table with this letter.
func (d damaged) changeRow(letter string, row message, f func()) {
	d.t.Helper()
	var key []byte
	err := d.Scan([]byte(letter), []byte{letter[0] + 1}, func(k, value []byte) bool {
		key = append(key, k...)
		if err := row.UnmarshalVT(value); err != nil {
			d.t.Fatal(err)
		}
		return false
	})
	if err != nil || key == nil {
		d.t.Fatal("no row", letter, err)
	}
	f()
	d.putRow(string(key), marshal(d.t, row))
}

func (d damaged) putRow(key string, value []byte) {
	if err := d.Write([]state.Mutation{{Key: []byte(key), Value: value}}); err != nil {
		d.t.Fatal(err)
	}
}

func (d damaged) removeRow(letter string) {
	var key []byte
	if err := d.Scan([]byte(letter), []byte{letter[0] + 1}, func(k, _ []byte) bool { key = append(key, k...); return false }); err != nil {
		d.t.Fatal(err)
	}
	if err := d.Write([]state.Mutation{{Key: key, Delete: true}}); err != nil {
		d.t.Fatal(err)
	}
}

// changeCluster changes the cluster's row.
func (d damaged) changeCluster(f func(*record.Cluster)) {
	c := &record.Cluster{}
	d.changeRow("c", c, func() { f(c) })
}

func (d damaged) changeBlock(f func(*record.Block)) {
	b := &record.Block{}
	d.changeRow("b", b, func() { f(b) })
}

func (d damaged) changeSession(f func(*record.Session)) {
	s := &record.Session{}
	d.changeRow("s", s, func() { f(s) })
}

func (d damaged) changePage(f func(*record.UploadPage)) {
	p := &record.UploadPage{}
	d.changeRow("p", p, func() { f(p) })
}

func (d damaged) changeUpload(f func(*record.Upload)) {
	u := &record.Upload{}
	d.changeRow("u", u, func() { f(u) })
}

func (d damaged) changeJob(f func(*record.Job)) {
	j := &record.Job{}
	d.changeRow("j", j, func() { f(j) })
}

func (d damaged) changePrefixJob(f func(*record.PrefixJob)) {
	j := &record.PrefixJob{}
	d.changeRow("d", j, func() { f(j) })
}

func (d damaged) changeObject(f func(*record.Object)) {
	o := &record.Object{}
	d.changeRow("o", o, func() { f(o) })
}

// machineWithAllRows returns a machine with at least one row of every kind: an object with
// blocks, an open upload, a job, a session with results, and others.
func machineWithAllRows(t *testing.T) *machine {
	m := bootstrappedMachine(t, 3)
	m.mustApply(openSessionCommand("session"))
	first := inlineRequest("first", 0)
	first.Call, first.Blocks, first.Size, first.Claims = m.sessionCall("session", 1, 0), blocksOf("A", "B"), 200, claimsOf(2, m.Version(), 1, 2)
	m.mustApply(commitCommand(first))
	second := inlineRequest("second", 0)
	second.Blocks, second.Size = blocksOf("A", "A", "B"), 300
	m.mustApply(commitCommand(second))
	m.mustApply(&record.Command{Body: &record.Command_Delete{Delete: &pb.DeleteRequest{Bucket: "limits", Items: []*pb.DeleteItem{{Name: "second"}}}}})
	m.mustApply(&record.Command{Body: &record.Command_CreateUpload{CreateUpload: &record.CreateUpload{Call: m.sessionCall("session", 2, 0), Upload: idOf("upload"), Bucket: "limits"}}})
	m.mustApply(&record.Command{Body: &record.Command_AppendUpload{AppendUpload: &pb.UploadAppendRequest{Upload: idOf("upload"), Blocks: blocksOf("A", "B")}}})
	m.mustApply(deletePrefixCommand("fir"))
	m.mustApply(&record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: sampleMember()}}})
	return m
}

// damage breaks an invariant of a state.
type damage struct {
	invariant, what string
	do              func(damaged)
}

// checkSees damages new states in many ways. Check must find each of them, and name the broken invariant.
func checkSees(t *testing.T, newMachine func(*testing.T) *machine, cases []damage) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.invariant+"/"+c.what, func(t *testing.T) {
			d := damaged{t, newMachine(t).table.(*table.Memory)}
			c.do(d)
			for _, err := range []error{state.Check(d), state.CheckAsLarge(d)} {
				if err == nil || !strings.HasPrefix(err.Error(), "state: invariant "+c.invariant+":") {
					t.Fatalf("found %v", err)
				}
			}
		})
	}
}

// TestCheckSees damages a state that has every kind of row.
func TestCheckSees(t *testing.T) {
	tier.Need(t, tier.CI)
	checkSees(t, machineWithAllRows, []damage{
		{"counters", "a counter off by one", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.Counters.Objects++ }) }},
		{"references", "a reference too many", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Refs++ }) }},
		{"references", "a block lost", func(d damaged) { d.removeRow("b") }},
		{"references", "a job's cursor moved", func(d damaged) { d.changeJob(func(j *record.Job) { j.Cursor++ }) }},
		{"references", "a job lost", func(d damaged) { d.removeRow("j") }},
		{"phases", "referenced and unreferenced", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Phase = record.Block_UNREFERENCED }) }},
		{"phases", "no phase", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Phase = record.Block_NONE }) }},
		{"phases", "condemned with copies", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Phase, b.Refs = record.Block_CONDEMNED, 0 }) }},
		{"phases", "live and pending", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Pending = []uint32{1} }) }},
		{"phases", "a node twice", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Copies = append(b.Copies, b.Copies[1]) }) }},
		{"floors", "no floor", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Floor = nil }) }},
		{"floors", "a floor to come", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Floor.Counter, b.Copies = 99, nil }) }},
		{"floors", "a copy to come", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Copies[0].Counter = 99 }) }},
		{"floors", "a drop above the floor", func(d damaged) {
			d.changeBlock(func(b *record.Block) { b.Drops = []*record.Held{{Node: 3, Generation: 1, Counter: 3}} })
		}},
		{"floors", "a watermark to come", func(d damaged) {
			d.changeCluster(func(c *record.Cluster) { c.Watermark = &pb.Version{Generation: 1, Counter: 99} })
		}},
		{"nodes", "a copy on nobody", func(d damaged) { d.changeBlock(func(b *record.Block) { b.Copies[1].Node = 9 }) }},
		{"nodes", "a node lost", func(d damaged) { d.removeRow("n") }},
		{"nodes", "an identity that leads elsewhere", func(d damaged) { d.putRow("i"+string(numberedID("node", 1)), []byte{0, 0, 0, 2}) }},
		{"nodes", "a suspect that the cluster does not know", func(d damaged) {
			n := &record.Node{}
			d.changeRow("n", n, func() { n.InventoryDue = sampleVersion() })
		}},
		{"layout", "a partition on a node twice", func(d damaged) {
			l := &record.Layout{}
			d.changeRow("l", l, func() { l.Table[3] = l.Table[7] })
		}},
		{"layout", "a partition on nobody", func(d damaged) {
			l := &record.Layout{}
			d.changeRow("l", l, func() { l.Table[3] = 9 })
		}},
		{"layout", "another version", func(d damaged) { d.changeCluster(func(c *record.Cluster) { c.LayoutVersion++ }) }},
		{"objects", "a size that is not the content's", func(d damaged) { d.changeObject(func(o *record.Object) { o.Size++ }) }},
		{"objects", "a version to come", func(d damaged) { d.changeObject(func(o *record.Object) { o.Version.Counter = 99 }) }},
		{"objects", "a bad name", func(d damaged) { d.putRow("olimits\x00\x00", nil) }},
		{"objects", "an upload that is open", func(d damaged) {
			d.changeObject(func(o *record.Object) { o.Upload = idOf("upload") })
		}},
		{"uploads", "a count of uploads", func(d damaged) { d.changeSession(func(s *record.Session) { s.Uploads++ }) }},
		{"uploads", "an upload not listed", func(d damaged) { d.removeRow("v") }},
		{"uploads", "an upload closed and owned by nobody", func(d damaged) { d.changeUpload(func(u *record.Upload) { u.Closed = true }) }},
		{"pages", "a page elsewhere", func(d damaged) { d.changePage(func(p *record.UploadPage) { p.Offset++ }) }},
		{"pages", "a page's count", func(d damaged) { d.changePage(func(p *record.UploadPage) { p.FirstBlock++ }) }},
		{"pages", "an upload's size", func(d damaged) { d.changeUpload(func(u *record.Upload) { u.Size++ }) }},
		{"pages", "a page of nobody", func(d damaged) { d.putRow("p"+string(idOf("nobody"))+"\x00\x00\x00\x00\x00\x00\x00\x64", nil) }},
		{"jobs", "a job of another length", func(d damaged) { d.changeJob(func(j *record.Job) { j.BlockCount++ }) }},
		{"sessions", "an opening to come", func(d damaged) { d.changeSession(func(s *record.Session) { s.Opened.Counter += 1000 }) }},
		{"sessions", "a result lost", func(d damaged) { d.removeRow("r") }},
		{"sessions", "a result outside the window", func(d damaged) { d.changeSession(func(s *record.Session) { s.Done &^= 1 }) }},
		{"sessions", "a highest below what was done", func(d damaged) { d.changeSession(func(s *record.Session) { s.Highest = 1 }) }},
		{"prefixes", "an object left behind", func(d damaged) {
			d.changePrefixJob(func(j *record.PrefixJob) { j.State, j.Ended = record.PrefixJob_DONE, j.Upto })
			d.changeCluster(func(c *record.Cluster) { c.Counters.PrefixJobs = 0 })
		}},
		{"prefixes", "another begin", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Upto.Counter++ }) }},
		{"prefixes", "a cursor elsewhere", func(d damaged) { d.changePrefixJob(func(j *record.PrefixJob) { j.Cursor = "elsewhere" }) }},
		{"counters", "a job lost", func(d damaged) { d.removeRow("d") }},
		{"audit", "the oldest row lost", func(d damaged) { d.removeRow("a") }},
		{"audit", "a row of no kind", func(d damaged) { d.putRow("a"+strings.Repeat("\x00", 16), nil) }},
		{"counters", "a row that is not counted", func(d damaged) {
			row := &pb.AuditRow{}
			d.changeRow("a", row, func() { row.Request = "longer" })
		}},
		{"rows", "a row of no table", func(d damaged) { d.putRow("x", nil) }},
		{"rows", "a short key", func(d damaged) { d.putRow("bx", nil) }},
		{"rows", "a row with a field spelt twice", func(d damaged) { d.putRow("s"+string(idOf("other")), []byte{0x08, 1, 0x08, 2}) }},
	})
}

// TestDamagedRows: a row that cannot be decoded is Corrupt wherever it is read.
func TestDamagedRows(t *testing.T) {
	m := machineWithAllRows(t)
	d := damaged{t, m.table.(*table.Memory)}
	d.putRow("olimits\x00first", []byte("damaged"))
	if _, err := state.LookupObject(d, &pb.LookupRequest{Bucket: "limits", Name: "first"}); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
	if _, err := state.ListObjects(d, &pb.ListRequest{Bucket: "limits"}); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
	if err := state.Check(d); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
	if _, err := state.Recount(d); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
	if _, err := m.Apply(m.index+1, 1, encodeEntry(t, commitCommand(inlineRequest("first", 1)))); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
	d.putRow("n\x00\x00\x00\x09", nil)
	if _, err := state.Open(d); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
}
