package atrest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/ashlar/ashlar/protocol"
)

// exampleKey has the bytes 0 to 31.
func exampleKey() *Key { return keyOf(counting(keySize)) }

func counting(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(i % 251)
	}
	return b
}

func flipped(b []byte, at int) []byte {
	b = slices.Clone(b)
	b[at] ^= 1
	return b
}

func wantKind(t testing.TB, what string, err error, kind protocol.Kind) {
	t.Helper()
	if protocol.KindOf(err) != kind {
		t.Errorf("%s: %v, want %s", what, err, kind)
	}
}

func TestRecordOpensOnlyAsItWasSealed(t *testing.T) {
	k, plain, with := NewKey(), []byte("a squared building stone"), []byte("index 7")
	sealed := k.Seal(nil, "entry", plain, with)
	if len(sealed) != len(plain)+Overhead || bytes.Contains(sealed, plain[:6]) {
		t.Fatalf("sealed: %q", sealed)
	}
	for at := range sealed {
		_, err := k.Open(nil, "entry", flipped(sealed, at), with)
		wantKind(t, "a flipped bit", err, protocol.Corrupt)
		_, err = k.Open(nil, "entry", sealed[:at], with)
		wantKind(t, "truncated", err, protocol.Corrupt)
	}
	_, err := k.Open(nil, "block", sealed, with)
	wantKind(t, "another purpose", err, protocol.Corrupt)
	_, err = k.Open(nil, "entry", sealed, []byte("index 8"))
	wantKind(t, "other authenticated bytes", err, protocol.Corrupt)
	_, err = NewKey().Open(nil, "entry", sealed, with)
	wantKind(t, "another key", err, protocol.Corrupt)
	if got, err := k.Open(sealed[SaltSize:SaltSize], "entry", sealed, with); err != nil || !bytes.Equal(got, plain) {
		t.Errorf("in place: %q, %v", got, err)
	}
}

func TestNoSaltRepeats(t *testing.T) {
	k, seen := NewKey(), map[string]bool{}
	for range 2000 {
		_, header := k.NewStream("table")
		for _, salted := range [][]byte{k.Seal(nil, "entry", nil, nil), k.SealFile("a", nil)[len(fileMagic):], header[len(streamMagic):], sealChunks(t, k, nil)[len(chunksMagic):]} {
			salt := string(salted[:SaltSize])
			if seen[salt] {
				t.Fatalf("salt %x repeats", salt)
			}
			seen[salt] = true
		}
	}
}

func TestFileIsNeitherRenamedNorDowngraded(t *testing.T) {
	k, dir, content := NewKey(), t.TempDir(), []byte("secret")
	var plain *Key
	for name, key := range map[string]*Key{"sealed": k, "plain": plain} {
		path := filepath.Join(dir, name)
		if err := key.WriteFile(path, content); err != nil {
			t.Fatal(err)
		}
		if got, err := key.ReadFile(path); err != nil || !bytes.Equal(got, content) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		if stored := must(os.ReadFile(path)); bytes.Contains(stored, content) != (key == nil) {
			t.Errorf("%s has %q", name, stored)
		}
	}
	_, err := k.ReadFile(filepath.Join(dir, "plain"))
	wantKind(t, "a plain file", err, protocol.Corrupt)
	_, err = k.OpenFile("other", k.SealFile("sealed", content))
	wantKind(t, "another name", err, protocol.Corrupt)
	if _, err := plain.ReadFile(filepath.Join(dir, "sealed")); !errors.Is(err, ErrLocked) {
		t.Errorf("without a key: %v", err)
	}
	if _, err := k.ReadFile(filepath.Join(dir, "absent")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an absent file: %v", err)
	}
}

func TestNamesArePermutations(t *testing.T) {
	names, other, kept := NewKey().Names(), NewKey().Names(), 0
	for i := range folders {
		prefix := uint16(i)
		if got := names.Prefix(names.Folder(prefix)); got != prefix {
			t.Fatalf("prefix %d comes back as %d", prefix, got)
		}
		if names.Folder(prefix) == prefix || names.Folder(prefix) == other.Folder(prefix) {
			kept++
		}
	}
	if kept > 30 { // 2 are expected
		t.Errorf("%d folders are not hidden", kept)
	}
	h := protocol.HashOf([]byte("a form letter"))
	if name := names.Encrypt(h); name == h || name == other.Encrypt(h) || names.Decrypt(name) != h {
		t.Errorf("%s is named %s", h, name)
	}
}

func TestStreamAtAnyOffset(t *testing.T) {
	k, plain := NewKey(), counting(100)
	s, header := k.NewStream("table")
	stored := make([]byte, len(plain))
	s.XOR(stored, plain, 0)
	s = must(k.OpenStream("table", header))
	for from := range plain {
		part := slices.Clone(stored[from:min(from+37, len(stored))])
		if s.XOR(part, part, int64(from)); !bytes.HasPrefix(plain[from:], part) {
			t.Fatalf("at %d: %x", from, part)
		}
	}
	for at := range header {
		_, err := k.OpenStream("table", flipped(header, at))
		wantKind(t, "a flipped bit in the header", err, protocol.Corrupt)
	}
	_, err := NewKey().OpenStream("table", header)
	wantKind(t, "another key", err, protocol.Corrupt)
}

func sealChunks(t testing.TB, k *Key, plain []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := k.NewWriter(&out, "backup")
	for part := range slices.Chunk(plain, 50_000) {
		must(w.Write(part))
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func openChunks(k *Key, stored []byte) ([]byte, error) {
	return io.ReadAll(k.NewReader(iotest.HalfReader(bytes.NewReader(stored)), "backup"))
}

func TestChunksRefuseAnyChange(t *testing.T) {
	k := NewKey()
	for _, size := range []int{0, 1, chunkSize - 1, chunkSize, chunkSize + 1, 2 * chunkSize} {
		for _, key := range []*Key{k, nil} {
			if got, err := openChunks(key, sealChunks(t, key, counting(size))); err != nil || !bytes.Equal(got, counting(size)) {
				t.Errorf("%d bytes come back as %d, %v", size, len(got), err)
			}
		}
	}
	plain := counting(2*chunkSize + 5)
	good := sealChunks(t, k, plain)
	first, step := len(chunksMagic)+SaltSize, chunkSize+tagSize
	for name, bad := range map[string][]byte{
		"empty":               nil,
		"only the header":     good[:first],
		"cut between chunks":  good[:first+step],
		"cut within a chunk":  good[:first+step+100],
		"the last byte lost":  good[:len(good)-1],
		"a byte too many":     append(slices.Clone(good), 0),
		"reordered":           slices.Concat(good[:first], good[first+step:first+2*step], good[first:first+step], good[first+2*step:]),
		"a flipped salt":      flipped(good, first-1),
		"a flipped character": flipped(good, first+step+1),
	} {
		got, err := openChunks(k, bad)
		if wantKind(t, name, err, protocol.Corrupt); !bytes.HasPrefix(plain, got) {
			t.Errorf("%s: other bytes were returned", name)
		}
	}
}

func TestKeysDoNotPrint(t *testing.T) {
	root := &RootKey{key: exampleKey()}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%d"} {
		text := fmt.Sprintf(strings.Repeat(verb, 4), *root, *root.key, root.key, Keys{Root: root})
		for _, secret := range []string{root.Text()[:8], "1 2 3 4", "0x1, 0x2", "01020304", "\x01\x02"} {
			if strings.Contains(text, secret) {
				t.Errorf("%s prints %q", verb, text)
			}
		}
	}
}

// FuzzOpen: no format accepts bytes that its key has not made.
func FuzzOpen(f *testing.F) {
	for _, name := range []string{"record", "file", "stream", "chunks", "wrapped"} {
		f.Add(must(os.ReadFile(filepath.Join("testdata", name))))
	}
	k, recovery := NewKey(), newRecoveryKey()
	f.Fuzz(func(t *testing.T, b []byte) {
		_, err := k.Open(nil, "example", b, nil)
		wantKind(t, "record", err, protocol.Corrupt)
		_, err = k.OpenFile("example", b)
		wantKind(t, "file", err, protocol.Corrupt)
		_, err = k.OpenStream("example", b)
		wantKind(t, "stream", err, protocol.Corrupt)
		_, err = openChunks(k, b)
		wantKind(t, "chunks", err, protocol.Corrupt)
		_, err = Unwrap(recovery, "example", b)
		wantKind(t, "wrapped key", err, protocol.Corrupt)
	})
}
