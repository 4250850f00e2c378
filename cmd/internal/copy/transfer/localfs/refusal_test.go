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

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol"
)

// TestRefusalsNameTheFile: an error of the file system names the file that the user wants, not a temporary one. It
// tells whether other files have a chance.
func TestRefusalsNameTheFile(t *testing.T) {
	dir := t.TempDir()
	must(t, os.MkdirAll(filepath.Join(dir, "sub"), 0o755))
	target, err := OpenTarget(dir)
	must(t, err)
	defer target.Close()
	for _, c := range []struct {
		path  string
		cause error
		ends  bool
		exit  int
	}{
		{"new", syscall.ENOSPC, true, app.ExitLimit},
		{"sub/new", syscall.EDQUOT, true, app.ExitLimit},
		{"sub/new", syscall.EROFS, true, app.ExitFailed},
		{"new", syscall.EACCES, true, app.ExitFailed},
		{"sub/new", syscall.EACCES, false, app.ExitFailed},
		{"sub/new", syscall.EIO, false, app.ExitFailed},
	} {
		err := target.WriteFile(Item{Path: c.path}, func(io.Writer) error {
			return &fs.PathError{Op: "write", Path: ".ashlar-X.part", Err: c.cause}
		})
		if !errors.Is(err, c.cause) || errors.Is(err, ErrTargetRefuses) != c.ends || app.ExitCode(err) != c.exit ||
			strings.Contains(err.Error(), ".part") || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s, %v: exit code %d, %v", c.path, c.cause, app.ExitCode(err), err)
		}
	}
	// An error of the cluster is not one of the file system.
	lost := protocol.Errorf(protocol.DataLost, "%w", &fs.PathError{Op: "read", Path: "x", Err: syscall.ENOSPC})
	if err := target.WriteFile(Item{Path: "new"}, func(io.Writer) error { return lost }); !errors.Is(err, lost) || errors.Is(err, ErrTargetRefuses) {
		t.Errorf("an error of the cluster became %v", err)
	}
}

// TestLinksThatTheFileSystemLacks: vfat and exfat refuse every symbolic link with EPERM. Each link is named, and the
// files have no such trouble.
func TestLinksThatTheFileSystemLacks(t *testing.T) {
	dir := t.TempDir()
	target, err := OpenTarget(dir)
	must(t, err)
	defer target.Close()
	err = target.explain(Item{Path: "link", Type: fs.ModeSymlink}, &os.LinkError{Op: "symlink", Old: "x", New: ".ashlar-X.part", Err: syscall.EPERM})
	if errors.Is(err, ErrTargetRefuses) || !strings.Contains(err.Error(), filepath.Join(dir, "link")) || !strings.Contains(err.Error(), "symbolic links") {
		t.Error(err)
	}
}
