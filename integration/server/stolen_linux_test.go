//go:build scenarios

package server

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/pem"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/protocol"
)

// TestStolenDisks searches the raw images of a killed store, with their free space and journals.
func TestStolenDisks(t *testing.T) {
	needMachines(t)
	t.Parallel()
	for _, kind := range []string{"plain", "encrypted"} {
		t.Run(kind, func(t *testing.T) {
			images := []image{newImage(t), newImage(t)}
			m := NewMachine(t, ashlar, nil)
			line := []string{images[0].dir, images[1].dir}
			if kind == "encrypted" {
				line = append(line, "--root-key-file", newRootKey(m))
			}
			secrets := plantSecrets(m, line)
			found := map[string]bool{}
			for _, disk := range images {
				storetest.Unmount(t, disk.dir)
				maps.Copy(found, search(readUsedPages(t, disk.file), secrets))
			}
			for what := range secrets {
				if found[what] != (kind == "plain") {
					t.Errorf("%s disks: found the %s: %t", kind, what, found[what])
				}
			}
		})
	}
}

// image is a mounted ext4 file system in a file.
type image struct{ file, dir string }

func newImage(t *testing.T) image {
	t.Helper()
	disk := image{file: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	storetest.RunOrSkip(t, "truncate", "-s", "512M", disk.file)
	storetest.RunOrSkip(t, "mkfs.ext4", "-q", "-F", disk.file)
	storetest.RunOrSkip(t, "mount", "-o", "loop", disk.file, disk.dir)
	t.Cleanup(func() { _ = exec.Command("umount", "--lazy", disk.dir).Run() })
	return disk
}

// newMarker returns a text that repeats itself, so that compression hides it from a plain search.
func newMarker() string { return strings.Repeat(strings.ToLower(rand.Text()[:12]), 4) }

// plantSecrets runs a store, uses it, and kills it. It returns what a thief must not find.
func plantSecrets(m *Machine, line []string) map[string][]byte {
	t := m.t
	t.Helper()
	bucket, name, tag, metadata, small, text, deleted := newMarker(), newMarker(), newMarker(), newMarker(), newMarker(), newMarker(), newMarker()
	random := make([]byte, 200_000)
	_, _ = rand.Read(random)
	put := func(name string, content []byte, flags ...string) {
		must(t, os.WriteFile(filepath.Join(m.Dir, "file"), content, 0o600))
		m.Run(append([]string{"put", "file", bucket + "/" + name}, flags...)...)
	}
	m.Start(line...)
	makeRecoveryKey(m)
	m.Run("bucket", "create", bucket)
	put(name, []byte(small), "--tag", "project="+tag, "--meta", "author="+metadata)
	put("random", random)
	put("deleted", []byte(deleted))
	m.Run("rm", bucket+"/deleted")
	m.Run("cluster", "backup", "--into-blocks")
	// A start writes the table's log into compressed files.
	m.Stop()
	m.Start(line...)
	put("text", bytes.Repeat([]byte(text+"\n"), 2000))
	m.Kill()

	logins, err := filepath.Glob(filepath.Join(m.Dir, "home", ".config", "ashlar", "*.pem"))
	if must(t, err); len(logins) != 1 {
		t.Fatalf("the server has shared the logins %q", logins)
	}
	hash := protocol.HashOf(random)
	secrets := map[string][]byte{
		"bucket": []byte(bucket), "name": []byte(name), "tag": []byte(tag), "metadata": []byte(metadata),
		"inline content": []byte(small), "compressed content": []byte(text), "deleted content": []byte(deleted), "random content": random[1000:1032],
		"hash": hash[:], "hash in a file name": []byte(hash.String()[4:]),
	}
	for block, rest := pem.Decode([]byte(readFile(t, logins[0]))); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, "PRIVATE KEY") {
			lines := bytes.Split(pem.EncodeToMemory(block), []byte("\n"))
			secrets["header of a private key"], secrets["private key of the login"] = lines[0], lines[1]
		}
	}
	if secrets["private key of the login"] == nil {
		t.Fatal("the login has no private key")
	}
	return secrets
}

// readUsedPages returns an image without its runs of zero pages, except for the first page of each run.
func readUsedPages(t *testing.T, file string) (used []byte) {
	t.Helper()
	f, err := os.Open(file)
	must(t, err)
	defer f.Close()
	const pageSize = 4 << 10
	chunk, zeros, wasZero := make([]byte, 1<<20), make([]byte, pageSize), false
	for {
		if _, err := io.ReadFull(f, chunk); err == io.EOF {
			return used
		} else if err != nil {
			t.Fatal(err)
		}
		for page := range slices.Chunk(chunk, pageSize) {
			isZero := bytes.Equal(page, zeros)
			if !isZero || !wasZero {
				used = append(used, page...)
			}
			wasZero = isZero
		}
	}
}

// maxDecoded bounds what search decodes at one offset.
const maxDecoded = 1 << 20

// search returns the secrets that are in raw, or in what zstd or Snappy can decode from any of its offsets.
func search(raw []byte, secrets map[string][]byte) map[string]bool {
	found := map[string]bool{}
	look := func(text []byte) {
		for what, secret := range secrets {
			if bytes.Contains(text, secret) {
				found[what] = true
			}
		}
	}
	look(raw)
	decoder, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1)) // the options are valid
	defer decoder.Close()
	var buffer []byte
	for at := range raw {
		if bytes.HasPrefix(raw[at:], []byte{0x28, 0xb5, 0x2f, 0xfd}) && decoder.Reset(bytes.NewReader(raw[at:])) == nil {
			text, _ := io.ReadAll(io.LimitReader(decoder, maxDecoded)) // other bytes follow the frame
			look(text)
		}
		var isWhole bool
		if buffer, isWhole = decodeSnappy(buffer[:0], raw[at:]); isWhole {
			look(buffer)
		}
	}
	return found
}

// decodeSnappy decodes the block at the start of src. Libraries need to know where a block ends.
func decodeSnappy(out, src []byte) (_ []byte, isWhole bool) {
	size, n := binary.Uvarint(src)
	if n <= 0 || size < 32 || size > maxDecoded {
		return out, false
	}
	for src = src[n:]; len(out) < int(size) && len(src) > 4; {
		length, offset := int(src[0]>>2)+1, 0
		switch src[0] & 3 {
		case 0:
			extra := max(length-60, 0)
			if extra > 0 {
				length = int(uint64(binary.LittleEndian.Uint32(src[1:]))&(1<<(8*extra)-1)) + 1
			}
			if src = src[1+extra:]; length > len(src) || len(out)+length > int(size) {
				return out, false
			}
			out, src = append(out, src[:length]...), src[length:]
			continue
		case 1:
			length, offset, src = int(src[0]>>2&7)+4, int(src[0]>>5)<<8|int(src[1]), src[2:]
		case 2:
			offset, src = int(binary.LittleEndian.Uint16(src[1:])), src[3:]
		case 3:
			offset, src = int(binary.LittleEndian.Uint32(src[1:])), src[5:]
		}
		if offset == 0 || offset > len(out) {
			return out, false
		}
		for range length {
			out = append(out, out[len(out)-offset])
		}
	}
	return out, len(out) == int(size)
}

func TestSearchDecodes(t *testing.T) {
	secret := []byte(newMarker())
	text := bytes.Repeat(append(slices.Clone(secret), " and other words"...), 20)
	encoder, err := zstd.NewWriter(nil)
	must(t, err)
	for name, packed := range map[string][]byte{"zstd": encoder.EncodeAll(text, nil), "Snappy": s2.EncodeSnappyBetter(nil, text)} {
		raw := slices.Concat([]byte("before"), packed, []byte("behind it"))
		if bytes.Contains(raw, secret) || !search(raw, map[string][]byte{"secret": secret})["secret"] {
			t.Errorf("%s has not hidden %s, or the search does not find it", name, secret)
		}
	}
}
