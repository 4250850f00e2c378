package bundle

import (
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
)

var header = Header{Cluster: protocol.ID{1, 15: 2}, Index: 10, Term: 3, StateIndex: 9, StateTerm: 2}

func acceptAny(Header) error { return nil }

// makeFolder returns a new folder with these files, by name.
func makeFolder(t testing.TB, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func makeStream(t testing.TB, files map[string]string) []byte {
	t.Helper()
	dir := makeFolder(t, files)
	var b bytes.Buffer
	if err := (Folder{Dir: dir}).Pack(&b, header); err != nil {
		t.Fatal(err)
	}
	if size, err := (Folder{Dir: dir}).Size(); err != nil || size != int64(b.Len()) {
		t.Fatalf("%d bytes, announced as %d, %v", b.Len(), size, err)
	}
	return b.Bytes()
}

func readFolder(t testing.TB, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name()] = string(b)
	}
	return out
}

func TestThereAndBack(t *testing.T) {
	random := make([]byte, 700<<10)
	for i := range random {
		random[i] = byte(rand.Uint32())
	}
	for name, files := range map[string]map[string]string{
		"nothing":    {},
		"empty file": {"a": ""},
		"several":    {"MANIFEST-000001": "m", "000004.sst": string(random), "OPTIONS-000003": "o", "marker.format-version.000001.016": ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			h, err := (Folder{Dir: dir}).Unpack(bytes.NewReader(makeStream(t, files)), acceptAny)
			if err != nil {
				t.Fatal(err)
			}
			h.files = 0
			if h != header {
				t.Fatalf("%+v", h)
			}
			got := readFolder(t, dir)
			if len(got) != len(files) {
				t.Fatalf("%d files of %d", len(got), len(files))
			}
			for name, want := range files {
				if got[name] != want {
					t.Fatalf("%s differs", name)
				}
			}
		})
	}
}

func TestHeaderBytes(t *testing.T) {
	h := header
	h.files = 7
	want := "41534853" + "0001" + "0000" + "01000000000000000000000000000002" +
		"000000000000000a" + "0000000000000003" + "0000000000000009" + "0000000000000002" + "00000007"
	got := h.append(nil)
	if len(got) != HeaderSize || !strings.HasPrefix(hex.EncodeToString(got), want) {
		t.Fatalf("%x", got)
	}
	if back, err := ReadHeader(bytes.NewReader(got)); err != nil || back != h {
		t.Fatalf("%+v, %v", back, err)
	}
}

// The header of a higher feature level has another format number, so that a build of level
// 1 refuses it.
func TestHeaderNamesTheFeatureLevel(t *testing.T) {
	h := header
	h.Level = 2
	got := h.append(nil)
	if want := "41534853" + "0002" + "0002"; !strings.HasPrefix(hex.EncodeToString(got), want) {
		t.Fatalf("%x", got)
	}
	if back, err := ReadHeader(bytes.NewReader(got)); err != nil || back != h {
		t.Fatalf("%+v, %v", back, err)
	}
	h.Level = state.FeatureLevel + 1
	if _, err := ReadHeader(bytes.NewReader(h.append(nil))); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("a level that this build does not know: %v", err)
	}
}

// The bytes of a stream of one small file are compared with a golden file, so that the
// layout cannot change unnoticed.
func TestStreamBytes(t *testing.T) {
	got := hex.EncodeToString(makeStream(t, map[string]string{"a.sst": "bytes"}))
	golden := filepath.Join("testdata", "stream.hex")
	b, err := os.ReadFile(golden)
	if errors.Is(err, os.ErrNotExist) && os.Getenv("ASHLAR_GOLDEN") != "" {
		_ = os.MkdirAll("testdata", 0o755)
		err = os.WriteFile(golden, []byte(got+"\n"), 0o644)
		b = []byte(got)
	}
	if err != nil || strings.TrimSpace(string(b)) != got {
		t.Fatalf("%v\n%s", err, got)
	}
}

// One bit is flipped in each byte of the stream in turn, and Read must find each change.
func TestEveryFlippedBitIsFound(t *testing.T) {
	good := makeStream(t, map[string]string{"a": "some bytes", "b": ""})
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 1 << (i % 8)
		if _, err := (Folder{Dir: t.TempDir()}).Unpack(bytes.NewReader(bad), acceptAny); err == nil {
			t.Fatalf("bit %d of byte %d was flipped and not found", i%8, i)
		}
	}
}

func TestEveryShorterOrLongerStreamIsFound(t *testing.T) {
	good := makeStream(t, map[string]string{"a": "some bytes"})
	for n := range len(good) {
		if _, err := (Folder{Dir: t.TempDir()}).Unpack(bytes.NewReader(good[:n]), acceptAny); err == nil {
			t.Fatalf("%d bytes of %d were enough", n, len(good))
		}
	}
	if _, err := (Folder{Dir: t.TempDir()}).Unpack(bytes.NewReader(append(good, 0)), acceptAny); protocol.KindOf(err) != protocol.Corrupt {
		t.Fatalf("one byte more: %v", err)
	}
}

func TestNamesStayInside(t *testing.T) {
	for _, name := range []string{"", ".", "..", ".hidden", "a/b", "../a", "/a", "a\x00", "a\\b", "ä", strings.Repeat("x", 256)} {
		if checkName(name) == nil {
			t.Errorf("%q was taken", name)
		}
	}
	for _, name := range []string{"000004.sst", "MANIFEST-000001", "CURRENT", "marker.manifest.000001.MANIFEST-000001"} {
		if err := checkName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestTheHeaderIsJudgedFirst(t *testing.T) {
	refused := errors.New("refused")
	dir := t.TempDir()
	_, err := (Folder{Dir: dir}).Unpack(bytes.NewReader(makeStream(t, map[string]string{"a": "b"})), func(Header) error { return refused })
	if !errors.Is(err, refused) || len(readFolder(t, dir)) != 0 {
		t.Fatalf("%v, %v", err, readFolder(t, dir))
	}
}

func TestOnlyPlainFilesAreStreamed(t *testing.T) {
	dir := makeFolder(t, map[string]string{"a": "b"})
	if err := os.Mkdir(filepath.Join(dir, "c"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := (Folder{Dir: dir}).Pack(io.Discard, header); protocol.KindOf(err) != protocol.Corrupt {
		t.Fatal(err)
	}
}

// A false size in the header makes the reader allocate nothing, because the stream ends
// long before that size.
func TestClaimedSizesAllocateNothing(t *testing.T) {
	good := makeStream(t, map[string]string{"a": "some bytes"})
	huge := bytes.Clone(good)
	huge[HeaderSize+2] = 0x3f // the first byte of the size
	if _, err := (Folder{Dir: t.TempDir()}).Unpack(bytes.NewReader(huge), acceptAny); err == nil {
		t.Fatal("taken")
	}
	if allocs := testing.AllocsPerRun(1, func() { _, _ = (Folder{Dir: t.TempDir()}).Unpack(bytes.NewReader(huge), acceptAny) }); allocs > 1000 {
		t.Fatalf("%v allocations", allocs)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(makeStream(f, map[string]string{"a": "some bytes", "b": ""}))
	f.Add(makeStream(f, nil))
	f.Add([]byte(headerMagic))
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		h, err := (Folder{Dir: dir}).Unpack(bytes.NewReader(b), acceptAny)
		if err != nil {
			return
		}
		var again bytes.Buffer
		if err := (Folder{Dir: dir}).Pack(&again, h); err != nil || !bytes.Equal(again.Bytes(), b) {
			t.Fatalf("taken, but it is not what this folder's stream is: %v", err)
		}
	})
}
