package nodememory

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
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

// The leader compares about as many files a day with a large node as with a small one, even if strays keep appearing.
func TestLargeNodeIsWalkedRarely(t *testing.T) {
	const mostFilesADay = 20_000_000
	for _, files := range []uint64{5000, 50_000, 500_000, 5_000_000, 20_000_000} {
		seen := Sight{Reachable: true}
		m := New(Timing{WalkRest: time.Minute}, func(protocol.NodeID) Sight { return seen })
		m.link(1).met = true
		row, cluster := &record.Node{Incarnation: 1, Copies: files}, &record.Cluster{Watermark: &pb.Version{Generation: 1, Counter: 9}}
		var compared uint64
		for now := start; now.Before(start.Add(24 * time.Hour)); now = now.Add(time.Minute) {
			seen.Acks++
			if w := m.BeginWalk(now, 1, row, cluster); w != nil {
				w.around, w.eventful, w.stray = true, true, protocol.Version{Generation: 1, Counter: 1}
				m.EndWalk(now, w, nil)
				compared += files
			}
		}
		if compared == 0 || compared > mostFilesADay {
			t.Errorf("of a node with %d files, %d are compared in a day", files, compared)
		}
	}
}
