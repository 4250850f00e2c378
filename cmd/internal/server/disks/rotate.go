package disks

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// rotateRootKey rewraps all folder keys with the new root key before any role starts, because a role may fail or not
// run at all. A write error aborts startup; otherwise the operator might discard the old key too early.
func (s *Set) rotateRootKey(missing []Entry) error {
	if s.cfg.Keys.OldRoot == nil {
		return nil
	}
	var left []string
	for _, e := range missing {
		if !slices.Contains(s.cfg.Lost, e.ID) {
			left = append(left, "the missing disk "+e.ID+" of "+protocol.Quote(e.Path))
		}
	}
	for _, d := range s.All() {
		more, err := s.rewrapKeys(d)
		if err != nil {
			return err
		}
		left = append(left, more...)
	}
	s.cfg.Keys.LogRotation(s.log, left)
	return nil
}

// rotateLateDisk completes a rotation of the root key that the start has done without d.
func (s *Set) rotateLateDisk(d *Disk) error {
	if s.cfg.Keys.OldRoot == nil {
		return nil
	}
	left, err := s.rewrapKeys(d)
	if err == nil && len(left) > 0 {
		return protocol.Errorf(protocol.Disk, "%s still needs the old root key: %s", d.Path, left[0])
	}
	return err
}

// rewrapKeys wraps the folder keys of one disk for the new root key. left describes those that it could not read.
func (s *Set) rewrapKeys(d *Disk) (left []string, err error) {
	if !d.IsEncrypted() {
		return nil, nil
	}
	folders := []*atrest.Folder{d.Encryption}
	metas, err := ListMetaFolders(d.Path)
	if err != nil {
		left = append(left, err.Error())
	}
	for _, dir := range append(metas, filepath.Join(d.File(BlocksFolder), BlockKeysFolder)) {
		folder, err := atrest.OpenFolder(atrest.Dir(dir), s.cfg.Keys)
		if err != nil && !errors.Is(err, atrest.ErrLocked) { // the old key does not open a locked one either
			left = append(left, protocol.AsError(err).Detail)
		}
		folders = append(folders, folder)
	}
	for _, folder := range folders {
		err := folder.Update()
		if err != nil {
			return nil, protocol.Errorf(protocol.Disk,
				"%s still needs the old root key, because its key files cannot be written; repair that disk or leave it out, and start with both keys again: %w", d.Path, err)
		}
	}
	return left, nil
}
