package state_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anyForkCommand begins a fork, or changes what a fork depends on. Other commands write into the bucket "other".
func (g *generator) anyForkCommand() *record.Command {
	fork := []string{"other", "fork0", "fork1", "fork2"}[g.draw(4)]
	switch g.draw(8) {
	case 0:
		return deleteBucketCommand(fork)
	case 1:
		return &record.Command{Body: &record.Command_DeletePrefix{DeletePrefix: &pb.DeletePrefixRequest{Bucket: fork}}}
	case 2:
		return forkCommand(fork, fmt.Sprint("fork", g.draw(3)), nil)
	case 3:
		at := versionPB(g.m.Version())
		at.Counter -= min(at.Counter, uint64(g.draw(10)))
		return forkCommand("random", fork, at)
	case 4:
		if due, err := state.DueSpans(g.m.table, 0); err == nil && due != nil {
			return &record.Command{Body: &record.Command_TrimPast{TrimPast: due}}
		}
	}
	cmd := forkCommand("random", fork, nil)
	cmd.GetForkBucket().Call = g.anyCall(30)
	return cmd
}

// TestRandomForks mixes forks with all other commands, and checks the invariants after each entry. A second machine gets each
// command in an entry of its own, and must give the same responses. A fork of the present that ends as complete has what its
// source had at its beginning.
func TestRandomForks(t *testing.T) {
	tier.Need(t, tier.CI)
	draw, compared := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN, 0
	for round := 0; round < runLength(400) || compared == 0 && round < 100; round++ {
		level := []uint32{4, state.FeatureLevel}[round%2]
		m, single := newCopierAt(t, level, someNodes), newCopierAt(t, level, someNodes)
		g := newGenerator(m.machine, draw)
		m.unchecked = false
		m.storeLongObjects(g, single)
		wanted := map[string]map[string]string{}
		for range 80 {
			entry := make([]*record.Command, 1+draw(4))
			for i := range entry {
				if entry[i] = g.anyCommand(); g.chance(15) {
					entry[i].Body = g.anyForkCommand().Body
				} else if g.chance(40) {
					entry[i].Body = g.anyCopyPrefixCommand().Body
				}
			}
			for i, got := range m.apply(entry...) {
				g.learnResult(entry[i], got)
				if alone := single.applyOne(entry[i]); resultText(got) != resultText(alone) {
					t.Fatalf("%v, command %d: %v, and alone %v", entry, i, got, alone)
				}
				if q := entry[i].GetForkBucket(); q != nil && q.At == nil && got.Kind == 0 && resultVersion(got) == single.Version() {
					wanted[q.ToBucket] = single.describeObjects(q.Bucket)
				}
				compared += single.compareEndedForks(wanted)
			}
		}
	}
	if compared == 0 {
		t.Error("no fork became complete")
	}
}

// compareEndedForks takes the forks whose jobs have ended out of wanted, and returns how many were complete.
func (c *copier) compareEndedForks(wanted map[string]map[string]string) (complete int) {
	c.tb.Helper()
	for fork, want := range wanted {
		mark := c.rowOfBucket(fork).UnfinishedFork
		if mark == nil {
			if got := c.describeObjects(fork); !maps.Equal(got, want) {
				c.tb.Fatalf("%s has\n%v\nand not\n%v", fork, got, want)
			}
			complete++
		}
		if mark == nil || mark.Failed {
			delete(wanted, fork)
		}
	}
	return complete
}
