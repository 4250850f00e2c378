//go:build scenarios || mutants

package repair

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// TestRepairLeavesHalfOfAThinLinkToClients: one request in five seconds is far too few to make a node busy, but it is all
// that an upload sends over such a link.
func TestRepairLeavesHalfOfAThinLinkToClients(t *testing.T) {
	for _, c := range []struct {
		name        string
		hasClients  bool
		least, most float64
	}{
		{"with clients", true, 0.35, 0.6},
		{"without clients", false, 0.85, 1.01},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := shape{nodes: 4, lost: 1, blocks: 120, blockSize: 100 << 10, percentUsed: 30, rate: 100 << 10}
			w := &world{shape: s, t: t, begun: time.Now()}
			w.result.Counts = map[string]int{}
			w.build(1)
			w.all[0].isLost.Store(true)
			if c.hasClients {
				go w.sendRequests(5 * time.Second)
			}
			w.repair()
			if w.result.Failure != "" {
				t.Fatalf("%s: %s", c.name, w.result.Failure)
			}
			for _, n := range w.all[1:] {
				share := float64(n.link.countBytes()) / float64(w.rate) / n.link.freeAt.Sub(n.link.usedAt).Seconds()
				t.Logf("%s: repair takes %.2f of the link of node %d", c.name, share, n.id)
				if share < c.least || share > c.most {
					t.Errorf("%s: want a share from %.2f to %.2f", c.name, c.least, c.most)
				}
			}
		})
	}
}

// TestRepairDoesNotTakeASlowDiskForAThinLink: the sources are on a LAN, and each read waits for their disks.
func TestRepairDoesNotTakeASlowDiskForAThinLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := shape{nodes: 4, lost: 1, blocks: 40, blockSize: 100 << 10, percentUsed: 30, rate: 100 << 20}
		w := &world{shape: s, t: t, begun: time.Now(), readTime: 300 * time.Millisecond}
		w.result.Counts = map[string]int{}
		w.build(1)
		w.all[0].isLost.Store(true)
		go w.sendRequests(5 * time.Second)
		w.repair()
		if w.result.Failure != "" {
			t.Fatal(w.result.Failure)
		}
		for _, n := range w.all[1:] {
			if waited := n.config.Users.Waited(); waited > 0 {
				t.Errorf("the repair of node %d has paused for %v", n.id, waited)
			}
		}
	})
}

// sendRequests plays a client of every node, until the test ends.
func (w *world) sendRequests(every time.Duration) {
	for sleep.For(w.t.Context(), every) {
		for _, n := range w.all {
			n.config.Users.NoteRequest()
		}
	}
}
