package state_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// anyCopyPrefix returns a request to copy or move a prefix. Some are refused.
func (g *generator) anyCopyPrefix() *pb.CopyPrefixRequest {
	buckets, prefixes := []string{"random", "random", "other"}, []string{"name", "name", "name", "copy", "", "name1", "nam"}
	q := &pb.CopyPrefixRequest{Bucket: buckets[g.draw(3)], Prefix: prefixes[g.draw(7)], ToBucket: buckets[g.draw(3)], ToPrefix: prefixes[g.draw(7)], Moves: g.chance(40)}
	if q.Bucket == q.ToBucket && q.Prefix == q.ToPrefix && g.chance(80) {
		q.ToPrefix = "copy"
	}
	// Copies under ever new names would multiply the objects, and each check reads them all.
	if cluster, err := state.ClusterRow(g.m.table); err != nil || cluster.Counters.GetObjects() > 3*someNames {
		q.Prefix, q.ToPrefix = prefixes[g.draw(4)], prefixes[g.draw(4)]
	}
	return q
}

// anyCopyPrefixCommand begins, continues or cancels a copy or move of a prefix.
func (g *generator) anyCopyPrefixCommand() *record.Command {
	list, err := state.ListPrefixJobs(g.m.table, &pb.PrefixListRequest{Copies: true, Ended: g.chance(5)})
	if err != nil {
		g.m.tb.Fatal(err)
	}
	if len(list.Jobs) == 0 || len(list.Jobs) < 4 && g.chance(15) {
		q := g.anyCopyPrefix()
		q.Call = g.anyCall(30)
		return copyPrefixCommand(q)
	}
	job := state.VersionFromPB(list.Jobs[g.draw(len(list.Jobs))].Job)
	if g.chance(5) {
		return cancelJobCommand(job)
	}
	return copyStepCommand(job, g.anyStepCount())
}

func (g *generator) anyStepCount() uint32 {
	return []uint32{1, 1, 1, 2, 3, 7, protocol.MaxPrefixStep}[g.draw(7)]
}

// anyLevel returns a feature level, mostly the highest.
func anyLevel(draw func(int) int) uint32 {
	return uint32(min(1+draw(state.FeatureLevel+1), state.FeatureLevel))
}

// TestRandomCopyPrefix mixes many commands about copies and moves of prefixes with all others, and
// checks the invariants after each entry. A second machine gets each command in an entry of its
// own, and must give the same answers. Then the blocks get copies, and all jobs must end. Further
// jobs, which nothing disturbs, must do the same as copyByTwin.
func TestRandomCopyPrefix(t *testing.T) {
	tier.Need(t, tier.CI)
	draw := rand.New(rand.NewPCG(chance.Seed(t), 0)).IntN
	for range max(1, runLength(400)) {
		m, single := newCopier(t, someNodes), newCopier(t, someNodes)
		g := newGenerator(m.machine, draw)
		m.unchecked = false
		m.storeLongObjects(g, single)
		for range 60 {
			entry := make([]*record.Command, 1+draw(4))
			for i := range entry {
				if entry[i] = g.anyCommand(); g.chance(40) {
					entry[i].Body = g.anyCopyPrefixCommand().Body
				}
			}
			for i, got := range m.apply(entry...) {
				g.learnResult(entry[i], got)
				if alone := single.applyOne(entry[i]); resultText(got) != resultText(alone) {
					t.Fatalf("%v, command %d: %v, and alone %v", entry, i, got, alone)
				}
			}
		}
		m.unchecked = true
		m.giveQuorums(g)
		for _, j := range m.runningJobs() {
			if j.Copy == nil {
				m.mustApply(cancelJobCommand(state.VersionFromPB(j.Upto)))
			} else {
				m.finishJob(state.VersionFromPB(j.Upto), g.anyStepCount())
			}
		}
		for range 6 {
			m.compareWithTwin(g.anyCopyPrefix(), g.anyStepCount())
		}
		m.checkNow()
	}
}

// storeLongObjects gives both machines the same objects of several pages, whose blocks have
// one copy or two.
func (c *copier) storeLongObjects(g *generator, other *copier) {
	keepMs, nodes := uint64(30*g.draw(2)), []uint32{1, 2}[:1+g.draw(2)]
	for i := range someNames {
		pages := []*pb.Blocks{g.anyBlocks(), g.anyBlocks(), g.anyBlocks()}[:1+g.draw(3)]
		for _, m := range []*copier{c, other} {
			m.putBucket("random", 1, keepMs)
			m.commitPages(&pb.CommitRequest{Bucket: "random", Name: fmt.Sprint("name", i)}, pages, nodes...)
		}
	}
}

// giveQuorums adds enough nodes for any quorum, with a copy of each block.
func (c *copier) giveQuorums(g *generator) {
	var texts []string
	for i := range someBlocks {
		texts = append(texts, fmt.Sprint("block", i))
	}
	for i := range uint32(protocol.MaxRedundancy) {
		node := c.mustApply(registerCommand(g.identities+1+i, 1)).GetRegister().Node
		c.addCopies(blocksOf(texts...), node)
	}
}

// compareWithTwin runs a job to its end while nothing else happens.
func (c *copier) compareWithTwin(q *pb.CopyPrefixRequest, count uint32) {
	c.tb.Helper()
	want := c.readContents("random", "other")
	if r := c.applyOne(stamp(copyPrefixCommand(q))); r.Kind == 0 {
		c.finishJob(resultVersion(r), count)
		copyByTwin(want, q)
	}
	if got := c.readContents("random", "other"); !maps.Equal(got, want) {
		c.tb.Fatalf("%v with steps of %d:\n%q\nexpected\n%q", q, count, got, want)
	}
}

// copyByTwin is a job that nothing disturbs. objects has the content of each "bucket/name".
func copyByTwin(objects map[string]string, q *pb.CopyPrefixRequest) {
	for _, name := range slices.Sorted(maps.Keys(objects)) {
		if rest, is := strings.CutPrefix(name, q.Bucket+"/"+q.Prefix); is && q.ToPrefix+rest != "" {
			objects[q.ToBucket+"/"+q.ToPrefix+rest] = objects[name]
			if q.Moves {
				delete(objects, name)
			}
		}
	}
}
