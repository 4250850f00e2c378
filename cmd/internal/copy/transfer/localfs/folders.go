package localfs

import (
	"errors"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
)

// MakeFolder creates the folder it.Path. Close sets its mode, so that a folder that
// forbids writing can still be filled.
func (t *Target) MakeFolder(it Item) error {
	local := filepath.FromSlash(it.Path)
	if err := t.mkdir(local); err != nil {
		return t.explain(it, err)
	}
	if it.HasMode {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.modes[local] = it.Mode
	}
	return nil
}

func (t *Target) makeParents(local string) error { return t.mkdir(filepath.Dir(local)) }

func (t *Target) mkdir(local string) error {
	t.mu.Lock()
	done := t.made[local]
	t.mu.Unlock()
	if done {
		return nil
	}
	if err := t.inFolder(local, func() error { return t.root.MkdirAll(local, fs.FileMode(0o777)) }); err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for d := filepath.ToSlash(local); d != "." && d != "/"; d = path.Dir(d) {
		t.made[filepath.FromSlash(d)] = true
	}
	return nil
}

// inFolder runs do, which creates something at the path local. If a parent folder is read-only, for example from an
// earlier download, inFolder makes it writable until Close, and retries.
func (t *Target) inFolder(local string, do func() error) error {
	err := do()
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	opened := false
	for _, dir := range parentFolders(local) {
		opened = t.makeWritable(dir) || opened
	}
	if !opened {
		return err
	}
	return do()
}

// parentFolders lists the folders that contain local, outermost first, without the root.
func parentFolders(local string) []string {
	var out []string
	for d := filepath.Dir(local); d != "." && d != string(filepath.Separator); d = filepath.Dir(d) {
		out = append(out, d)
	}
	slices.Reverse(out)
	return out
}

// ownerAll are the permissions that the owner needs to fill a folder.
const ownerAll fs.FileMode = 0o700

// makeWritable lets the owner write into a folder, and reports whether the owner may
// write now.
func (t *Target) makeWritable(dir string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	info, err := t.root.Lstat(dir)
	if err != nil || !info.IsDir() {
		return false
	}
	mode := info.Mode().Perm()
	if mode&ownerAll == ownerAll {
		// Another goroutine may have just made the folder writable.
		_, opened := t.modes[dir]
		return opened
	}
	if t.root.Chmod(dir, mode|ownerAll) != nil {
		return false
	}
	if _, known := t.modes[dir]; !known {
		t.modes[dir] = mode
	}
	return true
}
