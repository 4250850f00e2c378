package backup_test

import (
	"context"
	"io"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/integration/madeup"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
)

// TestGrowth stores backups of a made-up state in a real cluster. They get an index early, as those of a petabyte
// do. Allocations stand for the work of all servers, since they do not depend on the speed of the machine.
func TestGrowth(t *testing.T) {
	sizes := madeup.Sizes(t)
	s, dir := madeup.New(t), t.TempDir()
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1, Quorum: 1})
	node := servers.StartBlock(t, meta, store.Dir{Path: filepath.Join(dir, "block")})
	defer servers.Close(t, node, meta)
	waitForNode(t, meta)
	var stored, allocations, manifests [2]int
	for i, size := range sizes {
		s.Grow(size)
		snapshot, begun := filepath.Join(t.TempDir(), "snapshot"), time.Now()
		s.Must(s.Table.Checkpoint(snapshot))
		before := countAllocations()
		m, err := backup.Make(t.Context(), meta, i, backup.Options{MostListed: 60, Write: func(_ context.Context, w io.Writer) error {
			return bundle.Write(w, snapshot, bundle.Header{Cluster: meta.Cluster()})
		}})
		s.Must(err)
		stored[i], allocations[i], manifests[i] = int(m.Size()>>10), int(countAllocations()-before), len(m.Text())
		t.Logf("%d blocks: a backup of %d KiB takes %v, and its manifest has %d bytes", size, stored[i], time.Since(begun), manifests[i])
	}
	madeup.WantLinear(t, "the allocations for each KiB of a backup", stored, allocations)
	if manifests[1] > 4<<10 {
		t.Errorf("each node gets a manifest of %d bytes", manifests[1])
	}
}

func countAllocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}
