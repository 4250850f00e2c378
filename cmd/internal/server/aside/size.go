package aside

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/disk/hung"
)

const (
	// measureTimeout bounds the wait for sizes. The blocks of a large disk take hours to count.
	measureTimeout = time.Second
	// findTimeout bounds the wait for a disk. Callers have probed it just before, so it does not sleep.
	findTimeout = 2 * time.Second
)

// Size is the sum of the sizes of an item's files.
type Size struct {
	Bytes uint64
	// IsPartial means that Bytes is a lower bound, because not all files have been counted.
	IsPartial bool
}

// Meter measures each item once, in the background. Its zero value is ready, and it is safe for concurrent use.
type Meter struct {
	mu     sync.Mutex
	counts map[string]*count
	// guards has a guard for each folder.
	guards hung.Guards
}

// count is the measurement of one item.
type count struct {
	// of tells the item from a later one with the same name.
	of        fs.FileInfo
	bytes     atomic.Uint64
	hasFailed atomic.Bool
	done      chan struct{}
}

// FindAll returns what was set aside for these folders of a server, and leaves out a folder that does not respond. A size
// that is not known after a second is partial, and a later call has more of it.
func (m *Meter) FindAll(folders []string) []Item {
	found := make([][]Item, len(folders))
	var looking sync.WaitGroup
	for i, folder := range folders {
		looking.Go(func() {
			found[i], _ = hung.Call(m.guards.Of(folder), findTimeout, func() ([]Item, error) { return m.find(folder), nil })
		})
	}
	looking.Wait()
	return slices.Concat(found...)
}

func (m *Meter) find(folder string) (found []Item) {
	deadline := time.Now().Add(measureTimeout)
	for _, item := range list(folder) {
		info, err := os.Lstat(item.Path)
		if err != nil {
			continue // it was deleted just now
		}
		item.Size = m.begin(item.Path, info).await(deadline)
		found = append(found, item)
	}
	return found
}

func (m *Meter) begin(path string, info fs.FileInfo) *count {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c := m.counts[path]; c != nil && os.SameFile(c.of, info) && c.of.ModTime().Equal(info.ModTime()) {
		return c
	}
	if m.counts == nil {
		m.counts = map[string]*count{}
	}
	c := &count{of: info, done: make(chan struct{})}
	m.counts[path] = c
	go c.run(path)
	return c
}

func (c *count) run(path string) {
	defer close(c.done)
	_ = filepath.Walk(path, func(_ string, info fs.FileInfo, err error) error {
		if err != nil {
			c.hasFailed.Store(true)
		} else if info.Mode().IsRegular() {
			c.bytes.Add(uint64(info.Size()))
		}
		return nil
	})
}

func (c *count) await(deadline time.Time) Size {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-c.done:
	case <-timer.C:
	}
	// A count that is done wins, even if the deadline has passed too.
	select {
	case <-c.done:
		return Size{Bytes: c.bytes.Load(), IsPartial: c.hasFailed.Load()}
	default:
		return Size{Bytes: c.bytes.Load(), IsPartial: true}
	}
}
