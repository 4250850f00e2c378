//go:build scenarios

package harddisk

import (
	"bytes"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
)

// blockFiles returns the paths of a disk's block files, in the order of their hashes.
func blockFiles(d *Disk) []string {
	// Temporary files of a running server come and go, so errors are expected.
	out, _ := exec.Command("find", d.Dir, "-type", "f", "-path", "*/data/??/??/*").Output()
	return slices.Sorted(strings.FieldsSeq(string(out)))
}

func exists(path string) bool { return run("test", "-e", path) == nil }

func putBlocks(t *testing.T, m *server.Machine, count, size int) {
	t.Helper()
	put := m.Command("put", "--block-size", strconv.Itoa(size), "-", "docs/many")
	put.Stdin = bytes.NewReader(randomBytes(t, count*size))
	if out, err := put.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// TestInventoryReadsOnlyNames: it finds a missing file and a stray without opening the others.
func TestInventoryReadsOnlyNames(t *testing.T) {
	const count = 600
	b := startServer(t, 2, "--backup-every", "0")
	d := b.disks[1]
	b.Run("scrub", "pause")
	putBlocks(t, b.Machine, count, 4096)
	wait.Until(t, "all blocks are stored", func() bool { return len(blockFiles(d)) >= count })
	b.Stop()
	missing := slices.Max(blockFiles(d))
	stray := missing[:len(missing)-16] + strings.Repeat("0", 16)
	must(t, run("mv", missing, stray))
	d.DropContent()
	before := d.Counts()
	b.Start(b.args...)
	wait.Until(t, "the file is repaired and the stray deleted", func() bool { return exists(missing) && !exists(stray) })
	got := d.Counts().Since(before)
	if t.Logf("%+v", got); got.Reads > count/2 {
		t.Errorf("%d reads for %d files", got.Reads, count)
	}
}

// TestScrubLeavesTheDiskToReads has a scrub that is a day behind its plan, and so takes all that it may.
func TestScrubLeavesTheDiskToReads(t *testing.T) {
	const count, warmUp, size = 300, 3 * yield.BusyRequests, protocol.DefaultBlockSize
	b, content := startServer(t, 1, "--backup-every", "0"), randomBytes(t, size+count)
	d := b.disks[0]
	b.Run("scrub", "pause")
	for i := range count {
		b.request(http.MethodPut, strconv.Itoa(i), content[i:][:size])
	}
	b.Stop()
	edit := fmt.Sprintf(`s/"next_folder":[0-9]*,"pass_begun":[0-9]*/"next_folder":0,"pass_begun":%d/`, time.Now().Add(-24*time.Hour).Unix())
	must(t, run("find", d.Dir, "-name", "ashlar-scrub.json", "-exec", "sed", "-i", edit, "{}", "+"))
	d.DropContent()
	b.Start(b.args...)
	d.SetSlowness(1)
	b.Run("scrub", "resume")
	var before Counts
	var times []time.Time
	for i := range count {
		if times = append(times, time.Now()); i == warmUp {
			before = d.Counts()
		}
		if i >= warmUp && time.Since(times[i-yield.BusyRequests]) > time.Second {
			t.Skip("this machine is too slow to keep the node busy")
		}
		b.request(http.MethodGet, strconv.Itoa(i), nil)
	}
	got := d.Counts().Since(before)
	files := got.ReadBytes / (size + sectorSize)
	scrubbed := files - (count - warmUp)
	// A slow machine can only lower this share.
	share := float64(scrubbed) / float64(files) * float64(got.Busy) / float64(time.Since(times[warmUp]))
	if t.Logf("the scrub has read %d of %d files, in %.3f of the time: %+v", scrubbed, files, share, got); scrubbed <= 0 || share > 0.15 {
		t.Error("the scrub must go on, and leave 85 % of the time to users")
	}
}

// TestReplacingADiskSparesTheOthers has one blockserver with three disks, and another with the second copies.
func TestReplacingADiskSparesTheOthers(t *testing.T) {
	const count, size = 120, protocol.DefaultBlockSize
	disks, spare := []*Disk{New(t), New(t), New(t)}, New(t)
	addrs, err := cluster.FreeAddresses(5)
	must(t, err)
	meta, node, other := server.NewMachine(t, ashlar, nil), server.NewMachine(t, ashlar, nil), server.NewMachine(t, ashlar, nil)
	for _, m := range []*server.Machine{meta, node, other} {
		m.Env = append(m.Env, "ASHLAR_ENDPOINTS="+addrs[0], "ASHLAR_BLOCKSERVER_METASERVERS="+addrs[0])
	}
	meta.LaunchRole("metaserver", "--dir", "meta", "--bootstrap", "--redundancy", "2", "--quorum", "2", "--backup-every", "0",
		"--client-listen", addrs[0], "--raft-listen", addrs[1], "--admin-listen", addrs[2])
	other.LaunchRole("blockserver", "--data", "blocks", "--listen", addrs[3])
	launch := func() {
		args := []string{"--format", "--listen", addrs[4]}
		for _, d := range disks {
			args = append(args, "--data", filepath.Join(d.Dir, "blocks"))
		}
		node.LaunchRole("blockserver", args...)
	}
	launch()
	wait.Until(t, "both nodes are up", func() bool {
		out, _ := meta.Try("node", "list")
		return strings.Count(out, " up ") == 2
	})
	meta.Run("scrub", "pause")
	putBlocks(t, meta, count, size)
	node.Stop()
	if len(blockFiles(disks[2])) == 0 {
		t.Fatal("the disk to replace has no blocks")
	}
	disks[2] = spare
	disks[0].DropContent()
	before, held := disks[0].Counts(), int64(len(blockFiles(disks[0])))*size
	launch()
	wait.Until(t, "the node is trusted again", func() bool { return strings.Contains(meta.Log(), "inventory taken") })
	got := disks[0].Counts().Since(before)
	if t.Logf("a disk with %d bytes: %+v", held, got); got.ReadBytes > held/4 {
		t.Errorf("it has read %d bytes", got.ReadBytes)
	}
	if files := len(blockFiles(disks[0])) + len(blockFiles(disks[1])) + len(blockFiles(spare)); files != count {
		t.Errorf("the node has %d of %d blocks", files, count)
	}
}
