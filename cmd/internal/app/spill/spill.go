// Package spill is the scratch space of commands. A [Folder] holds temporary files, and is deleted even after a kill. A
// [Table] begins in memory, and moves to a Folder when it grows. Its files are encrypted under a key that exists only in memory.
package spill

import (
	"bytes"
	"errors"
	"path/filepath"
	"sync"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/table"
)

const (
	// maxMemory is how much may be written before a table moves to disk.
	maxMemory = 8 << 20
	// maxCache lets the bloom filters of millions of rows fit beside the memtables. It is used only as the table grows.
	maxCache = 48 << 20
	// rowOverhead is about what a row takes in memory beyond its key and value.
	rowOverhead = 100

	tablePattern = "ashlar-spill-"
)

// Table is an ordered key-value table that spills from memory to disk. After a failure it may lack any row, so callers
// check Err before relying on what they read. Reads may run concurrently with each other.
type Table struct {
	parent  string
	folder  *Folder
	rows    state.Table
	disk    *table.Pebble
	written int

	mu  sync.Mutex
	err error
}

// New returns an empty table whose folder will be made in parent. With an empty parent it stays in memory.
func New(parent string) *Table { return &Table{parent: parent, rows: table.NewMemory()} }

// Put sets a row. It retains key and value without copying them.
func (t *Table) Put(key, value []byte) {
	if t.Err() != nil {
		return
	}
	t.note(t.rows.Write([]state.Mutation{{Key: key, Value: value}}))
	if t.disk == nil && t.parent != "" {
		if t.written += len(key) + len(value) + rowOverhead; t.written > maxMemory {
			t.note(t.moveToDisk())
		}
	}
}

func (t *Table) moveToDisk() (err error) {
	if t.folder, err = MakeFolder(t.parent, tablePattern); err != nil {
		return err
	}
	t.disk, err = table.OpenPebble(table.PebbleConfig{
		Dir: filepath.Join(t.folder.Path, "rows"), Create: true, Key: atrest.NewKey(), CacheBytes: maxCache, MemTableBytes: maxMemory,
	})
	if err != nil {
		return err
	}
	var all []state.Mutation
	err = t.rows.Scan(nil, nil, func(key, value []byte) bool {
		all = append(all, state.Mutation{Key: bytes.Clone(key), Value: bytes.Clone(value)})
		return true
	})
	t.rows = t.disk
	return errors.Join(err, t.disk.Write(all))
}

// Get returns the value of a row, which the caller must not change.
func (t *Table) Get(key []byte) ([]byte, bool) {
	value, ok, err := t.rows.Get(key)
	t.note(err)
	return value, ok
}

// Scan calls fn for the rows whose keys begin with prefix, in their order, until it returns false. The slices are valid
// only during the call. fn may call Put, whose rows this scan does not see.
func (t *Table) Scan(prefix []byte, fn func(rest, value []byte) bool) {
	t.note(t.rows.Scan(prefix, nil, func(key, value []byte) bool {
		rest, ok := bytes.CutPrefix(key, prefix)
		return ok && fn(rest, value)
	}))
}

func (t *Table) note(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.err == nil {
		t.err = Explain(t.parent, err)
	}
}

// Err returns the first failure.
func (t *Table) Err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}

// Close deletes the files.
func (t *Table) Close() (err error) {
	if t.disk != nil {
		err = t.disk.Close()
	}
	if t.folder != nil {
		err = errors.Join(err, t.folder.Remove())
	}
	return err
}
