package export

import (
	"cmp"
	"encoding/json"
	"sync"

	"github.com/ashlar/ashlar/cmd/internal/app/spill"
)

// scratch holds the intermediate results of a run. After a failure any row may be missing, so callers check err before
// they change the target.
type scratch struct {
	mu     sync.Mutex
	rows   *spill.Table
	failed error
}

func newScratch(parent string) *scratch { return &scratch{rows: spill.New(parent)} }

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

func (t table[V]) has(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.rows.Get([]byte(t.prefix + key))
	return found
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
