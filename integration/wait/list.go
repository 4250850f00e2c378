package wait

import (
	"slices"
	"sync"
	"testing"
)

// List collects what other goroutines report, for a test that waits for it. The zero List is empty.
type List[T any] struct {
	mu    sync.Mutex
	items []T
}

// Add appends items.
func (l *List[T]) Add(items ...T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.items = append(l.items, items...)
}

// Items returns the items so far. The caller must not change them.
func (l *List[T]) Items() []T {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clip(l.items)
}

// UntilLast returns all items once the last one is the wanted one.
func (l *List[T]) UntilLast(t testing.TB, what string, isWanted func(T) bool) (items []T) {
	t.Helper()
	Until(t, what, func() bool {
		items = l.Items()
		return len(items) > 0 && isWanted(items[len(items)-1])
	})
	return items
}
