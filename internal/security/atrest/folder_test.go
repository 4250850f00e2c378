package atrest

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

var errKilled = errors.New("killed")

// memoryFiles counts its writes, and fails each one from the killAt-th on, unless that is 0.
type memoryFiles struct {
	content        map[string][]byte
	writes, killAt int
}

func (m *memoryFiles) Path() string { return "/disk" }

func (m *memoryFiles) Read(name string) ([]byte, error) {
	if content, ok := m.content[name]; ok {
		return content, nil
	}
	return nil, fs.ErrNotExist
}

func (m *memoryFiles) Replace(name string, content []byte) error {
	if m.writes++; m.killAt != 0 && m.writes >= m.killAt {
		return errKilled
	}
	m.content[name] = content
	return nil
}

func (m *memoryFiles) clone() *memoryFiles { return &memoryFiles{content: maps.Clone(m.content)} }

func newRecoveryKey() *ecdh.PrivateKey { return must(ecdh.X25519().GenerateKey(rand.Reader)) }

// example is a folder with both slots.
type example struct {
	files    *memoryFiles
	id       string
	root     *RootKey
	recovery *ecdh.PrivateKey
}

func newExample(t testing.TB) example {
	e := example{files: &memoryFiles{content: map[string][]byte{}}, root: NewRootKey(), recovery: newRecoveryKey()}
	f := must(CreateFolder(e.files, Keys{Root: e.root}))
	if err := f.SetRecovery(e.recovery.PublicKey().Bytes()); err != nil {
		t.Fatal(err)
	}
	e.id = f.Key().ID()
	return e
}

// start opens and updates the folder, as a server does.
func (e example) start(files Files, keys Keys) (*Folder, error) {
	f, err := OpenFolder(files, keys)
	if err == nil {
		err = f.CheckID(files.Path(), e.id)
	}
	if err == nil {
		err = f.Update()
	}
	return f, err
}

func TestPlainFolder(t *testing.T) {
	dir := t.TempDir()
	if f, err := CreateFolder(Dir(dir), Keys{}); f != nil || err != nil {
		t.Fatalf("without a root key: %v, %v", f, err)
	}
	f, err := OpenFolder(Dir(dir), Keys{Root: NewRootKey()})
	if err = errors.Join(err, f.CheckID(dir, ""), f.Update(), f.SetRecovery([]byte{1})); err != nil || f != nil || len(must(os.ReadDir(dir))) > 0 {
		t.Fatalf("with one: %v, %v", f, err)
	}
	wantKind(t, "the key files are lost", f.CheckID(dir, NewKey().ID()), protocol.Corrupt)
}

func TestCreateNeverReplacesAKey(t *testing.T) {
	dir, keys := Dir(t.TempDir()), Keys{Root: NewRootKey()}
	id := must(CreateFolder(dir, keys)).Key().ID()
	for _, other := range []Keys{{}, {Root: NewRootKey()}} {
		if _, err := CreateFolder(dir, other); !errors.Is(err, ErrLocked) {
			t.Errorf("with other keys: %v", err)
		}
	}
	if again := must(CreateFolder(dir, keys)).Key().ID(); again != id {
		t.Errorf("key %s has replaced %s", again, id)
	}
}

func TestStartWritesNothing(t *testing.T) {
	e := newExample(t)
	files := e.files.clone()
	for _, wrong := range []Keys{{}, {Root: NewRootKey()}, {Root: NewRootKey(), OldRoot: NewRootKey()}, {Root: NewRootKey(), Recovery: newRecoveryKey()}} {
		if _, err := e.start(files, wrong); !errors.Is(err, ErrLocked) || protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("a wrong key: %v", err)
		}
	}
	public := e.recovery.PublicKey().Bytes()
	for _, right := range []Keys{{Root: e.root}, {Root: e.root, OldRoot: NewRootKey()}, {Recovery: e.recovery}} {
		if f := must(e.start(files, right)); !bytes.Equal(f.Recovery(), public) || f.SetRecovery(public) != nil || f.SetRecovery(nil) != nil {
			t.Errorf("the recovery slot is for %x", f.Recovery())
		}
	}
	if files.writes != 0 {
		t.Errorf("%d files were written", files.writes)
	}
}

func TestRotationSurvivesAKill(t *testing.T) {
	e, next := newExample(t), NewRootKey()
	for _, keys := range []Keys{{Root: next, OldRoot: e.root}, {Root: next, Recovery: e.recovery}} {
		for killAt := 1; killAt <= len(keyFiles)+1; killAt++ {
			files := e.files.clone()
			files.killAt = killAt
			_, err := e.start(files, keys)
			if errors.Is(err, errKilled) != (killAt <= len(keyFiles)) {
				t.Fatalf("killed at write %d: %v", killAt, err)
			}
			if _, old := e.start(files.clone(), Keys{Root: e.root}); (old == nil) != (err != nil) {
				t.Errorf("killed at write %d: the old key: %v", killAt, old)
			}
			files = files.clone()
			must(e.start(files, keys))
			must(e.start(files, Keys{Root: next}))
			must(e.start(files, Keys{Recovery: e.recovery}))
			if _, err := e.start(files, Keys{Root: e.root}); !errors.Is(err, ErrLocked) {
				t.Errorf("killed at write %d: the old key after the rotation: %v", killAt, err)
			}
		}
	}
}

func TestRecoverySlotIsRenewed(t *testing.T) {
	e, next := newExample(t), newRecoveryKey()
	files, public := e.files.clone(), next.PublicKey().Bytes()
	f := must(e.start(files, Keys{Root: e.root}))
	wantKind(t, "no public key", f.SetRecovery([]byte{1}), protocol.InvalidArgument)
	files.killAt = 2
	if err := f.SetRecovery(public); err == nil || f.Recovery() != nil {
		t.Fatalf("half of the files are written: %v, %x", err, f.Recovery())
	}
	files.killAt = 0
	if err := f.SetRecovery(public); err != nil || !bytes.Equal(f.Recovery(), public) {
		t.Fatalf("the second try: %v, %x", err, f.Recovery())
	}
	must(e.start(files, Keys{Recovery: next}))
	if _, err := e.start(files, Keys{Recovery: e.recovery}); !errors.Is(err, ErrLocked) {
		t.Errorf("the old recovery key: %v", err)
	}
}

func TestDamagedKeyFileIsRepaired(t *testing.T) {
	e := newExample(t)
	good := e.files.content[KeyFile]
	for _, name := range keyFiles {
		for at := -1; at < len(good); at++ {
			files := e.files.clone()
			if delete(files.content, name); at >= 0 {
				files.content[name] = flipped(good, at)
			}
			if _, err := e.start(files, Keys{Root: e.root}); err != nil || !maps.EqualFunc(files.content, e.files.content, bytes.Equal) {
				t.Fatalf("%s, byte %d: %v, %s", name, at, err, files.content[name])
			}
		}
	}
}

func TestBothKeyFilesAreDamaged(t *testing.T) {
	e := newExample(t)
	damage := func(change func(*keyFile)) *memoryFiles {
		file := must(parseKeyFile("", e.files.content[KeyFile]))
		change(&file)
		content := file.encode(NewKey())
		return &memoryFiles{content: map[string][]byte{KeyFile: content, KeyFileCopy: content}}
	}
	files := damage(func(f *keyFile) { f.Root.Wrapped[40] ^= 1 })
	_, err := e.start(files, Keys{Root: e.root})
	wantKind(t, "the root slot", err, protocol.Corrupt)
	must(e.start(files, Keys{Root: e.root, Recovery: e.recovery}))
	must(e.start(files, Keys{Root: e.root}))

	files = damage(func(f *keyFile) { f.Recovery.Wrapped[40] ^= 1 })
	if f := must(e.start(files, Keys{Root: e.root})); f.Recovery() != nil || f.SetRecovery(e.recovery.PublicKey().Bytes()) != nil {
		t.Fatal("a damaged recovery slot counts, or is not renewed")
	}
	must(e.start(files, Keys{Recovery: e.recovery}))

	_, err = e.start(damage(func(f *keyFile) { f.Format++ }), Keys{Root: e.root})
	wantKind(t, "a later format", err, protocol.Unsupported)
}

func TestKeyFileOfAnotherFolder(t *testing.T) {
	e, other := newExample(t), &memoryFiles{content: map[string][]byte{}}
	must(CreateFolder(other, Keys{Root: e.root}))
	files := e.files.clone()
	for _, name := range keyFiles {
		files.content[name] = other.content[name]
		_, err := e.start(files, Keys{Root: e.root})
		if wantKind(t, name, err, protocol.Corrupt); files.writes > 0 {
			t.Error("a file was written")
		}
	}
}

func FuzzKeyFile(f *testing.F) {
	f.Add(must(os.ReadFile(filepath.Join("testdata", KeyFile))))
	keys := Keys{Root: must(ParseRootKey([]byte(exampleRootKey))), Recovery: newRecoveryKey()}
	f.Fuzz(func(t *testing.T, content []byte) {
		folder, err := OpenFolder(&memoryFiles{content: map[string][]byte{KeyFile: content}}, keys)
		if protocol.KindOf(err) == protocol.Internal || err == nil && folder.Key().ID() != exampleKey().ID() {
			t.Fatalf("key %q, %v", folder.Key().ID(), err)
		}
	})
}
