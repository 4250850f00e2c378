//go:build scenarios

package server

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/storetest"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/securerandom"
)

var (
	writtenSizes = flag.String("written.kib", "1,16,32,64,128,256", "the sizes of TestBytesWrittenReport; objects of 1 KiB have only metadata")
	writtenPuts  = flag.Int("written.puts", 320, "how many objects each row of TestBytesWrittenReport puts")
)

// countedDisk is ext4 on a loop device. Its journal has a second one, so that the kernel counts them apart.
type countedDisk struct{ dir, device, journal string }

func newLoopDevice(t *testing.T, size string) string {
	t.Helper()
	image := filepath.Join(t.TempDir(), "image")
	storetest.RunOrSkip(t, "truncate", "-s", size, image)
	out, err := exec.Command("losetup", "--find", "--show", image).CombinedOutput()
	if err != nil {
		t.Skipf("a loop device needs root: %v: %s", err, out)
	}
	device := strings.TrimSpace(string(out))
	t.Cleanup(func() { _ = exec.Command("losetup", "--detach", device).Run() })
	return device
}

func newCountedDisk(t *testing.T) countedDisk {
	t.Helper()
	d := countedDisk{dir: t.TempDir(), device: newLoopDevice(t, "16G"), journal: newLoopDevice(t, "128M")}
	storetest.RunOrSkip(t, "mkfs.ext4", "-q", "-b", "4096", "-O", "journal_dev", d.journal)
	storetest.RunOrSkip(t, "mkfs.ext4", "-q", "-b", "4096", "-J", "device="+d.journal, d.device)
	// Otherwise the kernel would clear the tables of inodes in the background.
	storetest.RunOrSkip(t, "mount", "-o", "noinit_itable,journal_path="+d.journal, d.device, d.dir)
	t.Cleanup(func() { storetest.Unmount(t, d.dir) })
	return d
}

func readBytesWritten(t *testing.T, device string) float64 {
	t.Helper()
	const sectorsWritten, sectorSize = 6, 512
	sectors, err := strconv.ParseFloat(strings.Fields(readFile(t, "/sys/block/"+filepath.Base(device)+"/stat"))[sectorsWritten], 64)
	must(t, err)
	return sectors * sectorSize
}

// flushAndCount returns all bytes that were written to the disks, and those in the journals of their file systems.
func flushAndCount(t *testing.T, disks []countedDisk) (all, inJournals float64) {
	t.Helper()
	for _, d := range disks {
		storetest.RunOrSkip(t, "sync", "--file-system", d.dir)
		all += readBytesWritten(t, d.device)
		inJournals += readBytesWritten(t, d.journal)
	}
	return all + inJournals, inJournals
}

// age makes a stopped blockserver's folder like that of a million blocks: all its folders exist, and its journal has its full size.
func (d countedDisk) age(t *testing.T) {
	t.Helper()
	halves, err := filepath.Glob(filepath.Join(d.dir, "*", "data", "ashlar-journal-?"))
	if err != nil || len(halves) != 2 {
		t.Fatalf("the journal is %q: %v", halves, err)
	}
	for _, half := range halves {
		content := make([]byte, store.DefaultJournal)
		copy(content, readFile(t, half))
		must(t, os.WriteFile(half, content, 0o600))
	}
	for leaf := range 1 << 16 {
		must(t, os.MkdirAll(filepath.Join(filepath.Dir(halves[0]), fmt.Sprintf("%02x/%02x", leaf>>8, leaf&0xff)), 0o700))
	}
}

func putRandomObjects(t *testing.T, c *s3test.Client, size, atOnce int) {
	t.Helper()
	var group errgroup.Group
	var begun atomic.Int64
	for range atOnce {
		group.Go(func() (err error) {
			for err == nil && begun.Add(1) <= int64(*writtenPuts) {
				path := fmt.Sprintf("/%s/%x", loadBucket, securerandom.Bytes(8))
				_, err = send(t.Context(), c, s3test.Request{Method: http.MethodPut, Path: path, Body: securerandom.Bytes(size)})
			}
			return err
		})
	}
	must(t, group.Wait())
}

// TestBytesWrittenReport counts what PUTs with three copies write to three disks.
func TestBytesWrittenReport(t *testing.T) {
	tier.Need(t, tier.Release)
	for _, log := range []string{"database", "segments"} {
		t.Run(log, func(t *testing.T) {
			disks := []countedDisk{newCountedDisk(t), newCountedDisk(t), newCountedDisk(t)}
			m := NewMachine(t, ashlar, nil)
			line := []string{disks[0].dir, disks[1].dir, disks[2].dir, "--raft-log", log}
			started := m.Start(line...)
			c := m.S3(started, started.Key())
			c.HTTP.Transport.(*http.Transport).MaxIdleConnsPerHost = 16
			NewLoad(t, c)
			reportBytesWritten(m, c, disks, "new", "64")
			m.Stop()
			for _, d := range disks {
				d.age(t)
			}
			m.Start(line...)
			reportBytesWritten(m, c, disks, "aged", *writtenSizes)
		})
	}
}

func reportBytesWritten(m *Machine, c *s3test.Client, disks []countedDisk, age, sizes string) {
	t := m.t
	awaitStatus(m, "three disks vote", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	for size := range strings.SplitSeq(sizes, ",") {
		kib, err := strconv.Atoi(size)
		must(t, err)
		for _, atOnce := range []int{1, 16} {
			before, journalsBefore := flushAndCount(t, disks)
			begun := time.Now()
			putRandomObjects(t, c, kib<<10, atOnce)
			took := time.Since(begun)
			after, journalsAfter := flushAndCount(t, disks)
			puts := float64(*writtenPuts)
			each, inJournals := (after-before)/puts/1024, (journalsAfter-journalsBefore)/puts/1024
			t.Logf("%s disks, %3d KiB, %2d at once: %4.1f times; %4.0f KiB, of which %3.0f in ext4's journal; %3.0f PUTs per s",
				age, kib, atOnce, each/float64(kib), each, inJournals, puts/took.Seconds())
		}
	}
}
