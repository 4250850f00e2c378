package target

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"filippo.io/age"
	"golang.org/x/sync/errgroup"
)

var errSource = fmt.Errorf("the source has failed: %w", io.ErrUnexpectedEOF)

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

func randomText(size int) string {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(content)
	return string(content)
}

func put(t *testing.T, to Target, name, content string) error {
	return to.Put(t.Context(), File{Name: name, Size: int64(len(content))}, strings.NewReader(content))
}

func get(t *testing.T, from Target, name string) (string, error) {
	r, err := from.Open(t.Context(), name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

func expectContent(t *testing.T, from Target, name, want string) {
	t.Helper()
	if got, err := get(t, from, name); err != nil || got != want {
		t.Fatalf("%s has %d bytes that are not the %d expected ones: %v", name, len(got), len(want), err)
	}
}

func expectNames(t *testing.T, in Target, folder string, want ...string) {
	t.Helper()
	var got []string
	for file, err := range in.List(t.Context(), folder) {
		expect(t, err, nil)
		got = append(got, file.Name)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("%q has %q, want %q", folder, got, want)
	}
}

func newFolder(t *testing.T, dir string) Target {
	f, err := OpenFolder(dir)
	expect(t, err, nil)
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// checkContract checks what every target promises. open returns a new handle of the same empty target.
func checkContract(t *testing.T, open func() Target) {
	ctx, to, date := t.Context(), open(), time.Unix(1_600_000_000, 250_000_000)
	expect(t, to.Lock(ctx), nil)
	expect(t, open().Lock(ctx), ErrLocked)
	const name, moved = "b/a ü+%41&=#/x.gz", "old/y z"
	for _, size := range []int{0, 1, minPartSize, minPartSize + 7} {
		content := randomText(size)
		file := File{Name: name, Size: int64(size), Modified: date, Durable: size == 1}
		if size == minPartSize {
			file.Size = UnknownSize
		}
		expect(t, to.Put(ctx, file, strings.NewReader(content)), nil)
		expect(t, to.Put(ctx, file, iotest.DataErrReader(io.MultiReader(bytes.NewReader(make([]byte, size)), iotest.ErrReader(errSource)))), errSource)
		for _, wrong := range []int64{2, 4} {
			if to.Put(ctx, File{Name: name, Size: wrong}, strings.NewReader("abc")) == nil {
				t.Fatalf("3 bytes were accepted as %d", wrong)
			}
		}
		expectNames(t, to, "b", name)
		expect(t, to.Move(ctx, name, moved), nil)
		expectContent(t, to, moved, content)
		if got, err := to.Stat(ctx, moved); err != nil || got.Size != int64(size) || !got.Modified.Equal(date) {
			t.Fatalf("a moved file of %d bytes: %+v, %v", size, got, err)
		}
	}
	for _, missing := range []string{name, "old", moved + "/below"} {
		_, err := to.Stat(ctx, missing)
		expect(t, err, fs.ErrNotExist)
		_, err = get(t, to, missing)
		expect(t, err, fs.ErrNotExist)
		expect(t, to.Move(ctx, missing, "c"), fs.ErrNotExist)
		expect(t, to.Remove(ctx, missing), nil)
	}
	for _, bad := range []string{"", ".", "../x", "/x", "a//b", lockName} {
		expect(t, put(t, to, bad, ""), ErrBadName)
	}
	expectNames(t, to, "ol")
	expectNames(t, to, "", moved)

	// A folder becomes a file, and a folder again. SeaweedFS removes empty folders only later.
	if err := put(t, to, "b", "file"); to.Limits().Folder || !errors.Is(err, ErrBadName) {
		expect(t, err, nil)
		expectContent(t, to, "b", "file")
	}
	expect(t, to.Remove(ctx, "b"), nil)
	expect(t, put(t, to, "b/c", ""), nil)
	expectNames(t, to, "", "b/c", moved)
	expect(t, to.Remove(ctx, moved), nil)
	if err := put(t, to, "old", randomText(minPartSize+1)); to.Limits().Folder || !errors.Is(err, ErrBadName) {
		expect(t, err, nil)
		expectContent(t, to, "old", randomText(minPartSize+1))
	}
	expect(t, to.Sync(ctx), nil)
	expect(t, to.Close(), nil)
	next := open()
	expect(t, next.Lock(ctx), nil)
	expect(t, next.Close(), nil)
}

func TestFolder(t *testing.T) {
	for _, withSyncfs := range []bool{true, false} {
		dir := t.TempDir()
		checkContract(t, func() Target {
			f := newFolder(t, dir).(*folder)
			f.hasSyncfs = f.hasSyncfs && withSyncfs
			return f
		})
	}
}

func TestFolderRemovesParentsDuringPuts(t *testing.T) {
	f := newFolder(t, t.TempDir())
	var group errgroup.Group
	for i := range 4 {
		group.Go(func() (err error) {
			for range 50 {
				name := fmt.Sprint("a/b/c/", i)
				err = errors.Join(err, put(t, f, name, ""), f.Remove(t.Context(), name))
			}
			return err
		})
	}
	expect(t, group.Wait(), nil)
}

func TestFolderStaysInside(t *testing.T) {
	dir, outside := t.TempDir(), newFolder(t, t.TempDir())
	expect(t, put(t, outside, "x", "outside"), nil)
	expect(t, os.Symlink(outside.Name(), filepath.Join(dir, "link")), nil)
	f := newFolder(t, dir)
	expect(t, put(t, f, "link/x", "new"), ErrBadName)
	_, err := get(t, f, "link/x")
	expect(t, err, fs.ErrNotExist)
	expect(t, f.Remove(t.Context(), "link/x"), nil)
	expectNames(t, f, "", "link")
	expectContent(t, outside, "x", "outside")
}

func TestFolderAfterKill(t *testing.T) {
	dir := t.TempDir()
	temp := filepath.Join(dir, tempFolder, "left")
	expect(t, errors.Join(os.MkdirAll(temp, 0o700), os.MkdirAll(filepath.Join(dir, "a/b/c/d"), 0o700)), nil)
	f := newFolder(t, dir)
	expect(t, f.Lock(t.Context()), nil)
	_, err := os.Stat(temp)
	expect(t, err, fs.ErrNotExist)
	expect(t, put(t, f, "a/b", "kept"), nil)
	for _, bad := range []string{"a", "a/b/c", strings.Repeat("x", 300)} {
		expect(t, put(t, f, bad, ""), ErrBadName)
	}
	expectContent(t, f, "a/b", "kept")
}

func TestFolderIsGone(t *testing.T) {
	dir, fstab := filepath.Join(t.TempDir(), "usb"), filepath.Join(t.TempDir(), "fstab")
	_, err := OpenFolder(dir)
	expect(t, err, ErrUnmounted)
	expect(t, errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(fstab, []byte("LABEL=usb "+dir+" exfat nofail 0 0\n"), 0o600)), nil)
	_, err = openFolder(dir, fstab)
	expect(t, err, ErrUnmounted)
	f := newFolder(t, dir)
	expect(t, f.Lock(t.Context()), nil)
	expect(t, os.Remove(filepath.Join(dir, lockName)), nil)
	expect(t, f.Put(t.Context(), File{Name: "a", Durable: true}, strings.NewReader("")), ErrLocked)
	expect(t, errors.Join(os.Rename(dir, dir+"2"), os.Mkdir(dir, 0o700)), nil)
	expect(t, f.Sync(t.Context()), ErrUnmounted)
}

func newKeys(t *testing.T, moreRecipients ...string) *Keys {
	//lint:ignore SA1019 Most users have such a key.
	identity, err := age.GenerateX25519Identity()
	expect(t, err, nil)
	file := filepath.Join(t.TempDir(), "key")
	expect(t, os.WriteFile(file, []byte("# a comment\n \n\t"+identity.String()+" \r\n"), 0o600), nil)
	if _, err := ReadKeys(file, []string{identity.String()}); err == nil || strings.Contains(err.Error(), identity.String()) {
		t.Fatalf("an identity as a recipient: %v", err)
	}
	keys, err := ReadKeys(file, moreRecipients)
	expect(t, err, nil)
	return keys
}

func TestEncrypt(t *testing.T) {
	f, spare := newFolder(t, t.TempDir()), newKeys(t)
	e := Encrypt(f, newKeys(t, spare.PublicKeys...))
	for _, size := range []int{0, 1, ageChunkSize, ageChunkSize + 1, 2 * ageChunkSize} {
		expect(t, put(t, e, "a", randomText(size)), nil)
		expect(t, e.Put(t.Context(), File{Name: "a"}, iotest.ErrReader(errSource)), errSource)
		expectContent(t, Encrypt(f, spare), "a", randomText(size))
	}
	_, err := get(t, Encrypt(f, newKeys(t)), "a")
	expect(t, err, ErrWrongIdentity)
	stored, err := get(t, f, "a")
	expect(t, err, nil)
	flipped := []byte(stored)
	flipped[1000] ^= 1
	for _, damaged := range []string{"", "not encrypted", string(flipped), stored[:len(stored)-ageChunkSize-ageTagSize], stored + "x"} {
		expect(t, put(t, f, "a", damaged), nil)
		_, err := get(t, e, "a")
		expect(t, err, ErrDamaged)
	}
}
