package metaserver_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/api/admin"
)

// TestDiskMetrics: the metrics show how much space the disk has, and that it is enough.
func TestDiskMetrics(t *testing.T) {
	t.Parallel()
	g := startGroup(t, 1, nil)
	wait.Until(g.t, "the disk was measured", func() bool {
		_, metrics := curl(t, "GET", "http://"+g.leader().AdminAddr()+admin.PathMetrics, "", "")
		free := 0.0
		for line := range strings.Lines(metrics) {
			_, _ = fmt.Sscanf(line, "ashlar_meta_disk_free_bytes %g", &free)
		}
		return free > 1<<20 && containsLine(metrics, "ashlar_meta_disk_short 0")
	})
}
