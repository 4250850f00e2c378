package snapshots

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/table/tablefile"
	"github.com/ashlar/ashlar/protocol"
)

const tableSize = 1000

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// leader is a store with a state folder.
type leader struct {
	*fixture
	state string
}

func newLeader(t *testing.T, fill string, tables ...int) leader {
	l := leader{openStore(t, t.TempDir()), t.TempDir()}
	l.addTables(t, fill, tables...)
	return l
}

func (l leader) tablePath(number int) string {
	return filepath.Join(l.state, fmt.Sprintf("%06d.sst", number))
}

func (l leader) addTables(t *testing.T, fill string, numbers ...int) {
	for _, n := range numbers {
		must(t, os.WriteFile(l.tablePath(n), bytes.Repeat(fmt.Append(nil, fill, n), tableSize/2), 0o600))
	}
}

// snapshotState links the tables into a snapshot, as Pebble does.
func (l leader) snapshotState(t *testing.T, index uint64) string {
	dir := l.ScratchPath()
	must(t, errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "MANIFEST-000001"), fmt.Append(nil, index), 0o600)))
	entries, err := os.ReadDir(l.state)
	must(t, err)
	for _, e := range entries {
		must(t, os.Link(filepath.Join(l.state, e.Name()), filepath.Join(dir, e.Name())))
	}
	k := l.create(t, index, 2)
	must(t, errors.Join(k.AddCheckpoint(Checkpoint{Dir: dir, Index: index, Term: 2}), k.Close()))
	return k.ID()
}

// resume returns the stream of the newest snapshot, without what the receiver has kept.
func (l leader) resume(t *testing.T, member string, to *fixture) []byte {
	kept, _, err := to.ListKept()
	must(t, err)
	one, _ := l.Newest()
	_, r, err := l.Store.Open(one.ID)
	must(t, err)
	defer r.Close()
	size, err := r.(*Stream).Resume(member, kept)
	must(t, err)
	b, err := io.ReadAll(r)
	if err != nil || int64(len(b)) != size {
		t.Fatalf("%d bytes, announced as %d: %v", len(b), size, err)
	}
	return b
}

func (f *fixture) receive(t *testing.T, index uint64, stream []byte) (id string, err error) {
	k := f.create(t, index, 2)
	_, _ = k.Write(stream)
	err = k.Close()
	return k.ID(), err
}

// checkReceives sends the rest of the leader's newest snapshot, which must have so many tables.
func (f *fixture) checkReceives(t *testing.T, from leader, member string, tables int) {
	t.Helper()
	one, _ := from.Newest()
	rest := from.resume(t, member, f)
	if len(rest)/tableSize != tables {
		t.Fatalf("%d bytes are sent, want %d tables", len(rest), tables)
	}
	id, err := f.receive(t, one.Index, rest)
	must(t, err)
	if !bytes.Equal(f.readStream(t, id), from.readStream(t, one.ID)) {
		t.Fatal("the received snapshot is another one")
	}
}

func TestATransferResumesAfterARestart(t *testing.T) {
	from := newLeader(t, "a", 1, 2, 3)
	from.snapshotState(t, 10)
	stream := from.resume(t, "leader", openStore(t, t.TempDir()))
	for _, key := range []*atrest.Key{nil, atrest.NewKey()} {
		for cut := 1; cut < len(stream); cut += 211 {
			to := openStore(t, t.TempDir())
			to.cfg.Key = key
			if _, err := to.receive(t, 10, stream[:cut]); err == nil {
				t.Fatalf("%d bytes are taken", cut)
			}
			to = openStore(t, to.cfg.Dir)
			to.cfg.Key = key
			kept, _, _ := to.ListKept()
			if len(kept) < cut/tableSize-1 {
				t.Fatalf("%v are kept of %d bytes", kept, cut)
			}
			for _, id := range kept {
				b, err := os.ReadFile(filepath.Join(to.keptDir(), id))
				if err != nil || tablefile.ContentSize(key, int64(len(b))) != tableSize || bytes.Contains(b, []byte("a1a1a1")) && key != nil {
					t.Fatalf("%s is %q, %v", id, b, err)
				}
			}
			to.checkReceives(t, from, "leader", 3-len(kept))
		}
	}
}

func TestANewerSnapshotReusesTheTables(t *testing.T) {
	from, to := newLeader(t, "a", 1, 2, 3), openStore(t, t.TempDir())
	from.snapshotState(t, 10)
	to.checkReceives(t, from, "leader", 3)
	from.addTables(t, "a", 4)
	must(t, os.Remove(from.tablePath(1)))
	from.snapshotState(t, 20)
	to.checkReceives(t, from, "leader", 1)
	if kept, size, _ := to.ListKept(); len(kept) != 3 || size != 3*tableSize {
		t.Errorf("%v are kept, with %d bytes", kept, size)
	}
	to.RemoveKept()
	to.checkReceives(t, from, "leader", 3)
}

func TestATableOfTheSameNameAndSizeIsNotReused(t *testing.T) {
	first, to := newLeader(t, "a", 1), openStore(t, t.TempDir())
	first.snapshotState(t, 10)
	to.checkReceives(t, first, "first", 1)
	info, err := os.Stat(first.tablePath(1))
	must(t, err)

	other := newLeader(t, "b", 1)
	must(t, os.Chtimes(other.tablePath(1), info.ModTime(), info.ModTime()))
	other.snapshotState(t, 20)
	to.checkReceives(t, other, "other", 1)

	rolledBack := newLeader(t, "c", 1)
	must(t, os.Chtimes(rolledBack.tablePath(1), info.ModTime(), info.ModTime().Add(1e9)))
	rolledBack.snapshotState(t, 30)
	to.checkReceives(t, rolledBack, "other", 1)
}

func TestTheStreamOfAnEarlierReleaseRemovesTheKeptTables(t *testing.T) {
	from, to := newLeader(t, "a", 1), openStore(t, t.TempDir())
	id := from.snapshotState(t, 10)
	to.checkReceives(t, from, "leader", 1)
	_, err := to.receive(t, 10, from.readStream(t, id))
	if kept, _, _ := to.ListKept(); err != nil || len(kept) > 0 {
		t.Errorf("%v are kept, %v", kept, err)
	}
}

func TestDamagedTablesAreNotKept(t *testing.T) {
	from := newLeader(t, "a", 1)
	from.snapshotState(t, 10)
	good := from.resume(t, "leader", openStore(t, t.TempDir()))
	damage := errors.New("a checksum is wrong")
	for name, spoil := range map[string]func(*fixture) []byte{
		"on the way": func(*fixture) []byte { return bytes.Replace(good, []byte("a1a1"), []byte("a1b1"), 1) },
		"on the sender's disk": func(f *fixture) []byte {
			f.cfg.CheckTables = func(string) error { return damage }
			return good
		},
		"as a whole": func(f *fixture) []byte {
			f.cfg.Check = func(string, uint64) error { return damage }
			return good
		},
	} {
		to := openStore(t, t.TempDir())
		if _, err := to.receive(t, 10, spoil(to)); err == nil {
			t.Errorf("damaged %s: taken", name)
		}
		to.checkEmpty(t, name)
	}
}

func TestASnapshotWithoutAKeptTableIsRefused(t *testing.T) {
	from, to := newLeader(t, "a", 1), openStore(t, t.TempDir())
	from.snapshotState(t, 10)
	to.checkReceives(t, from, "leader", 1)
	rest := from.resume(t, "leader", to)
	to.RemoveKept()
	if _, err := to.receive(t, 10, rest); err == nil {
		t.Error("taken")
	}
}

func TestKeptTablesStayDuringATransfer(t *testing.T) {
	from, to := newLeader(t, "a", 1), openStore(t, t.TempDir())
	from.snapshotState(t, 10)
	to.checkReceives(t, from, "leader", 1)
	k := to.create(t, 10, 2)
	_, err := k.Write(from.resume(t, "leader", to))
	to.RemoveKept()
	must(t, errors.Join(err, k.Close()))
}

func TestATruncatedSnapshotIsNotResumed(t *testing.T) {
	from := newLeader(t, "a", 1)
	_, r, err := from.Store.Open(from.snapshotState(t, 10))
	must(t, errors.Join(err, os.Truncate(from.tablePath(1), 1)))
	defer r.Close()
	if _, err := r.(*Stream).Resume("leader", nil); protocol.KindOf(err) != protocol.Corrupt {
		t.Error(err)
	}
}

func TestPinnedSize(t *testing.T) {
	l := newLeader(t, "a", 1, 2)
	l.snapshotState(t, 10)
	l.snapshotState(t, 11)
	must(t, os.Remove(l.tablePath(1)))
	for i, want := range []int64{tableSize, tableSize, 0} {
		if got := l.PinnedSize(l.state); got != want {
			t.Errorf("%d bytes after %d snapshots, want %d", got, i, want)
		}
		l.snapshotState(t, uint64(20+i))
	}
}

const listBytes = "ASHT\x00\x00\x00\x01" + "000007.sst-0123456789abcdef0123456789abcdef\n"

func TestTableListBytes(t *testing.T) {
	tables, err := readTableList(bufio.NewReader(strings.NewReader(listBytes)))
	if err != nil || len(tables) != 1 || tables["000007.sst"] != "000007.sst-0123456789abcdef0123456789abcdef" {
		t.Errorf("%v, %v", tables, err)
	}
}

func FuzzTableList(f *testing.F) {
	f.Add(listBytes)
	f.Add(strings.Replace(listBytes, "000007", "../007", 1))
	f.Fuzz(func(t *testing.T, b string) {
		tables, _ := readTableList(bufio.NewReader(strings.NewReader(b)))
		for name, id := range tables {
			if !filepath.IsLocal(id) || filepath.Base(id) != id || !tableName.MatchString(name) {
				t.Fatalf("%q is %q", name, id)
			}
		}
	})
}
