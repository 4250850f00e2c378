package export

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/spill"
	"github.com/ashlar/ashlar/protocol"
)

// makeTempDir also deletes the temporary files of killed runs, so the target must be locked.
func (w *writer) makeTempDir() (err error) {
	if w.TempDir == "" {
		return nil
	}
	prefix := "ashlar-export-" + w.hashName("temp "+w.Target.Name()) + "-"
	entries, _ := os.ReadDir(w.TempDir)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), prefix) {
			_ = os.RemoveAll(filepath.Join(w.TempDir, entry.Name())) // It may belong to another user.
		}
	}
	if w.tempDir, err = os.MkdirTemp(w.TempDir, prefix); err != nil {
		return protocol.Errorf(protocol.Disk, "cannot create temporary files; name a writable folder with --temp-dir: %w", err)
	}
	return nil
}

func (w *writer) removeTempDir() { _ = os.RemoveAll(w.tempDir) } // Otherwise the next run does it.

// scratch holds the intermediate results of a run. After a failure any row may be missing, so callers check err before
// they change the target.
type scratch struct {
	mu     sync.Mutex
	rows   *spill.Table
	failed error
}

func newScratch(parent string) *scratch {
	rows := spill.New(parent)
	// Planning looks up several rows for each object, so the bloom filters must fit into the cache beside the memtables.
	rows.CacheBytes = 48 << 20
	return &scratch{rows: rows}
}

func (s *scratch) err() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.failed, s.rows.Err())
}

func (s *scratch) close() { _ = s.rows.Close() } // No result depends on the temporary files any more.

// table is a sorted map in a scratch. get and put may run concurrently with each other, and with a scan that has begun.
type table[V any] struct {
	*scratch
	prefix string
}

func (t table[V]) put(key string, v V) {
	value, err := json.Marshal(v)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failed = cmp.Or(t.failed, err)
	t.rows.Put([]byte(t.prefix+key), value)
}

func (t table[V]) get(key string) (v V, found bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	value, found := t.rows.Get([]byte(t.prefix + key))
	if found {
		t.failed = cmp.Or(t.failed, json.Unmarshal(value, &v))
	}
	return v, found
}

func (t table[V]) scan(fn func(V) error) (err error) {
	t.rows.Scan([]byte(t.prefix), func(_, value []byte) bool {
		var v V
		if err = json.Unmarshal(value, &v); err == nil {
			err = fn(v)
		}
		return err == nil
	})
	return cmp.Or(t.err(), err)
}
