package table

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
)

// heldMerges holds each compaction until released is closed, and then gives it the error.
type heldMerges struct {
	vfs.FS
	released chan struct{}
	err      error
}

func (f heldMerges) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if isMerge(c) {
		<-f.released
		if f.err != nil {
			return nil, f.err
		}
	}
	return f.FS.Create(name, c)
}

func TestWritesWaitOnlyForCompactionsThatFit(t *testing.T) {
	for name, failure := range map[string]error{"slow disk": nil, "full disk": syscall.ENOSPC} {
		t.Run(name, func(t *testing.T) {
			fs := heldMerges{vfs.NewMem(), make(chan struct{}), failure}
			p, err := openDatabase(PebbleConfig{Dir: "db", Create: true, FS: fs})
			if err != nil {
				t.Fatal(err)
			}
			var ended atomic.Bool
			go func() {
				defer ended.Store(true)
				for range 3 * maxSublevels {
					if err := p.Write([]state.Mutation{{Key: []byte("key"), Value: []byte("value")}}); err != nil {
						t.Error(err)
					}
					if depth := p.db.Metrics().Levels[0].Sublevels; failure == nil && depth >= maxSublevels {
						t.Errorf("a write has passed %d sublevels", depth)
					}
					if err := p.db.Flush(); err != nil {
						t.Error(err)
					}
				}
			}()
			wait.Until(t, "level 0 is deep", func() bool { return p.db.Metrics().Levels[0].Sublevels >= maxSublevels })
			close(fs.released)
			wait.Until(t, "all writes have ended", ended.Load)
			if err := p.Close(); err != nil {
				t.Error(err)
			}
		})
	}
}
