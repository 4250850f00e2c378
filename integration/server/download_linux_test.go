//go:build scenarios

package server

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestADownloadSurvivesADeleteOnAFullDisk deletes an object in the first second of its download, before that has a hold.
// The space of a second object, which is deleted after it, shows that garbage collection has run.
func TestADownloadSurvivesADeleteOnAFullDisk(t *testing.T) {
	const diskSize, filmSize, otherSize = 400 << 20, 120 << 20, 30 << 20
	needMachines(t)
	for name, left := range map[string]int64{"in the reserve": 40 << 20, "no byte left": 0} {
		t.Run(name, func(t *testing.T) {
			folder := filepath.Join(t.TempDir(), "disk")
			disk, err := machines.NewDisk(folder, diskSize)
			must(t, err)
			t.Cleanup(func() { _ = disk.Close() })
			free := func() int64 {
				var stat unix.Statfs_t
				must(t, unix.Statfs(folder, &stat))
				return int64(stat.Bavail) * int64(stat.Bsize)
			}
			m := NewMachine(t, ashlar, nil)
			started := m.Start(folder, "--buckets", "docs")
			gateway, film := m.S3(started, started.Key()), randomBytes(filmSize)
			send := func(method, name string, body []byte) (code string) {
				a, err := gateway.Do(t.Context(), s3test.Request{Method: method, Path: "/docs/" + name, Body: body})
				must(t, err)
				return a.Code()
			}
			if code := send(http.MethodPut, "film", film) + send(http.MethodPut, "other", randomBytes(otherSize)); code != "" {
				t.Fatal(code)
			}
			err = os.WriteFile(filepath.Join(folder, ".other-program"), make([]byte, free()-left), 0o600)
			if !errors.Is(err, unix.ENOSPC) {
				must(t, err)
			}
			wait.Until(t, "the store is full", func() bool { return send(http.MethodPut, "small", nil) == "InsufficientStorage" })

			download, err := gateway.Send(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/docs/film"})
			must(t, err)
			defer download.Body.Close()
			if code := send(http.MethodDelete, "film", nil) + send(http.MethodDelete, "other", nil); code != "" {
				t.Fatal(code)
			}
			wait.Until(t, "the other object's space is free", func() bool { return free() > left+otherSize*3/4 })
			if got, err := io.ReadAll(download.Body); !bytes.Equal(got, film) {
				t.Fatalf("the download ends after %d of %d bytes: %v\n%s", len(got), filmSize, err, m.Log())
			}
			wait.Until(t, "the film's space is free", func() bool { return free() > left+filmSize })
		})
	}
}
