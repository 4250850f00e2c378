package state_test

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
)

// runLength returns how many steps a random test makes: all of most in the release tier, and
// fewer below it. The race detector, which is ten times slower, gets few in every tier.
func runLength(most int) int {
	if tier.Raced {
		return most / 200
	}
	return most / tier.Pick(250, 40, 1)
}

// checkProperty is rapid.Check with 25 cases in the quick tier instead of rapid's default of 100. It changes a flag,
// so the test must not be parallel.
func checkProperty(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	const usual, few = "100", "25"
	checks := flag.Lookup("rapid.checks").Value
	if !tier.Includes(tier.Full) && checks.String() == usual {
		_ = checks.Set(few)
		defer func() { _ = checks.Set(usual) }()
	}
	rapid.Check(t, property)
}

func init() { chance.SeedRapid() }

// TestDigest applies random commands to a table on Pebble and to one in memory, with
// up to 100,000 commits. Both must have the same digest
// after every entry, and the same rows at the end. A check of the invariants reads every
// row, so the checks get rarer as the table grows. TestTwin checks after each entry.
func TestDigest(t *testing.T) {
	tier.Need(t, tier.CI)
	commits := runLength(100_000)
	disk, err := table.OpenPebble(table.PebbleConfig{Dir: filepath.Join(t.TempDir(), "table"), Create: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := disk.Close(); err != nil {
			t.Error(err)
		}
	}()
	memory, pebble := newMachine(t), newMachineOn(t, disk)
	memory.unchecked, pebble.unchecked = true, true
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	level := anyLevel(draw)
	memory.bootstrapAt(level, someNodes)
	pebble.bootstrapAt(level, someNodes)
	g := newGenerator(memory, draw)
	var nextCheck uint64
	for n := 0; n < commits; {
		c := g.anyCommand()
		if c.GetCommit() != nil {
			n++
		} else if step := c.GetUnreference() != nil || c.GetCopyPrefixStep() != nil; step && g.chance(50) || !step && g.chance(85) {
			continue
		}
		applyBoth(t, memory, pebble, g, c)
		if memory.index >= nextCheck {
			if err := state.Check(memory.table); err != nil {
				t.Fatalf("entry %d: %v: %v", memory.index, c, err)
			}
			nextCheck = memory.index + uint64(max(10, memory.table.(*table.Memory).Len()/100))
		}
		if n%200 == 0 {
			// A machine that is opened again must continue as if nothing had happened.
			pebble = newMachineOn(t, disk)
			pebble.unchecked = true
		}
	}
	t.Logf("%d entries, %d commits of which %d were accepted, %d rows at the end", memory.index, commits, g.accepted, memory.table.(*table.Memory).Len())
	if dumpRows(t, memory.table) != dumpRows(t, pebble.table) {
		t.Fatal("the tables differ in spite of their digests")
	}
	if err := state.Check(pebble.table); err != nil {
		t.Fatal(err)
	}
}

func applyBoth(t *testing.T, memory, pebble *machine, g *generator, c *record.Command) {
	before := digestOf(t, memory.table)
	one, other := memory.applyOne(c), pebble.applyOne(c)
	if !bytes.Equal(marshal(t, one), marshal(t, other)) {
		t.Fatalf("entry %d: %v\nin memory %v\non Pebble %v", memory.index, c, one, other)
	}
	g.learnResult(c, one)
	after := digestOf(t, memory.table)
	if !bytes.Equal(after, digestOf(t, pebble.table)) {
		t.Fatalf("entry %d: %v: the digests differ", memory.index, c)
	}
	if one.Kind == 0 && c.GetCommit().GetCall() == nil && c.GetCommit() != nil && bytes.Equal(before, after) {
		t.Fatalf("entry %d: %v: the digest does not see the commit", memory.index, c)
	}
}

func marshal(tb testing.TB, m interface{ MarshalVT() ([]byte, error) }) []byte {
	data, err := m.MarshalVT()
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func digestOf(tb testing.TB, r state.Reader) []byte {
	c, err := state.ClusterRow(r)
	if err != nil {
		tb.Fatal(err)
	}
	return c.Digest
}
