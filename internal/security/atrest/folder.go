package atrest

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// KeyFile holds the folder's wrapped encryption key. KeyFileCopy is a duplicate, because one bad sector must not
	// make a whole disk unreadable.
	KeyFile     = "ashlar-key.json"
	KeyFileCopy = "ashlar-key-copy.json"
	// MaxKeyFile bounds a key file, in bytes.
	MaxKeyFile = 64 << 10
)

// keyFiles are replaced in this order, each atomically. So a kill during a rotation leaves one for the new root
// key and one for the old, and a start with either key opens the folder.
var keyFiles = [...]string{KeyFile, KeyFileCopy}

// Files is where a folder keeps its key files.
type Files interface {
	// Path names the folder in messages.
	Path() string
	// Read returns at most MaxKeyFile bytes. The error is fs.ErrNotExist if there is no such file.
	Read(name string) ([]byte, error)
	// Replace writes a file atomically and durably.
	Replace(name string, content []byte) error
}

// Dir is a folder of the real file system, as [Files].
type Dir string

// Path returns d.
func (d Dir) Path() string { return string(d) }

// Read reads a file in d.
func (d Dir) Read(name string) ([]byte, error) {
	file, err := os.Open(filepath.Join(string(d), name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, MaxKeyFile))
}

// Replace atomically replaces a file in d. A crash may leave behind a temporary file ending in
// [durablefile.TempSuffix].
func (d Dir) Replace(name string, content []byte) error {
	return durablefile.Replace(filepath.Join(string(d), name), content)
}

// Folder is an open encrypted folder. nil is an unencrypted one, on which the methods do nothing. It is safe for
// concurrent use, but only the process that has locked the folder may change it.
type Folder struct {
	files Files
	key   *Key
	// recovery is the public recovery key for which both key files have a slot.
	recovery atomic.Pointer[[]byte]

	mu sync.Mutex
	// want is the desired content of both key files. stored is the actual content of each, or nil if unknown.
	want   keyFile
	stored [len(keyFiles)][]byte
}

// OpenFolder unwraps the key of a folder, and writes nothing. It returns nil if there is no key file. The caller must
// use its marker file to distinguish an unencrypted folder from one that has lost its key files; see [Folder.CheckID].
//
// The error has the cause [ErrLocked] if no key fits. Otherwise it is Corrupt, Unsupported or Disk.
func OpenFolder(files Files, keys Keys) (*Folder, error) {
	f := &Folder{files: files}
	var failures []error
	intact := false
	for i, name := range keyFiles {
		content, err := files.Read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			failures = append(failures, protocol.Errorf(protocol.Disk, "%s: read %s: %w", protocol.Quote(files.Path()), name, err))
			continue
		}
		f.stored[i] = content
		var key *Key
		file, err := parseKeyFile(files.Path(), content)
		if err == nil {
			key, err = file.open(files.Path(), keys)
		}
		switch {
		case err != nil:
			failures = append(failures, err)
		case f.key != nil && f.key.ID() != key.ID():
			return nil, protocol.Errorf(protocol.Corrupt, "%s and %s in %s have different keys; remove the one that was copied from another folder",
				KeyFile, KeyFileCopy, protocol.Quote(files.Path()))
		case !intact:
			f.key, f.want, intact = key, file, hmac.Equal(file.Check, file.checkUnder(key))
		}
	}
	if f.key == nil {
		if locked := slices.IndexFunc(failures, func(err error) bool { return errors.Is(err, ErrLocked) }); locked >= 0 {
			return nil, failures[locked]
		}
		return nil, cmp.Or(failures...)
	}
	if !intact {
		if err := f.renewRecoverySlot(keys); err != nil {
			return nil, err
		}
	}
	if keys.Root != nil && (!intact || f.want.Root.open(keys.Root) == nil) {
		f.want.Root = newRootSlot(keys.Root, f.key)
	}
	if content := f.want.encode(f.key); bytes.Equal(f.stored[0], content) && bytes.Equal(f.stored[1], content) {
		f.noteRecovery()
	}
	return f, nil
}

// renewRecoverySlot rewraps the folder key for the recovery key, replacing a possibly damaged key slot. If the recovery
// key is unavailable, it only clears the slot's public key, so that the next SetRecovery rewraps it.
func (f *Folder) renewRecoverySlot(keys Keys) (err error) {
	if keys.Recovery == nil {
		f.want.Recovery.Public = nil
		return nil
	}
	f.want.Recovery.Public = keys.Recovery.PublicKey().Bytes()
	f.want.Recovery.Wrapped, err = f.key.Wrap(f.want.Recovery.Public, slotPurpose)
	return err
}

// CreateFolder gives a new, empty folder its key, durably. It returns nil if keys has no root key. If an
// interrupted creation has left a key file, that key is used, and the errors are those of OpenFolder.
func CreateFolder(files Files, keys Keys) (*Folder, error) {
	f, err := OpenFolder(files, keys)
	if err != nil || f == nil && keys.Root == nil {
		return nil, err
	}
	if f == nil {
		key := NewKey()
		f = &Folder{files: files, key: key, want: keyFile{Format: keyFileFormat, Root: newRootSlot(keys.Root, key)}}
	}
	if err := f.Update(); err != nil {
		return nil, err
	}
	return f, nil
}

// Key returns the folder key; nil for an unencrypted folder.
func (f *Folder) Key() *Key {
	if f == nil {
		return nil
	}
	return f.key
}

// CheckID returns Corrupt unless the folder has the key with this [Key.ID]. id comes from the marker file of the folder
// at path, and is "" for an unencrypted folder. Call it before Update.
func (f *Folder) CheckID(path, id string) error {
	switch {
	case f.Key().ID() == id:
		return nil
	case f == nil:
		return protocol.Errorf(protocol.Corrupt, "%s is encrypted, but has lost %s and its copy; put one of them back, or replace the disk",
			protocol.Quote(path), KeyFile)
	}
	return protocol.Errorf(protocol.Corrupt, "%s in %s belongs to another folder; put the right one back, or remove it if this folder is not encrypted",
		KeyFile, protocol.Quote(path))
}

// Update repairs a missing or damaged key file. If another key than Keys.Root has opened the folder, it wraps the
// folder key for Keys.Root in place of the old root key. That is a rotation, or an unlock with the recovery key.
// It writes nothing if all is in order. Its errors are those of [Files.Replace].
func (f *Folder) Update() error {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.write()
}

// SetRecovery does what Update does, and also wraps the folder key for this public recovery key instead of any earlier
// one. If public is empty, the existing wrapped key is kept.
func (f *Folder) SetRecovery(public []byte) error {
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(public) > 0 && !bytes.Equal(public, f.want.Recovery.Public) {
		wrapped, err := f.key.Wrap(public, slotPurpose)
		if err != nil {
			return err
		}
		f.want.Recovery = recoverySlot{slices.Clone(public), wrapped}
	}
	return f.write()
}

// Recovery returns the public recovery key that both key files are wrapped for; nil if there is none. It never waits
// for the disk. The caller must not change the result.
func (f *Folder) Recovery() []byte {
	if f == nil {
		return nil
	}
	if public := f.recovery.Load(); public != nil {
		return *public
	}
	return nil
}

func (f *Folder) write() error {
	content := f.want.encode(f.key)
	for i, name := range keyFiles {
		if bytes.Equal(f.stored[i], content) {
			continue
		}
		f.stored[i] = nil
		if err := f.files.Replace(name, content); err != nil {
			f.recovery.Store(nil)
			return err
		}
		f.stored[i] = content
	}
	f.noteRecovery()
	return nil
}

func (f *Folder) noteRecovery() {
	public := f.want.Recovery.Public
	f.recovery.Store(&public)
}
