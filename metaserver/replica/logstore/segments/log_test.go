package segments

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/protocol"
)

// world is a log with the database that remembers its newest segment.
type world struct {
	t      testing.TB
	dir    string
	newest uint64
	log    *Log
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, dir: t.TempDir()}
	w.open()
	t.Cleanup(func() { _ = w.log.Close() })
	return w
}

func (w *world) tryOpen() (*Log, error) {
	return Open(Config{
		Dir: w.dir, Newest: w.newest, SetNewest: func(first uint64) error { w.newest = first; return nil },
		NoSync: true, segmentBytes: 4 << 10, growBytes: 1 << 10,
	})
}

func (w *world) open() {
	w.t.Helper()
	var err error
	if w.log, err = w.tryOpen(); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) store(logs []*raft.Log) {
	w.t.Helper()
	if err := w.log.StoreLogs(logs); err != nil {
		w.t.Fatal(err)
	}
}

// files returns the content of the folder.
func (w *world) files() map[string][]byte {
	w.t.Helper()
	found := map[string][]byte{}
	entries, err := os.ReadDir(w.dir)
	for _, e := range entries {
		var content []byte
		content, err = os.ReadFile(filepath.Join(w.dir, e.Name()))
		found[e.Name()] = content
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return found
}

// setFiles replaces the content of the folder, while the log is closed.
func (w *world) setFiles(files map[string][]byte) {
	w.t.Helper()
	for name := range w.files() {
		if err := os.Remove(filepath.Join(w.dir, name)); err != nil {
			w.t.Fatal(err)
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(w.dir, name), content, 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
}

// batch returns n entries from index on, with data of random lengths.
func batch(r *rand.Rand, index, term uint64, n int) (logs []*raft.Log) {
	for i := range uint64(n) {
		data := make([]byte, r.IntN(900))
		for j := range data {
			data[j] = byte(r.Uint32())
		}
		logs = append(logs, &raft.Log{Index: index + i, Term: term, Type: raft.LogCommand, Data: data})
	}
	return logs
}

// expect checks that the log has these entries, apart from older ones, and none from next on.
func (w *world) expect(want []*raft.Log, next uint64) {
	w.t.Helper()
	first, _ := w.log.FirstIndex()
	last, _ := w.log.LastIndex()
	if last != next-1 && (last != 0 || len(want) > 0) || len(want) > 0 && first > want[0].Index {
		w.t.Fatalf("entries %d to %d; %d entries should end before %d", first, last, len(want), next)
	}
	for _, e := range want {
		var got raft.Log
		if err := w.log.GetLog(e.Index, &got); err != nil || got.Term != e.Term || !bytes.Equal(got.Data, e.Data) {
			w.t.Fatalf("entry %d has term %d and %d bytes, not %d and %d: %v", e.Index, got.Term, len(got.Data), e.Term, len(e.Data), err)
		}
	}
}

// TestRandom compares the log with a slice, also after power cuts. A power cut during an
// append leaves any of its sectors on the disk, and the log has all entries before it.
func TestRandom(t *testing.T) {
	t.Parallel()
	r := chance.New(t)
	for range 30 {
		w := newWorld(t)
		var want []*raft.Log
		next, term := uint64(1), uint64(1)
		for range 60 {
			switch n := r.IntN(10); {
			case n < 5:
				b := batch(r, next, term, 1+r.IntN(5))
				w.store(b)
				want, next = append(want, b...), next+uint64(len(b))
			case n == 5 && len(want) > 0: // compaction
				high := want[r.IntN(len(want))].Index
				first, _ := w.log.FirstIndex()
				w.delete(first, high)
				if want = want[high-want[0].Index+1:]; len(want) == 0 {
					next += uint64(r.IntN(50)) // a snapshot may cover entries that were never here
				}
			case n == 6 && len(want) > 0: // a conflict with a new leader
				low := want[r.IntN(len(want))].Index
				w.delete(low, next-1)
				want, next, term = want[:low-want[0].Index], low, term+1
			case n == 7:
				if err := w.log.Close(); err != nil {
					t.Fatal(err)
				}
				w.open()
			case n == 8:
				b := batch(r, next, term, 1+r.IntN(5))
				before := w.files()
				w.store(b)
				w.cutPower(r, before)
				if last, _ := w.log.LastIndex(); last >= next {
					b = b[:last+1-next]
					want, next = append(want, b...), last+1
				}
			}
			w.expect(want, next)
		}
	}
}

func (w *world) delete(low, high uint64) {
	w.t.Helper()
	if err := w.log.DeleteRange(low, high); err != nil {
		w.t.Fatal(err)
	}
}

// cutPower leaves some of the sectors that were written since the files were as before.
func (w *world) cutPower(r *rand.Rand, before map[string][]byte) {
	w.t.Helper()
	if err := w.log.Close(); err != nil {
		w.t.Fatal(err)
	}
	files := w.files()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		content := files[name]
		old, existed := before[name]
		if !existed { // made durable before the append
			old = content[:headerSize]
		}
		old = append(old, make([]byte, max(0, len(content)-len(old)))...)
		for at := 0; at < len(content); at += 512 {
			if end := min(at+512, len(content)); r.IntN(2) == 0 {
				copy(content[at:end], old[at:end])
			}
		}
	}
	w.setFiles(files)
	w.open()
}

// Entries are read while they are deleted.
func TestReadsDuringCompaction(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	const last = 1000
	w.store(batch(rand.New(rand.NewPCG(1, 1)), 1, 1, 10))
	for i := uint64(11); i <= last; i += 10 {
		w.store(batch(rand.New(rand.NewPCG(1, i)), i, 1, 10))
	}
	read := make(chan error)
	go func() {
		var err error
		for i := uint64(1); i < last && (err == nil || errors.Is(err, raft.ErrLogNotFound)); {
			if err = w.log.GetLog(i, &raft.Log{}); err != nil {
				i++
			}
		}
		read <- err
	}()
	for i := uint64(1); i < last; i++ {
		w.delete(i, i)
	}
	if err := <-read; !errors.Is(err, raft.ErrLogNotFound) {
		t.Fatal(err)
	}
}

// The entries of the last append may be only in memory, if the process ended before the sync or
// if the sync failed. So the next start writes them again.
func TestLastAppendIsWrittenAgain(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.store(batch(rand.New(rand.NewPCG(1, 1)), 1, 1, 3))
	path, old := w.log.newest().path, time.Unix(1, 0)
	err := errors.Join(w.log.Close(), os.Chtimes(path, old, old))
	w.open()
	info, err2 := os.Stat(path)
	if err = errors.Join(err, err2); err != nil || info.ModTime().Equal(old) {
		t.Fatalf("the file is from %v: %v", info.ModTime(), err)
	}
}

// A changed bit in an entry that was durable is never taken for the end of the log.
func TestChangedEntriesAreNoticed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := rand.New(rand.NewPCG(1, 1))
	for i := range uint64(20) {
		w.store(batch(r, i+1, 1, 1))
	}
	last := w.log.newest()
	end := last.places[len(last.places)-1] // only later entries prove that one was durable
	if err := w.log.Close(); err != nil {
		t.Fatal(err)
	}
	whole := w.files()
	if len(whole) < 2 {
		t.Fatalf("%d segments", len(whole))
	}
	for name, content := range whole {
		used := int64(len(bytes.TrimRight(content, "\x00")))
		if name == filepath.Base(last.path) {
			used = end
		}
		for range 50 {
			at, bit := r.Int64N(used), byte(1)<<r.IntN(8)
			content[at] ^= bit
			w.setFiles(whole)
			content[at] ^= bit
			log, err := w.tryOpen()
			if err == nil { // the bit was between two entries
				w.log = log
				if last, _ := log.LastIndex(); last != 20 {
					t.Fatalf("%s: bit %d of byte %d ends the log at entry %d", name, bit, at, last)
				}
				err = log.Close()
			} else if protocol.KindOf(err) == protocol.Corrupt {
				err = nil
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestLostFilesAreNoticed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := rand.New(rand.NewPCG(1, 1))
	for i := range uint64(40) {
		w.store(batch(r, i+1, 1, 1))
	}
	if err := w.log.Close(); err != nil {
		t.Fatal(err)
	}
	whole := w.files()
	names := slices.Sorted(maps.Keys(whole))
	if len(names) < 3 {
		t.Fatalf("%d segments", len(names))
	}
	for _, name := range names[1:] { // without the first one, the log begins later
		rest := maps.Clone(whole)
		delete(rest, name)
		w.setFiles(rest)
		if _, err := w.tryOpen(); protocol.KindOf(err) != protocol.Corrupt {
			t.Fatalf("without %s: %v", name, err)
		}
	}
}

// A deletion that a crash has interrupted is finished by the next start.
func TestInterruptedDeletionIsFinished(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := rand.New(rand.NewPCG(1, 1))
	want := batch(r, 1, 1, 40)
	for _, e := range want {
		w.store([]*raft.Log{e})
	}
	for _, keep := range []int{2, 1, 0} {
		next := uint64(1)
		if w.newest = 0; keep > 0 {
			w.newest, next = w.log.segments[keep-1].first, w.log.segments[keep].first
		}
		if err := w.log.Close(); err != nil {
			t.Fatal(err)
		}
		w.open()
		w.expect(want[:next-1], next)
		if n := len(w.files()); n != keep {
			t.Fatalf("%d files, not %d", n, keep)
		}
	}
}

// An append that fails may be repeated, and leaves nothing behind.
func TestFailedAppendIsRepeated(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	r := rand.New(rand.NewPCG(1, 1))
	want := batch(r, 1, 1, 1)
	broken := errors.New("broken")
	set := w.log.cfg.SetNewest
	w.log.cfg.SetNewest = func(uint64) error { return broken }
	if err := w.log.StoreLogs(want); !errors.Is(err, broken) {
		t.Fatal(err)
	}
	w.expect(nil, 1)
	w.log.cfg.SetNewest = set
	w.store(want)
	w.expect(want, 2)
}

// TestBytes holds the format: a change of these bytes needs a new format number.
func TestBytes(t *testing.T) {
	t.Parallel()
	b := encodeHeader(0x01020304, 7)
	for i := range uint64(2) {
		b = appendEntry(b, 0x01020304, 6, &raft.Log{
			Index: 7 + i, Term: 3, Type: raft.LogCommand, Data: []byte("data"), Extensions: bytes.Repeat([]byte{'x'}, int(i)),
			AppendedAt: time.Unix(0, int64(i)*5),
		})
	}
	want, err := os.ReadFile("testdata/segment.txt")
	if err != nil {
		t.Fatal(err)
	}
	if got := hex.Dump(b); got != string(want) {
		t.Fatalf("got\n%s", got)
	}
}

func FuzzDecodeEntry(f *testing.F) {
	f.Add(appendEntry(nil, 1, 0, &raft.Log{Index: 1, Data: []byte("data")}), uint32(1))
	f.Fuzz(func(t *testing.T, b []byte, salt uint32) {
		var l raft.Log
		durable, ok := decodeEntry(b, salt, &l)
		if !ok {
			return
		}
		var again raft.Log
		if _, ok := decodeEntry(appendEntry(nil, salt, durable, &l), salt, &again); !ok || fmt.Sprint(l) != fmt.Sprint(again) {
			t.Fatalf("%v and %v", l, again)
		}
	})
}

// A crash during a compaction may keep any of its unlinks and lose the others.
func TestUnlinksSurviveInAnyOrder(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	want := batch(rand.New(rand.NewPCG(1, 1)), 1, 1, 80)
	for _, e := range want {
		w.store([]*raft.Log{e})
	}
	w.delete(1, w.log.segments[0].last()) // an earlier compaction leaves its mark
	before, first := w.files(), w.log.segments[4].first
	w.delete(1, first-1)
	if err := w.log.Close(); err != nil {
		t.Fatal(err)
	}
	after := w.files()
	if mark, found := after[markOf(first)]; !found || len(mark) > 0 {
		t.Fatalf("the mark is missing, or takes %d bytes", len(mark))
	}
	gone := slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(name string) bool { _, stays := after[name]; return stays })
	if len(gone) != 5 {
		t.Fatalf("%v are gone, want four segments and a mark", gone)
	}
	for lost := range 1 << len(gone) {
		files := maps.Clone(after)
		for i, name := range gone {
			if lost&(1<<i) != 0 {
				files[name] = before[name]
			}
		}
		w.setFiles(files)
		w.open()
		w.expect(want[first-1:], 81)
		if err := w.log.Close(); err != nil || !maps.EqualFunc(w.files(), after, bytes.Equal) {
			t.Fatalf("unlinks %05b were lost, and %v are left: %v", lost, slices.Sorted(maps.Keys(w.files())), err)
		}
	}
	w.open()
	w.delete(first, 80)
	if left := w.files(); len(left) > 0 {
		t.Errorf("an empty log has %d files", len(left))
	}
}

// A mark excuses no gap above it.
func TestLostFileAfterACompactionIsNoticed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for _, e := range batch(rand.New(rand.NewPCG(1, 1)), 1, 1, 60) {
		w.store([]*raft.Log{e})
	}
	w.delete(1, w.log.segments[0].last())
	if err := errors.Join(os.Remove(w.log.segments[1].path), w.log.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := w.tryOpen(); protocol.KindOf(err) != protocol.Corrupt {
		t.Fatal(err)
	}
}

func TestTruncationWithinAnEntryIsNoticed(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for index := range uint64(3) {
		w.store([]*raft.Log{{Index: index + 1, Term: 1, Data: bytes.Repeat([]byte{1}, 601)}})
	}
	end, whole := w.log.newest().end, w.files()[nameOf(1)]
	for size := end - 3*alignment; size < end; size++ {
		if size%alignment == 0 {
			continue // a power cut may leave that
		}
		w.setFiles(map[string][]byte{nameOf(1): whole[:size]})
		if _, err := w.tryOpen(); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("%d of %d bytes: %v", size, end, err)
		}
	}
}

func TestOldSegmentsAreReadAtTheirFirstUse(t *testing.T) {
	w := newWorld(t)
	const last = 8 * eagerSegments
	for i := range uint64(last) {
		w.store([]*raft.Log{{Index: i + 1, Term: 1, Data: make([]byte, 2<<10)}})
	}
	cfg := w.log.cfg
	cfg.AllowDamage, cfg.Newest = true, w.newest
	err := errors.Join(w.log.Close(), os.WriteFile(filepath.Join(w.dir, nameOf(1)), []byte("no header"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if w.log, err = Open(cfg); err != nil {
		t.Fatal(err)
	}
	var l raft.Log
	if err := w.log.GetLog(1, &l); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("a damaged segment: %v", err)
	}
	if err := errors.Join(w.log.DeleteRange(1, 4), w.log.GetLog(5, &l), w.log.DeleteRange(20, last)); err != nil || l.Index != 5 {
		t.Fatal(l.Index, err)
	}
	w.store([]*raft.Log{{Index: 20, Term: 2}})
	if first, last := w.log.bounds(); first != 5 || last != 20 {
		t.Errorf("the log has %d to %d", first, last)
	}
}
