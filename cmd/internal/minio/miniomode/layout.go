package miniomode

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
)

// folderTimeout bounds the wait for a data folder whose disk may hang.
const folderTimeout = 5 * time.Second

// layout says what a data folder holds.
type layout struct {
	hasMinIOData bool
	// isDirect means that `ashlar server` has created the store, in the folder itself.
	isDirect      bool
	isUnencrypted bool
}

// watchedFolder is a data folder whose subfolders become buckets.
type watchedFolder struct {
	dir  string
	disk *hung.Guard
}

// readLayout returns fs.ErrNotExist with the layout of a folder that has no store.
func readLayout(dir string) (layout, error) {
	store := filepath.Join(dir, storeFolder)
	l := layout{hasMinIOData: exists(filepath.Join(dir, disks.MinIOFolder)), isDirect: !exists(store) && disks.HasStore(dir)}
	if l.isDirect {
		store = dir
	}
	if !disks.HasStore(store) {
		return l, fs.ErrNotExist
	}
	l.isUnencrypted = isUnencrypted(store)
	return l, nil
}

// addDisks finds the store's place in each data folder. It waits for a folder that does not respond, unless another one
// has a store. Then the place is the same as there, and the server takes care of the disk.
func (s *Start) addDisks(dirs []string) error {
	var guards []*hung.Guard
	for range dirs {
		guards = append(guards, &hung.Guard{})
	}
	found := hung.Each(guards, folderTimeout, func(i int) (layout, error) { return readLayout(dirs[i]) })
	withStore := slices.IndexFunc(found, func(r hung.Result[layout]) bool { return r.Err == nil })
	s.hasStore = withStore >= 0
	for i, dir := range dirs {
		l := found[i].Value
		if errors.Is(found[i].Err, hung.ErrNoResponse) {
			l.isDirect = found[withStore].Value.isDirect
		}
		if l.isDirect && l.hasMinIOData {
			s.warn("MinIO has run on Ashlar's store in %s, and takes its folders for buckets; if it has stored anything, copy that with `ashlar import %[1]s BUCKET`", dir)
		}
		if !l.isDirect {
			s.move.Source.Folders = append(s.move.Source.Folders, dir)
			s.move.HasMinIOData = s.move.HasMinIOData || l.hasMinIOData
			s.watched = append(s.watched, watchedFolder{dir, guards[i]})
			dir = filepath.Join(dir, storeFolder)
		}
		s.Disks = append(s.Disks, dir)
		if l.isUnencrypted {
			s.unencrypted = append(s.unencrypted, dir)
		}
	}
	return nil
}
