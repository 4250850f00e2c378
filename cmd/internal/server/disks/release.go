package disks

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Release records that disks are lost, and returns those of them that were in use. Their ports stay reserved until the
// caller has stopped their roles, and has called ForgetHanging.
func (s *Set) Release(ids []string) ([]*Disk, error) {
	before, released := s.All(), s.FindAll(ids)
	// A disk whose marker lists itself as lost would look damaged, so the record goes only to the others.
	s.setList(slices.DeleteFunc(slices.Clone(before), func(d *Disk) bool { return slices.Contains(released, d) }))
	err := s.Update(func(r *Record) {
		for _, d := range released {
			r.hanging = append(r.hanging, *r.Entry(d.ID))
		}
		for _, id := range ids {
			// Its copies must be rebuilt, unless a successor or a drain has done that.
			e := FindEntry(r.Disks, id)
			if e != nil && !e.HasSuccessor && !e.Replaced {
				r.IsFilling = true
			}
			r.GiveUp(id)
		}
	})
	if err != nil {
		s.setList(before)
		return nil, err
	}
	for _, d := range released {
		d.isReplaced.Store(true)
	}
	return released, nil
}

// EraseSecrets erases the keys on a disk whose roles have stopped, and with withMetadata its metaserver's folder. It can
// be repeated. The blocks and their encryption keys stay, because `ashlar heal` may need them. It returns the folders
// that still have metadata.
func (d *Disk) EraseSecrets(withMetadata bool) (kept []string, err error) {
	return hung.Call(&d.Writes, formatTimeout, func() (kept []string, err error) {
		err = d.Use(func() (failed error) {
			for _, name := range []string{LoginFile, SecretsFile, HTTPSFile, JoinKeyFile, filepath.Join(BlocksFolder, join.FileName)} {
				failed = errors.Join(failed, durablefile.Erase(d.File(name)))
			}
			if withMetadata || !Exists(d.File(MetaFolder)) { // a crash may have interrupted Discard
				failed = errors.Join(failed, metaserver.Discard(d.File(MetaFolder)))
			}
			return failed
		})
		if err != nil {
			return nil, err
		}
		return ListMetaFolders(d.Path)
	})
}

// ForgetHanging frees the ports and the folder of a released disk.
func (s *Set) ForgetHanging(d *Disk) {
	s.saving.Lock()
	defer s.saving.Unlock()
	s.Amend(func(r *Record) {
		r.hanging = slices.DeleteFunc(slices.Clone(r.hanging), func(e Entry) bool { return e.ID == d.ID })
	})
}

// Retire records that other disks have replaced d. From then on, the set begins no write to it, and no start expects it.
func (s *Set) Retire(d *Disk) error {
	err := s.Update(func(r *Record) {
		r.Entry(d.ID).Replaced = true
		r.abandonLogin()
	})
	if err != nil {
		return err
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	d.isReplaced.Store(true)
	return nil
}

// HealAdvice returns the advice for a disk that was declared lost and has reappeared.
func HealAdvice(path string) string {
	return "If objects are damaged, first run `ashlar heal --from-disk " + path + "`"
}

// DescribeReplaced tells the operator what to do with a retired disk.
func DescribeReplaced(path string, metadataOnly bool) string {
	if metadataOnly {
		return path + " has no metadata any more, and is not used: empty it, or erase its disk after `ashlar cluster encrypt`. Then leave out --metadata-dir, or name the folder again as a new one"
	}
	return path + " is not encrypted, and has left the cluster: erase its disk. Then leave it out, or name it again as a new disk. " + HealAdvice(path)
}

var errReplaced = errors.New("the disk was replaced by another one")
