package state_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
)

// TestReplicasAgree applies the same entries to three replicas, which must give the same answers
// and have the same rows. One runs all the time. One starts again before each entry, so it keeps
// nothing in memory. One is on Pebble, where random things happen between the entries. Answers and
// views that are still in use must not change when later entries are applied.
func TestReplicasAgree(t *testing.T) {
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	steady, forgetful, disk := newMachine(t), newMachine(t), newDiskReplica(t)
	level := anyLevel(draw)
	for _, m := range []*machine{steady, forgetful, disk.machine} {
		m.unchecked = true
		m.bootstrapAt(level, someNodes)
	}
	g := newGenerator(steady, draw)
	var held heldAnswers
	for range max(150, runLength(2_000)) {
		// The requests share few sessions, so two of one session often meet in an entry.
		entry := make([]*record.Command, 1+draw(5))
		for i := range entry {
			entry[i] = g.anyCommand()
		}
		forgetful = newMachineOn(t, forgetful.table)
		forgetful.unchecked = true
		disk.disturb(draw(8))
		answers := steady.apply(entry...)
		for i, c := range entry {
			g.learnResult(c, answers[i])
		}
		want := answerText(t, answers)
		for name, m := range map[string]*machine{"forgetful": forgetful, "disk": disk.machine} {
			if got := answerText(t, m.apply(entry...)); got != want || string(digestOf(t, m.table)) != string(digestOf(t, steady.table)) {
				t.Fatalf("entry %d: %v: the replica %q answers\n%s\nnot\n%s\nor has other rows", steady.index, entry, name, got, want)
			}
		}
		if draw(10) == 0 {
			held.check(t)
			held = heldAnswers{answers: answers, text: want, view: steady.table.View(), rows: allRows(t, steady.table)}
		}
	}
	held.check(t)
	want := allRows(t, steady.table)
	if allRows(t, forgetful.table) != want || allRows(t, disk.table) != want {
		t.Fatal("the rows differ in spite of their digests")
	}
	if err := state.Check(steady.table); err != nil {
		t.Fatal(err)
	}
}

// heldAnswers are the answers to an entry and a view of its rows, with what they said then.
type heldAnswers struct {
	answers []*record.Result
	text    string
	view    state.View
	rows    string
}

func (h *heldAnswers) check(t *testing.T) {
	t.Helper()
	if h.view != nil && (answerText(t, h.answers) != h.text || allRows(t, h.view) != h.rows) {
		t.Fatal("later entries have changed an answer or a view")
	}
}

// diskReplica is a replica on Pebble, in a file system in memory.
type diskReplica struct {
	*machine
	pebble *table.Pebble
	config table.PebbleConfig
	// snapshots counts those that were installed.
	snapshots int
}

func newDiskReplica(t *testing.T) *diskReplica {
	// With small memtables, many rows are in table files.
	d := &diskReplica{config: table.PebbleConfig{Dir: "first", Create: true, FS: vfs.NewMem(), MemTableBytes: 64 << 10}}
	d.open(t)
	t.Cleanup(func() {
		if err := d.pebble.Close(); err != nil {
			t.Error(err)
		}
	})
	return d
}

func (d *diskReplica) open(tb testing.TB) {
	var err error
	if d.pebble, err = table.OpenPebble(d.config); err != nil {
		tb.Fatal(err)
	}
	d.config.Create = false
	d.machine = newMachineOn(tb, d.pebble)
	d.unchecked = true
}

// disturb does one of a few things that happen to a replica between two entries.
func (d *diskReplica) disturb(what int) {
	old := d.pebble
	switch what {
	case 0: // It starts again.
	case 1: // It continues from a snapshot.
		d.snapshots++
		d.config.Dir = fmt.Sprint("snapshot", d.snapshots)
		if err := old.Checkpoint(d.config.Dir); err != nil {
			d.tb.Fatal(err)
		}
	case 2:
		old.Flush()
		return
	default:
		return
	}
	if err := old.Close(); err != nil {
		d.tb.Fatal(err)
	}
	d.open(d.tb)
}

func answerText(tb testing.TB, results []*record.Result) string {
	var out strings.Builder
	for _, r := range results {
		fmt.Fprintf(&out, "%q\n", marshal(tb, r))
	}
	return out.String()
}

// allRows returns the rows of a table, byte by byte.
func allRows(tb testing.TB, r state.Reader) string {
	var out strings.Builder
	if err := r.Scan(nil, nil, func(key, value []byte) bool {
		fmt.Fprintf(&out, "%q=%q\n", key, value)
		return true
	}); err != nil {
		tb.Fatal(err)
	}
	return out.String()
}
