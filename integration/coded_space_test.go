//go:build scenarios

package integration_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestCodeCostsSpace stores the same files in Ashlar and in MinIO, both with 6+3, and reports the bytes in all files of
// their data folders. Ashlar's metadata is reported apart, because its log has a size of its own.
func TestCodeCostsSpace(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, kind := range []string{"photos", "programs", "backups", "backups-cut-by-content"} {
		t.Run(kind, func(t *testing.T) {
			b := newCodedBed(t, 10)
			b.random = rand.New(rand.NewPCG(1, 1)) // the same files in each run
			var files map[string][]byte
			var opts []client.Option
			var compressions []string
			switch kind {
			case "photos":
				files, compressions = b.photos(200), []string{"off"}
			case "programs":
				files = readTree(t, "pkg/tool")
			case "backups":
				files, compressions = b.nightlyBackups(), []string{"off", "on"}
			case "backups-cut-by-content":
				files, opts = b.nightlyBackups(), []client.Option{client.CutByContent()}
			}
			plain := 0
			for _, name := range slices.Sorted(maps.Keys(files)) {
				b.put(codedBucket, name, files[name], opts...)
				plain += len(files[name])
			}
			b.awaitAllPlaced()
			t.Logf("%d bytes in %d files; three copies: %d", plain, len(files), b.sumBlockFiles())
			n := b.settle()
			t.Logf("6+3: %d, and %d on each metaserver; %d of %d stored bytes are coded",
				b.sumBlockFiles(), sumFileSizes(t, b.c.Meta[0].Data), n.GetCodedStoredBytes(), n.GetLiveStoredBytes()-n.GetParityStoredBytes())
			checkLimit(t, "space of coded blocks", overhead(n), 1.55)
			b.checkReads()
			for _, compression := range compressions {
				sizes := b.measureMinIO(files, compression)
				t.Logf("MinIO with compression %s: %d", compression, sizes[len(sizes)-1])
			}
		})
	}
}

// TestCodeCostsSpaceAtOnce uploads the photos of TestCodeCostsSpace through a gateway that codes its writes. Again and
// again, it compares the blockservers' folders with what MinIO has after the photo that is being uploaded.
func TestCodeCostsSpaceAtOnce(t *testing.T) {
	tier.Need(t, tier.Release)
	b := newWritesBed(t, sixThree, cluster.Config{Blockservers: 10})
	b.startGateway()
	b.random = rand.New(rand.NewPCG(1, 1))
	b.contents = b.photos(200)
	minio := b.measureMinIO(b.contents, "off")
	sumFolders := func() (sum int64) {
		for _, m := range b.c.Block {
			sum += sumFileSizes(t, m.Data)
		}
		return sum
	}
	t.Logf("the empty folders have %d bytes", sumFolders())
	var uploading atomic.Int64
	worst := peakDuring(func() float64 {
		size := sumFolders()
		return float64(size) / float64(minio[uploading.Load()])
	}, func() {
		for i, name := range slices.Sorted(maps.Keys(b.contents)) {
			uploading.Store(int64(i))
			b.send(http.MethodPut, name, nil, b.contents[name])
		}
	})
	t.Logf("6+3 with coded writes: %d; MinIO: %d", sumFolders(), minio[len(minio)-1])
	checkLimit(t, "space during the upload, to MinIO's", worst, 1.05)
	b.destroyAny(sixThree.Parity())
	b.checkReads()
}

func (b *codedBed) sumBlockFiles() (sum int64) {
	for _, m := range b.c.Block {
		sum += sumFileSizes(b.t, filepath.Join(m.Data, "data"))
	}
	return sum
}

// readTree returns the files below a folder of the Go installation.
func readTree(t *testing.T, below string) map[string][]byte {
	t.Helper()
	files, tree := map[string][]byte{}, os.DirFS(goTree(t, below))
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[name], err = fs.ReadFile(tree, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func archiveOf(t *testing.T, files map[string][]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(files[name]))})
		if err == nil {
			_, err = w.Write(files[name])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// photos returns incompressible files of 1 to 6 MiB.
func (b *codedBed) photos(count int) map[string][]byte {
	files := map[string][]byte{}
	for i := range count {
		files[fmt.Sprint("photo-", i)] = randomBytes(b.random, 1<<20+b.random.IntN(5<<20))
	}
	return files
}

// nightlyBackups returns ten archives of the Go source tree without cmd. Each night, one file in a thousand grows.
func (b *codedBed) nightlyBackups() map[string][]byte {
	tree := readTree(b.t, "src")
	maps.DeleteFunc(tree, func(name string, _ []byte) bool { return strings.HasPrefix(name, "cmd/") })
	names, archives := slices.Sorted(maps.Keys(tree)), map[string][]byte{}
	for night := range 10 {
		archives[fmt.Sprintf("night-%d.tar", night)] = archiveOf(b.t, tree)
		for range len(names) / 1000 {
			name := names[b.random.IntN(len(names))]
			tree[name] = fmt.Appendf(tree[name], "\n// %x\n", randomBytes(b.random, 300))
		}
	}
	return archives
}

func sumFileSizes(t *testing.T, dir string) (sum int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && entry.Type().IsRegular() {
			if info, err = entry.Info(); err == nil {
				sum += info.Size()
			}
		}
		if os.IsNotExist(err) { // the server runs
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// findProgram also looks in the folders that .ci/tools has printed.
func findProgram(t *testing.T, name string) string {
	t.Helper()
	for _, dir := range filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")) {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	tier.NeedProgram(t, name)
	return name
}

// measureMinIO stores these files on nine drives of MinIO, three of which may fail. It returns the bytes on the drives
// after each file, in the order of their names.
func (b *codedBed) measureMinIO(files map[string][]byte, compression string) (sizes []int64) {
	t := b.t
	t.Helper()
	addresses, err := cluster.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	home, drives := t.TempDir(), t.TempDir()
	server := exec.Command(findProgram(t, "minio"), "server", "--quiet", "--address", addresses[0], filepath.Join(drives, "d{1...9}"))
	server.Env = []string{
		"HOME=" + home, "MINIO_ROOT_USER=" + codedKey.ID, "MINIO_ROOT_PASSWORD=" + codedKey.Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_STORAGE_CLASS_STANDARD=EC:3", "MINIO_COMPRESSION_ENABLE=" + compression, "MINIO_COMPRESSION_EXTENSIONS=.tar,.sql,.img",
		"MINIO_CI_CD=1", // its setting for tests whose drives are folders of one disk
	}
	server.Stdout, server.Stderr = t.Output(), t.Output()
	cluster.EndWithTest(server)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = server.Process.Kill(), server.Wait() }()
	minio := s3test.Client{Endpoint: "http://" + addresses[0], Key: codedKey, Unsigned: true}
	wait.Within(t, b.ctx, "MinIO to be ready", func() bool { return answersOK(minio.Endpoint + "/minio/health/cluster") })
	put := func(path string, body []byte) {
		answer, err := minio.Do(b.ctx, s3test.Request{Method: http.MethodPut, Path: path, Body: body})
		if err != nil {
			t.Fatal(err)
		}
		if answer.Status != http.StatusOK {
			t.Fatalf("MinIO answers %s with %d: %s", path, answer.Status, answer.Body)
		}
	}
	put("/"+codedBucket, nil)
	size := sumFileSizes(t, drives)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		put("/"+codedBucket+"/"+name, files[name])
		for drive := 1; drive <= 9; drive++ {
			size += sumFileSizes(t, filepath.Join(drives, fmt.Sprint("d", drive), codedBucket, name))
		}
		sizes = append(sizes, size)
	}
	return sizes
}
