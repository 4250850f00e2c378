package sim

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// indexLevel is the feature level from which stores write indexed block files.
const indexLevel = 5

// Format is the format of a block file.
type Format struct{ Indexed, Encrypted bool }

// setStoreLevel upgrades the stores one by one during the first half of a run, whatever the level of the log is.
func (n *node) setStoreLevel() {
	level := uint32(indexLevel)
	if n.w.step < n.slot*n.w.opt.Steps/(2*n.w.shape.nodes) {
		level--
	}
	n.store.SetFeatureLevel(level)
}

// diskKey has the keys of a disk. It is zero for an unencrypted disk.
type diskKey struct {
	file  []byte
	key   *atrest.Key
	names *atrest.Names
}

// keyOf caches the keys, because deriving the names is too slow for every read.
func (w *world) keyOf(disk *crashfs.FS) diskKey {
	if !w.opt.Encrypted {
		return diskKey{}
	}
	file, err := keyFiles{disk}.Read(atrest.KeyFile)
	if err != nil {
		return diskKey{} // The checkers then see a disk without block files.
	}
	for _, k := range w.diskKeys {
		if bytes.Equal(k.file, file) {
			return k
		}
	}
	folder, err := atrest.OpenFolder(keyFiles{disk}, w.keys)
	if err != nil {
		w.fail("claims", "cannot open the key of a disk: %v", err)
		return diskKey{}
	}
	k := diskKey{file, folder.Key(), folder.Key().Names()}
	w.diskKeys = append(w.diskKeys, k)
	return k
}

func (k diskKey) blockName(h protocol.Hash) string {
	folder := k.names.Folder(uint16(h[0])<<8 | uint16(h[1]))
	return fmt.Sprintf("data/%02x/%02x/%s", folder>>8, folder&0xff, k.names.Encrypt(h))
}

// keyFiles is a read-only atrest.Files on a simulated disk.
type keyFiles struct{ disk *crashfs.FS }

func (keyFiles) Path() string                 { return "data" }
func (keyFiles) Replace(string, []byte) error { return errors.ErrUnsupported }
func (k keyFiles) Read(name string) ([]byte, error) {
	return durable.ReadFile(k.disk, "data/"+name, atrest.MaxKeyFile)
}
