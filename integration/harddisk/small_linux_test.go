//go:build scenarios

package harddisk

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/wait"
)

// TestSmallBlocks counts what the scrub and a repair of blocks of 16 KiB cost. The repair fills a second disk.
func TestSmallBlocks(t *testing.T) {
	const count, size = 1000, 16 << 10
	b := startServer(t, 1, "--backup-every", "0", "--metadata-dir", filepath.Join(t.TempDir(), "metadata"))
	old, fresh := b.disks[0], New(t)
	b.Run("scrub", "pause")
	putBlocks(t, b.Machine, count, size)
	describe := func(c Counts) string {
		return fmt.Sprintf("%.2f seeks, %.2f reads, %.2f flushes and %v for each block",
			float64(c.Seeks)/count, float64(c.Reads)/count, float64(c.Flushes)/count, (c.Busy / count).Round(10*time.Microsecond))
	}

	b.restartCold()
	_ = blockFiles(old) // Folders hold a thousand blocks each on a full disk, so reading them must not count here.
	before, passes := old.Counts(), strings.Count(b.Log(), "scrub has verified every")
	b.Run("scrub", "resume")
	b.Run("scrub", "start")
	wait.Until(t, "the scrub has ended", func() bool { return strings.Count(b.Log(), "scrub has verified every") > passes })
	t.Logf("scrub: %s", describe(old.Counts().Since(before)))
	b.Run("scrub", "pause")

	b.Stop()
	old.Remount()
	_ = blockFiles(old)
	before = old.Counts()
	fresh.SetSlowness(1) // How many blocks share a sync depends on how long it takes.
	b.Start(append(b.args, fresh.Dir)...)
	var first Counts
	wait.Until(t, "the repair has begun", func() bool {
		first = fresh.Counts()
		return len(blockFiles(fresh)) > 0
	})
	wait.Until(t, "the repair has ended", func() bool { return len(blockFiles(fresh)) >= count })
	must(t, run("sync", "-f", fresh.Dir))
	read, written := old.Counts().Since(before), fresh.Counts().Since(first)
	b.Stop()
	t.Logf("repair, source: %s", describe(read))
	t.Logf("repair, target: %s", describe(written))
	if read.Reads > count*5/4 {
		t.Errorf("%d reads for %d blocks", read.Reads, count)
	}
}
