//go:build scenarios

package faults_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// electionTimeouts is longer than several election timeouts with the default settings.
const electionTimeouts = 4 * time.Second

// TestProcesses tests servers that are killed or frozen, under load.
func TestProcesses(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{})
	defer b.load.stopAndCheck(b.ctx)

	b.withFault(t, "kill-leader", b.awaitWrites)
	b.withFault(t, "kill-all-metaservers", nil)
	b.withFault(t, "kill-blockserver", b.checkNoFailures)
	b.withFault(t, "freeze-blockserver", b.awaitWrites)
	b.withFault(t, "kill-follower", b.checkNoFailures)
	t.Run("the leader stays", func(t *testing.T) {
		lead, term := b.leader(t), b.term(t)
		b.withFault(t, "freeze-follower", func(t *testing.T) {
			b.letTimePass(t, electionTimeouts)
			b.checkNoFailures(t)
		})
		if now, in := b.leader(t), b.term(t); now != lead || in != term {
			t.Errorf("%s led in term %d, %s does in term %d: a follower that stood still must not disturb", lead.Name, term, now.Name, in)
		}
	})
	t.Run("no stale read", func(t *testing.T) { b.checkFrozenLeader(t) })
}

// TestServersWithoutFiles tests servers that cannot open any more files, under load.
func TestServersWithoutFiles(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newBed(t, cluster.Config{})
	defer b.load.stopAndCheck(b.ctx)

	b.withFault(t, "exhaust-files-of-blockserver", func(t *testing.T) { b.checkSameProcesses(t, b.awaitWrites) })
	b.withFault(t, "exhaust-files-of-follower", b.awaitWrites)
	b.withFault(t, "exhaust-files-of-leader", b.awaitWrites)
}

// checkSameProcesses runs check and expects that no blockserver was restarted meanwhile.
func (b *bed) checkSameProcesses(t *testing.T, check func(*testing.T)) {
	t.Helper()
	pids := func() (out []int) {
		for _, m := range b.Block {
			out = append(out, m.Pid())
		}
		return out
	}
	before := pids()
	b.letTimePass(t, electionTimeouts)
	check(t)
	if after := pids(); !slices.Equal(before, after) {
		t.Errorf("processes %v have become %v", before, after)
	}
}

// checkNoFailures waits for some writes and expects that no operation fails.
func (b *bed) checkNoFailures(t *testing.T) {
	t.Helper()
	before := b.load.failures.Load()
	b.awaitWrites(t)
	if n := b.load.failures.Load() - before; n > 0 {
		t.Errorf("%d operations failed, and none had to", n)
	}
}

// checkFrozenLeader freezes the leader while it has linearizable reads to answer. Then the
// new leader acknowledges a newer value, and the old leader continues. None of the reads
// may return the older value.
func (b *bed) checkFrozenLeader(t *testing.T) {
	const reads = 8
	put := func(value string) {
		if _, err := b.load.sdk.Put(b.ctx, "one", "object", bytes.NewReader([]byte(value))); err != nil {
			t.Fatal(err)
		}
	}
	put("old")
	old := b.leader(t)
	type answer struct {
		is  *pb.LookupAnswer
		err error
	}
	answers := make(chan answer, reads)
	b.withFault(t, "freeze-leader", func(t *testing.T) {
		for range reads {
			go func() {
				a, err := b.lookupWithin(old, time.Minute, "one", "object")
				answers <- answer{a, err}
			}()
		}
		put("new")
	})
	for range reads {
		if a := <-answers; a.err == nil && string(a.is.GetInline()) != "new" {
			t.Errorf("a linearizable read of a deposed leader answered %q", a.is.GetInline())
		} else {
			t.Logf("the read that waited: %q, error %v", a.is.GetInline(), a.err)
		}
	}
}
