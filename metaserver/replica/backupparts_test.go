package replica

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/metaserver/replica/bundle"
	"github.com/ashlar/ashlar/protocol"
)

// writeOldTable makes a database whose one table file has no id, as those of 0.6, and returns the file's path.
func writeOldTable(t *testing.T, value string) string {
	t.Helper()
	dir := t.TempDir()
	db, err := pebble.Open(dir, &pebble.Options{FormatMajorVersion: pebble.FormatValueSeparation})
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{db.Set([]byte("k"), []byte(value), nil), db.Flush(), db.Close()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	files, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
	return files[0]
}

func TestOldTableFileKeepsItsIDOnlyInItsDatabase(t *testing.T) {
	own, foreign := writeOldTable(t, "a"), writeOldTable(t, "b")
	linked := filepath.Join(t.TempDir(), filepath.Base(own))
	if err := os.Link(own, linked); err != nil || filepath.Base(own) != filepath.Base(foreign) {
		t.Fatalf("%s and %s: %v", own, foreign, err)
	}
	identify := func(g *generation, path string) protocol.ID {
		ids, err := g.identifyFiles(t.Context(), []string{path}, nil)
		if err != nil || ids[0].IsZero() {
			t.Fatalf("%v, %v", ids, err)
		}
		return ids[0]
	}
	g := &generation{dir: filepath.Dir(own)}
	first := identify(g, linked)
	if identify(g, linked) != first {
		t.Error("the file would be read for every backup")
	}
	if identify(g, foreign) == first || identify(&generation{dir: g.dir}, linked) == first {
		t.Error("the name alone was taken for proof")
	}
}

func TestABackupThatFindsADamagedTableStopsTheMember(t *testing.T) {
	t.Parallel()
	g, _ := newCheckedGroup(t, 1, false)
	m := g.members[0]
	g.put("key", "Qx7#pLz!")
	m.stop()
	m.start() // flushes the table
	g.put("other", "value")
	check(t, m.Snapshot())
	r := m.currentReplica()
	one, _ := r.snapshots.Newest()
	parts, err := bundle.Folder{Dir: one.CheckpointDir(), Key: r.cfg.Key}.Split(bundle.Header{Level: bundle.PartsLevel})
	check(t, err)
	b := &BackupParts{Parts: parts, replica: r}
	for _, name := range parts.Tables() {
		b.paths = append(b.paths, filepath.Join(one.CheckpointDir(), name))
	}
	m.flip(t, "Qx7#pLz!", stateFolder+"/*/*.sst")
	for i := range b.paths {
		_, failed := b.WriteTable(io.Discard, i)
		err = errors.Join(err, failed)
	}
	if damage := metadamage.Of(r.checkHealthy()); err == nil || damage == nil || damage.Part != metadamage.Table {
		t.Fatalf("the backup says %v, and the member %v", err, r.checkHealthy())
	}
}

func TestAReadErrorInABackupIsNotDamage(t *testing.T) {
	err := classifyTableError("000001.sst", &os.PathError{Op: "open", Path: "000001.sst", Err: syscall.EMFILE})
	if !errors.Is(err, syscall.EMFILE) || protocol.KindOf(err) == protocol.Corrupt {
		t.Error(err)
	}
}
