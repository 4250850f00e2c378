package localfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func saveText(path, text string) error {
	return SaveFile(path, Item{}, false, func(w io.Writer) error {
		_, err := io.WriteString(w, text)
		return err
	})
}

func TestSaveReplacesFilesOnly(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "new", "file")
	for _, text := range []string{"one", "two"} {
		must(t, saveText(file, text))
		if got, err := os.ReadFile(file); err != nil || string(got) != text {
			t.Fatalf("got %q, %v", got, err)
		}
	}
	if err := saveText(dir, "x"); err == nil {
		t.Fatal("a folder was replaced")
	}
}

// TestFailedSaveKeepsTheOldFile: a file is replaced only by a complete one, and nothing else is left in its folder.
func TestFailedSaveKeepsTheOldFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	must(t, saveText(file, "old"))
	broken := errors.New("the connection broke")
	if err := SaveFile(file, Item{}, false, func(w io.Writer) error {
		_, err := io.WriteString(w, "ne")
		return errors.Join(err, broken)
	}); !errors.Is(err, broken) {
		t.Errorf("it ends with %v", err)
	}
	checkOnly(t, dir, "file", "old")
}

// TestSaveKeepsFiles: if files are kept, none is replaced, also if it appears while the new one is written.
func TestSaveKeepsFiles(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	save := func(during func()) error {
		return SaveFile(file, Item{}, true, func(w io.Writer) error {
			during()
			_, err := io.WriteString(w, "new")
			return err
		})
	}
	if err := save(func() { must(t, saveText(file, "old")) }); protocol.KindOf(err) != protocol.PreconditionFailed {
		t.Errorf("a file that appears: %v", err)
	}
	checkOnly(t, dir, "file", "old")
	if err := save(func() { t.Error("the content was transferred") }); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), file) {
		t.Errorf("a file: %v", err)
	}
	must(t, os.Remove(file))
	must(t, save(func() {}))
	checkOnly(t, dir, "file", "new")
}

// TestWaysToFree: every way to move a file to a free name keeps a file that has the name.
func TestWaysToFree(t *testing.T) {
	for i, move := range waysToFree {
		dir := t.TempDir()
		root, err := os.OpenRoot(dir)
		must(t, err)
		defer root.Close()
		must(t, root.WriteFile("new", []byte("new"), 0o600))
		if err := move(root, "new", "file"); err != nil && i < len(waysToFree)-1 {
			t.Logf("way %d does not work here: %v", i, err)
			continue
		} else if err != nil {
			t.Fatal(err)
		}
		checkOnly(t, dir, "file", "new")
		must(t, root.WriteFile("late", []byte("late"), 0o600))
		if err := move(root, "late", "file"); !errors.Is(err, fs.ErrExist) {
			t.Errorf("way %d, with a file in place: %v", i, err)
		}
		must(t, root.Remove("late"))
		checkOnly(t, dir, "file", "new")
	}
}

// checkOnly checks that a folder has one file, with this text.
func checkOnly(t *testing.T, dir, name, text string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	got, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil || string(got) != text || len(entries) != 1 {
		t.Errorf("%s is %q, %v; the folder has %v", name, got, err, entries)
	}
}

// TestSaveWritesIntoWhatIsNoFile: a pipe or device, such as /dev/null or /dev/stdout, is
// written to and not replaced.
func TestSaveWritesIntoWhatIsNoFile(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	must(t, syscall.Mkfifo(pipe, 0o600))
	link := pipe + "-link"
	must(t, os.Symlink(pipe, link))
	for _, path := range []string{pipe, link} {
		read := make(chan string, 1)
		go func() {
			text, _ := os.ReadFile(pipe)
			read <- string(text)
		}()
		must(t, saveText(path, "through"))
		if info, err := os.Lstat(pipe); err != nil || info.Mode().Type() != fs.ModeNamedPipe {
			t.Fatalf("the pipe is %v now, %v", info.Mode(), err)
		}
		if got := <-read; got != "through" {
			t.Errorf("%s: the reader got %q", path, got)
		}
	}
}

// TestReplacedFilesFreeTheirNumber: on a file system that treats some names as the same, a new file may get the number
// of a file that was replaced before. That does not make them the same.
func TestReplacedFilesFreeTheirNumber(t *testing.T) {
	target, err := OpenTarget(t.TempDir())
	must(t, err)
	defer target.Close()
	target.taken = map[fileID]string{}
	for range 20 {
		for _, name := range []string{"a", "b", "c"} {
			must(t, target.WriteFile(Item{Path: name}, func(io.Writer) error { return nil }))
		}
	}
}
