package machine

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/pb"
)

// openForMove returns a machine with two data disks and a metadata disk. The first disk has a metaserver's folder.
func openForMove(t *testing.T) (m *Machine, from, to *disk) {
	t.Helper()
	m, err := Open(Config{Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}, MetadataDirs: []string{t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	from, to = m.disks.all()[0], m.disks.all()[2]
	if err := errors.Join(
		os.MkdirAll(from.file("meta/snapshot"), 0o700), os.WriteFile(from.file("meta/1.sst"), []byte("rows"), 0o600),
		os.Link(from.file("meta/1.sst"), from.file("meta/snapshot/1.sst")), m.assignMetaNumber(from),
	); err != nil {
		t.Fatal(err)
	}
	return m, from, to
}

// expectOnlyOn fails unless the folder and the record's metaserver are on this disk alone.
func expectOnlyOn(t *testing.T, m *Machine, id string) {
	t.Helper()
	for _, d := range m.disks.all() {
		rows, _ := os.ReadFile(d.file("meta/snapshot/1.sst"))
		rests, _ := filepath.Glob(d.file("meta.*"))
		if m.findDisk(id) == nil { // what is left of the original stays when the copy is lost
			rests, _ = filepath.Glob(d.file(movingFolder))
		}
		if want := d.id == id; (string(rows) == "rows") != want || (m.entry(d).Meta.Number == 1) != want || len(rests) > 0 || m.record.Move != (move{}) {
			t.Errorf("disk %s has %q, %v and %+v; the metaserver belongs on %q", d.id, rows, rests, m.entry(d).Meta, id)
		}
	}
}

func TestACanceledMoveIsRepeated(t *testing.T) {
	m, from, to := openForMove(t)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := m.moveMetaservers(canceled); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	expectOnlyOn(t, m, from.id)
	if err := m.moveMetaservers(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectOnlyOn(t, m, to.id)
	table, _ := os.Stat(to.file("meta/1.sst"))
	if link, _ := os.Stat(to.file("meta/snapshot/1.sst")); !os.SameFile(table, link) {
		t.Error("a hard link has become a second file")
	}
}

func TestOneFolderForEachMetaserver(t *testing.T) {
	const committed, deleted = 2, 3
	for last, name := range []string{"announced", "copied", "committed", "half deleted", "deleted"} {
		for _, lost := range []string{"nothing", "source", "target"} {
			t.Run(name+", "+lost+" lost", func(t *testing.T) {
				m, from, to := openForMove(t)
				for _, step := range []func() error{
					func() error { return m.updateOn(func(r *record) { r.Move = move{from.id, to.id} }, from, to) },
					func() error { return os.CopyFS(to.file(movingFolder), os.DirFS(from.file(metaFolder))) },
					func() error { return os.Rename(to.file(movingFolder), to.file(metaFolder)) },
					func() error { return os.Rename(from.file(metaFolder), from.file("meta.discarded")) },
					func() error { return os.RemoveAll(from.file("meta.discarded")) },
				}[:last+1] {
					if err := step(); err != nil {
						t.Fatal(err)
					}
				}
				m.Close()
				cfg, want := Config{Disks: m.cfg.Disks, MetadataDirs: m.cfg.MetadataDirs}, from.id
				if last >= deleted || last == committed && lost != "target" {
					want = to.id
				}
				if gone := map[string]*disk{"source": from, "target": to}[lost]; gone != nil {
					if err := os.RemoveAll(gone.path); err != nil {
						t.Fatal(err)
					}
					if _, err := Open(cfg); err == nil || !strings.Contains(err.Error(), "was interrupted") {
						t.Fatalf("without the disk: %v", err)
					}
					cfg.Lost = []string{gone.id}
				}
				m, err := Open(cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer m.Close()
				expectOnlyOn(t, m, want)
			})
		}
	}
}

func TestAMoveWaitsForAnUnmountedDisk(t *testing.T) {
	for i := range 2 {
		m, from, to := openForMove(t)
		path := []string{from.path, to.path}[i]
		if err := errors.Join(
			m.updateOn(func(r *record) { r.Move = move{from.id, to.id} }, from, to),
			os.CopyFS(to.file(metaFolder), os.DirFS(from.file(metaFolder))), os.Rename(path, path+".away"), os.Mkdir(path, 0o700),
		); err != nil {
			t.Fatal(err)
		}
		if m.finishMove() == nil {
			t.Error("the move has ended without its disk")
		}
		if err := errors.Join(os.Remove(path), os.Rename(path+".away", path), m.finishMove()); err != nil {
			t.Fatal(err)
		}
		expectOnlyOn(t, m, to.id)
	}
}

func TestAMoveKeepsTheOriginalOfAPartialCopy(t *testing.T) {
	for _, dirs := range [][]string{{"meta/@eaDir"}, {"meta/snapshot", movingFolder}} {
		m, from, to := openForMove(t)
		err := m.updateOn(func(r *record) { r.Move = move{from.id, to.id} }, from, to)
		for _, dir := range dirs {
			err = errors.Join(err, os.MkdirAll(to.file(dir), 0o700))
		}
		if err := errors.Join(err, m.finishMove()); err != nil {
			t.Fatal(err)
		}
		expectOnlyOn(t, m, from.id)
	}
}

func TestTheOriginalOfAMoveMustNotReturn(t *testing.T) {
	m, from, _ := openForMove(t)
	const anyPort = "127.0.0.1:0"
	old := filepath.Join(t.TempDir(), metaFolder)
	s, err := metaserver.Start(t.Context(), metaserver.Config{Dir: old, Bootstrap: true, OwnAuthority: true, ClientListen: anyPort, RaftListen: anyPort, AdminListen: anyPort})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		m.update(func(r *record) { find(r.Disks, from.id).Meta.ID = s.ID() }), s.Close(t.Context()),
		m.moveMetaservers(t.Context()), os.Rename(old, from.file(metaFolder)),
	); err != nil {
		t.Fatal(err)
	}
	m.Close()
	if _, err := Open(Config{Disks: m.cfg.Disks, MetadataDirs: m.cfg.MetadataDirs}); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Fatal(err)
	}
}

func TestRetiringKeepsTheQuorum(t *testing.T) {
	voter := func(id string) *pb.MetaMember { return &pb.MetaMember{Id: id, Machine: "a", Voter: true} }
	for name, c := range map[string]struct {
		members []*pb.MetaMember
		want    string
	}{
		"replaced":          {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "x", Machine: "b"}}, "h1"},
		"no vote yet":       {[]*pb.MetaMember{{Id: "ssd", Machine: "a"}, voter("h1"), voter("h2")}, ""},
		"a voter is gone":   {[]*pb.MetaMember{voter("ssd"), voter("h1"), voter("gone")}, ""},
		"a voter is silent": {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "h2", Machine: "a", Voter: true, Silent: true}}, ""},
		"no port is free":   {[]*pb.MetaMember{voter("h1"), voter("h2"), voter("h3")}, "h1"},
		"three machines":    {[]*pb.MetaMember{voter("ssd"), voter("h1"), {Id: "x", Machine: "b"}, {Id: "y", Machine: "c"}}, ""},
	} {
		if got := chooseMisplaced(c.members, []string{"ssd"}, []string{"h1", "h2", "h3"}, true); got != c.want {
			t.Errorf("%s: %q retires, not %q", name, got, c.want)
		}
	}
}
