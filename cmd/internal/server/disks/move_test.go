package disks

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/metaserver"
)

// openForMove returns a machine with two data disks and a metadata disk. The first disk has a metaserver's folder.
func openForMove(t *testing.T) (s *Set, from, to *Disk) {
	t.Helper()
	s, err := openSet(Config{Disks: []store.Dir{{Path: t.TempDir()}, {Path: t.TempDir()}}, MetadataDirs: []string{t.TempDir()}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	from, to = s.All()[0], s.All()[2]
	if err := errors.Join(
		os.MkdirAll(from.File("meta/snapshot"), 0o700), os.WriteFile(from.File("meta/1.sst"), []byte("rows"), 0o600),
		os.Link(from.File("meta/1.sst"), from.File("meta/snapshot/1.sst")), s.AssignMetaNumber(from),
	); err != nil {
		t.Fatal(err)
	}
	return s, from, to
}

// expectOnlyOn fails unless the folder and the record's metaserver are on this disk alone.
func expectOnlyOn(t *testing.T, s *Set, id string) {
	t.Helper()
	for _, d := range s.All() {
		rows, _ := os.ReadFile(d.File("meta/snapshot/1.sst"))
		rests, _ := filepath.Glob(d.File("meta.*"))
		if s.Find(id) == nil { // what is left of the original stays when the copy is lost
			rests, _ = filepath.Glob(d.File(movingFolder))
		}
		if want := d.ID == id; (string(rows) == "rows") != want || (s.Entry(d).Meta.Number == 1) != want || len(rests) > 0 || s.Record().Move != (Move{}) {
			t.Errorf("disk %s has %q, %v and %+v; the metaserver belongs on %q", d.ID, rows, rests, s.Entry(d).Meta, id)
		}
	}
}

func TestACanceledMoveIsRepeated(t *testing.T) {
	s, from, to := openForMove(t)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.MoveMetaserver(canceled, from, to); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	expectOnlyOn(t, s, from.ID)
	if err := s.MoveMetaserver(t.Context(), from, to); err != nil {
		t.Fatal(err)
	}
	expectOnlyOn(t, s, to.ID)
	table, _ := os.Stat(to.File("meta/1.sst"))
	if link, _ := os.Stat(to.File("meta/snapshot/1.sst")); !os.SameFile(table, link) {
		t.Error("a hard link has become a second file")
	}
}

func TestOneFolderForEachMetaserver(t *testing.T) {
	const committed, deleted = 2, 3
	for last, name := range []string{"announced", "copied", "committed", "half deleted", "deleted"} {
		for _, lost := range []string{"nothing", "source", "target"} {
			t.Run(name+", "+lost+" lost", func(t *testing.T) {
				s, from, to := openForMove(t)
				for _, step := range []func() error{
					func() error {
						return s.updateOn(func(r *Record) { r.Move = Move{from.ID, to.ID} }, from, to)
					},
					func() error { return os.CopyFS(to.File(movingFolder), os.DirFS(from.File(MetaFolder))) },
					func() error { return os.Rename(to.File(movingFolder), to.File(MetaFolder)) },
					func() error { return os.Rename(from.File(MetaFolder), from.File("meta.discarded")) },
					func() error { return os.RemoveAll(from.File("meta.discarded")) },
				}[:last+1] {
					if err := step(); err != nil {
						t.Fatal(err)
					}
				}
				s.Close()
				cfg, want := Config{Disks: s.cfg.Disks, MetadataDirs: s.cfg.MetadataDirs}, from.ID
				if last >= deleted || last == committed && lost != "target" {
					want = to.ID
				}
				if gone := map[string]*Disk{"source": from, "target": to}[lost]; gone != nil {
					if err := os.RemoveAll(gone.Path); err != nil {
						t.Fatal(err)
					}
					if _, err := openSet(cfg); err == nil || !strings.Contains(err.Error(), "was interrupted") {
						t.Fatalf("without the disk: %v", err)
					}
					cfg.Lost = []string{gone.ID}
				}
				s, err := openSet(cfg)
				if err != nil {
					t.Fatal(err)
				}
				defer s.Close()
				expectOnlyOn(t, s, want)
			})
		}
	}
}

func TestAMoveWaitsForAnUnmountedDisk(t *testing.T) {
	for i := range 2 {
		s, from, to := openForMove(t)
		path := []string{from.Path, to.Path}[i]
		if err := errors.Join(
			s.updateOn(func(r *Record) { r.Move = Move{from.ID, to.ID} }, from, to),
			os.CopyFS(to.File(MetaFolder), os.DirFS(from.File(MetaFolder))), os.Rename(path, path+".away"), os.Mkdir(path, 0o700),
		); err != nil {
			t.Fatal(err)
		}
		if s.finishMove() == nil {
			t.Error("the move has ended without its disk")
		}
		if err := errors.Join(os.Remove(path), os.Rename(path+".away", path), s.finishMove()); err != nil {
			t.Fatal(err)
		}
		expectOnlyOn(t, s, to.ID)
	}
}

func TestAMoveKeepsTheOriginalOfAPartialCopy(t *testing.T) {
	for _, dirs := range [][]string{{"meta/@eaDir"}, {"meta/snapshot", movingFolder}} {
		s, from, to := openForMove(t)
		err := s.updateOn(func(r *Record) { r.Move = Move{from.ID, to.ID} }, from, to)
		for _, dir := range dirs {
			err = errors.Join(err, os.MkdirAll(to.File(dir), 0o700))
		}
		if err := errors.Join(err, s.finishMove()); err != nil {
			t.Fatal(err)
		}
		expectOnlyOn(t, s, from.ID)
	}
}

func TestTheOriginalOfAMoveMustNotReturn(t *testing.T) {
	s, from, to := openForMove(t)
	const anyPort = "127.0.0.1:0"
	old := filepath.Join(t.TempDir(), MetaFolder)
	server, err := metaserver.Start(t.Context(), metaserver.Config{Dir: old, Bootstrap: true, OwnAuthority: true, ClientListen: anyPort, RaftListen: anyPort, AdminListen: anyPort})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		s.Update(func(r *Record) { FindEntry(r.Disks, from.ID).Meta.ID = server.ID() }), server.Close(t.Context()),
		s.MoveMetaserver(t.Context(), from, to), os.Rename(old, from.File(MetaFolder)),
	); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if _, err := openSet(Config{Disks: s.cfg.Disks, MetadataDirs: s.cfg.MetadataDirs}); err == nil || !strings.Contains(err.Error(), "is a copy") {
		t.Fatal(err)
	}
}

// openSet opens the disks as a server does.
func openSet(cfg Config) (*Set, error) {
	cfg.Name, cfg.Logger = "host1", slog.New(slog.DiscardHandler)
	s := NewSet(cfg, NewSurvey(SurveyTimeout))
	folders, err := s.InspectNamed()
	if err != nil {
		return nil, err
	}
	p, err := s.Open(folders)
	if err == nil {
		err = s.Prepare(p)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, s.Rewrite(func(*Record) {})
}
