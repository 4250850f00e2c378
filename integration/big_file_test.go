//go:build scenarios

package integration_test

import (
	"bytes"
	"crypto/sha256"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// mostMemory is the most memory that the command may use, whatever the size of the
	// file.
	mostMemory = 200 << 20
	// bigFileMiB is the size of the file; ASHLAR_BIG_FILE_MIB sets another.
	bigFileMiB = 256
)

// TestBigFile: a file that is much larger than the command's memory can be stored and read
// back unchanged. Reading a small range fetches only the blocks of this range.
func TestBigFile(t *testing.T) {
	tier.Need(t, tier.Full)
	size := int64(bigFileMiB) << 20
	if s := os.Getenv("ASHLAR_BIG_FILE_MIB"); s != "" {
		mib, err := strconv.ParseInt(s, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		size = mib << 20
	}
	seed := chance.Seed(t)
	t.Logf("%d bytes, seed %d", size, seed)
	c, ctx := startCluster(t, cluster.Config{})
	source := filepath.Join(t.TempDir(), "big")
	want := writeNoise(t, source, seed, size)

	put := c.Command(ctx, "put", source, "big/file")
	if text, err := put.CombinedOutput(); err != nil {
		t.Fatalf("put: %v: %s", err, text)
	}
	back := filepath.Join(t.TempDir(), "back")
	get := c.Command(ctx, "get", "big/file", back)
	if text, err := get.CombinedOutput(); err != nil {
		t.Fatalf("get: %v: %s", err, text)
	}
	if got := sumOf(t, back); got != want {
		t.Errorf("sha256 %x came back as %x", want, got)
	}
	for name, state := range map[string]*os.ProcessState{"put": put.ProcessState, "get": get.ProcessState} {
		peak := state.SysUsage().(*syscall.Rusage).Maxrss << 10
		t.Logf("%s: peak memory %d MiB", name, peak>>20)
		if peak > mostMemory {
			t.Errorf("%s took %d MiB, over %d", name, peak>>20, mostMemory>>20)
		}
	}
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	offset := size/2 + 4711
	r, err := sdk.Get(ctx, "big", "file", client.WithRange(offset, 1<<20))
	if err != nil {
		t.Fatal(err)
	}
	got, err := readAll(r)
	if err != nil || !bytes.Equal(got, sectionOf(t, source, offset, 1<<20)) {
		t.Fatalf("the range came back as %d bytes, error %v", len(got), err)
	}
	if n := r.Stats().BlocksFetched; n > 2 {
		t.Errorf("a range of 1 MiB fetched %d blocks", n)
	}
}

// writeNoise fills a file with bytes that cannot be compressed, and returns their
// checksum.
func writeNoise(t *testing.T, path string, seed uint64, size int64) (sum [sha256.Size]byte) {
	t.Helper()
	var key [32]byte
	for i := range 8 {
		key[i] = byte(seed >> (8 * i))
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	h := sha256.New()
	if _, err := io.CopyN(io.MultiWriter(f, h), rand.NewChaCha8(key), size); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

func sumOf(t *testing.T, path string) [sha256.Size]byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		t.Fatal(err)
	}
	return [sha256.Size]byte(h.Sum(nil))
}

func sectionOf(t *testing.T, path string, offset, length int64) []byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	out := make([]byte, length)
	if _, err := f.ReadAt(out, offset); err != nil {
		t.Fatal(err)
	}
	return out
}
