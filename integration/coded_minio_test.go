package integration_test

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/tier"
)

// TestCodeCostsBesideMinIO stores the same files in Ashlar and in MinIO, both with 6+3, and reports the bytes in all
// files of their data folders. Ashlar's metadata is reported apart, because its log has a size of its own.
func TestCodeCostsBesideMinIO(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, kind := range []string{"backups", "incompressible"} {
		t.Run(kind, func(t *testing.T) {
			b := newCodedBed(t, 10)
			files, opts := b.photos(), []client.Option(nil)
			if kind == "backups" {
				files, opts = b.nightlyBackups(), []client.Option{client.CutByContent()}
			}
			plain := 0
			for _, name := range slices.Sorted(maps.Keys(files)) {
				b.put(codedBucket, name, files[name], opts...)
				plain += len(files[name])
			}
			b.settle()
			b.checkReads()
			var blocks int64
			for _, m := range b.c.Block {
				blocks += sumFileSizes(t, filepath.Join(m.Data, "data"))
			}
			t.Logf("%d bytes in %d files; Ashlar: %d, and %d on each metaserver", plain, len(files), blocks, sumFileSizes(t, b.c.Meta[0].Data))
			for _, compression := range []string{"off", "on"} {
				t.Logf("MinIO with compression %s: %d", compression, b.measureMinIO(files, compression))
			}
		})
	}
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

func findMinIO(t *testing.T) string {
	t.Helper()
	for _, dir := range filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")) {
		if path, err := exec.LookPath(filepath.Join(dir, "minio")); err == nil {
			return path
		}
	}
	tier.NeedProgram(t, "minio")
	return "minio"
}

// measureMinIO returns the bytes that these files take on nine drives of MinIO, three of which may fail.
func (b *codedBed) measureMinIO(files map[string][]byte, compression string) int64 {
	t := b.t
	t.Helper()
	addresses, err := cluster.FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	home, drives := t.TempDir(), t.TempDir()
	server := exec.Command(findMinIO(t), "server", "--quiet", "--address", addresses[0], filepath.Join(drives, "d{1...9}"))
	server.Env = []string{
		"HOME=" + home, "MINIO_ROOT_USER=" + codedKey.ID, "MINIO_ROOT_PASSWORD=" + codedKey.Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off",
		"MINIO_STORAGE_CLASS_STANDARD=EC:3", "MINIO_COMPRESSION_ENABLE=" + compression, "MINIO_COMPRESSION_EXTENSIONS=.tar",
		"MINIO_CI_CD=1", // its setting for tests whose drives are folders of one disk
	}
	server.Stdout, server.Stderr = t.Output(), t.Output()
	cluster.EndWithTest(server)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = server.Process.Kill(), server.Wait() }()
	minio := s3test.Client{Endpoint: "http://" + addresses[0], Key: codedKey}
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
	for name, content := range files {
		put("/"+codedBucket+"/"+name, content)
	}
	return sumFileSizes(t, drives)
}
