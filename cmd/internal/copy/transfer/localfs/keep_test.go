package localfs

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// TestWalkIsInTheOrderOfNames: Walk uses the same order as a listing of the cluster, so
// that both can be compared side by side.
func TestWalkIsInTheOrderOfNames(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a/b", "a-b", "a.b", "a0", "z/empty/", "z/e", "open/x", "b/c/d"} {
		must(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		if name[len(name)-1] == '/' {
			continue
		}
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o644))
	}
	must(t, os.Chmod(filepath.Join(dir, "open"), 0o775))
	var names []string
	for _, it := range walkAll(t, dir) {
		names = append(names, it.ObjectName())
	}
	want := []string{"a-b", "a.b", "a/b", "a0", "b/c/d", "open/", "open/x", "z/e", "z/empty/"}
	if !slices.Equal(names, want) {
		t.Fatalf("got %q, want %q", names, want)
	}
}

// TestHolesComeBack: holes of a file are holes in the copy too. All bytes are the same,
// whatever the size of the pieces that are written.
func TestHolesComeBack(t *testing.T) {
	content := make([]byte, 1<<20)
	for _, at := range []int{1, 5000, 300_000, 1<<20 - 50_000} {
		copy(content[at:], "data")
	}
	for _, piece := range []int{1000, 4096, 5000, 1 << 20} {
		dir := t.TempDir()
		target, err := OpenTarget(dir)
		must(t, err)
		must(t, target.WriteFile(Item{Path: "a", Size: int64(len(content)), Sparse: true}, func(w io.Writer) error {
			for p := range slices.Chunk(content, piece) {
				if n, err := w.Write(p); n != len(p) || err != nil {
					t.Fatalf("wrote %d of %d, %v", n, len(p), err)
				}
			}
			return nil
		}))
		must(t, target.Close())
		got, err := os.ReadFile(filepath.Join(dir, "a"))
		must(t, err)
		if !bytes.Equal(got, content) {
			t.Fatalf("pieces of %d: other bytes", piece)
		}
		info, err := os.Lstat(filepath.Join(dir, "a"))
		must(t, err)
		// A piece that is smaller than a hole never contains a whole one.
		if it := ItemOf("a", info); piece >= hole*2 && !it.Sparse {
			t.Errorf("pieces of %d: no holes", piece)
		}
	}
	sparse := Item{Path: "a", Mode: 0o644, HasMode: true, Modified: time.Unix(1, 0), Sparse: true}
	if back, err := ItemFromObject("a", 0, sparse.Metadata()); err != nil || !back.Sparse {
		t.Errorf("the metadata of a sparse file gives %+v, %v", back, err)
	}
}

// TestFarTimes: times that do not fit into 64 bits of nanoseconds are set anyway, or a
// note names the file.
func TestFarTimes(t *testing.T) {
	dir := t.TempDir()
	target, err := OpenTarget(dir)
	must(t, err)
	noted := map[string]bool{}
	target.Note = func(path, _ string) { noted[path] = true }
	for name, at := range map[string]time.Time{
		"near":    time.Date(2020, 1, 2, 3, 4, 5, 6, time.UTC),
		"2300":    time.Date(2300, 1, 2, 3, 4, 5, 6, time.UTC),
		"1950":    time.Date(1950, 1, 2, 3, 4, 5, 6, time.UTC),
		"1850":    time.Date(1850, 1, 2, 3, 4, 5, 6, time.UTC),
		"1500":    time.Date(1500, 1, 2, 3, 4, 5, 6, time.UTC),
		"9999":    time.Date(9999, 1, 2, 3, 4, 5, 6, time.UTC),
		"unknown": {},
	} {
		it, err := ItemFromObject(name, 0, Item{Modified: at, Mode: 0o600}.Metadata())
		must(t, err)
		must(t, target.WriteFile(it, func(io.Writer) error { return nil }))
		info, err := os.Lstat(filepath.Join(dir, name))
		must(t, err)
		if !at.IsZero() && !info.ModTime().Equal(at) && !noted[name] {
			t.Errorf("%s has %v, and nobody was told", name, info.ModTime())
		}
	}
	must(t, target.Close())
	if noted["near"] || noted["1950"] {
		t.Errorf("told of %v", noted)
	}
}

// TestFoldersThatForbidWriting: an earlier copy of such folders can be overwritten, and
// they forbid writing again afterwards. The superuser is never refused, so the test
// simulates the refusal.
func TestFoldersThatForbidWriting(t *testing.T) {
	dir := t.TempDir()
	for _, mode := range []fs.FileMode{0o555, 0o500} {
		local := filepath.Join("shut", "below")
		must(t, os.MkdirAll(filepath.Join(dir, local), 0o755))
		must(t, os.Chmod(filepath.Join(dir, local), mode))
		must(t, os.Chmod(filepath.Join(dir, "shut"), mode))
		target, err := OpenTarget(dir)
		must(t, err)
		tries := 0
		must(t, target.inFolder(filepath.Join(local, "file"), func() error {
			if tries++; tries == 1 {
				return &fs.PathError{Op: "open", Path: "file", Err: fs.ErrPermission}
			}
			for _, d := range []string{"shut", local} {
				info, err := os.Stat(filepath.Join(dir, d))
				must(t, err)
				if info.Mode().Perm()&ownerAll != ownerAll {
					t.Errorf("%s has mode %v while it is filled", d, info.Mode())
				}
			}
			return nil
		}))
		must(t, target.WriteFile(Item{Path: "shut/below/file"}, func(io.Writer) error { return nil }))
		must(t, target.Close())
		for _, d := range []string{"shut", local} {
			info, err := os.Stat(filepath.Join(dir, d))
			must(t, err)
			if info.Mode().Perm() != mode {
				t.Errorf("%s has mode %v afterwards, want %v", d, info.Mode().Perm(), mode)
			}
			must(t, os.Chmod(filepath.Join(dir, d), 0o755))
		}
		if tries != 2 {
			t.Errorf("%d tries", tries)
		}
	}
}

// TestNamesTakenForOne: on a file system that treats "A" and "a" as the same name,
// neither file may be lost. Here a hard link simulates one file with two names.
func TestNamesTakenForOne(t *testing.T) {
	dir := t.TempDir()
	target, err := OpenTarget(dir)
	must(t, err)
	target.RefuseSameNames()
	write := func(name, text string) error {
		return target.WriteFile(Item{Path: name}, func(w io.Writer) error {
			_, err := io.WriteString(w, text)
			return err
		})
	}
	must(t, write("plain", "x"))
	if target.taken == nil {
		target.taken = map[fileID]string{}
	}
	must(t, write("Name", "first"))
	must(t, write("Name", "again"))
	must(t, os.Link(filepath.Join(dir, "Name"), filepath.Join(dir, "name")))
	if err := write("name", "second"); err == nil {
		t.Error("the second name replaced the first")
	}
	if target.Has(Item{Path: "name", Size: 5}, protocol.HashOf([]byte("again")), true) {
		t.Error("the first file counts as the second")
	}
	must(t, target.Close())
	text, err := os.ReadFile(filepath.Join(dir, "Name"))
	must(t, err)
	entries, err := os.ReadDir(dir)
	must(t, err)
	if string(text) != "again" || len(entries) != 3 {
		t.Errorf("left are %q and %d names", text, len(entries))
	}
}
