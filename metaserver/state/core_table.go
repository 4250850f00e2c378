package state

// Reader is read access to an ordered table. Keys are compared as bytes.
//
// Get returns the value of key. The caller must not change the value. It stays valid even
// after the Reader is closed.
//
// Scan calls fn for each row of [lower, upper) in ascending order until fn returns false.
// An upper of nil means the end of the table. The slices that fn gets are valid only during
// the call.
type Reader interface {
	Get(key []byte) (value []byte, ok bool, err error)
	Scan(lower, upper []byte, fn func(key, value []byte) bool) error
}

// View is an immutable snapshot of a table. Close releases it.
type View interface {
	Reader
	Close() error
}

// Mutation sets one row, or deletes it.
type Mutation struct {
	Key, Value []byte
	Delete     bool
}

// Table stores the rows of the state machine. Only one goroutine writes. Others may take
// and read views at the same time.
//
// Write applies mutations as one atomic step. They are sorted by key, with one for each
// key. The rows need not be durable when Write returns. The table may keep the keys and
// values, but not the slice that holds the mutations.
type Table interface {
	Reader
	View() View
	Write(sorted []Mutation) error
}
