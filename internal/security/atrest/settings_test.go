//go:build unix

package atrest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/internal/text/argv"
	"github.com/ashlar/ashlar/protocol"
)

func TestRootKeyFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "root.key")
	made := must(CreateRootKey(path))
	if _, err := CreateRootKey(path); !errors.Is(err, fs.ErrExist) || must(os.Stat(path)).Mode().Perm() != 0o600 {
		t.Errorf("a second key in the file: %v", err)
	}
	keys := must(Settings{File: path, OldFile: path}.Load(t.Context(), nil))
	if keys.Root.Text() != made.Text() || keys.OldRoot.Text() != made.Text() {
		t.Error("another key was read")
	}
	if err := keys.Root.CheckApart("/dev/not/made/yet"); err != nil {
		t.Errorf("on another file system: %v", err)
	}
	wantKind(t, "beside the data", keys.Root.CheckApart("/dev", filepath.Join(dir, "not", "made")), protocol.InvalidArgument)
	for want, s := range map[string]Settings{
		"not both":          {File: path, Command: "true"},
		"needs the new":     {OldFile: path},
		"no such file":      {File: path + ".absent"},
		"is not a root key": {File: "/dev/zero"},
		"in place of":       {File: made.Text()},
		"not found":         {Command: "ashlar-no-such-program"},
		"without a shell":   {Command: "cat " + path + " | cat"},
		"NAME=VALUE":        {Command: "KEY=" + made.Text() + " env"},
		"not closed":        {Command: "cat 'a"},
		"the output of":     {Command: "echo x" + made.Text()},
	} {
		_, err := s.Load(t.Context(), nil)
		if protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), made.Text()) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestCredential(t *testing.T) {
	dir := t.TempDir()
	loaded, source, sealed := filepath.Join(dir, "loaded"), filepath.Join(dir, "source"), filepath.Join(dir, "sealed")
	must(CreateRootKey(loaded))
	if err := errors.Join(os.Link(loaded, source), os.WriteFile(sealed, make([]byte, 500), 0o600)); err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct{ got, want Settings }{
		{Settings{}.withCredential(loaded, sealed), Settings{File: loaded}},
		{Settings{File: loaded}.withCredential(loaded, source), Settings{File: loaded, source: source}},
		{Settings{}.withCredential(loaded+".absent", source), Settings{}},
		{Settings{File: "other"}.withCredential(loaded, source), Settings{File: "other"}},
		{Settings{Command: "vault"}.withCredential(loaded, source), Settings{Command: "vault"}},
	} {
		if c.got != c.want {
			t.Errorf("case %d: %+v, want %+v", i, c.got, c.want)
		}
	}
}

func TestCredentialWithUncertainSource(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "root.key")
	must(CreateRootKey(path))
	// Permissions do not stop root, so a file in place of the folder makes Stat fail.
	for source, want := range map[string]struct{ warns, hints bool }{
		path: {hints: true}, filepath.Join(path, "root.key"): {warns: true}, path + ".absent": {},
	} {
		var log strings.Builder
		keys := must(Settings{}.withCredential(path, source).Load(t.Context(), slog.New(slog.NewTextHandler(&log, nil))))
		refusal := fmt.Sprint(keys.Root.CheckApart(dir))
		if strings.Contains(log.String(), "cannot check") != want.warns || strings.Contains(refusal, "rename") != want.hints {
			t.Errorf("%s: the log has %q, and the refusal is %q", source, &log, refusal)
		}
	}
}

// onWrite is a log that calls a function for each line.
type onWrite func(line []byte)

func (f onWrite) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

func TestRootKeyCommandIsRetried(t *testing.T) {
	key, up := NewRootKey(), filepath.Join(t.TempDir(), "key service")
	s := Settings{Command: fmt.Sprintf(`sh -c 'echo $1; echo $1 >&2; test -e "$0"' "%s" %s`, up, key.Text()), Tries: 1}
	_, err := s.Load(t.Context(), nil)
	if wantKind(t, "the last try", err, protocol.Unavailable); strings.Contains(err.Error(), key.Text()) {
		t.Errorf("the error has the key: %v", err)
	}

	s.Tries = 0
	ctx, cancel := context.WithCancel(t.Context())
	_, err = s.Load(ctx, slog.New(slog.NewTextHandler(onWrite(func([]byte) { cancel() }), nil)))
	wantKind(t, "stopped", err, protocol.Canceled)

	keys, err := s.Load(t.Context(), slog.New(slog.NewTextHandler(onWrite(func(line []byte) {
		if err := os.WriteFile(up, nil, 0o600); err != nil || bytes.Contains(line, []byte(key.Text())) {
			t.Errorf("%v; logged %s", err, line)
		}
	}), nil)))
	if err != nil || keys.Root.Text() != key.Text() {
		t.Fatalf("after the service has started: %v", err)
	}
}

func TestSplitCommand(t *testing.T) {
	got, err := argv.Split("--root-key-command", ` vault  kv get -field="a b" '' '$HOME "|"' $HOME`)
	if want := []string{"vault", "kv", "get", "-field=a b", "", `$HOME "|"`, "$HOME"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
}

func FuzzSettings(f *testing.F) {
	f.Add(exampleRootKey + "\n")
	f.Add(`sh -c 'a "b"'`)
	f.Fuzz(func(t *testing.T, text string) {
		if k, err := ParseRootKey([]byte(text)); err == nil && k.Text() != strings.Join(strings.Fields(text), "") {
			t.Errorf("%q is read as %q", text, k.Text())
		}
		if words, err := argv.Split("--root-key-command", text); (err == nil) != (len(words) > 0) {
			t.Errorf("%q, %v", words, err)
		}
	})
}
