package integration_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/backup"
	"github.com/ashlar/ashlar/internal/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestRebuildWithStripes loses all metadata and one node. It finds the newest backup in the folders of the other nodes.
func TestRebuildWithStripes(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10, "--backup-every", "2s")
	b.putStripes(3)
	b.awaitCoded()
	b.runCommand("cluster", "backup", "--into-blocks")
	gone := b.destroy(b.holdersOf(b.contents["0"])[0])
	killAll(b.c.Members())

	file := filepath.Join(t.TempDir(), "found")
	args := []string{"rebuild", file}
	for _, m := range b.c.Block {
		args = append(args, "--data", m.Data)
	}
	var rebuilt struct {
		Generation int
		Loss       backup.Loss
	}
	b.runForJSON(&rebuilt, args...)
	if l := rebuilt.Loss; l.Decodable == 0 || l.Salvageable+l.Missing+l.Unreadable > 0 {
		t.Fatalf("rebuild reports %+v", l)
	}
	b.restore(file, rebuilt.Generation)
	b.checkReads()
	b.runCommand("gc", "resume")
	b.giveUp(gone)
	b.awaitCoded()
	b.whileDown(b.chooseThree()[0], b.checkReads)
	b.checkNothingRemains()
}

// TestSalvage restores a backup from before the stripes, and loses the only copy of a block too.
func TestSalvage(t *testing.T) {
	tier.Need(t, tier.Full)
	b := newCodedBed(t, 10)
	b.putStripes(3)
	file := filepath.Join(t.TempDir(), "older")
	b.runCommand("cluster", "backup", file)
	b.awaitCoded()
	lost, without := b.holdersOf(b.contents["0"])[0], uint64(0)
	for _, content := range b.contents {
		if b.holdersOf(content)[0] == lost {
			without++
		}
	}
	gone := b.destroy(lost)
	killAll(b.c.Members())
	b.restore(file, 2)

	if text, err := b.c.Command(b.ctx, "gc", "resume").CombinedOutput(); err == nil || !strings.Contains(string(text), "ashlar salvage") {
		t.Fatalf("gc resume would delete the parity: %v: %s", err, text)
	}
	b.checkSalvaged(without, "--dry-run")
	if len(b.holdersOf(b.contents["0"])) > 0 {
		t.Fatal("the dry run has stored a block")
	}
	b.checkSalvaged(without)
	b.checkSalvaged(0)
	b.runCommand("gc", "resume")
	b.giveUp(gone)
	b.awaitCounters("three copies, and no unknown parity", func(n *pb.Counters) bool {
		return n.GetCountedCopies() == uint64(3*len(b.contents)) && n.GetUnderReplicatedBlocks() == 0 && b.countFiles() == n.GetCountedCopies()
	})
	b.checkReads()
	b.awaitCoded()
	b.checkReads()
	b.checkNothingRemains()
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
