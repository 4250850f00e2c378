package store_test

import (
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/protocol"
)

func newKeys() atrest.Keys { return atrest.Keys{Root: atrest.NewRootKey()} }

func onBothKindsOfDisk(t *testing.T, test func(*testing.T, atrest.Keys)) {
	t.Parallel()
	for name, keys := range map[string]atrest.Keys{"plain": {}, "encrypted": newKeys()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, keys)
		})
	}
}

func TestConformanceEncrypted(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	storetest.RunEncrypted(t, func(testing.TB) (durable.FS, string) { return crashfs.New(crashfs.Config{}), "memory" })
}

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func configWith(keys atrest.Keys, disks ...*crashfs.FS) store.Config {
	cfg := store.Config{Keys: keys, Journal: smallJournal}
	for _, disk := range disks {
		cfg.Dirs = append(cfg.Dirs, store.Dir{Path: "disk", FS: disk})
	}
	return cfg
}

func openWith(t *testing.T, keys atrest.Keys, disks ...*crashfs.FS) *store.Store {
	t.Helper()
	s, err := openRegistered(configWith(keys, disks...))
	noError(t, err)
	t.Cleanup(func() { _ = s.Close() }) // its disk may have crashed
	return s
}

// readAllFiles returns the files below dir by their paths.
func readAllFiles(t *testing.T, disk durable.FS, dir string) map[string]string {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	noError(t, err)
	files := map[string]string{}
	for _, e := range entries {
		if name := path.Join(dir, e.Name); e.Type.IsDir() {
			maps.Copy(files, readAllFiles(t, disk, name))
		} else {
			content, err := durable.ReadFile(disk, name, 1<<30)
			noError(t, err)
			files[name] = string(content)
		}
	}
	return files
}

// TestEncryptedDiskTellsNothing searches the names and bytes of all files after a kill. The same search finds
// everything on a plain disk.
func TestEncryptedDiskTellsNothing(t *testing.T) {
	onBothKindsOfDisk(t, func(t *testing.T, keys atrest.Keys) {
		disk := crashfs.New(crashfs.Config{})
		s := openWith(t, keys, disk)
		planted := map[string]string{"notes": `{"next":4711}`}
		for name, plain := range map[string][]byte{"small": storetest.Random(1, 500), "large": storetest.Random(2, 400_000), "quarantined": storetest.Random(3, 500), "deleted": storetest.Random(4, 500)} {
			h := protocol.HashOf(plain)
			_, err := putBlock(s, plain, 1)
			noError(t, err)
			planted[name+" content"], planted[name+" hash"] = string(plain[100:132]), string(h[:16])
			switch name {
			case "deleted":
				_, err := s.Delete(t.Context(), h, version(2))
				noError(t, err)
				continue
			case "quarantined":
				noError(t, s.Quarantine(h))
			}
			planted[name+" name"] = h.String()[:16]
		}
		manifest := protocol.Manifest{Cluster: storetest.Cluster, Version: version(1), Blocks: []protocol.ManifestBlock{{Hash: protocol.HashOf(nil), Size: 7}}}
		planted["manifest"] = protocol.HashOf(nil).String()
		noError(t, s.PutManifest(t.Context(), 0, manifest.Text()), s.SaveScrubNotes(0, []byte(planted["notes"])), s.SetFirstLock(t.Context(), version(1)))

		disk = disk.Restart()
		var image strings.Builder
		for name, content := range readAllFiles(t, disk, ".") {
			image.WriteString(name + content)
		}
		for what, secret := range planted {
			if found := strings.Contains(image.String(), secret); found != (keys.Root == nil) {
				t.Errorf("%s: found is %v", what, found)
			}
		}
		s = openWith(t, keys, disk)
		if notes, err := s.LoadScrubNotes(0); err != nil || string(notes) != planted["notes"] || s.FirstLock() != version(1) {
			t.Errorf("notes %q, first lock %s, %v", notes, s.FirstLock(), err)
		}
	})
}

// TestWrongKeyChangesNoFile: all disks are opened before any is written, also one that would be formatted, replayed
// or rotated.
func TestWrongKeyChangesNoFile(t *testing.T) {
	first, second := newKeys(), newKeys()
	disks := []*crashfs.FS{crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{})}
	storeAll(t, openWith(t, first, disks[:2]...), 5)
	disks[0], disks[1] = disks[0].Restart(), disks[1].Restart()
	// Only the second disk gets another root key.
	s, err := store.Open(configWith(atrest.Keys{Root: second.Root, OldRoot: first.Root}, disks[1]))
	noError(t, err, s.Close())
	var before []map[string]string
	for _, disk := range disks {
		before = append(before, readAllFiles(t, disk, "."))
	}
	for _, wrong := range []atrest.Keys{{}, newKeys(), first, {Root: atrest.NewRootKey(), OldRoot: first.Root}} {
		if _, err := store.Open(configWith(wrong, disks...)); !errors.Is(err, atrest.ErrLocked) || protocol.KindOf(err) != protocol.InvalidArgument {
			t.Fatalf("opened with %v", err)
		}
	}
	for i, disk := range disks {
		if !maps.Equal(before[i], readAllFiles(t, disk, ".")) {
			t.Errorf("disk %d was changed", i)
		}
	}
	expectAll(t, openWith(t, atrest.Keys{Root: second.Root, OldRoot: first.Root}, disks...), 5)
}

func TestPlainAndEncryptedDisksInOneNode(t *testing.T) {
	plain, encrypted, keys := crashfs.New(crashfs.Config{}), crashfs.New(crashfs.Config{}), newKeys()
	noError(t, openWith(t, atrest.Keys{}, plain).Close())
	const blocks = 60
	s := openWith(t, keys, plain, encrypted)
	storeAll(t, s, blocks)
	for range 2 {
		expectAll(t, s, blocks)
		if d := s.Disks(); d[0].Key != nil || d[1].Key == nil || d[0].Blocks == 0 || d[1].Blocks == 0 {
			t.Fatalf("the disks are %+v", d)
		}
		items, _, _, err := s.List(t.Context(), protocol.Hash{}, 2*blocks)
		if err != nil || len(items) != blocks || !slices.IsSortedFunc(items, func(a, b store.Info) int { return a.Hash.Compare(b.Hash) }) {
			t.Fatalf("the inventory is %v, %v", items, err)
		}
		plain, encrypted = plain.Crash(1), encrypted.Crash(2)
		s = openWith(t, keys, plain, encrypted)
	}
	// Released servers read formats 1 and 2.
	if !bytes.Contains(readMarker(t, plain), []byte(`"format": 2,`)) || !bytes.Contains(readMarker(t, encrypted), []byte(`"format": 3,`)) {
		t.Errorf("the markers are %s and %s", readMarker(t, plain), readMarker(t, encrypted))
	}
}

// TestPowerCutDuringRotation: whenever the power fails, one of the two root keys opens the disk, and the recovery
// key always does. A tool with the recovery key leaves the root slot as it is.
func TestPowerCutDuringRotation(t *testing.T) {
	old, next := newKeys(), newKeys()
	recovery, err := ecdh.X25519().GenerateKey(rand.Reader)
	noError(t, err)
	begin := crashfs.New(crashfs.Config{})
	s := openWith(t, old, begin)
	storeAll(t, s, 3)
	noError(t, s.SetRecoveryKey(t.Context(), recovery.PublicKey().Bytes()), s.Close())
	both := atrest.Keys{Root: next.Root, OldRoot: old.Root}
	for cut, rotated := 0, false; !rotated; cut++ {
		disk, changes := begin.SyncedCopy(), 0
		disk.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb.Changes() {
				if changes++; changes > cut {
					return &crashfs.Fault{Err: crashfs.ErrCrashed, After: cut%2 == 0}
				}
			}
			return nil
		})
		s, err := store.Open(configWith(both, disk))
		disk = disk.Crash(uint64(cut))
		disk.SetHook(nil)
		if rotated = err == nil; rotated {
			_ = s.Close()
			if _, err := store.Open(configWith(old, disk)); !errors.Is(err, atrest.ErrLocked) {
				t.Errorf("the old key after the rotation: %v", err)
			}
			both = next
		}
		tool := openWith(t, atrest.Keys{Recovery: recovery, Root: atrest.NewRootKey()}, disk)
		expectAll(t, tool, 3)
		noError(t, tool.Close())
		expectAll(t, openWith(t, both, disk), 3)
	}
}

func TestLostKeyFiles(t *testing.T) {
	disk, keys := crashfs.New(crashfs.Config{Capacity: 16 << 20}), newKeys()
	s := openWith(t, keys, disk)
	storeAll(t, s, 3)
	noError(t, s.Close(), disk.Remove("data/"+atrest.KeyFile))

	fill(t, disk, 100)
	noError(t, openWith(t, keys, disk).Close())
	if _, err := store.Open(configWith(atrest.Keys{Root: atrest.NewRootKey(), OldRoot: keys.Root}, disk)); protocol.KindOf(err) != protocol.Full {
		t.Errorf("a rotation on a full disk: %v", err)
	}

	noError(t, disk.Remove("filler"), openWith(t, keys, disk).Close(), disk.Remove("data/"+atrest.KeyFileCopy))
	s = openWith(t, keys, disk)
	expectAll(t, s, 3)

	noError(t, s.Close(), disk.Remove("data/"+atrest.KeyFile), disk.Remove("data/"+atrest.KeyFileCopy))
	for _, keys := range []atrest.Keys{{}, keys} {
		if _, err := store.Open(configWith(keys, disk)); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("without both key files: %v", err)
		}
	}
}

// TestStoredEncryptedDisk opens a disk that was written once and then lost its power. It has three blocks in their
// files, one only in the journal, one in quarantine, and a manifest. It is never written again.
func TestStoredEncryptedDisk(t *testing.T) {
	disk, stored := crashfs.New(crashfs.Config{}), os.DirFS("testdata/encrypted")
	noError(t, fs.WalkDir(stored, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case e.IsDir():
			return disk.Mkdir(name)
		}
		content, err := fs.ReadFile(stored, name)
		return errors.Join(err, durable.WriteFile(disk, name, content))
	}), disk.Mkdir("tmp"))
	for top := range 256 { // git keeps no empty folders
		if err := disk.Mkdir(fmt.Sprintf("data/%02x", top)); !errors.Is(err, fs.ErrExist) {
			noError(t, err)
		}
	}
	root, err := atrest.ParseRootKey([]byte(exampleRootKey))
	noError(t, err)
	s := openWith(t, atrest.Keys{Root: root}, disk)
	expectAll(t, s, 4)
	if _, err := s.Stat(protocol.HashOf(nil)); protocol.KindOf(err) != protocol.Quarantined {
		t.Errorf("the block in quarantine: %v", err)
	}
	_, err = s.Manifest(t.Context(), 0)
	noError(t, err)
}

const exampleRootKey = "YW4gZXhhbXBsZSByb290IGtleSwgbm8gc2VjcmV0ISE="
