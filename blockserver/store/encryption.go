package store

import (
	"context"
	"errors"
	"path"
	"sync"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// A disk that is formatted while the store has a root key is permanently encrypted. Other disks of the node may be
// unencrypted. In memory, the store uses only unencrypted block hashes; it encrypts them where they reach the disk: in
// the names of files and folders, and in the journal. The disk's identity file, its counter file and the headers of
// block files and journal batches stay unencrypted. They contain only ids, counts, sizes and versions.

const nameKeyTmp = dirTmp + "/key"

// keyFiles is the folder data/ of a disk, as package atrest sees it.
type keyFiles struct{ disk *disk }

func (k keyFiles) Path() string { return k.disk.path }

func (k keyFiles) Read(name string) ([]byte, error) {
	return durable.ReadFile(k.disk.fs, dirData+"/"+name, atrest.MaxKeyFile)
}

func (k keyFiles) Replace(name string, content []byte) error {
	if err := durable.ReplaceFile(k.disk.fs, dirData+"/"+name, nameKeyTmp, content); err != nil {
		return k.disk.wrapCreateError("write "+name, err)
	}
	return nil
}

// openKey unlocks the disk's encryption key, if its identity file m names one. It writes nothing.
func (d *disk) openKey(m marker) (err error) {
	if d.folder, err = atrest.OpenFolder(keyFiles{d}, d.keys); err != nil {
		return err
	}
	d.names = d.key().Names()
	return d.folder.CheckID(d.path, m.Key)
}

// createKey makes a new disk an encrypted one, if the store has a root key.
func (d *disk) createKey() (err error) {
	d.folder, err = atrest.CreateFolder(keyFiles{d}, d.keys)
	d.names = d.key().Names()
	return err
}

// updateKeyFiles repairs the key files, and rotates the root key. If the disk is full, a failed repair is tolerated. A
// failed rotation is not, because after a successful start the operator would destroy the old root key.
func (d *disk) updateKeyFiles() error {
	if d.keys.Recovery != nil {
		return nil // A tool reads the disks of several machines, and must not replace their root keys.
	}
	err := d.folder.Update()
	if protocol.KindOf(err) == protocol.Full && d.keys.OldRoot == nil {
		d.log.Warn("no space to repair the second copy of the key file", "path", d.path, "err", err)
		return nil
	}
	return err
}

// key returns the folder key; nil on an unencrypted disk.
func (d *disk) key() *atrest.Key { return d.folder.Key() }

// ownMarker returns the content of this disk's identity file, given the fields that all disks of the node share.
func (d *disk) ownMarker(agreed marker, id protocol.ID) marker {
	agreed.Disk = id
	agreed.Key = d.key().ID()
	agreed.Format = chooseMarkerFormat(agreed.Key != "", d.marker.isIndexed())
	return agreed
}

// SetRecoveryKey makes every working encrypted disk unlockable with the recovery key whose public key is given,
// replacing any earlier recovery key. It writes only to disks that need the change. The errors are InvalidArgument,
// Full and Disk.
func (s *Store) SetRecoveryKey(ctx context.Context, public []byte) (err error) {
	if err := s.beginOperation(ctx); err != nil {
		return err
	}
	defer s.endOperation()
	for _, d := range s.disks {
		if d.checkUsable() == nil {
			err = errors.Join(err, d.folder.SetRecovery(public))
		}
	}
	return err
}

// recoveryKeyName returns the name of the recovery key that opens the disk; "" if none does.
func (d *disk) recoveryKeyName() string {
	if public := d.folder.Recovery(); public != nil {
		return atrest.RecoveryKeyName(public)
	}
	return ""
}

// newHeader returns the header of p's file on this disk.
func (d *disk) newHeader(p encodedBlock, v protocol.Version, cluster protocol.ID) blockfile.Header {
	head := blockfile.NewHeader(v, p.plainSize, uint32(len(p.stored)), cluster)
	head.Encrypted, head.Indexed = d.key() != nil, p.index != nil
	return head
}

// encryptBlock returns p with its body encrypted for this disk, or unchanged if the disk is unencrypted. It encrypts
// into a new buffer, because other disks and other stores of the process may share p's buffer. The caller must call
// release.
func (d *disk) encryptBlock(p encodedBlock) (sealed encodedBlock, release func()) {
	if d.key() == nil {
		return p, func() {}
	}
	buf := buffers.Get(len(p.stored))
	buf.Data = blockfile.SealBody(d.key(), p.hash, p.index, p.stored, buf.Data)
	sealed, release = p, sync.OnceFunc(func() { buffers.Put(buf) })
	sealed.index, sealed.stored, sealed.written = nil, buf.Data, func() {
		if release(); p.written != nil {
			p.written()
		}
	}
	return sealed, release
}

// replaceFile replaces a small file durably. The file is encrypted on an encrypted disk.
func (d *disk) replaceFile(name, tmp string, content []byte) error {
	return durable.ReplaceFile(d.fs, name, tmp, d.key().SealFile(path.Base(name), content))
}

// readFile reads what replaceFile wrote, which has at most limit bytes.
func (d *disk) readFile(name string, limit int64) ([]byte, error) {
	if d.key() != nil {
		limit += int64(atrest.FileOverhead)
	}
	stored, err := durable.ReadFile(d.fs, name, limit)
	if err != nil {
		return nil, err
	}
	return d.key().OpenFile(path.Base(name), stored)
}

// listHiddenLeaves returns the two-byte hash prefixes that begin with first and may have block files on this encrypted
// disk. Folder names are encrypted, so the folders for these prefixes are scattered over all top-level folders. It
// therefore lists all of those, once, and caches the result: the store never removes a block folder, and tracks those
// that it creates.
func (d *disk) listHiddenLeaves(first byte) (prefixes []uint16, err error) {
	found := d.foundLeaves.Load()
	if found == nil {
		found = new([Folders]bool)
		for top := range 256 {
			folders, err := d.listFolders(byte(top))
			if err != nil {
				return nil, err
			}
			for _, folder := range folders {
				found[d.names.Prefix(folder)] = true
			}
		}
		d.foundLeaves.Store(found)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for second := range uint16(256) {
		if prefix := uint16(first)<<8 | second; found[prefix] || d.leaves[prefix] != leafUnknown {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes, nil
}
