package crashfs

import "math/rand/v2"

// Verb is the kind of an operation.
type Verb string

// The operations that a fault injection hook sees. For VerbRename, Op.Name is the new name of the file.
const (
	VerbCreate  Verb = "create"
	VerbOpen    Verb = "open"
	VerbMkdir   Verb = "mkdir"
	VerbRename  Verb = "rename"
	VerbRemove  Verb = "remove"
	VerbReadDir Verb = "readdir"
	VerbStat    Verb = "stat"
	VerbSyncDir Verb = "syncdir"
	VerbSyncAll Verb = "syncall"
	VerbSpace   Verb = "space"
	VerbLock    Verb = "lock"
	VerbRead    Verb = "read"
	VerbWrite   Verb = "write"
	VerbSync    Verb = "sync"
	// VerbWriteDirect is a write that bypasses the page cache.
	VerbWriteDirect Verb = "writedirect"
)

// Syncs reports whether the operation makes something durable.
func (v Verb) Syncs() bool { return v == VerbSync || v == VerbSyncDir || v == VerbSyncAll }

// Changes reports whether the operation changes what is on the disk, now or after a crash.
func (v Verb) Changes() bool {
	switch v {
	case VerbCreate, VerbMkdir, VerbRename, VerbRemove, VerbWrite, VerbWriteDirect:
		return true
	}
	return v.Syncs()
}

// Op is an operation that is about to run.
type Op struct {
	// Index is the number of operations on this disk before this one.
	Index int
	Verb  Verb
	Name  string
}

// Fault makes an operation fail with Err.
type Fault struct {
	Err error
	// After lets the operation take effect before it fails. Otherwise the operation has no effect, except that a write
	// that fails for lack of space, or because of a crash, writes its first half. A failed direct write always writes
	// some of its sectors, and a failed sync always makes a random part of the pending data durable.
	After bool
}

// SetHook replaces the hook; nil removes it.
func (f *FS) SetHook(hook func(Op) *Fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hook = hook
}

// Hook returns the current fault injection hook, so that a test can install it on the FS that Crash returns.
func (f *FS) Hook() func(Op) *Fault {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.hook
}

// CountOps returns the number of operations so far.
func (f *FS) CountOps() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ops
}

// beginOp locks the disk and asks the hook for a fault. If *err is set, the operation must
// not take effect. The function that it returns unlocks the disk, and sets the error of a
// fault that comes after the effect.
func (f *FS) beginOp(verb Verb, name string, err *error) func() {
	f.mu.Lock()
	if f.dead {
		*err = ErrCrashed
		return f.mu.Unlock
	}
	op := Op{Index: f.ops, Verb: verb, Name: name}
	f.ops++
	if f.hook == nil {
		return f.mu.Unlock
	}
	fault := f.hook(op)
	if fault == nil {
		return f.mu.Unlock
	}
	if fault.Err == ErrCrashed {
		f.dead = true
	}
	failure := pathError(verb, name, fault.Err)
	if !fault.After || (verb.Syncs() && !f.dead) {
		*err = failure
		return f.mu.Unlock
	}
	return func() {
		defer f.mu.Unlock()
		*err = failure
	}
}

// newLuck returns the random source for the current operation.
func (f *FS) newLuck() *rand.Rand { return rand.New(rand.NewPCG(f.seed, uint64(f.ops))) }
