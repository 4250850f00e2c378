package store_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// play is a script for a store, with the disk on which it begins.
type play struct {
	name   string
	disk   func() *crashfs.FS
	script func(*world) error
	strict bool
	wrap   func(durable.FS) durable.FS
	keys   atrest.Keys
}

// newPlays returns the first start on an empty disk, and the long script on one that
// was formatted before, with a journal and without.
func newPlays(t *testing.T) []play { return newPlaysWith(t, atrest.Keys{}) }

func newPlaysWith(t *testing.T, keys atrest.Keys) []play {
	formatted := func(wrap func(durable.FS) durable.FS) func() *crashfs.FS {
		w := &world{t: t, disk: crashfs.New(crashfs.Config{}), wrap: wrap, keys: keys}
		if err := runInOrder(w.open, w.close); err != nil {
			t.Fatal(err)
		}
		return w.disk.SyncedCopy
	}
	return []play{
		{"formatting", func() *crashfs.FS { return crashfs.New(crashfs.Config{}) }, (*world).runFirstStart, true, nil, keys},
		{"verbs", formatted(nil), (*world).runScript, true, nil, keys},
		{"turns of the journal", formatted(nil), (*world).turns, true, nil, keys},
		{"verbs with a journal without content", formatted(likeZFS), (*world).runScript, true, likeZFS, keys},
		{"turns of a journal without content", formatted(likeZFS), (*world).turns, true, likeZFS, keys},
		{"verbs without a journal", formatted(bare), (*world).runScript, true, bare, keys},
	}
}

// run runs the script. hook is called before each operation of the disk.
func (p play) run(t *testing.T, hook func(crashfs.Op) *crashfs.Fault) (*world, error) {
	w := &world{t: t, disk: p.disk(), strict: p.strict, wrap: p.wrap, keys: p.keys}
	w.disk.SetHook(hook)
	return w, p.script(w)
}

// recordOps returns the operations of a run without faults.
func (p play) recordOps(t *testing.T) []crashfs.Op {
	var ops []crashfs.Op
	_, err := p.run(t, func(op crashfs.Op) *crashfs.Fault {
		ops = append(ops, op)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return ops
}

// selectChanges returns the operations that change something. Of the many new directories
// in a formatting, it returns only a few.
func selectChanges(ops []crashfs.Op) []crashfs.Op {
	tops := 0
	return slices.DeleteFunc(slices.Clone(ops), func(op crashfs.Op) bool {
		if op.Verb == crashfs.VerbMkdir && len(op.Name) == len("data/ab") {
			tops++
			return tops%100 != 1
		}
		return !op.Verb.Changes()
	})
}

// sample returns one operation in seven below the full tier, and all of them otherwise.
func sample(t *testing.T, ops []crashfs.Op) (some []crashfs.Op) {
	random := chance.New(t)
	for part := range slices.Chunk(ops, tier.Sample(7, 1, 1)) {
		some = append(some, part[random.IntN(len(part))])
	}
	return some
}

func failAt(at int, err error, after bool) func(crashfs.Op) *crashfs.Fault {
	return func(op crashfs.Op) *crashfs.Fault {
		if op.Index == at {
			return &crashfs.Fault{Err: err, After: after}
		}
		return nil
	}
}

// isThorough reports whether tests try every place, as in the full tier. Otherwise some try only a part
// of them, so that all tests of the repository end soon. The race detector needs no more.
func isThorough() bool {
	return !tier.Raced && tier.Includes(tier.Full)
}

// TestCrashAnywhere cuts the power before and after every operation that changes something,
// and loses the unsynced bytes in several ways. Every acknowledgement must still be true.
func TestCrashAnywhere(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, testCrashAnywhere)
}

func testCrashAnywhere(t *testing.T, keys atrest.Keys) {
	ways := uint64(2)
	if isThorough() {
		ways = 4
	}
	for _, p := range newPlaysWith(t, keys) {
		if err := p.crashAt(t, sample(t, selectChanges(p.recordOps(t))), ways); err != nil {
			t.Fatalf("%s: %v", p.name, err)
		}
	}
}

// crashAnywhere cuts the power at each verb, in several ways, and returns what is wrong then.
func (p play) crashAnywhere(t *testing.T, ways uint64) error {
	return p.crashAt(t, selectChanges(p.recordOps(t)), ways)
}

func (p play) crashAt(t *testing.T, ops []crashfs.Op, ways uint64) error {
	for _, op := range ops {
		for luck := range ways {
			seed, after := luck, luck%2 == 0
			if luck > 1 {
				seed = luck*1000 + uint64(op.Index)
			}
			w, err := p.run(t, failAt(op.Index, crashfs.ErrCrashed, after))
			if !errors.Is(err, crashfs.ErrCrashed) {
				return fmt.Errorf("%+v: the script ends with %w", op, err)
			}
			w.disk = w.disk.Crash(seed)
			if err := w.checkAfterCrash(); err != nil {
				return fmt.Errorf("crash at %+v (after=%v, seed=%d): %w", op, after, seed, err)
			}
		}
	}
	return nil
}

// TestKillAnywhere kills the process instead. Its unsynced writes stay visible to the next
// process, until the power is cut too.
func TestKillAnywhere(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, testKillAnywhere)
}

func testKillAnywhere(t *testing.T, keys atrest.Keys) {
	for _, p := range newPlaysWith(t, keys) {
		for _, op := range sample(t, selectChanges(p.recordOps(t))) {
			w, err := p.run(t, failAt(op.Index, crashfs.ErrCrashed, op.Index%2 == 0))
			if !errors.Is(err, crashfs.ErrCrashed) {
				t.Fatalf("%s, %+v: the script ends with %v", p.name, op, err)
			}
			w.disk = w.disk.Restart()
			w.disk.SetHook(nil)
			if err := w.checkAfterCrash(); err != nil {
				t.Fatalf("%s, kill at %+v: %v", p.name, op, err)
			}
			w.disk = w.disk.Crash(0)
			if err := w.checkAfterCrash(); err != nil {
				t.Fatalf("%s, kill at %+v, then a power cut: %v", p.name, op, err)
			}
		}
	}
}

// TestCrashAfterCrash cuts the power again at every verb that changes something while the
// store recovers, and in the first ones after.
func TestCrashAfterCrash(t *testing.T) {
	tier.Need(t, tier.CI)
	onBothKindsOfDisk(t, testCrashAfterCrash)
}

func testCrashAfterCrash(t *testing.T, keys atrest.Keys) {
	step := tier.Sample(23, 1, 1)
	random := chance.New(t)
	for _, p := range newPlaysWith(t, keys)[1:] {
		ops := selectChanges(p.recordOps(t))
		for part := range 6 {
			first := ops[len(ops)*(part+1)/7]
			for again := random.IntN(step); again < 60; again += step {
				w, err := p.run(t, failAt(first.Index, crashfs.ErrCrashed, true))
				if !errors.Is(err, crashfs.ErrCrashed) {
					t.Fatal(err)
				}
				w.disk = w.disk.Crash(uint64(3 + again))
				n := 0
				w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
					if !op.Verb.Changes() {
						return nil
					}
					if n++; n == 1+again {
						return &crashfs.Fault{Err: crashfs.ErrCrashed, After: again%2 == 0}
					}
					return nil
				})
				// What this attempt acknowledges counts, where it ends does not.
				_ = w.checkAfterCrash()
				w.disk = w.disk.Crash(uint64(7 + again))
				if err := w.checkAfterCrash(); err != nil {
					t.Fatalf("%s: crash at %+v, and again at change %d: %v", p.name, first, again, err)
				}
			}
		}
	}
}

// TestScriptUsesEveryVerb checks that the scripts use every operation of the file system.
func TestScriptUsesEveryVerb(t *testing.T) {
	used := map[crashfs.Verb]bool{}
	for _, p := range newPlays(t) {
		for _, op := range p.recordOps(t) {
			used[op.Verb] = true
		}
	}
	for _, v := range []crashfs.Verb{
		crashfs.VerbCreate, crashfs.VerbOpen, crashfs.VerbMkdir, crashfs.VerbRename, crashfs.VerbRemove, crashfs.VerbReadDir,
		crashfs.VerbSyncDir, crashfs.VerbSyncAll, crashfs.VerbRead, crashfs.VerbWrite, crashfs.VerbSync, crashfs.VerbLock,
		crashfs.VerbWriteDirect,
	} {
		if !used[v] {
			t.Errorf("the script never uses %s", v)
		}
	}
}

// TestTouchRewritesAfterAFailedSync: a process ends because it could not sync a version.
// The next process reads that version from the system's memory. It must write the version
// again before it acknowledges it.
func TestTouchRewritesAfterAFailedSync(t *testing.T) {
	for seed := range uint64(8) {
		w := &world{t: t, disk: crashfs.New(crashfs.Config{Seed: seed})}
		if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }); err != nil {
			t.Fatal(err)
		}
		w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb == crashfs.VerbSync {
				return &crashfs.Fault{Err: errIO}
			}
			return nil
		})
		if err := w.touch(0, 9); protocol.KindOf(err) != protocol.Disk {
			t.Fatalf("touch with a failing sync: %v", err)
		}
		w.disk.SetHook(nil)
		w.disk = w.disk.Restart()
		if err := runInOrder(w.open, w.register, func() error { return w.touch(0, 9) }); err != nil {
			t.Fatal(err)
		}
		w.disk = w.disk.Crash(0)
		if err := w.checkAfterCrash(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// TestForeignFilesDoNotStopARecount: after a crash, the store counts its files again. Like
// a listing, it ignores everything that is not a directory of blocks.
func TestForeignFilesDoNotStopARecount(t *testing.T) {
	onBothKindsOfDisk(t, testForeignFilesDoNotStopARecount)
}

func testForeignFilesDoNotStopARecount(t *testing.T, keys atrest.Keys) {
	w := &world{t: t, keys: keys, disk: crashfs.New(crashfs.Config{})}
	if err := runInOrder(w.open, w.register, func() error { return w.put(0, 3) }); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"data/7f/notes", "data/7f/7f", "data/7f/x"} {
		if err := durable.WriteFile(w.disk, name, []byte("x")); err != nil {
			t.Fatal(err)
		}
	}
	w.disk = w.disk.Restart()
	if err := w.checkAfterCrash(); err != nil {
		t.Fatal(err)
	}
}

// TestSetAsideAfterHalfACrash: a bad file is moved to quarantine, and the power fails when
// only the new name is durable. Then the file has both names, and renaming one to the other
// does nothing. The next start must finish the move.
func TestSetAsideAfterHalfACrash(t *testing.T) {
	h := protocol.HashOf(crashBlocks[0])
	digits := h.String()
	file := "data/" + digits[:2] + "/" + digits[2:4] + "/" + digits
	w := &world{t: t, disk: crashfs.New(crashfs.Config{})}
	if err := runInOrder(w.open, w.register, func() error { return w.put(0, 9) }, w.restart); err != nil {
		t.Fatal(err)
	}
	// The first two syncs of a directory are those of quarantine/: for the version, and after the rename.
	syncs := 0
	w.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb != crashfs.VerbSyncDir {
			return nil
		}
		if syncs++; syncs <= 2 {
			return nil
		}
		return &crashfs.Fault{Err: crashfs.ErrCrashed}
	})
	if err := w.store.Quarantine(h); err == nil {
		t.Fatal("it is set aside without a durable name")
	}
	w.disk.SetHook(nil)
	w.disk = w.disk.Crash(0)
	if _, err := w.disk.Stat(file); err != nil {
		t.Fatalf("the old name is gone: %v", err)
	}
	if err := runInOrder(w.open, w.register); err != nil {
		t.Fatal(err)
	}
	defer w.store.Close()
	if _, err := w.disk.Stat(file); err == nil {
		t.Error("the file is set aside and still there")
	}
	if _, err := w.store.Stat(h); protocol.KindOf(err) != protocol.Quarantined {
		t.Errorf("stat: %v", err)
	}
}
