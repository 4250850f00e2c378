package localfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/protocol"
)

// ErrTargetRefuses means that nothing more can be written below the target: its disk is full or
// read-only, or the folder itself forbids writing.
var ErrTargetRefuses = errors.New("the target folder cannot be written to")

// refusal is an error of a file system. Its text names the file that the user knows, not a temporary one.
type refusal struct {
	text string
	// causes are what errors.Is finds.
	causes []error
}

func (r *refusal) Error() string   { return r.text }
func (r *refusal) Unwrap() []error { return r.causes }

// explain turns a file system error for the item into one that names the obstacle and the remedy. It returns other
// errors unchanged.
func (t *Target) explain(it Item, err error) error {
	reason := systemReason(err)
	if reason == nil || protocol.KindOf(err) != protocol.Internal {
		return err
	}
	dir, local := t.root.Name(), filepath.FromSlash(it.Path)
	file := filepath.Join(dir, local)
	switch {
	case isFull(err):
		full := &refusal{"cannot write " + file + ": " + reason.Error(), []error{ErrTargetRefuses, err}}
		return app.WithHint(protocol.Errorf(protocol.Full, "%w", full), "free space there, or write to another disk; then run the same command again")
	case it.Type == fs.ModeSymlink && errors.Is(err, syscall.EPERM):
		return &refusal{"cannot write " + file + ": this file system does not support symbolic links", []error{err}}
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission) && t.isNewInRoot(local):
		return &refusal{"cannot write into " + dir + ": " + reason.Error(), []error{ErrTargetRefuses, err}}
	}
	if obstacle := t.findObstacle(local, it.Type == fs.ModeDir); obstacle != "" {
		return &refusal{obstacle + "; move it away, or write to another folder", []error{err}}
	}
	return &refusal{"cannot write " + file + ": " + reason.Error(), []error{err}}
}

// systemReason returns what the system said, without the names of the call and the file. It returns nil for other errors.
func systemReason(err error) error {
	var atPath *fs.PathError
	var atLink *os.LinkError
	switch {
	case errors.As(err, &atPath):
		err = atPath.Err
	case errors.As(err, &atLink):
		err = atLink.Err
	default:
		return nil
	}
	if inner := systemReason(err); inner != nil {
		return inner
	}
	return err
}

// isNewInRoot reports whether local, or the outermost folder above it, would be a new name in the target folder itself.
func (t *Target) isNewInRoot(local string) bool {
	_, err := t.root.Lstat(append(parentFolders(local), local)[0])
	return errors.Is(err, fs.ErrNotExist)
}

// findObstacle says which file, folder or link has a name that is needed for something else: for a folder above
// local, or for local itself.
func (t *Target) findObstacle(local string, isFolder bool) string {
	for _, p := range append(parentFolders(local), local) {
		here := filepath.Join(t.root.Name(), p)
		info, err := t.root.Lstat(p)
		switch needsFolder := isFolder || p != local; {
		case err != nil:
			return ""
		case needsFolder && info.Mode().Type() == fs.ModeSymlink:
			if there, err := t.root.Stat(p); err != nil || !there.IsDir() {
				return here + " is a symbolic link that does not lead to a folder below " + t.root.Name()
			}
		case needsFolder && !info.IsDir():
			return here + " is not a folder, but a folder with this name is to be written"
		case !needsFolder && info.IsDir():
			return here + " is a folder, but a file or link with this name is to be written"
		}
	}
	return ""
}

// CheckWay returns the error that writing the item would cause because a file or folder conflicts with its path.
func (t *Target) CheckWay(it Item) error {
	if obstacle := t.findObstacle(filepath.FromSlash(it.Path), it.Type == fs.ModeDir); obstacle != "" {
		return &refusal{obstacle + "; move it away, or write to another folder", nil}
	}
	return nil
}

// CheckLength refuses a path with a component that is too long for this system's usual file systems.
func CheckLength(it Item) error {
	const maxName = 255 // macOS and Windows count characters, and the others bytes
	for part := range strings.SplitSeq(it.Path, "/") {
		if len([]rune(part)) > maxName || len(part) > maxName && runtime.GOOS != "darwin" && runtime.GOOS != "windows" {
			return protocol.Errorf(protocol.InvalidArgument, "%s is too long for the name of a file; exclude it, and download it with `ashlar get`",
				protocol.Quote(part))
		}
	}
	return nil
}
