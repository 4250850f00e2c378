package disks

import (
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/diskwatch"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// formatTimeout is how long a running machine waits for a new disk, which may have to spin up.
const formatTimeout = 2 * diskwatch.HungAfter

// addDisk turns an empty folder into a disk, while the machine starts.
func (s *Set) addDisk(f Folder) error {
	d := newDisk(f)
	d.IsNew = true
	s.useDisk(d)
	r, err := d.format(f, s.record.Clone(), s.cfg.Keys)
	if err == nil {
		s.record = r
		s.log.Info("a new disk is added", "disk", d.ID, "folder", d.Path)
	}
	return err
}

// CheckReplacement refuses an empty folder that a start would refuse as a new disk. It waits for the disk.
func (s *Set) CheckReplacement(f Folder) error {
	isDataVolatile := func(d *Disk) bool { return IsVolatile(d.Path) }
	if f.MetadataOnly && IsVolatile(f.Path) && !slices.ContainsFunc(s.DataDisks(), isDataVolatile) {
		return refuse("%s is on a file system that is lost with the container or at a reboot; mount a disk or a volume there", f.Path)
	}
	return s.cfg.Keys.Root.CheckApart(f.Path)
}

// AddReplacement turns an empty folder into a disk of the open set, in the place of the disk that was there. guard
// runs the I/O. The caller must call Rewrite afterwards.
func (s *Set) AddReplacement(guard *hung.Guard, f Folder) (*Disk, error) {
	d := newDisk(f)
	err := s.formatReplacement(guard, d, f)
	if err != nil {
		d.close()
		return nil, err
	}
	return d, nil
}

// formatReplacement keeps all other changes of the record out, so that the new marker has the newest copy.
func (s *Set) formatReplacement(guard *hung.Guard, d *Disk, f Folder) error {
	s.saving.Lock()
	defer s.saving.Unlock()
	before, login := s.Record(), s.shared
	r, err := hung.Call(guard, formatTimeout, func() (Record, error) {
		r, err := d.format(f, before, s.cfg.Keys)
		if err != nil || login == nil {
			return r, err
		}
		// The lost disk may have had the only copy of the login.
		err = join.WriteSecret(d.File(LoginFile), d.Key().SealPEM(login))
		if err != nil {
			return r, errors.Join(err, os.Remove(d.File(MarkerFile)))
		}
		return r, nil
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record = r
	s.useDisk(d)
	return nil
}

func newDisk(f Folder) *Disk {
	return &Disk{ID: hex.EncodeToString(securerandom.Bytes(IDSize)), Path: f.Path, Capacity: f.Capacity, MetadataOnly: f.MetadataOnly}
}

// format locks the disk, and gives it its key and its marker. It returns r with the disk.
func (d *Disk) format(f Folder, r Record, keys atrest.Keys) (_ Record, err error) {
	err = durablefile.MakeDir(d.Path)
	if err != nil {
		return r, protocol.Errorf(protocol.Disk, "%w", err)
	}
	err = d.acquire()
	if err != nil {
		return r, err
	}
	_, err = os.Stat(d.File(MarkerFile))
	if !errors.Is(err, fs.ErrNotExist) {
		return r, refuse("%s became a disk of another process just now; start again", d.Path)
	}
	slot := 0
	if !d.MetadataOnly {
		slot = r.FreeSlot()
	}
	if slot < 0 {
		return r, refuse("%s would be one disk more than the limit of %d, missing ones included; give those up first, with `ashlar disk forget`", d.Path, Max)
	}
	d.Encryption, err = atrest.CreateFolder(atrest.Dir(d.Path), keys)
	if err != nil {
		return r, err
	}
	r.Revision++
	r.IsFilling = true
	r.Disks = append(r.Disks, Entry{ID: d.ID, Path: d.Path, Mount: f.Mount, Source: f.Source, Slot: slot, MetadataOnly: d.MetadataOnly})
	return r, d.writeMarker(r)
}

// Unmark reverts the disks to empty folders if the machine has never belonged to a cluster, and reports whether it
// did so.
func (s *Set) Unmark() bool {
	hasData := func(d *Disk) bool { return d.HasMetaFolder() || Exists(d.File(BlocksFolder)) }
	if !s.Record().Cluster.IsZero() || slices.ContainsFunc(s.All(), hasData) {
		return false
	}
	for _, d := range s.All() {
		// A folder with the first two and no marker would not count as empty, and the marker needs the key files.
		for _, name := range []string{JoinKeyFile, LoginFile, HTTPSFile, MarkerFile, atrest.KeyFile, atrest.KeyFileCopy} {
			if os.RemoveAll(d.File(name)) != nil {
				return false
			}
		}
	}
	return true
}
