//go:build scenarios

package integration_test

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

// restoreLoss is a part of the loss that `ashlar rebuild` and `ashlar cluster drill` print as JSON.
type restoreLoss struct {
	Decodable   uint64 `json:"decodable_blocks"`
	Salvageable uint64 `json:"salvageable_blocks"`
	Missing     uint64 `json:"missing_blocks"`
	Unreadable  uint64 `json:"unreadable_objects"`
}

// TestRebuildWithStripes loses all metadata and one node. It finds the newest backup in the folders of the other nodes.
func TestRebuildWithStripes(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10, "--backup-every", "2s")
	b.putStripesOf(3, blockindex.MinBlockSize)
	b.awaitCoded()
	b.runCommand("cluster", "backup", "--into-blocks")
	gone := b.destroy(b.holdersOf(b.contents["0"])[0])
	if l := b.drill(); l.Decodable == 0 {
		t.Errorf("the drill reports %+v", l)
	}
	killAll(b.c.Members())

	file := filepath.Join(t.TempDir(), "found")
	args := []string{"rebuild", file}
	for _, m := range b.c.Block {
		args = append(args, "--data", m.Data)
	}
	var rebuilt struct {
		Generation int
		Loss       restoreLoss
	}
	b.runForJSON(&rebuilt, args...)
	if l := rebuilt.Loss; l.Decodable == 0 || l.Salvageable+l.Missing+l.Unreadable > 0 {
		t.Fatalf("rebuild reports %+v", l)
	}
	b.restore(file, rebuilt.Generation)
	b.checkReads()
	b.awaitAccepted("gc", "resume")
	b.giveUp(gone)
	b.awaitCoded()
	b.whileGone(b.shuffleNodes()[:3], b.checkReads)

	b.runCommand("rm", "-r", codedBucket+"/")
	b.awaitCounters("all rows and files but those of backups to go", func(n *pb.Counters) bool {
		return n.GetSealedStripes()+n.GetParityBlocks() == 0 && b.isSettled(n) && !b.hasFilesOfObjects()
	})
	checkNoDrift(t, b.ctx, b.c)
}

// drill fails the test unless every object can be read by the backup.
func (b *codedBed) drill(args ...string) restoreLoss {
	var result struct{ Loss restoreLoss }
	b.runForJSON(&result, append([]string{"cluster", "drill", "--all", "--scratch", b.t.TempDir()}, args...)...)
	return result.Loss
}

func (b *codedBed) hasFilesOfObjects() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(b.contents)), func(content []byte) bool { return len(b.holdersOf(content)) > 0 })
}

// TestSalvage restores a backup from before the stripes, and loses the only copy of a block too.
func TestSalvage(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10)
	b.putStripesOf(3, blockindex.MinBlockSize)
	file := filepath.Join(t.TempDir(), "older")
	b.setWork(&pb.WorkSetRequest{Pause: 1 << state.ClassRedundancy})
	b.runCommand("cluster", "backup", file)
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassRedundancy})
	b.awaitCoded()
	lost, without := b.holdersOf(b.contents["0"])[0], uint64(0)
	for _, content := range b.contents {
		if b.holdersOf(content)[0] == lost {
			without++
		}
	}
	gone := b.destroy(lost)
	if l := b.drill(file); l.Salvageable != without {
		t.Errorf("%d blocks have no file, and the drill reports %+v", without, l)
	}
	killAll(b.c.Members())
	b.restore(file, 2)

	b.checkRefused("run `ashlar salvage` first", "gc", "resume")
	b.checkRefused("run `ashlar salvage` first", "resync", "resume", "delete")
	t.Log(b.runCommand("salvage", "--dry-run"))
	b.checkSalvaged(without, "--dry-run")
	if len(b.holdersOf(b.contents["0"])) > 0 {
		t.Fatal("the dry run has stored a block")
	}
	b.checkSalvaged(without)
	b.checkSalvaged(0)
	// Repair is paused in the backup, so the other blocks still have one copy.
	b.checkRefused("has one copy", "gc", "resume")
	b.setWork(&pb.WorkSetRequest{Resume: 1 << state.ClassRedundancy})
	b.giveUp(gone)
	b.awaitAccepted("gc", "resume")
	b.awaitCounters("three copies, and no unknown parity", func(n *pb.Counters) bool {
		return n.GetCountedCopies() == uint64(3*len(b.contents)) && n.GetUnderReplicatedBlocks() == 0 && b.countFiles() == n.GetCountedCopies()
	})
	b.checkReads()
	b.awaitCoded()
	b.checkReads()
	b.checkNothingRemains(codedBucket)
}

func (b *codedBed) checkSalvaged(want uint64, flags ...string) {
	b.t.Helper()
	var got struct {
		Salvaged uint64 `json:"salvaged_blocks"`
		Lost     uint64 `json:"lost_blocks"`
	}
	if b.runForJSON(&got, append([]string{"salvage"}, flags...)...); got.Salvaged != want || got.Lost > 0 {
		b.t.Fatalf("salvage %v reports %+v, want %d salvaged", flags, got, want)
	}
}

func (b *codedBed) runForJSON(into any, args ...string) {
	b.t.Helper()
	command := b.c.Command(b.ctx, append(args, "-o", "json")...)
	command.Stderr = b.t.Output()
	text, err := command.Output()
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		b.t.Fatalf("ashlar %v: %v: %s", args, err, text)
	}
}

func (b *codedBed) restore(file string, generation int) {
	b.t.Helper()
	if err := b.c.Restore(b.ctx, file, generation); err != nil {
		b.t.Fatal(err)
	}
	b.connect(b.t, b.ctx, b.c)
	b.awaitReady(b.c.Block)
}
