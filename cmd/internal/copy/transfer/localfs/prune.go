package localfs

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
)

// Pruning says what Prune deletes. Names are those of objects: a folder's ends in "/".
type Pruning struct {
	// Filter chooses what may be deleted.
	Filter filter.Filter
	// IsWanted reports whether a file, link or folder stays. It is called in the order of the names.
	// An error ends the pruning.
	IsWanted func(name string) (bool, error)
	// DryRun: nothing is deleted, but Done is called.
	DryRun bool
	// Done is called for each name that was deleted, or with the reason why it was not.
	Done func(name string, err error)
}

// Prune deletes the files, links and folders that are not wanted. It follows no link, and leaves devices,
// pipes and sockets. A folder stays if anything in it does.
func (t *Target) Prune(ctx context.Context, p Pruning) error {
	_, _, err := t.pruneEntries(ctx, "", p)
	return err
}

// PruneName is Prune for one name and what is below it.
func (t *Target) PruneName(ctx context.Context, name string, p Pruning) error {
	_, err := t.prune(ctx, name, p)
	return err
}

func (t *Target) pruneEntries(ctx context.Context, folder string, p Pruning) (deleted, left int, err error) {
	entries, err := t.readFolder(folder)
	if err != nil {
		p.Done(folder, err)
		return 0, 1, nil
	}
	for _, e := range entries {
		if e.Type()&^(fs.ModeDir|fs.ModeSymlink) != 0 {
			continue
		}
		gone, err := t.prune(ctx, folder+sortKey(e), p)
		if err != nil {
			return 0, 0, err
		}
		if gone {
			deleted++
		}
	}
	return deleted, len(entries) - deleted, nil
}

func (t *Target) readFolder(name string) ([]fs.DirEntry, error) {
	f, err := t.root.Open(filepath.Clean(filepath.FromSlash(name)))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	entries, err := f.ReadDir(-1)
	sortEntries(entries)
	return entries, err
}

func (t *Target) prune(ctx context.Context, name string, p Pruning) (gone bool, err error) {
	if err := ctx.Err(); err != nil || !p.Filter.Reaches(name) {
		return false, err
	}
	wanted, err := p.IsWanted(name)
	if err != nil {
		return false, err
	}
	if strings.HasSuffix(name, "/") {
		deleted, left, err := t.pruneEntries(ctx, name, p)
		if err != nil || left > 0 || deleted == 0 && !p.Filter.Includes(name) {
			return false, err
		}
	}
	local := filepath.Clean(filepath.FromSlash(name))
	if wanted || t.isClaimed(local) {
		return false, nil
	}
	if !p.DryRun {
		err = t.remove(local)
	}
	p.Done(name, err)
	return err == nil, nil
}

// isClaimed reports whether the file system treats local as the same name as a differently spelled file of the source.
func (t *Target) isClaimed(local string) bool {
	if t.taken == nil {
		return false
	}
	info, err := t.root.Lstat(local)
	if err != nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	id, known := idOf(local, info)
	return known && t.taken[id] != ""
}

func (t *Target) remove(local string) error {
	err := t.inFolder(local, func() error { return t.root.Remove(local) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.modes, local)
	delete(t.made, local)
	return nil
}

// FindInTheWay returns the name of a file or link where the item needs a folder, or of a folder where it needs a file
// or link; "" if there is none. passed is a path already known to have no such conflict.
func (t *Target) FindInTheWay(it Item, passed string) string {
	local := filepath.FromSlash(it.Path)
	for _, p := range append(parentFolders(local), local) {
		name, needsFolder := filepath.ToSlash(p), it.Type == fs.ModeDir || p != local
		if needsFolder && strings.HasPrefix(passed, name+"/") {
			continue
		}
		switch info, err := t.root.Lstat(p); {
		case err != nil:
			return ""
		case needsFolder && !info.IsDir():
			return name
		case !needsFolder && info.IsDir():
			return name + "/"
		}
	}
	return ""
}
