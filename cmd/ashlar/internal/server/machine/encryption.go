package machine

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// A disk is encrypted from its first start or never. It has its own folder key for the machine's secrets: the login,
// the private key for joining, and the key of the HTTPS certificate. Its blockserver and its metaserver have separate
// folder keys. The roles on an unencrypted disk get no root key, so none reports itself as encrypted while the disk
// holds a plaintext login.

// blockKeysFolder is where a blockserver's folder has its marker and its key files.
const blockKeysFolder = "data"

// unlock unwraps the disk's encryption key, and checks that it is the key named in the marker file m. It writes
// nothing.
func (d *disk) unlock(m *marker, keys atrest.Keys) (err error) {
	if d.folder, err = atrest.OpenFolder(atrest.Dir(d.path), keys); err != nil {
		return err
	}
	return d.folder.CheckID(d.path, m.KeyID)
}

func (d *disk) key() *atrest.Key { return d.folder.Key() }

// roleKeys returns the encryption keys for the servers on d, without the old root key. The machine has already
// rewrapped their folder keys, and only the machine can tell whether the old key is still needed.
func (m *Machine) roleKeys(d *disk) atrest.Keys {
	if d.folder == nil {
		return atrest.Keys{}
	}
	return atrest.Keys{Root: m.cfg.Keys.Root}
}

// metaFolderOf returns the metaserver folder on d. It passes the old root key too, so the folder also opens before a
// key rotation.
func (m *Machine) metaFolderOf(d *disk) metaserver.Folder {
	return metaserver.Folder{Dir: d.file(metaFolder), Keys: m.cfg.Keys}
}

// keyFor returns the key of the disk whose top-level folder contains path.
func (m *Machine) keyFor(path string) *atrest.Key {
	if at := slices.IndexFunc(m.disks.all(), func(d *disk) bool { return d.path == filepath.Dir(path) }); at >= 0 {
		return m.disks.all()[at].key()
	}
	return nil
}

// loginFiles returns the file names with which package trust reads the client certificate and key stored at path on one
// of the disks.
func (m *Machine) loginFiles(path string) trust.Files { return join.SealedNames(path, m.keyFor(path)) }

// readLogin returns the PEM text of a login file (client certificate, key and CA), with the private key decrypted.
func readLogin(path string, key *atrest.Key) ([]byte, error) {
	stored, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	return key.OpenPEM(path, stored)
}

// HTTPSKey returns the key that encrypts the private key in HTTPSFile; nil on an unencrypted disk.
func (m *Machine) HTTPSKey() *atrest.Key { return m.keyFor(m.HTTPSFile()) }

// checkRootKeyPlace refuses to encrypt new disks with a root key that is stored on one of them, or on an unencrypted
// disk, which the operator will erase. It never blocks disks that already have data.
func (m *Machine) checkRootKeyPlace(fresh []folder) error {
	var apart []string
	for _, f := range fresh {
		apart = append(apart, f.path)
	}
	for _, d := range m.disks.all() {
		if d.folder == nil && len(fresh) > 0 {
			apart = append(apart, d.path)
		} else if err := m.cfg.Keys.Root.CheckApart(d.path); err != nil {
			m.log.Warn("the root key does not protect a disk", "error", err)
		}
	}
	return m.cfg.Keys.Root.CheckApart(apart...)
}

// updateKeyFiles repairs damaged key files. Failures are only logged, because a full disk must not stop the machine.
func (m *Machine) updateKeyFiles() {
	for _, d := range m.disks.all() {
		switch err := d.writes.Do(diskTimeout, d.folder.Update); {
		case err != nil:
			m.log.Warn("a damaged key file was not repaired; the machine tries again", "disk", d.id, "error", err)
		case d.folder == nil && m.cfg.Keys.Root != nil && !m.cfg.DisksAreEncrypted:
			m.log.Warn("a disk was made without a root key and stays unencrypted; `ashlar cluster encrypt` replaces it by a new disk",
				"disk", d.id, "folder", d.path)
		}
	}
}

// rotateRootKey rewraps all folder keys with the new root key before any role starts, because a role may fail or not
// run at all. A write error aborts startup; otherwise the operator might discard the old key too early.
func (m *Machine) rotateRootKey(missing []entry) error {
	if m.cfg.Keys.OldRoot == nil {
		return nil
	}
	var left []string
	for _, e := range missing {
		if !slices.Contains(m.cfg.Lost, e.ID) {
			left = append(left, "the missing disk "+e.ID+" of "+protocol.Quote(e.Path))
		}
	}
	for _, d := range m.disks.all() {
		more, err := m.rewrapKeys(d)
		if err != nil {
			return err
		}
		left = append(left, more...)
	}
	m.cfg.Keys.LogRotation(m.log, left)
	return nil
}

// rewrapKeys wraps the folder keys of one disk for the new root key. left describes those that it could not read.
func (m *Machine) rewrapKeys(d *disk) (left []string, err error) {
	if d.folder == nil {
		return nil, nil
	}
	folders := []*atrest.Folder{d.folder}
	metas, err := listMetaFolders(d.path)
	if err != nil {
		left = append(left, err.Error())
	}
	for _, dir := range append(metas, filepath.Join(d.file(blocksFolder), blockKeysFolder)) {
		folder, err := atrest.OpenFolder(atrest.Dir(dir), m.cfg.Keys)
		if err != nil && !errors.Is(err, atrest.ErrLocked) { // the old key does not open a locked one either
			left = append(left, protocol.AsError(err).Detail)
		}
		folders = append(folders, folder)
	}
	for _, folder := range folders {
		if err := folder.Update(); err != nil {
			return nil, protocol.Errorf(protocol.Disk,
				"%s still needs the old root key, because its key files cannot be written; repair that disk or leave it out, and start with both keys again: %w", d.path, err)
		}
	}
	return left, nil
}

// listMetaFolders returns the folder of a disk's metaserver, and the preserved folders of former ones, which may have
// the newest metadata.
func listMetaFolders(disk string) (dirs []string, err error) {
	names, err := os.ReadDir(disk)
	for _, e := range names {
		if e.Name() == metaFolder || e.IsDir() && strings.HasPrefix(e.Name(), metaFolder+".") {
			dirs = append(dirs, filepath.Join(disk, e.Name()))
		}
	}
	return dirs, err
}

// lacksRecoveryKey reports whether disks are encrypted, and no recovery key opens any of them.
func (m *Machine) lacksRecoveryKey() bool {
	return slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.folder != nil }) &&
		!slices.ContainsFunc(m.disks.all(), func(d *disk) bool { return d.folder.Recovery() != nil })
}

// renewRecoverySlots wraps each disk's key for the cluster's current recovery key. status must come from the leader.
func (m *Machine) renewRecoverySlots(status *pb.ClusterStatus) (err error) {
	for _, d := range slices.Backward(m.disks.all()) { // metadata disks first, because only blockservers report the result
		if d.folder == nil {
			continue
		}
		failed := d.writes.Do(diskTimeout, func() (err error) {
			// A disk that is not mounted is reported by its roles.
			_ = d.use(func() error { err = d.folder.SetRecovery(status.GetRecoveryPublicKey()); return nil })
			return err
		})
		if !isHung(failed) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// isPlain reports whether a cluster that requires encryption refuses d.
func (m *Machine) isPlain(d *disk) bool { return d.folder == nil && !m.cfg.DisksAreEncrypted }

// refusePlainDisks returns the error for a new machine that has an unencrypted disk although its cluster requires
// encryption. It removes the disks' marker files, because a disk initialized as unencrypted would stay that way.
func (m *Machine) refusePlainDisks() error {
	next := "start"
	if !m.unmarkDisks() {
		next = "empty the folders, and start"
	}
	return refuse("this cluster requires encryption: %s with --root-key-file or --root-key-command; `ashlar root-key new FILE` makes a key. "+
		"If the system encrypts the disks, add --disks-are-encrypted instead", next)
}

// unmarkDisks reverts the disks to empty folders if the machine has never obtained a client certificate, and reports
// whether it did so.
func (m *Machine) unmarkDisks() bool {
	if login, _ := m.findLogin(); login != "" {
		return false
	}
	for _, d := range m.disks.all() {
		if os.RemoveAll(d.file(joinKeyFile)) != nil || os.Remove(d.file(markerFile)) != nil {
			return false
		}
	}
	return true
}
