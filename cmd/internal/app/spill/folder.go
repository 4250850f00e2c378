package spill

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// lockName is the file that marks a Folder. Its process locks it, and only then writes the folder's name into it. So
// whoever can lock a file with that content has the kernel's proof that the process has ended.
const lockName = "ashlar-scratch.lock"

// nameMark is in the name of each Folder, and in that of no bucket. Otherwise whoever can add a file to some folder, as a
// client can to its bucket's folder in an export, could have that folder deleted.
const nameMark = "scratch~"

// ErrFolder is in the chain of errors that another folder for temporary files would avoid.
var ErrFolder = errors.New("that folder must be writable and have free space")

// Folder is a temporary folder. If its process is killed, the next MakeFolder in the same parent deletes it.
type Folder struct {
	Path string
	lock *os.File
}

// MakeFolder is like os.MkdirTemp. The caller must call Remove.
func MakeFolder(parent, pattern string) (*Folder, error) {
	removeAbandoned(parent)
	before, after, _ := strings.Cut(pattern, "*")
	path, err := os.MkdirTemp(parent, before+nameMark+"*"+after)
	if err != nil {
		return nil, err
	}
	f := &Folder{Path: path}
	f.lock, err = os.OpenFile(filepath.Join(path, lockName), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	// On a file system without locks the file stays empty, and no other process deletes the folder.
	if err == nil && lockFile(f.lock) == nil {
		_, err = f.lock.WriteString(filepath.Base(path))
	}
	if err != nil {
		return nil, errors.Join(err, f.Remove())
	}
	return f, nil
}

// Remove deletes the folder and its content.
func (f *Folder) Remove() error {
	_ = f.lock.Close() // Windows deletes no open file.
	return os.RemoveAll(f.Path)
}

// CheckParent makes and removes a Folder in parent.
func CheckParent(parent string) error {
	f, err := MakeFolder(parent, tablePattern)
	if err == nil {
		err = f.Remove()
	}
	return Explain(parent, err)
}

// Explain turns the failure of a temporary file in parent into an ErrFolder. It returns nil for nil.
func Explain(parent string, err error) error {
	if err == nil {
		return nil
	}
	return protocol.Errorf(protocol.Disk, "cannot keep temporary files in %s; %w", protocol.Quote(parent), fmt.Errorf("%w: %w", ErrFolder, err))
}

func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent) // MkdirTemp reports a wrong parent.
	for _, entry := range entries {
		if path := filepath.Join(parent, entry.Name()); entry.IsDir() && strings.Contains(entry.Name(), nameMark) && isAbandoned(path) {
			_ = os.RemoveAll(path) // The next command tries again.
		}
	}
}

func isAbandoned(folder string) bool {
	name, path := filepath.Base(folder), filepath.Join(folder, lockName)
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(name)) {
		return false
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	if lockFile(file) != nil {
		return false
	}
	content, err := io.ReadAll(io.LimitReader(file, info.Size()))
	return err == nil && string(content) == name
}

// DefaultParent returns TMPDIR, or else the first writable one of the usual folders for temporary files. /tmp is often
// in memory, so it is not the first. /dev/shm is small, but writable also in a container with a read-only root.
func DefaultParent() string {
	if os.Getenv("TMPDIR") != "" {
		return os.TempDir()
	}
	cache, _ := os.UserCacheDir() // A service may have none.
	for _, folder := range []string{"/var/tmp", os.TempDir(), cache, "/dev/shm"} {
		if folder != "" && CheckParent(folder) == nil {
			return folder
		}
	}
	return os.TempDir()
}
