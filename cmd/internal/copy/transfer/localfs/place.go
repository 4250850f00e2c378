package localfs

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// RefuseSameNames makes Target refuse a name that the file system treats as the same as
// an earlier one, because they differ only in case or Unicode form. Otherwise the second
// file would replace the first. It has no effect if the folder cannot be written to.
func (t *Target) RefuseSameNames() {
	probe := tempName("x")
	f, err := t.root.OpenFile(probe, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return
	}
	if _, err := t.root.Lstat(strings.ToLower(probe)); err == nil {
		t.taken = map[fileID]string{}
	}
	_ = f.Close()
	_ = t.root.Remove(probe)
}

// moveIntoPlace renames the temporary file at the path aside to its final path, local.
func (t *Target) moveIntoPlace(aside, local string) error {
	if t.keep {
		return t.moveToFree(aside, local)
	}
	if t.taken == nil {
		return replace(t.root, aside, local)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.claimName(local); err != nil {
		return err
	}
	replaced, _ := t.root.Lstat(local)
	if err := replace(t.root, aside, local); err != nil {
		return err
	}
	if replaced != nil {
		id, _ := idOf(local, replaced)
		delete(t.taken, id) // the next new file may get this id
	}
	return t.claimName(local)
}

// claimName records that the file at local is used under this name. It fails if the file was already recorded under
// another spelling, as happens on a case-insensitive file system.
func (t *Target) claimName(local string) error {
	info, err := t.root.Lstat(local)
	if err != nil {
		return nil
	}
	id, known := idOf(local, info)
	if first := t.taken[id]; known && first != "" && first != local {
		return protocol.Errorf(protocol.InvalidArgument,
			"this file system treats %s as the same name as %s, which was copied before; copy one of them to another folder",
			protocol.Quote(local), protocol.Quote(first))
	}
	t.taken[id] = local
	return nil
}

// moveToFree is moveIntoPlace without replacing a file, even one created concurrently. It tries several methods,
// because file systems support different ones.
func (t *Target) moveToFree(aside, local string) (err error) {
	for _, move := range waysToFree {
		if err = move(t.root, aside, local); err == nil || errors.Is(err, fs.ErrExist) {
			break
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return t.errKept(local)
	}
	return err
}

// waysToFree are alternative ways to rename a file within its folder without overwriting. Each returns fs.ErrExist if
// the name is taken.
var waysToFree = []func(root *os.Root, aside, local string) error{linkToFree, renameToFree, claimThenRename}

func linkToFree(root *os.Root, aside, local string) error {
	if err := root.Link(aside, local); err != nil {
		return err
	}
	return root.Remove(aside)
}

// claimThenRename first creates an empty file with the name, which it then replaces.
func claimThenRename(root *os.Root, aside, local string) error {
	f, err := root.OpenFile(local, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = f.Close(); err == nil {
		err = root.Rename(aside, local)
	}
	if err != nil {
		_ = root.Remove(local)
	}
	return err
}

// checkFree returns PreconditionFailed if there is a file at local that must be kept.
func (t *Target) checkFree(local string) error {
	if _, err := t.root.Lstat(local); err != nil || !t.keep {
		return nil
	}
	return t.errKept(local)
}

func (t *Target) errKept(local string) error {
	return protocol.Errorf(protocol.PreconditionFailed, "%s exists, and was not replaced", protocol.Quote(filepath.Join(t.root.Name(), local)))
}

// tempName returns a new name for a temporary file in the folder of local.
func tempName(local string) string {
	return filepath.Join(filepath.Dir(local), ".ashlar-"+rand.Text()+".part")
}
