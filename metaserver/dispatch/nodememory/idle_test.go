package nodememory

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// An inventory reads every disk of a node, so an idle node is asked once a day.
func TestIdleNodeIsWalkedRarely(t *testing.T) {
	seen := Sight{Reachable: true, Acks: 7}
	m := New(Timing{WalkRest: time.Minute}, func(protocol.NodeID) Sight { return seen })
	m.link(1).met = true
	row, now, eventful := &record.Node{Incarnation: 1}, start, false
	expect := func(what string, during time.Duration, want int) {
		t.Helper()
		walks := 0
		for end := now.Add(during); now.Before(end); now = now.Add(time.Minute) {
			if w := m.BeginWalk(now, 1, row, &record.Cluster{}); w != nil {
				w.around, w.eventful = true, eventful
				m.EndWalk(now, w, nil)
				walks++
			}
		}
		if walks != want {
			t.Errorf("%s: %d walks in %v, want %d", what, walks, during, want)
		}
	}
	expect("after work", time.Hour, 10)
	expect("idle", 48*time.Hour, 2)
	seen.Acks++
	expect("after more work", time.Hour, 10)
	seen.FoundBad++
	expect("after the scrub has found a bad copy", time.Hour, 10)
	row.Incarnation++
	expect("after a restart", time.Hour, 10)
	seen.Acks, eventful = seen.Acks+1, true
	expect("while files differ from the records", time.Hour, 60)
	seen.Acks, eventful = 0, false
	expect("without a count", time.Hour, 60)
}
