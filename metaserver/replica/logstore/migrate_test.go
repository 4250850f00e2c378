package logstore

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

const oldFirst, oldLast, oldTerm = 5, 44, 7

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func configIn(dir string, inSegments bool) Config {
	return Config{Path: filepath.Join(dir, "raft.db"), Segments: filepath.Join(dir, "log"), UseSegments: inSegments, Key: folderKey, NoSync: true}
}

func oldData(index uint64) []byte { return bytes.Repeat([]byte{byte(index)}, 256<<10) }

// writeOldLog makes a compacted log in a database, which needs two segments.
func writeOldLog(t *testing.T, dir string) {
	t.Helper()
	if !useSegments {
		t.Skip("runs with the tests of segments")
	}
	s, err := Open(configIn(dir, false))
	must(t, err)
	logs := entries(1, oldLast, oldTerm)
	for _, l := range logs {
		l.Data = oldData(l.Index)
	}
	must(t, errors.Join(
		s.EnsureIdentity(protocol.ID{1}, "m1"), s.SetUint64([]byte(keyCurrentTerm), oldTerm), s.SetUint64([]byte(keyLastVoteTerm), oldTerm),
		s.Set([]byte(keyLastVoteCand), []byte("m2")), s.StoreLogs(logs), s.DeleteRange(1, oldFirst-1), s.Close(),
	))
}

// expectOldLog fails unless s has all that writeOldLog stored, and further entries up to last.
func expectOldLog(t *testing.T, s *Store, last uint64) {
	t.Helper()
	cluster, id, err := s.Identity()
	must(t, err)
	if bounds(s) != [2]uint64{oldFirst, last} || s.Term() < oldTerm || s.vote.term != oldTerm || string(s.vote.candidate) != "m2" ||
		cluster != (protocol.ID{1}) || id != "m1" {
		t.Fatalf("entries %v, term %d, vote %v, member %q of %v", bounds(s), s.Term(), s.vote, id, cluster)
	}
	for i := uint64(oldFirst); i <= oldLast; i++ {
		var l raft.Log
		if err := s.GetLog(i, &l); err != nil || l.Term != oldTerm || !bytes.Equal(l.Data, oldData(i)) {
			t.Fatalf("entry %d has changed: %v", i, err)
		}
	}
}

// expectRecovery opens what a crash has left: first with bbolt on the file itself, as earlier releases do, and then with
// a migration. The entry that is added in between must survive.
func expectRecovery(t *testing.T, dir string, term uint64) {
	t.Helper()
	cfg := configIn(dir, false)
	cfg.Logger = slog.New(slog.DiscardHandler)
	d, err := cfg.openLog(cfg.openMapped)
	must(t, err)
	s, err := newStore(cfg, d)
	must(t, err)
	expectOldLog(t, s, oldLast)
	must(t, errors.Join(s.StoreLogs(entries(oldLast+1, oldLast+1, oldTerm)), s.Close()))
	s, err = Open(configIn(dir, true))
	must(t, err)
	defer s.Close()
	expectOldLog(t, s, oldLast+1)
	if info, err := os.Stat(cfg.Path); err != nil || s.segments == nil || info.Size() > 1<<20 || s.Term() < term {
		t.Fatalf("segments: %t; term %d of %d; database: %v, %v", s.segments != nil, s.Term(), term, info, err)
	}
}

// crashAtEachStep migrates the log in dir, and saves two terms. At each step, it recovers from the copy that crash makes.
func crashAtEachStep(t *testing.T, dir string, crash func(*testing.T) string) {
	cfg, saved, steps := configIn(dir, true), uint64(oldTerm), map[string]bool{}
	cfg.NoSync = false
	cfg.reached = func(step string) {
		steps[step] = true
		t.Run(step, func(t *testing.T) { expectRecovery(t, crash(t), saved) })
	}
	s, err := Open(cfg)
	must(t, err)
	defer s.Close()
	for range 2 {
		must(t, errors.Join(s.SetUint64([]byte(keyCurrentTerm), saved+1), s.Err()))
		saved++
	}
	cfg.reached("the terms are saved")
	if len(steps) != 8 {
		t.Errorf("the steps were %v", steps)
	}
}

func TestMigrationSurvivesAKill(t *testing.T) {
	tier.Need(t, tier.Full)
	dir := t.TempDir()
	writeOldLog(t, dir)
	crashAtEachStep(t, dir, func(t *testing.T) string {
		left := t.TempDir()
		must(t, os.CopyFS(left, os.DirFS(dir)))
		return left
	})
}

func TestMigration(t *testing.T) {
	tier.Need(t, tier.CI)
	for _, isLarge := range []bool{false, true} {
		dir := t.TempDir()
		writeOldLog(t, dir)
		if isLarge {
			must(t, os.Truncate(filepath.Join(dir, "raft.db"), 2*maxCopied))
		}
		expectRecovery(t, dir, oldTerm)
	}
}
