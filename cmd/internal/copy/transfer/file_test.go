package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/terminal"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/localfs"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestFileThatChanges: the stored object is the file as it was at one moment, or there is
// none.
func TestFileThatChanges(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	path := filepath.Join(t.TempDir(), "file")
	old := bytes.Repeat([]byte("old "), 500_000)
	write := func(flags int, content []byte) {
		f, err := os.OpenFile(path, os.O_WRONLY|flags, 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write(content); err != nil {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
	}
	replace := func() {
		aside := path + ".new"
		if err := os.WriteFile(aside, []byte("other"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(aside, path); err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		name string
		// change runs after each opening of the file, but at most `times` times.
		change func()
		times  int
		err    error
		want   []byte
	}{
		{"still", func() {}, 0, nil, old},
		{"written once", func() { write(0, []byte("new")) }, 1, nil, append([]byte("new"), old[3:]...)},
		{"written again and again", func() { write(0, []byte("new")) }, maxReadings, ErrChanging, []byte("before")},
		{"cut shorter", func() { write(os.O_TRUNC, []byte("new")) }, 1, nil, []byte("new")},
		{"replaced", replace, 1, nil, []byte("other")},
		{"grown once", func() { write(os.O_APPEND, []byte("new")) }, 1, nil, append(bytes.Clone(old), "new"...)},
		{"growing", func() { write(os.O_APPEND, []byte("new")) }, maxReadings, ErrGrowing, append(bytes.Clone(old), "newnewnew"...)},
	} {
		if err := os.WriteFile(path, old, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Put(t.Context(), "bucket", "name", bytes.NewReader([]byte("before"))); err != nil {
			t.Fatal(err)
		}
		opened := 0
		_, err := PutFile(t.Context(), c, &terminal.Progress{}, File{Path: path, Bucket: "bucket", Name: "name", Options: func(localfs.Item) []client.Option {
			if opened++; opened <= tc.times {
				tc.change()
			}
			return nil
		}})
		if !errors.Is(err, tc.err) {
			t.Errorf("%s: %v, want %v", tc.name, err, tc.err)
		}
		r, err := c.Get(t.Context(), "bucket", "name")
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(r)
		if r.Close(); err != nil || !bytes.Equal(got, tc.want) {
			t.Errorf("%s: stored are %d bytes, want %d; %v", tc.name, len(got), len(tc.want), err)
		}
	}
}

// TestDeletedFilesAreNoFailures: files and folders that are deleted after they were listed are named, and the copy
// succeeds. If the whole folder is gone, it fails.
func TestDeletedFilesAreNoFailures(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	for _, all := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "root")
		for _, name := range []string{"a", "b", "c/d", "e"} {
			if err := errors.Join(os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755), os.WriteFile(filepath.Join(dir, name), []byte(name), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		// The first file is stored when the folder has been listed, and the others not read.
		removeRest := sync.OnceValue(func() error {
			if all {
				return os.RemoveAll(dir)
			}
			return errors.Join(os.Remove(filepath.Join(dir, "b")), os.RemoveAll(filepath.Join(dir, "c")), os.Remove(filepath.Join(dir, "e")))
		})
		failed, noted := map[string]bool{}, map[string]bool{}
		s, err := Upload(t.Context(), Config{
			Client: c, Parallel: 1,
			Options: []client.Option{client.WithFinalMetadata(func() (map[string]string, error) { return nil, removeRest() })},
			Failed:  func(name string, _ error) { failed[filepath.Base(name)] = true },
			Note:    func(name, _ string) { noted[filepath.Base(name)] = true },
		}, dir, location.Object{Bucket: "bucket", Key: fmt.Sprint(all)})
		missed := noted
		if all {
			missed = failed
		}
		if s.Files != 1 || !missed["b"] || !missed["e"] || len(failed) > 0 != all || (app.ExitCode(err) == app.ExitPartial) != all || err != nil != all {
			t.Errorf("all of it deleted %v: %+v, %v; failed %v, noted %v", all, s, err, failed, noted)
		}
	}
}

// TestFileThatIsBack: a file that was missing for a moment, because a program replaced it, is not copied. That is a
// failure, since the file exists.
func TestFileThatIsBack(t *testing.T) {
	dir := t.TempDir()
	local := filepath.Join(dir, "file")
	_, missing := os.Open(local)
	info, err := os.Stat(dir)
	if err := errors.Join(err, os.WriteFile(local, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	m := &mover{}
	m.root.path, m.root.info = dir, info
	m.noteUnread(local, missing)
	if m.failed.Load() != 1 {
		t.Error("a file that exists was taken for a deleted one")
	}
}

// TestCopyAgainInATerminal: with a progress bar, a copy looks at everything twice. What it counts stays the same.
func TestCopyAgainInATerminal(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	from, to := t.TempDir(), t.TempDir()
	write := func(name string) {
		if err := os.WriteFile(filepath.Join(from, name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a")
	write("b")
	for _, want := range []struct{ files, skipped int64 }{{2, 0}, {0, 2}, {1, 2}, {0, 3}} {
		if want.files == 1 {
			write("c")
		}
		for _, transfer := range []func(Config) (Summary, error){
			func(cfg Config) (Summary, error) {
				return Upload(t.Context(), cfg, from, location.Object{Bucket: "bucket", Key: "tree"})
			},
			func(cfg Config) (Summary, error) {
				return Download(t.Context(), cfg, location.Object{Bucket: "bucket", Key: "tree"}, to)
			},
		} {
			p := (&terminal.Screen{Err: io.Discard, Live: true}).ShowProgress("tree", 0)
			s, err := transfer(Config{Client: c, Parallel: 2, Progress: p})
			p.Done()
			if err != nil || s.Files != want.files || s.Skipped != want.skipped {
				t.Errorf("%+v, %v; want %+v", s, err, want)
			}
		}
	}
}

// TestUploadTellsOfLosses: if a property of a file cannot be stored, a note names the
// file.
func TestUploadTellsOfLosses(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	dir := t.TempDir()
	for _, name := range []string{"plain", "special", "caf\xe9", "latin\xe9"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(filepath.Join(dir, "special"), 0o755|os.ModeSetuid); err != nil {
		t.Fatal(err)
	}
	told := map[string]string{}
	s, err := Upload(t.Context(), Config{
		Client: c, Parallel: 2,
		Failed: func(name string, err error) { told[filepath.Base(name)] = err.Error() },
		Note:   func(name, what string) { told[filepath.Base(name)] = what },
	}, dir, location.Object{Bucket: "losses"})
	if app.ExitCode(err) != app.ExitPartial || s.Files != 2 || s.Failed != 2 || len(told) != 3 || told["plain"] != "" {
		t.Fatalf("%+v, %v, told %q", s, err, told)
	}
}

func TestControlCharactersInFileNames(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t).Client()
	from, to := t.TempDir(), t.TempDir()
	names := []string{"Icon", "Icon\r", "a\nb/\x1b[2J", "a\nb.txt", "..\r/tab\t"}
	for _, name := range names {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(from, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(from, name), []byte(name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cfg, folder := Config{Client: c, Parallel: 2}, location.Object{Bucket: "control"}
	if s, err := Upload(t.Context(), cfg, from, folder); err != nil || int(s.Files) != len(names) {
		t.Fatalf("%+v, %v", s, err)
	}
	if s, err := Upload(t.Context(), cfg, from, folder); err != nil || int(s.Skipped) != len(names) {
		t.Errorf("again: %+v, %v", s, err)
	}
	if _, err := Download(t.Context(), cfg, folder, to); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if content, err := os.ReadFile(filepath.Join(to, name)); err != nil || string(content) != name {
			t.Errorf("%q has %q, %v", name, content, err)
		}
	}
}
