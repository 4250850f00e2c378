package backup_test

import (
	"io"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/integration/madeup"
	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
)

// TestGrowth measures backups, inventories and sweeps at two sizes. They share a test because the made-up state
// takes minutes to make at the largest size.
func TestGrowth(t *testing.T) {
	sizes := madeup.Sizes(t)
	s, dir := madeup.New(t), t.TempDir()
	meta := servers.StartMeta(t, metaserver.Config{Dir: filepath.Join(dir, "meta"), Bootstrap: true, Redundancy: 1, Quorum: 1})
	node := servers.StartBlock(t, meta, store.Dir{Path: filepath.Join(dir, "block")})
	defer servers.Close(t, node, meta)
	waitForNode(t, meta)
	var allocations, rows, entries [2]int
	for i, size := range sizes {
		if i > 0 {
			s.ReturnNode()
		}
		s.Grow(size)
		allocations[i], rows[i], entries[i] = backUpState(t, s, meta, i), s.TakeInventories(), s.LoseNode()
	}
	madeup.WantLinear(t, "the allocations of a backup for each block", sizes, allocations)
	madeup.WantLinear(t, "the rows that all inventories read for each block", sizes, rows)
	madeup.WantLinear(t, "the log entries of a sweep for each block", sizes, entries)
	// A record is read once, for its section. The rest is the rows of nodes, for each page.
	if most := 3 * sizes[1]; rows[1] > most {
		t.Errorf("the inventories of %d nodes have read %d rows, not at most %d", madeup.Nodes, rows[1], most)
	}
}

// backUpState stores a backup of s in a real cluster. It gets an index early, as that of a petabyte does. The result
// is the number of allocations, which stands for the work of all servers and does not depend on the machine's speed.
func backUpState(t *testing.T, s *madeup.State, meta *metaserver.Server, slot int) int {
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	s.Must(s.Table.Checkpoint(snapshot))
	resume := s.Pause()
	defer resume()
	clock, before := madeup.StartStopwatch(), countAllocations()
	m, err := backup.StoreWithIndex(t.Context(), meta, slot, func(w io.Writer) error {
		return bundle.Folder{Dir: snapshot}.Pack(w, bundle.Header{Cluster: meta.Cluster()})
	})
	s.Must(err)
	t.Logf("a backup has %d bytes, and its manifest %d: %v", m.Size(), len(m.Text()), clock)
	if len(m.Index) == 0 || len(m.Text()) > 4<<10 {
		t.Errorf("each node gets a manifest of %d bytes, with %d blocks of an index", len(m.Text()), len(m.Index))
	}
	return int(countAllocations() - before)
}

func countAllocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.Mallocs
}
