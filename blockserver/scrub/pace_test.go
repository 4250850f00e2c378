package scrub

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestPaceOfAFullDisk runs the second pass over 20 TB in simulated time. A file takes 22 ms: a seek for its inode, one
// for its content, and 1 MiB.
func TestPaceOfAFullDisk(t *testing.T) {
	tier.Need(t, tier.Full)
	const (
		files, size = 19_000_000, 1 << 20
		read, day   = 22 * time.Millisecond, 24 * time.Hour
	)
	for _, c := range []struct {
		name string
		// Users keep the node busy for so long each day. otherwise is the load for the rest of it.
		busyFor   time.Duration
		otherwise load
		lastPass  time.Duration
		// mostShare is that of the busy time, and leastAsleep the sum of all rests of an hour or more.
		mostShare   float64
		leastAsleep time.Duration
	}{
		{"idle", 0, idle, 10 * day, 0, 5 * day},
		{"busy by day", 12 * time.Hour, light, 10 * day, 0.09, 0},
		{"always busy", day, light, 10 * day, 0.45, 0},
		{"after a fast pass", 0, light, 5 * day, 0, 0},
	} {
		begun := time.Unix(1_000_000_000, 0)
		n, p := newNotes(), pacer{}
		for section := range n.Verified {
			n.Verified[section] = begun.Add(c.lastPass/sections*time.Duration(section) - DefaultWithin/4*3).Unix()
		}
		n.beginPass(begun)
		var passed, busyTime, taken, asleep, oldest time.Duration
		for section := range sections {
			p.plan(begun.Add(passed), begun.Add(passed), &n, DefaultWithin, files*(size+fileCost))
			for range files / sections {
				users := c.otherwise
				if passed%day < c.busyFor {
					users = busy
				}
				rest := p.restAfter(begun.Add(passed+read), size, read, users, false)
				if passed += read + rest; users == busy {
					busyTime, taken = busyTime+read+rest, taken+read
				}
				if rest >= time.Hour {
					asleep += rest
				}
			}
			oldest = max(oldest, begun.Add(passed).Sub(n.oldestVerified()))
			n.markVerified((section+1)*foldersPerSection, begun.Add(passed))
		}
		share := float64(taken) / float64(max(busyTime, 1))
		t.Logf("%s: the pass takes %v and %.2f of the busy time, the disk sleeps for %v, and a file waits for %v", c.name, passed, share, asleep, oldest)
		if oldest > DefaultWithin || share > c.mostShare || asleep < c.leastAsleep {
			t.Errorf("%s: want at most %.2f, a sleep of %v, and a wait of at most %v", c.name, c.mostShare, c.leastAsleep, DefaultWithin)
		}
	}
}
