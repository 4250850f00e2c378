package disks

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
)

// keyedKind is a kind of folder that has key files. Its names are relative to the folder.
type keyedKind struct {
	// marker is the file that names the folder key, and lock the file that a running server locks. The key files are
	// beside the marker.
	marker, lock string
}

// keyedKinds are the folders of a machine's disk, of a blockserver and of a metaserver.
var keyedKinds = []keyedKind{
	{MarkerFile, LockFile},
	{BlockKeysFolder + "/ashlar-disk.json", BlockKeysFolder + "/ashlar-lock"},
	{"ashlar-meta.json", "replica/raft.db"},
}

// Unlock wraps the keys of encrypted folders for keys.Root, after keys.Recovery has opened them. A folder is a disk of
// a machine, or that of a blockserver or metaserver. Nothing is written unless all of them open and no server uses
// them. It can be repeated after a crash.
func Unlock(dirs []string, keys atrest.Keys) error {
	u := &unlocker{keys: keys}
	defer func() {
		for _, lock := range u.locks {
			_ = lock.Close()
		}
	}()
	for _, dir := range namelist.Merge(dirs) {
		before := len(u.folders)
		err := u.openAll(dir)
		if err != nil {
			return err
		}
		if len(u.folders) == before {
			return refuse("%s is not an encrypted folder of a server; name the folders as on the server's command line, and mount their disks",
				protocol.Quote(dir))
		}
	}
	for _, folder := range u.folders {
		err := folder.Update()
		if err != nil {
			return protocol.Errorf(protocol.Disk, "not all folders have the new root key; run the command again: %w", err)
		}
	}
	return nil
}

// ownersDir leaves no key file that only root can read.
type ownersDir struct{ atrest.Dir }

// Replace implements atrest.Files.
func (d ownersDir) Replace(name string, content []byte) error {
	return ReplaceAsOwner(d.Path(), filepath.Join(d.Path(), name), content)
}

type unlocker struct {
	keys    atrest.Keys
	folders []*atrest.Folder
	locks   []io.Closer
}

func (u *unlocker) openAll(dir string) error {
	for _, path := range []string{dir, filepath.Join(dir, BlocksFolder), filepath.Join(dir, MetaFolder)} {
		for _, kind := range keyedKinds {
			err := u.open(path, kind)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// open unwraps the encryption key of dir. It does nothing if dir is not the given kind of folder, or is unencrypted.
func (u *unlocker) open(dir string, kind keyedKind) error {
	path := filepath.Join(dir, kind.marker)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	var named struct {
		OfServer      string `json:"encrypted_with_key"`
		OfBlockserver string `json:"key"`
	}
	err = json.Unmarshal(text, &named)
	if err != nil {
		return protocol.Errorf(protocol.Corrupt, "%s is damaged: %w", path, err)
	}
	id := cmp.Or(named.OfServer, named.OfBlockserver)
	if id == "" {
		return nil
	}
	err = u.lock(dir, kind.lock)
	if err != nil {
		return err
	}
	folder, err := atrest.OpenFolder(ownersDir{atrest.Dir(filepath.Dir(path))}, u.keys)
	if err != nil {
		return err
	}
	u.folders = append(u.folders, folder)
	return folder.CheckID(dir, id)
}

// lock takes the folder's lock file to exclude a running server, which would wrap the folder key with its own root key
// again.
func (u *unlocker) lock(dir, name string) error {
	_, err := os.Stat(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	root, err := durable.OpenReal(dir)
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	defer root.Close()
	lock, err := root.Lock(name)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return refuse("%s is in use by a server, or is named twice; stop that server first", protocol.Quote(dir))
	}
	if err != nil {
		return protocol.Errorf(protocol.Disk, "%w", err)
	}
	u.locks = append(u.locks, lock)
	return nil
}
