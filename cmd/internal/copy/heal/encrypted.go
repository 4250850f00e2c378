package heal

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

// maxMarker is the maximum number of bytes read from a disk's identity file, ashlar-disk.json.
const maxMarker = 64 << 10

// openKey unwraps the key of an encrypted disk. The disk's marker file may be damaged. An intact marker prevents
// mistaking an encrypted disk that has lost its key files for an empty one.
func (h *healer) openKey(d *disk) error {
	var marker struct{ Key string }
	namesKey := json.Unmarshal(h.readSection(section{filepath.Join(d.data, "ashlar-disk.json"), 0, maxMarker}), &marker) == nil && marker.Key != ""
	folder, err := atrest.OpenFolder(atrest.Dir(d.data), h.Keys)
	if protocol.KindOf(err) == protocol.Disk && !namesKey { // A failing disk may not even tell that it has no key file.
		h.notef("%v; the disk is read as an unencrypted one", err)
		return nil
	} else if err != nil {
		return err
	}
	d.key, d.names = folder.Key(), folder.Key().Names()
	if !namesKey {
		return nil
	}
	return folder.CheckID(d.data, marker.Key)
}

// pathOf returns where the disk has the file of a block.
func (d *disk) pathOf(hash protocol.Hash) string {
	folder := fmt.Sprintf("%04x", d.names.Folder(binary.BigEndian.Uint16(hash[:])))
	return filepath.Join(d.data, folder[:2], folder[2:], d.names.Encrypt(hash).String())
}

// readFrames returns the frames in a block file, unverified; nil if they cannot be decrypted. The header is not
// needed, so it may be damaged.
func (h *healer) readFrames(d *disk, hash protocol.Hash, s section) []byte {
	return blockfile.RecoverFrames(d.key, hash, h.readSection(s))
}

// Cat writes the verified content of blocks to w, from disks that it only reads. It needs no cluster.
func Cat(ctx context.Context, w io.Writer, disks []string, keys atrest.Keys, hashes []protocol.Hash) error {
	h := &healer{Config: Config{Disks: disks, Keys: keys}}
	if err := h.openSources(); err != nil {
		return err
	}
	defer h.decoder.Close()
	for _, hash := range hashes {
		plain, err := h.readFromDisks(ctx, hash)
		if err == nil {
			_, err = w.Write(plain)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (h *healer) readFromDisks(ctx context.Context, hash protocol.Hash) ([]byte, error) {
	if err := canceled(ctx); err != nil {
		return nil, err
	}
	for _, read := range h.diskReaders(hash) {
		if c := read(ctx); len(c.frames) > 0 {
			return c.plain, nil
		}
	}
	reasons := append([]string{"name the folder of another disk too"}, h.result.Notes...)
	return nil, protocol.Errorf(protocol.NotFound, "these folders have no good copy of block %s; %s", hash, strings.Join(reasons, "; "))
}
