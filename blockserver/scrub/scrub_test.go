package scrub_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
)

const waitTimeout = time.Minute

// bed is a node's store on a disk in memory, with its scrub.
type bed struct {
	t     *testing.T
	disk  *crashfs.FS
	store *store.Store
	scrub *scrub.Scrub
	// clock is the wall clock that the scrub sees.
	clock time.Time
	users *yield.Gate

	mu       sync.Mutex
	reported map[protocol.Hash]int
	// onReport is called once, with the first report.
	onReport func()
}

func newBed(t *testing.T) *bed {
	return &bed{t: t, disk: crashfs.New(crashfs.Config{}), clock: time.Unix(1_000_000_000, 0), reported: map[protocol.Hash]int{}}
}

func (b *bed) open() error {
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: "disk", FS: b.disk}}})
	if err != nil {
		return err
	}
	b.store = s
	if err := s.SetRegistration(storetest.Cluster, storetest.Node, 1, []uint32{0}); err != nil {
		return err
	}
	b.scrub = scrub.New(scrub.Config{Store: s, Users: b.users, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return b.clock }, Report: b.report})
	return nil
}

func (b *bed) report(_ context.Context, h protocol.Hash) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.reported[h]++
	if b.onReport != nil {
		b.onReport()
		b.onReport = nil
	}
}

func (b *bed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *bed) put(plain []byte) protocol.Hash {
	b.t.Helper()
	h := protocol.HashOf(plain)
	_, err := b.store.Put(b.t.Context(), store.PutRequest{Hash: h, Version: protocol.Version{Generation: 1, Counter: 5}, Body: plain, PlainSize: -1})
	b.must(err)
	return h
}

func blockName(h protocol.Hash) string {
	digits := h.String()
	return "data/" + digits[:2] + "/" + digits[2:4] + "/" + digits
}

// flipBit changes one bit in the file of block h.
func (b *bed) flipBit(h protocol.Hash) {
	b.t.Helper()
	f, err := b.disk.OpenUpdate(blockName(h))
	b.must(err)
	var one [1]byte
	_, err = f.ReadAt(one[:], 100)
	b.must(err)
	one[0] ^= 1
	_, err = f.WriteAt(one[:], 100)
	b.must(errors.Join(err, f.Sync(), f.Close()))
}

// runUntil runs the scrub until its status meets the condition reached.
func (b *bed) runUntil(what string, reached func(scrub.Status) bool) {
	b.t.Helper()
	ctx, cancel := context.WithCancel(b.t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); b.scrub.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	late := time.After(waitTimeout)
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !reached(b.scrub.Status()[0]) {
		select {
		case <-tick.C:
		case <-late:
			b.t.Fatalf("%s: not after %s: %+v", what, waitTimeout, b.scrub.Status())
		}
	}
}

func isPassDone(s scrub.Status) bool { return s.Permille == 1000 }

// TestPass: a pass finds all bad files and reports them. The status shows when the disk was
// verified, and the next pass begins when it is due.
func TestPass(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newBed(t)
	b.must(b.open())
	var hashes []protocol.Hash
	for i := range uint64(5) {
		hashes = append(hashes, b.put(storetest.Random(i, 300)))
	}
	for _, h := range hashes[:3] {
		b.flipBit(h)
	}
	if s := b.scrub.Status()[0]; !s.Oldest.IsZero() || s.Permille != 0 || s.Within != scrub.DefaultWithin {
		t.Fatalf("before the first pass: %+v", s)
	}
	b.must(b.scrub.Start())
	b.runUntil("first pass", isPassDone)
	s := b.scrub.Status()[0]
	if s.Files != 5 || s.Bad != 3 || s.Waiting != 3 || !s.Oldest.Equal(b.clock) {
		t.Fatalf("after the first pass: %+v", s)
	}
	if len(b.reported) != 3 || b.reported[hashes[0]] != 1 || b.reported[hashes[2]] != 1 {
		t.Fatalf("reported: %v", b.reported)
	}
	b.put(storetest.Random(0, 300))
	if s := b.scrub.Status()[0]; s.Bad != 3 || s.Waiting != 2 {
		t.Fatalf("after one copy was made again: %+v", s)
	}

	b.must(b.store.Close())
	first := b.clock
	b.clock = first.Add(scrub.DefaultWithin / 2)
	b.must(b.open())
	b.runUntil("nothing to be due yet", isPassDone)
	b.clock = first.Add(scrub.DefaultWithin)
	b.runUntil("the next pass", func(s scrub.Status) bool { return isPassDone(s) && s.Oldest.Equal(b.clock) })
	// A clock that was set back delays nothing.
	b.clock = first.Add(-time.Hour)
	b.runUntil("a pass by the older clock", func(s scrub.Status) bool { return isPassDone(s) && s.Oldest.Equal(b.clock) })
	b.must(b.store.Close())
}

func TestHeadersAreQueued(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	defer func() { b.must(b.store.Close()) }()
	good, bad := b.put(storetest.Random(1, 300)), b.put(storetest.Random(2, 300))
	b.flipBit(bad)
	b.runUntil("the pass ends", isPassDone)
	for _, h := range []protocol.Hash{good, bad} {
		want, err := b.store.Stat(h)
		if got := b.store.TakeScrubbed(); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("got %v, want %v, %v", got, want, err)
		}
		b.put(storetest.Random(2, 300))
	}
}

// TestStartWithinASecond begins a pass in the second in which the running one began. The new pass verifies also
// what the other one has done.
func TestStartWithinASecond(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	blocks := []protocol.Hash{b.put(storetest.Random(1, 300)), b.put(storetest.Random(2, 300))}
	slices.SortFunc(blocks, protocol.Hash.Compare)
	b.flipBit(blocks[1])
	b.onReport = func() {
		b.flipBit(blocks[0])
		b.must(b.scrub.Start())
	}
	b.runUntil("a pass", isPassDone)
	if b.reported[blocks[0]] != 1 {
		t.Error("the second pass has skipped a block")
	}
	b.must(b.store.Close())
}

// TestWhatIsSetStays: an operator's settings are still valid after a restart.
func TestWhatIsSetStays(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	b.put(storetest.Random(1, 300))
	b.must(b.scrub.Pause())
	b.must(b.scrub.SetPace(48 * time.Hour))
	if err := b.scrub.SetPace(time.Second); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a pace of a second: %v", err)
	}
	b.disk = b.disk.Crash(1)
	b.must(b.open())
	if s := b.scrub.Status()[0]; !s.Paused || s.Within != 48*time.Hour || s.Permille != 0 {
		t.Fatalf("after a crash: %+v", s)
	}
	b.must(b.scrub.Resume())
	b.runUntil("a pass", isPassDone)
	b.must(b.scrub.SetPace(0))
	if s := b.scrub.Status()[0]; s.Paused || s.Within != scrub.DefaultWithin {
		t.Fatalf("as the node has it: %+v", s)
	}
	b.must(b.store.Close())
}

// TestStatusOfStuckScrub: when a file cannot be read in the first pass, the status shows why,
// and since when blocks have not been verified.
func TestStatusOfStuckScrub(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	h := b.put(storetest.Random(1, 300))
	begun := b.clock
	b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
		if op.Verb == crashfs.VerbRead && strings.HasSuffix(op.Name, h.String()) {
			return &crashfs.Fault{Err: syscall.ENOMEM}
		}
		return nil
	})
	b.clock = begun.Add(time.Hour)
	b.must(b.scrub.Start())
	b.runUntil("it is stuck", func(s scrub.Status) bool { return s.Problem != "" })
	if s := b.scrub.Status()[0]; !s.Oldest.IsZero() || !s.Unverified.Equal(begun) {
		t.Errorf("while it is stuck: %+v", s)
	}
	b.disk.SetHook(nil)
	b.runUntil("it goes on", isPassDone)
	if s := b.scrub.Status()[0]; s.Problem != "" || !s.Unverified.Equal(b.clock) {
		t.Errorf("when it went on: %+v", s)
	}
	b.must(b.store.Close())
}

// TestPauseWithFailedDisk: pause and resume work while at least one disk does.
func TestPauseWithFailedDisk(t *testing.T) {
	bad, good := crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{})
	s, err := store.Open(store.Config{Dirs: []store.Dir{{Path: "bad", FS: bad}, {Path: "good", FS: good}}})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	jobs := scrub.New(scrub.Config{Store: s, Logger: slog.New(slog.DiscardHandler)})
	dead := func(op crashfs.Op) *crashfs.Fault {
		if op.Verb.Changes() {
			return &crashfs.Fault{Err: syscall.EIO}
		}
		return nil
	}
	bad.SetHook(dead)
	if err := s.SaveScrubNotes(0, nil); err == nil || s.Disk(0).Failure == nil {
		t.Fatal("the disk works")
	}
	if err := jobs.Pause(); err != nil || !jobs.Status()[1].Paused {
		t.Errorf("with one disk that works: %v, %+v", err, jobs.Status())
	}
	good.SetHook(dead)
	if err := jobs.Resume(); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("with one that fails now: %v", err)
	}
	if err := jobs.Resume(); protocol.KindOf(err) != protocol.Disk {
		t.Errorf("without one: %v", err)
	}
}

// TestUnreadableNotes: damaged notes are ignored.
func TestUnreadableNotes(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	b.must(b.scrub.Start())
	b.runUntil("a pass", isPassDone)
	b.must(b.store.Close())
	for _, text := range []string{"", "{", `{"format":1}`, `{"format":2}`, `{"format":1,"next_folder":-1}`} {
		b.must(durable.ReplaceFile(b.disk, "data/ashlar-scrub.json", "tmp/x", []byte(text)))
		b.must(b.open())
		if s := b.scrub.Status()[0]; s.Permille != 0 || !s.Oldest.IsZero() {
			t.Errorf("%q: %+v", text, s)
		}
		b.must(b.store.Close())
	}
}

// TestCrashAnywhere cuts the power at every operation of a pass that changes something. The
// next start must find all bad files, and no others.
func TestCrashAnywhere(t *testing.T) {
	b := newBed(t)
	b.must(b.open())
	var bad []protocol.Hash
	for i := range uint64(6) {
		if h := b.put(storetest.Random(i, 300)); i%2 == 0 {
			bad = append(bad, h)
		}
	}
	for _, h := range bad {
		b.flipBit(h)
	}
	b.must(b.scrub.Start())
	b.must(b.store.Close())
	before := b.disk

	// cut runs a pass that ends at the operation with this number. It returns how many
	// operations there were.
	cut := func(at int) (verbs int) {
		b.disk = before.SyncedCopy()
		b.must(b.open())
		down := make(chan struct{})
		b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if !op.Verb.Changes() {
				return nil
			}
			if verbs++; verbs != at {
				return nil
			}
			close(down)
			return &crashfs.Fault{Err: crashfs.ErrCrashed, After: at%2 == 0}
		})
		b.runUntil("a pass, or its end", func(s scrub.Status) bool {
			select {
			case <-down:
				return true
			default:
				return isPassDone(s)
			}
		})
		return verbs
	}
	verbs := cut(0)
	if verbs < 10 {
		t.Fatalf("a pass with bad files changes the disk only %d times", verbs)
	}
	for at := 1; at <= verbs; at++ {
		cut(at)
		b.disk = b.disk.Crash(uint64(at))
		b.must(b.open())
		b.must(b.scrub.Start())
		b.runUntil("a pass after the crash", isPassDone)
		if s := b.scrub.Status()[0]; s.Waiting != uint64(len(bad)) || b.store.Disk(0).Blocks != 3 {
			t.Fatalf("cut at %d: %+v, %d blocks left", at, s, b.store.Disk(0).Blocks)
		}
		b.must(b.store.Close())
	}
}

// TestFileThatCannotBeChecked: a pass continues past such a file, and the disk does not count
// as verified until a later pass has read it.
func TestFileThatCannotBeChecked(t *testing.T) {
	for name, fault := range map[string]error{"read refused": syscall.EINVAL, "no regular file": fs.ErrInvalid} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBed(t)
				b.must(b.open())
				defer func() { b.must(b.store.Close()) }()
				var hashes []protocol.Hash
				for i := range uint64(5) {
					hashes = append(hashes, b.put(storetest.Random(i, 300)))
				}
				first := slices.MinFunc(hashes, protocol.Hash.Compare)
				b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
					if op.Verb == crashfs.VerbRead && op.Name == blockName(first) {
						return &crashfs.Fault{Err: fault}
					}
					return nil
				})
				b.runUntil("a pass", isPassDone)
				b.must(b.store.Close())
				b.must(b.open())
				if s := b.scrub.Status()[0]; s.Files != 4 || !s.Oldest.IsZero() || !strings.Contains(s.Problem, first.String()) {
					t.Errorf("after a pass without %s, and a restart: %+v", first, s)
				}
				b.disk.SetHook(nil)
				b.must(b.scrub.Start())
				b.runUntil("another pass", isPassDone)
				if s := b.scrub.Status()[0]; s.Files != 9 || s.Oldest.IsZero() || s.Problem != "" {
					t.Errorf("after a whole pass: %+v", s)
				}
			})
		})
	}
}

// TestStartedScrubYields: a scrub that an operator has started takes half of the disk's time, or a quarter on a busy node.
func TestStartedScrubYields(t *testing.T) {
	const read = 100 * time.Millisecond
	for requests, want := range map[int]time.Duration{0: 2 * read, yield.BusyRequests: 4 * read} {
		synctest.Test(t, func(t *testing.T) {
			b := newBed(t)
			b.users = yield.NewGate(1)
			b.must(b.open())
			defer func() { b.must(b.store.Close()) }()
			files := map[string]bool{}
			for i := range uint64(3) {
				files[blockName(b.put(storetest.Random(i, 300)))] = true
			}
			reads := make(chan time.Time, len(files))
			b.disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
				if op.Verb == crashfs.VerbRead && files[op.Name] {
					delete(files, op.Name)
					reads <- time.Now()
					time.Sleep(read)
				}
				return nil
			})
			for range requests {
				b.users.NoteRequest()
			}
			b.must(b.scrub.Start())
			ctx, cancel := context.WithCancel(t.Context())
			var running sync.WaitGroup
			running.Go(func() { b.scrub.Run(ctx) })
			_, second, third := <-reads, <-reads, <-reads
			if cancel(); third.Sub(second) != want {
				t.Errorf("after %d requests it reads a file every %v, want %v", requests, third.Sub(second), want)
			}
			running.Wait()
		})
	}
}
