package aside

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func writeFiles(t *testing.T, dir string, sizes map[string]int) {
	t.Helper()
	for name, size := range sizes {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// measure returns the items of a folder once all have been counted.
func measure(m *Meter, folder string) []Item {
	m.FindAll([]string{folder})
	for _, c := range m.counts {
		<-c.done
	}
	return m.FindAll([]string{folder})
}

func TestFindNamesOnlyWhatServersSetAside(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]int{
		"_ashlar/blocks.removed-0a1b2c3d/data/00/a": 100,
		"_ashlar/blocks.removed-0a1b2c3d/data/01/b": 200,
		"_ashlar/meta.damaged-2/state/1.sst":        10,
		"_ashlar/meta.removed-00ff/state/1.sst":     20,
		"_ashlar/blocks/ashlar-tls.pem.damaged-1":   5,
		"_ashlar-old-1234/meta/state/1.sst":         30,
		"_ashlar.damaged-1/state/1.sst":             40,

		"_ashlar/blocks/data/00/a":       1,
		"_ashlar/meta/state/1.sst":       1,
		"_ashlar/notes.removed-by-me":    1,
		"_ashlar/meta.damaged-copy/file": 1,
		"other.damaged-1/file":           1,
		"photos/cat.jpg.damaged-1":       1,
	})
	item := func(name string, kind Kind, bytes uint64) Item {
		return Item{Path: filepath.Join(dir, name), Kind: kind, Size: Size{Bytes: bytes}}
	}
	want := []Item{
		item("_ashlar/blocks.removed-0a1b2c3d", Blocks, 300),
		item("_ashlar/meta.damaged-2", DamagedFiles, 10),
		item("_ashlar/meta.removed-00ff", Metadata, 20),
		item("_ashlar/blocks/ashlar-tls.pem.damaged-1", DamagedFiles, 5),
		item("_ashlar.damaged-1", DamagedFiles, 40),
		item("_ashlar-old-1234", Store, 30),
	}
	if got := measure(&Meter{}, filepath.Join(dir, "_ashlar")); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestALaterItemOfTheSameNameIsMeasuredAgain(t *testing.T) {
	var m Meter
	dir := t.TempDir()
	for i, size := range []int{10, 20} {
		writeFiles(t, dir, map[string]int{"meta.damaged-1/table": size})
		if got := measure(&m, dir); len(got) != 1 || got[0].Size != (Size{Bytes: uint64(size)}) {
			t.Fatalf("round %d: got %v", i, got)
		}
		// The old folder stays, so that the new one cannot get its inode.
		if err := os.Rename(filepath.Join(dir, "meta.damaged-1"), filepath.Join(t.TempDir(), "old")); err != nil {
			t.Fatal(err)
		}
	}
}
