//go:build scenarios

package server

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestGarbageNeverFillsTheDisk replaces one object until several times the disk is written, and then adds objects until
// the disk is really full. With a long grace period, the operator has to free the garbage.
func TestGarbageNeverFillsTheDisk(t *testing.T) {
	const diskSize, objectSize = 256 << 20, 16 << 20
	needMachines(t)
	for _, c := range []struct {
		name, grace string
		// isShared means that the metadata fills up with the blocks, and so its reserve is reached first.
		isShared bool
	}{{"metadata on the same disk", "0h10m", true}, {"a capacity", "0h10m", false}, {"a capacity and a long grace period", "48h", false}} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			folder := fmt.Sprintf("%s=%dMiB", dir, diskSize>>20)
			if c.isShared {
				folder = filepath.Join(dir, "disk")
				disk, err := machines.NewDisk(folder, diskSize)
				must(t, err)
				t.Cleanup(func() { _ = disk.Close() })
			}
			must(t, os.Chmod(dir, 0o700))
			m := NewMachine(t, ashlar, nil)
			started := m.Start(folder, "--buckets", "docs")
			m.Run("gc", "set", "--grace", c.grace)
			gateway, random, content := m.S3(started, started.Key()), chance.New(t), make([]byte, objectSize)
			var slowest time.Duration
			put := func(name string) (code string) {
				for at := 0; at < len(content); at += 8 {
					binary.LittleEndian.PutUint64(content[at:], random.Uint64())
				}
				begun := time.Now()
				a, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/docs/" + name, Body: content})
				must(t, err)
				slowest = max(slowest, time.Since(begun))
				return a.Code()
			}
			refusals := 0
			for i := range 3 * diskSize / objectSize {
				code := put("replaced")
				if c.grace == "48h" && code == "InsufficientStorage" {
					// The operator has chosen to keep the garbage, so only the operator ends that.
					refusals++
					m.Run("gc", "run")
					wait.Until(t, "the space is free", func() bool { return put("replaced") == "" })
				} else if code != "" {
					t.Fatalf("PUT %d: %s\n%s", i, code, m.Log())
				}
			}
			if c.grace == "48h" {
				if refusals == 0 {
					t.Fatal("the full disk has ended the grace period")
				}
				m.Run("gc", "run")
			}
			t.Logf("the slowest PUT took %v", slowest)
			a, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/docs/replaced"})
			if must(t, err); !bytes.Equal(a.Body, content) {
				t.Fatalf("the object has changed; status %d", a.Status)
			}
			code, added := "", 0
			for ; code == "" && added <= diskSize/objectSize; added++ {
				code = put(fmt.Sprint(added))
			}
			if code != "InsufficientStorage" || added < diskSize/objectSize*2/3 {
				t.Fatalf("object %d: %q\n%s", added, code, m.Log())
			}
			t.Logf("object %d is refused; the slowest PUT took %v", added, slowest)
		})
	}
}
