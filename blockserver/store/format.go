package store

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/disk/systemfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// formatDisks formats the data folders that are not formatted yet. It also updates each disk's identity file (marker)
// to list all disks of the node.
func (s *Store) formatDisks(cfg *Config, agreed *marker) error {
	if cfg.RefuseEmpty && !cfg.Format {
		for _, d := range s.disks {
			err := d.refuseEmpty()
			if err == nil && !d.isFormatted() {
				// Check that the root key is not stored on this new folder's disk. The caller cannot do so without
				// Format, because it cannot tell a new folder from the mount point of a missing disk.
				err = cfg.Keys.Root.CheckApart(d.path)
			}
			if err != nil {
				return err
			}
		}
	}
	if len(agreed.Disks) == 0 && cfg.Admit != nil {
		for _, d := range s.disks {
			if err := d.checkFutureCapacity(); err != nil {
				return err
			}
		}
		if err := cfg.Admit(agreed.Identity); err != nil {
			return err
		}
	}
	for _, d := range s.disks {
		if d.isFormatted() {
			continue
		}
		if len(agreed.Disks) >= protocol.MaxDisks {
			return invalidArgument("%s would be disk %d of this node, missing ones included, and %d is the limit; first run `ashlar disk forget` for those that will not return",
				d.path, len(agreed.Disks)+1, protocol.MaxDisks)
		}
		if err := d.prepareFolder(); err != nil {
			return err
		}
		if err := d.checkCapacity(); err != nil {
			return err
		}
		if err := d.format(agreed, cfg.random()); err != nil {
			return err
		}
	}
	slices.SortFunc(agreed.Disks, func(a, b protocol.ID) int { return bytes.Compare(a[:], b[:]) })
	return s.runOnEachDisk(func(d *disk) error {
		want := d.ownMarker(*agreed, d.marker.Disk)
		if d.marker.equal(want) {
			return nil
		}
		return d.writeMarker(want)
	})
}

// prepareFolder makes a missing folder, and locks it, so that it can be formatted.
func (d *disk) prepareFolder() error {
	if d.fs == nil || d.ownsFS {
		if err := durable.MakeRoot(d.path); err != nil {
			return d.wrapError("make", err)
		}
	}
	if err := d.openFolder(); err != nil {
		return d.wrapError("open", err)
	}
	if err := d.fs.Mkdir(dirData); err != nil && !errors.Is(err, fs.ErrExist) {
		return d.wrapError("make "+dirData, err)
	}
	if err := d.lockAndReadMarker(); err != nil {
		return err
	}
	if d.isFormatted() {
		return invalidArgument("%s was formatted by another process at this moment; start again", d.path)
	}
	return d.checkEmpty()
}

// checkEmpty refuses a folder without a disk identity file (marker) unless it is empty, or has only the leftovers of an
// interrupted format.
func (d *disk) checkEmpty() error {
	type folder struct {
		name string
		may  []string
	}
	folders := []folder{
		{".", []string{dirData, dirTmp, dirQuarantine}},
		{dirData, append(topDigits(), path.Base(nameAcks), path.Base(nameLock), atrest.KeyFile, atrest.KeyFileCopy)},
		// Formatting creates only these files in the temporary folder. Refuse any others, because the next start would
		// delete them.
		{dirTmp, []string{path.Base(nameAcksTmp), path.Base(nameMarkerTmp), path.Base(nameKeyTmp)}},
		{dirQuarantine, nil},
	}
	for _, top := range topDigits() {
		folders = append(folders, folder{dirData + "/" + top, nil})
	}
	for _, f := range folders {
		other, err := d.findForeignName(f.name, f.may...)
		if err != nil {
			return err
		}
		if other != "" {
			return invalidArgument("%s is not empty (%s) and has no %s: not a disk of this node, or not mounted; mount the disk, or use an empty folder",
				d.path, other, nameMarker)
		}
	}
	return nil
}

// findForeignName returns the first name in dir that is not allowed; "" if there is none or
// dir does not exist.
func (d *disk) findForeignName(dir string, allowed ...string) (string, error) {
	entries, err := d.fs.ReadDir(dir)
	if durable.IsAbsent(err) {
		return "", nil
	}
	if err != nil {
		return "", d.wrapError("list "+dir, err)
	}
	for _, e := range entries {
		if !slices.Contains(allowed, e.Name) && !systemfile.Is(e.Name) {
			return dir + "/" + e.Name, nil
		}
	}
	return "", nil
}

// refuseEmpty refuses an existing folder that is empty, because it may be the mount point
// of a disk that is not mounted. A folder with files from an interrupted formatting is not
// empty.
func (d *disk) refuseEmpty() error {
	if d.fs == nil || d.isFormatted() {
		return nil
	}
	other, err := d.findForeignName(".")
	if err != nil || other != "" {
		return err
	}
	return invalidArgument("data folder %s is empty: if its disk is not mounted, mount it; if it is a new disk, start once with --format",
		protocol.Quote(d.path))
}

// format turns the folder into a disk of this node. It writes the identity file (marker) last: until that is durable,
// the folder counts as empty. So no identity file lists a partly formatted disk.
func (d *disk) format(agreed *marker, random io.Reader) error {
	id, err := newID(random)
	if err != nil {
		return err
	}
	dirs := []string{dirData, dirTmp, dirQuarantine}
	for _, top := range topDigits() {
		dirs = append(dirs, dirData+"/"+top)
	}
	for _, dir := range dirs {
		if err := d.fs.Mkdir(dir); err != nil && !errors.Is(err, fs.ErrExist) {
			return d.wrapError("make "+dir, err)
		}
	}
	for _, dir := range []string{dirData, "."} {
		if err := d.fs.SyncDir(dir); err != nil {
			return d.markFailed("sync "+dir, err)
		}
	}
	if err := durable.ReplaceFile(d.fs, nameAcks, nameAcksTmp, newAcksFile(id)); err != nil {
		return d.wrapError("write "+nameAcks, err)
	}
	if err := d.createKey(); err != nil {
		return err
	}
	agreed.Disks = append(agreed.Disks, id)
	mine := d.ownMarker(*agreed, id)
	mine.Disks = slices.Clone(agreed.Disks)
	return d.writeMarker(mine)
}

func newID(random io.Reader) (id protocol.ID, err error) {
	for id.IsZero() && err == nil {
		_, err = io.ReadFull(random, id[:])
	}
	return id, err
}

// topDigits returns the names of the 256 directories of the first level.
func topDigits() []string {
	names := make([]string, 256)
	for i := range names {
		names[i] = hex.EncodeToString([]byte{byte(i)})
	}
	return names
}
