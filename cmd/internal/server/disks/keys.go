package disks

import (
	"errors"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A disk is encrypted from its first start or never. It has its own folder key for the machine's secrets: the login,
// the private key for joining, and the key of the HTTPS certificate. Its blockserver and its metaserver have separate
// folder keys. The roles on an unencrypted disk get no root key, so none reports itself as encrypted while the disk
// holds a plaintext login.

// openKey unwraps the disk's encryption key, and checks that it is the key named in the marker file m. It writes
// nothing.
func (d *Disk) openKey(m *marker, keys atrest.Keys) (err error) {
	d.Encryption, err = atrest.OpenFolder(atrest.Dir(d.Path), keys)
	if err != nil {
		return err
	}
	return d.Encryption.CheckID(d.Path, m.KeyID)
}

// Key returns the key that encrypts the machine's secrets on this disk; nil if the disk is unencrypted.
func (d *Disk) Key() *atrest.Key { return d.Encryption.Key() }

// RoleKeys returns the encryption keys for the servers on d, without the old root key. The machine has already
// rewrapped their folder keys, and only the machine can tell whether the old key is still needed.
func (s *Set) RoleKeys(d *Disk) atrest.Keys {
	if !d.IsEncrypted() {
		return atrest.Keys{}
	}
	return atrest.Keys{Root: s.cfg.Keys.Root}
}

// MetaFolderOf returns the metaserver folder on d. It passes the old root key too, so the folder also opens before a
// key rotation.
func (s *Set) MetaFolderOf(d *Disk) metaserver.Folder {
	return metaserver.Folder{Dir: d.File(MetaFolder), Keys: s.cfg.Keys}
}

// KeyFor returns the key of the disk whose top-level folder contains path.
func (s *Set) KeyFor(path string) *atrest.Key {
	d := s.findAt(filepath.Dir(path))
	if d == nil {
		return nil
	}
	return d.Key()
}

// checkRootKeyPlace refuses to encrypt new disks with a root key that is stored on one of them, or on an unencrypted
// disk, which the operator will erase. It never blocks disks that already have data.
func (s *Set) checkRootKeyPlace(fresh []Folder) error {
	var apart []string
	for _, f := range fresh {
		apart = append(apart, f.Path)
	}
	for _, d := range s.All() {
		if !d.IsEncrypted() && len(fresh) > 0 {
			apart = append(apart, d.Path)
			continue
		}
		err := s.cfg.Keys.Root.CheckApart(d.Path)
		if err != nil {
			s.log.Warn("the root key does not protect a disk", "error", err)
		}
	}
	return s.cfg.Keys.Root.CheckApart(apart...)
}

// refuseUnusedRootKey returns an error if the machine has a root key, but neither has nor gets an encrypted data disk.
// A missing disk may be one.
func (s *Set) refuseUnusedRootKey(fresh []Folder) error {
	data := slices.DeleteFunc(slices.Clone(s.All()), func(d *Disk) bool { return d.MetadataOnly })
	if s.cfg.Keys.Root == nil || len(data) == 0 {
		return nil
	}
	hasOne := slices.ContainsFunc(data, func(d *Disk) bool { return !s.IsPlain(d) })
	getsOne := slices.ContainsFunc(fresh, func(f Folder) bool { return !f.MetadataOnly })
	missesOne := slices.ContainsFunc(s.Missing(), func(e Entry) bool { return !e.MetadataOnly && !e.Replaced })
	if hasOne || getsOne || missesOne {
		return nil
	}
	return atrest.RefusePlain(data[0].Path, "name an empty folder beside it")
}

// updateKeyFiles repairs damaged key files. Failures are only logged, because a full disk must not stop the machine.
func (s *Set) updateKeyFiles() {
	for _, d := range s.All() {
		err := d.Writes.Do(Timeout, d.Encryption.Update)
		switch {
		case err != nil:
			s.log.Warn("a damaged key file was not repaired; the machine tries again", "disk", d.ID, "error", err)
		case s.IsPlain(d) && s.cfg.Keys.Root != nil:
			s.log.Warn("a disk was made without a root key and stays unencrypted; `ashlar cluster encrypt` replaces it by a new disk",
				"disk", d.ID, "folder", d.Path)
		}
	}
}

// LacksRecoveryKey reports whether disks are encrypted, and no recovery key opens any of them.
func (s *Set) LacksRecoveryKey() bool {
	hasRecoveryKey := func(d *Disk) bool { return d.Encryption.Recovery() != nil }
	return slices.ContainsFunc(s.All(), (*Disk).IsEncrypted) && !slices.ContainsFunc(s.All(), hasRecoveryKey)
}

// RenewRecoverySlots wraps each disk's key for the cluster's current recovery key. status must come from the leader.
func (s *Set) RenewRecoverySlots(status *pb.ClusterStatus) (err error) {
	for _, d := range slices.Backward(s.All()) { // metadata disks first, because only blockservers report the result
		if !d.IsEncrypted() {
			continue
		}
		failed := d.Writes.Do(Timeout, func() (err error) {
			// A disk that is not mounted is reported by its roles.
			_ = d.Use(func() error {
				err = d.Encryption.SetRecovery(status.GetRecoveryPublicKey())
				return nil
			})
			return err
		})
		if !IsHung(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// IsPlain reports whether a cluster that requires encryption refuses d.
func (s *Set) IsPlain(d *Disk) bool { return !d.IsEncrypted() && !s.cfg.DisksAreEncrypted }

// IsOutdated reports whether d is unencrypted while the machine has an encrypted data disk.
func (s *Set) IsOutdated(d *Disk) bool {
	return s.IsPlain(d) && slices.ContainsFunc(s.All(), func(d *Disk) bool { return d.IsEncrypted() && !d.MetadataOnly })
}
