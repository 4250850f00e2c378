//go:build scenarios

package exports_test

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/otherstores"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestSpeedBesideRclone logs the best of three alternating rounds. Both programs transfer 16 files at once, and end with
// durable files. The aim is rclone's throughput, and half of it fails.
func TestSpeedBesideRclone(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, load := range []struct{ count, size int }{{3000, 16 << 10}, {8, 32 << 20}} {
		t.Run(fmt.Sprintf("%d of %d KiB", load.count, load.size>>10), func(t *testing.T) {
			s, minio := newShell(t), otherstores.StartMinIO(t)
			s.addRemote("cluster", s.startGateway())
			s.addRemote("other", minio)
			var puts errgroup.Group
			puts.SetLimit(16)
			for i := range load.count {
				puts.Go(func() error { return s.put(fmt.Sprintf("%d/%d", i%30, i), load.size) })
			}
			s.check(puts.Wait())
			const export, rclone = "ashlar export --parallel 16 ", "rclone copy --transfers 16 cluster:photos "
			s.compareSpeed("a folder", "mkdir a$round; "+export+"./a$round", rclone+"r$round; sync -f .")
			s.compareSpeed("MinIO", export+minio+"/backup/a$round --from-env", rclone+"other:backup/r$round")
			s.run("diff -r a0/photos r0")
		})
	}
}

func (s *shell) compareSpeed(target, export, rclone string) {
	best := [2]time.Duration{time.Hour, time.Hour}
	for round := range 3 {
		for i, script := range []string{export, rclone} {
			s.run("sync -f .")
			start := time.Now()
			s.run(fmt.Sprintf("round=%d; %s", round, script))
			best[i] = min(best[i], time.Since(start).Round(time.Millisecond))
		}
	}
	if s.Logf("to %s: export takes %v, and rclone %v", target, best[0], best[1]); best[0] > 2*best[1] {
		s.Errorf("the export to %s has less than half of rclone's throughput", target)
	}
}
