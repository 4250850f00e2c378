package sealed_test

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
)

const (
	fileHeader = 134 + 38 // with that of the chunks
	plainChunk = 64 << 10
	fileChunk  = plainChunk + 16
)

func drawKey(t testing.TB) sealed.Key {
	t.Helper()
	k, err := sealed.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func encryptFile(t testing.TB, k sealed.Key, plain []byte) []byte {
	t.Helper()
	var file bytes.Buffer
	err := sealed.WriteFile(&file, k.Public(), protocol.ID{1}, func(w io.Writer) error {
		_, err := w.Write(plain)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func decryptFile(k sealed.Key, file []byte) ([]byte, error) {
	in := bufio.NewReader(bytes.NewReader(file))
	f, err := sealed.ReadFile(in)
	if err != nil {
		return nil, err
	}
	if f == nil {
		return nil, protocol.Errorf(protocol.Corrupt, "not encrypted")
	}
	r, err := f.Decrypt(in, k)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

func TestEncryptedFileOfEverySize(t *testing.T) {
	k := drawKey(t)
	for _, size := range []int{0, 1, plainChunk - 1, plainChunk, plainChunk + 1, 3 * plainChunk} {
		plain := bytes.Repeat([]byte("planted."), size/8+1)[:size]
		file := encryptFile(t, k, plain)
		if got, err := decryptFile(k, file); err != nil || !bytes.Equal(got, plain) || bytes.Contains(file, []byte("planted")) {
			t.Errorf("%d bytes come back as %d: %v", size, len(got), err)
		}
		if bytes.Equal(file[fileHeader:], encryptFile(t, k, plain)[fileHeader:]) {
			t.Errorf("two files of %d bytes have the same key", size)
		}
	}
}

func TestChangedFileIsRefused(t *testing.T) {
	k := drawKey(t)
	file := encryptFile(t, k, make([]byte, 2*plainChunk+100))
	header, first, second, last := file[:fileHeader], file[fileHeader:][:fileChunk], file[fileHeader+fileChunk:][:fileChunk], file[fileHeader+2*fileChunk:]
	for name, changed := range map[string][]byte{
		"cut in the header":    file[:40],
		"cut after the header": header,
		"cut after a chunk":    slices.Concat(header, first, second),
		"cut in a chunk":       file[:fileHeader+fileChunk+7],
		"one byte short":       file[:len(file)-1],
		"one byte more":        slices.Concat(file, []byte{0}),
		"a chunk left out":     slices.Concat(header, first, last),
		"chunks swapped":       slices.Concat(header, second, first, last),
	} {
		if _, err := decryptFile(k, changed); protocol.KindOf(err) != protocol.Corrupt {
			t.Errorf("%s: %v", name, err)
		}
	}
	small := encryptFile(t, k, []byte("small"))
	for i := range small {
		changed := slices.Clone(small)
		changed[i] ^= 1
		if _, err := decryptFile(k, changed); err == nil {
			t.Errorf("byte %d can be changed", i)
		}
	}
	if _, err := decryptFile(drawKey(t), file); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "needs the one that ends in "+k.Name()) {
		t.Errorf("with another key: %v", err)
	}
}

// readStoredFile returns the example in testdata: a recovery key, and a file for it.
func readStoredFile(t testing.TB) (sealed.Key, []byte) {
	t.Helper()
	text, err := os.ReadFile("testdata/file.txt")
	if err != nil {
		t.Fatal(err)
	}
	typed, digits, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
	k, err := sealed.ParseKey(typed)
	if err != nil {
		t.Fatal(err)
	}
	file, err := hex.DecodeString(digits)
	if err != nil {
		t.Fatal(err)
	}
	return k, file
}

func TestStoredFileOpens(t *testing.T) {
	if got, err := decryptFile(readStoredFile(t)); err != nil || string(got) != "a backup" {
		t.Errorf("%q, %v", got, err)
	}
}

func FuzzDecrypt(f *testing.F) {
	k, file := readStoredFile(f)
	f.Add(file)
	f.Fuzz(func(t *testing.T, changed []byte) {
		if got, err := decryptFile(k, changed); err == nil && string(got) != "a backup" {
			t.Errorf("opens as %q", got)
		}
	})
}
