//go:build scenarios

package server

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
)

// putObjects stores random objects in a bucket, and returns a function that reads them.
func putObjects(t *testing.T, c *s3test.Client, bucket string, count, size int) (verify func(*s3test.Client)) {
	contents := map[string][]byte{}
	for i := range count {
		path := fmt.Sprintf("/%s/object%d", bucket, i)
		contents[path] = randomBytes(size)
		_, err := send(t.Context(), c, s3test.Request{Method: http.MethodPut, Path: path, Body: contents[path]})
		must(t, err)
	}
	return func(c *s3test.Client) {
		t.Helper()
		for path, content := range contents {
			got, err := send(t.Context(), c, s3test.Request{Method: http.MethodGet, Path: path})
			if must(t, err); !bytes.Equal(got, content) {
				t.Fatalf("%s has other bytes", path)
			}
		}
	}
}

// All machines lose their disks in turn, each as soon as the previous one is ready.
func TestPodsAreReplacedAsFastAsTheyGetReady(t *testing.T) {
	for code, disks := range map[string][]string{"off": {"a"}, "4+2": {"a", "b"}} {
		t.Run(code, func(t *testing.T) {
			p := newPods(t, 3, disks...)
			p.flags = []string{"--code", code, "--cache", "0"}
			first, second, last := p.all[0], p.all[1], p.all[2]
			p.start(p.all...)
			load := NewLoad(t, p.s3(first))
			load.Write(p.s3(first), 30)
			verify := putObjects(t, p.s3(first), loadBucket, 3, 8<<20)
			if code != "off" {
				expect(t, first.Run("status"), "stripe")
			}
			awaitHealth(first, maintenanceCheck, http.StatusOK, "X-Minio-Write-Quorum:[2]")

			first.Run("resync", "pause", "move", "redundancy", "rebuild")
			p.wipe(last, disks...)
			p.launch(last)
			awaitHeldBack(last, "job sweep-")
			for _, m := range p.all {
				awaitHealth(m, maintenanceCheck, http.StatusPreconditionFailed, "X-Minio-Write-Quorum:[2]")
			}
			// After a cold start, the same machine waits.
			for _, m := range p.all {
				m.Kill()
			}
			p.launch(last)
			awaitHealth(last, maintenanceCheck, http.StatusServiceUnavailable, "")
			p.start(first, second)
			awaitHeldBack(last, "job sweep-")

			stop := load.Start(p.s3(first))
			first.Run("resync", "resume", "move", "redundancy", "rebuild")
			awaitHealth(last, redundancyCheck, http.StatusOK, "")
			p.wipe(second, disks...)
			awaitHealth(last, redundancyCheck, http.StatusOK, "")
			p.start(second)
			stop()
			p.wipe(first, disks...)
			p.start(first)
			awaitStatus(first, "only the successors are left", func(s status) bool {
				return s.hasCopies(3) && len(s.Blockservers) == 3*len(disks) && s.voters() == 3 && len(s.Metaservers) == 3
			})
			awaitHealth(first, maintenanceCheck, http.StatusOK, "")
			second.Stop()
			load.Verify(p.s3(first))
			verify(p.s3(first))
		})
	}
}

func TestPodsLoseOneOfTwoDisks(t *testing.T) {
	p := newPods(t, 3, "a", "b")
	p.flags = []string{"--cache", "0"}
	first, second, last := p.all[0], p.all[1], p.all[2]
	p.start(p.all...)
	load := NewLoad(t, p.s3(first))
	load.Write(p.s3(first), 30)
	isWhole := func(s status) bool {
		return s.hasCopies(3) && len(s.Blockservers) == 6 && s.voters() == 3 && len(s.Metaservers) == 3
	}

	// The first disk has the voter.
	p.wipe(last, "a")
	p.launch(last)
	awaitHeldBack(last, "a disk of this machine is missing")
	last.AwaitSuccess("disk", "forget", filepath.Join(last.Dir, "a"))
	awaitHealth(last, redundancyCheck, http.StatusOK, "")
	awaitStatus(last, "the new disk has the copies and the vote", isWhole)
	last.AwaitSuccess("doctor")

	// A disk with last copies is only unmounted.
	first.Run("bucket", "create", "single", "--copies", "1")
	verify := putObjects(t, p.s3(first), "single", 80, 20_000)
	second.Stop()
	disk, away := filepath.Join(second.Dir, "a"), filepath.Join(second.Dir, "away")
	must(t, os.Rename(disk, away))
	p.launch(second)
	awaitHeldBack(second, "a disk of this machine is missing")
	awaitRefusal(second, "data could be lost", "disk", "forget", disk)
	load.Write(p.s3(second), 30)
	must(t, os.Rename(away, disk))
	awaitHealth(second, redundancyCheck, http.StatusOK, "")
	awaitStatus(second, "the disk is back", func(s status) bool { return s.voters() == 3 && s.Unreadable == 0 })
	verify(p.s3(second))
	load.Verify(p.s3(second))
}

// The successor is the third node, so it raises the replication factor, which object lock lets only a metaserver lower.
func TestOneOfTwoPodsIsReplacedUnderObjectLock(t *testing.T) {
	p := newPods(t, 2, "a")
	first, second := p.all[0], p.all[1]
	p.start(p.all...)
	first.Run("bucket", "create", "locked", "--lock", "--retention", "compliance:30d")
	verify := putObjects(t, p.s3(first), "locked", 20, 20_000)
	p.wipe(second, "a")
	p.start(second)
	awaitStatus(first, "only the successor is left", func(s status) bool { return s.hasCopies(2) && len(s.Blockservers) == 2 })
	verify(p.s3(second))
}
