package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
)

func walk(t *testing.T, fsys fs.FS) (paths []string) {
	t.Helper()
	if err := fs.WalkDir(fsys, ".", func(path string, _ fs.DirEntry, err error) error {
		paths = append(paths, path)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return paths
}

// checkMisfit requires that an object which does not fit into the tree fails a copy, and hides no other path.
func checkMisfit(t *testing.T, fsys fs.FS, name string, want []string) {
	t.Helper()
	if err := os.CopyFS(t.TempDir(), fsys); !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), "is left out") {
		t.Errorf("a copy without %q: %v", name, err)
	}
	var got []string
	err := fs.WalkDir(fsys, ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil {
			got = append(got, path)
		}
		return nil
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("beside %q, the tree is %q, want %q: %v", name, got, want, err)
	}
	if got, err := fs.Glob(fsys, "d*/*/b*"); err != nil || !slices.Equal(got, []string{"dir/deep/blocks"}) {
		t.Errorf("beside %q, a pattern matches %q: %v", name, got, err)
	}
}

func testFS(t *testing.T, w *world) {
	fsys := w.c.FS(t.Context(), w.bucket)
	if _, err := w.c.CreateBucket(t.Context(), w.bucket, client.BucketChange{}); err != nil {
		t.Fatal(err)
	}
	if err := fstest.TestFS(fsys); err != nil {
		t.Errorf("an empty bucket: %v", err)
	}
	// In the bucket, "dir.txt" sorts before "dir/"; in a directory, behind it.
	for _, name := range []string{"dir.txt", "dir/ü ?", "file", "file.txt"} {
		w.put(w.bucket, name, []byte(name))
	}
	for _, name := range []string{"dir/", "hollow/", "empty"} {
		w.put(w.bucket, name, nil)
	}
	blocks := w.putCycle("dir/deep/blocks", 6)

	want := []string{".", "dir", "dir/deep", "dir/deep/blocks", "dir/ü ?", "dir.txt", "empty", "file", "file.txt", "hollow"}
	if got := walk(t, fsys); !slices.Equal(got, want) {
		t.Errorf("the tree is %q, want %q", got, want)
	}
	if err := fstest.TestFS(fsys, want[1:]...); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"/rooted", "dir//double", "../up", "dir/.", "./", "dir/deep/", "file/hidden"} {
		w.put(w.bucket, name, []byte(name))
		checkMisfit(t, fsys, name, want)
		if name == "file/hidden" {
			break
		}
		if err := w.c.Delete(t.Context(), w.bucket, name); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := fs.ReadFile(fsys, "file/hidden"); err != nil || string(got) != "file/hidden" {
		t.Errorf("below an object: %q, %v", got, err)
	}
	if info, err := fs.Stat(fsys, "dir/deep/blocks"); err != nil || info.Sys().(client.Object).Digest != protocol.HashOf(blocks) {
		t.Errorf("%+v, %v", info, err)
	}
	for _, name := range []string{"di", "dir/none", "nul\x00", strings.Repeat("n", protocol.MaxNameLength), strings.Repeat("n", protocol.MaxNameLength+1)} {
		_, openErr := fsys.Open(name)
		if _, err := fs.Stat(fsys, name); !os.IsNotExist(err) || !os.IsNotExist(openErr) {
			t.Errorf("%.20q: %v, and %v", name, err, openErr)
		}
	}
	if _, err := fs.ReadFile(fsys, "dir"); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("reading a directory: %v", err)
	}
	for _, bad := range []fs.FS{w.c.FS(t.Context(), ""), w.c.FS(t.Context(), w.bucket, client.IfAbsent())} {
		if _, err := bad.Open("."); !errors.Is(err, client.ErrInvalidArgument) {
			t.Errorf("bad arguments: %v", err)
		}
	}

	request, response := httptest.NewRequest(http.MethodGet, "/dir/deep/blocks", nil), httptest.NewRecorder()
	request.Header.Set("Range", "bytes=3000-4999")
	http.FileServerFS(fsys).ServeHTTP(response, request)
	if response.Code != http.StatusPartialContent || !bytes.Equal(response.Body.Bytes(), blocks[3000:5000]) {
		t.Errorf("a range over HTTP: status %d, %d bytes", response.Code, response.Body.Len())
	}
}

func testFSOfSnapshot(t *testing.T, w *world) {
	w.createWith(client.BucketChange{})
	w.put(w.bucket, "dir/a", []byte("old"))
	past := w.c.FS(t.Context(), w.bucket, client.At(w.snapshot("before").At))
	w.put(w.bucket, "dir/a", []byte("new"))
	w.put(w.bucket, "later/b", nil)
	if got := walk(t, past); !slices.Equal(got, []string{".", "dir", "dir/a"}) {
		t.Errorf("the tree is %q", got)
	}
	if got, err := fs.ReadFile(past, "dir/a"); err != nil || string(got) != "old" {
		t.Errorf("%q, %v", got, err)
	}
}

// The first page of the listing ends between an object and the directory that it hides.
func TestFSListsInPages(t *testing.T) {
	tier.Need(t, tier.Full)
	const files = protocol.MaxListPage + 10
	w := newWorld(t)
	w.putMany(files, func(i int) string { return fmt.Sprint("a-", i) })
	for _, name := range []string{"a", "a/hidden", "b/c"} {
		w.put(w.bucket, name, nil)
	}
	dir, err := w.c.FS(t.Context(), w.bucket).Open(".")
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	var names []string
	for err == nil {
		var entries []fs.DirEntry
		entries, err = dir.(fs.ReadDirFile).ReadDir(7)
		for _, e := range entries {
			names = append(names, e.Name())
		}
	}
	if !strings.Contains(err.Error(), `"a/" is left out`) || len(names) != files+2 || !slices.IsSorted(names) || len(slices.Compact(names)) != files+2 {
		t.Errorf("%d entries, want %d different ones; %v", len(names), files+2, err)
	}
}
