//go:build scenarios

package secure_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

var lostObjects = flag.Int("lost.objects", 200, "how many objects TestAllMetadataIsGone rebuilds")

// TestAllMetadataIsGone loses every metaserver for good and then follows
// docs/recover/restore.md. Every object from before the backup can be read.
// The blocks that are reported as newer are exactly those that were stored after the
// backup. Nothing is deleted until the commands resume deletions.
func TestAllMetadataIsGone(t *testing.T) {
	p := deploy(t)
	page := p.open("recover/restore")
	before := p.putMany("before", *lostObjects)
	p.must("you$", "ashlar cluster backup --into-blocks")
	after := p.putMany("after", 20)
	files := func() (n int) {
		for _, content := range after {
			h := protocol.HashOf(content).String()
			if _, err := os.Stat(filepath.Join(p.host("host4").root, "srv/ashlar/disk1/blocks/data", h[:2], h[2:4], h)); err == nil {
				n++
			}
		}
		return n
	}
	p.await("the third copies", func() bool { return files() == len(after) })
	p.kill(metaHosts...)
	p.replaceMetaDisk(metaHosts...)

	begun := time.Now()
	p.words["HASH"] = protocol.HashOf(after["0"]).String()
	page.follow("Restore without a backup file")
	t.Logf("%d blocks were found again after %v", len(before)+len(after), time.Since(begun))
	home := p.host("you").root + "/home"
	checkLossReport(t, home+"/found.report", after)
	if saved, err := os.ReadFile(home + "/block"); err != nil || !bytes.Equal(saved, after["0"]) {
		t.Errorf("curl has saved %d bytes of a newer block: %v", len(saved), err)
	}
	p.send("found", "host1")
	p.follow(strings.Replace(page.blocks("Restore from a file", 2)[1], "ashlar-monday", "found", 1))
	p.checkGeneration(2)
	p.awaitWhole()
	t.Logf("the new group had seen every disk after %v", time.Since(begun))
	p.checkReadsBack("before", before)
	if n := files(); n != len(after) {
		t.Errorf("%d of %d newer blocks are left before anybody let them go", n, len(after))
	}
	page.follow("Check, then resume garbage collection")
	p.await("the newer blocks to be deleted", func() bool { return files() == 0 })
	p.checkReadsBack("before", before)
}

// checkLossReport: the report lists exactly the blocks that were stored after the backup,
// and no other loss.
func checkLossReport(t *testing.T, path string, after map[string][]byte) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var want, got []string
	for _, content := range after {
		want = append(want, protocol.HashOf(content).String())
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 3 || words[0] != "newer" {
			t.Errorf("the report says %q", line)
			continue
		}
		got = append(got, words[2])
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%d blocks are reported as newer, and %d came after the backup", len(got), len(want))
	}
}
