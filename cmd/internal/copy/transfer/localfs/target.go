package localfs

import (
	"cmp"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// maxLinkTarget bounds a symbolic link's target, in bytes (PATH_MAX of Linux).
const maxLinkTarget = 4096

// Target is a folder that a tree is written to. Its methods are safe for concurrent use.
type Target struct {
	// Note is called for each property of a file that the folder could not keep; it may
	// be nil.
	Note func(path, what string)

	root *os.Root
	// keep means that existing files are never overwritten.
	keep bool

	mu    sync.Mutex
	made  map[string]bool
	links []Item
	// modes are the final modes of folders: the mode of their item, or the one that they
	// had before they were made writable.
	modes map[string]fs.FileMode
	// taken has the path of each file written so far. It is used only on a file system
	// that treats different names as the same, and is nil elsewhere.
	taken map[fileID]string
}

// OpenTarget opens the folder dir, and creates it if necessary.
func OpenTarget(dir string) (*Target, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	return &Target{root: root, made: map[string]bool{".": true}, modes: map[string]fs.FileMode{}}, nil
}

// WriteFile writes the file it.Path. write receives a writer for the content, which goes
// to a temporary file in the same folder. That file gets its final name only if write
// returns nil. The file is not synced.
func (t *Target) WriteFile(it Item, write func(io.Writer) error) error {
	return t.explain(it, t.writeFile(it, write))
}

func (t *Target) writeFile(it Item, write func(io.Writer) error) error {
	local := filepath.FromSlash(it.Path)
	if err := t.makeParents(local); err != nil {
		return err
	}
	aside := tempName(local)
	var f *os.File
	err := t.inFolder(local, func() (err error) {
		f, err = t.root.OpenFile(aside, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
		return err
	})
	if err != nil {
		return err
	}
	if err = writeContent(f, it.Sparse, write); err == nil && it.HasMode {
		err = f.Chmod(it.Mode)
	}
	if closed := f.Close(); err == nil {
		err = closed
	}
	if err == nil && !it.Modified.IsZero() {
		err = t.setModified(aside, it)
	}
	if err == nil {
		err = t.moveIntoPlace(aside, local)
	}
	if err != nil {
		_ = t.root.Remove(aside)
	}
	return err
}

// firstTime and lastTime are the limits of the times that every usual file system can
// store: signed 32-bit numbers of seconds.
var firstTime, lastTime = time.Unix(-1<<31, 0), time.Unix(1<<31-1, 0)

// setModified sets the time of the temporary file aside. If the file system cannot store
// the time, the system uses the nearest possible one and reports no error, so setModified
// checks the result.
func (t *Target) setModified(aside string, it Item) error {
	err := setModified(t.root, aside, it.Modified)
	if err != nil || it.Modified.After(firstTime) && it.Modified.Before(lastTime) || t.Note == nil {
		return err
	}
	info, err := t.root.Lstat(aside)
	if err == nil && info.ModTime().Unix() != it.Modified.Unix() {
		t.Note(it.Path, "this file system cannot keep its time, "+it.Modified.UTC().Format(time.RFC3339)+
			"; it is "+info.ModTime().UTC().Format(time.RFC3339)+" now")
	}
	return err
}

// Has reports whether the folder already has the item it, with the same type, size, mode
// and time. If byDigest is set, Has compares the bytes (digest) and not the time. It also
// compares the bytes if the time does not show whether they have changed. For a link,
// digest is that of the link's target. An item without a mode fits every mode.
func (t *Target) Has(it Item, digest protocol.Hash, byDigest bool) bool {
	same := t.isSame(it, digest, byDigest)
	if same && t.taken != nil && it.Type != fs.ModeDir {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.claimName(filepath.FromSlash(it.Path)) == nil
	}
	return same
}

func (t *Target) isSame(it Item, digest protocol.Hash, byDigest bool) bool {
	local := filepath.FromSlash(it.Path)
	info, err := t.root.Lstat(local)
	if err != nil {
		return false
	}
	here := ItemOf(it.Path, info)
	if !it.HasMode {
		it.Mode, it.HasMode = here.Mode, true
	}
	switch {
	case here.Type != it.Type:
		return false
	case it.Type == fs.ModeSymlink:
		text, err := t.root.Readlink(local)
		return err == nil && protocol.HashOf([]byte(filepath.ToSlash(text))) == digest
	case it.Type == fs.ModeDir:
		t.mu.Lock()
		defer t.mu.Unlock()
		if mode, opened := t.modes[local]; opened {
			here.Mode = mode
		}
		return IsSame(here, it)
	case !byDigest && (!IsSame(here, it) || it.HasSubsecondTime() || digest.IsZero()):
		return IsSame(here, it)
	}
	if here.Size != it.Size || !thisSystem.isSameMode(here.Mode, it.Mode) {
		return false
	}
	f, err := t.root.Open(local)
	if err != nil {
		return false
	}
	defer f.Close()
	got, err := HashReader(f)
	return err == nil && got == digest
}

// HashReader hashes everything that r returns.
func HashReader(r io.Reader) (protocol.Hash, error) {
	h := protocol.NewHasher()
	_, err := io.Copy(h, r)
	return h.Sum(), err
}

// AddLink records the symbolic link it.Path to it.Target; Close creates it.
func (t *Target) AddLink(it Item) error {
	if it.Target == "" || len(it.Target) > maxLinkTarget {
		return protocol.Errorf(protocol.InvalidArgument, "the link %s has a target of %d bytes; want 1 to %d",
			protocol.Quote(it.Path), len(it.Target), maxLinkTarget)
	}
	if err := t.makeParents(filepath.FromSlash(it.Path)); err != nil {
		return t.explain(it, err)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.links = append(t.links, it)
	return nil
}

// Finish creates the links and sets the modes of the folders, deepest first. It returns the number of new links, and
// calls failed for each link and folder that the file system refuses.
func (t *Target) Finish(failed func(path string, err error)) int {
	made := 0
	for _, it := range t.links {
		if err := t.makeLink(it); err != nil {
			failed(it.Path, t.explain(it, err))
			continue
		}
		made++
	}
	for _, local := range slices.Backward(slices.Sorted(maps.Keys(t.modes))) {
		if err := t.root.Chmod(local, t.modes[local]); err != nil {
			folder := Item{Path: filepath.ToSlash(local), Type: fs.ModeDir}
			failed(folder.Path, t.explain(folder, err))
		}
	}
	t.links, t.modes = nil, map[string]fs.FileMode{}
	return made
}

// Close does what Finish does, if that was not called, and closes the target. It returns the first error.
func (t *Target) Close() error {
	var first error
	t.Finish(func(_ string, err error) { first = cmp.Or(first, err) })
	return cmp.Or(first, t.root.Close())
}

func (t *Target) makeLink(it Item) error {
	local := filepath.FromSlash(it.Path)
	aside := tempName(local)
	if err := t.inFolder(local, func() error { return t.root.Symlink(filepath.FromSlash(it.Target), aside) }); err != nil {
		return err
	}
	err := t.moveIntoPlace(aside, local)
	if err != nil {
		_ = t.root.Remove(aside)
	}
	return err
}
