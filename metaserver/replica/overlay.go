package replica

import (
	"bytes"

	"github.com/google/btree"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxOverlay bounds the keys and values of an overlay, in bytes. A table lacks at most what its disk had not yet written.
	maxOverlay    = 128 << 20
	overlayDegree = 32
)

// overlay is a table that keeps its changes in memory, over a view that it never writes. Many goroutines may read it
// after the last Write.
type overlay struct {
	base    state.View
	changes *btree.BTreeG[state.Mutation]
	size    int
}

func newOverlay(base state.View) *overlay {
	return &overlay{base: base, changes: btree.NewG(overlayDegree, func(a, b state.Mutation) bool { return bytes.Compare(a.Key, b.Key) < 0 })}
}

func (o *overlay) Write(sorted []state.Mutation) error {
	for _, m := range sorted {
		old, _ := o.changes.ReplaceOrInsert(m)
		o.size += len(m.Key) + len(m.Value) - len(old.Key) - len(old.Value)
	}
	if o.size > maxOverlay {
		return protocol.Errorf(protocol.LimitExceeded, "the metadata table lacks more than %d bytes of changes; copy the folder to a writable disk", maxOverlay)
	}
	return nil
}

func (o *overlay) Get(key []byte) ([]byte, bool, error) {
	if m, ok := o.changes.Get(state.Mutation{Key: key}); ok {
		return m.Value, !m.Delete, nil
	}
	return o.base.Get(key)
}

func (o *overlay) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	next, hasNext := o.seek(lower, upper)
	more := true
	emitNext := func() {
		more = next.Delete || fn(next.Key, next.Value)
		next, hasNext = o.seek(append(bytes.Clone(next.Key), 0), upper)
	}
	err := o.base.Scan(lower, upper, func(key, value []byte) bool {
		for more && hasNext && bytes.Compare(next.Key, key) < 0 {
			emitNext()
		}
		switch {
		case !more:
		case hasNext && bytes.Equal(next.Key, key):
			emitNext()
		default:
			more = fn(key, value)
		}
		return more
	})
	for err == nil && more && hasNext {
		emitNext()
	}
	return err
}

// seek returns the first change in [lower, upper).
func (o *overlay) seek(lower, upper []byte) (first state.Mutation, found bool) {
	o.changes.AscendGreaterOrEqual(state.Mutation{Key: lower}, func(m state.Mutation) bool {
		first, found = m, len(upper) == 0 || bytes.Compare(m.Key, upper) < 0
		return false
	})
	return first, found
}

// layOver returns another view with the same changes. It does not use the overlay's own view.
func (o *overlay) layOver(base state.View) state.View {
	if o.changes.Len() == 0 {
		return base
	}
	return &overlay{base: base, changes: o.changes}
}

// View is valid until the overlay is closed.
func (o *overlay) View() state.View {
	return &overlay{base: borrowed{o.base}, changes: o.changes.Clone()}
}

func (o *overlay) Close() error { return o.base.Close() }

// borrowed is a view that somebody else closes.
type borrowed struct{ state.Reader }

func (borrowed) Close() error { return nil }
