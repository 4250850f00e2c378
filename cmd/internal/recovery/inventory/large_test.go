package inventory_test

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func numberedHash(n uint32) []byte {
	return append(binary.BigEndian.AppendUint32(nil, n), make([]byte, protocol.HashSize-4)...)
}

func TestManyGapsMoveToDisk(t *testing.T) {
	tier.Need(t, tier.CI)
	const count = 120_000
	judge := func(folder string) (judged uint32, folders int, err error) {
		gaps := inventory.NewGaps(folder, nil)
		for i := range uint32(count) {
			gaps.Note(inventory.Block{Hash: protocol.Hash(numberedHash(i)), Record: &pb.BlockInfoAnswer{References: 1, PlainSize: i}})
		}
		for gap, err := range gaps.Judge(t.Context()) {
			if err != nil {
				return judged, 0, err
			}
			if gap.Size != judged || gap.Fate != inventory.Lost {
				t.Fatalf("gap %d is %+v", judged, gap)
			}
			judged++
		}
		entries, _ := os.ReadDir(folder)
		return judged, len(entries), gaps.Close()
	}
	folder := t.TempDir()
	if judged, folders, err := judge(folder); judged != count || folders != 1 || err != nil {
		t.Errorf("%d gaps in %d folders: %v", judged, folders, err)
	}
	if left, err := os.ReadDir(folder); len(left) > 0 || err != nil {
		t.Errorf("left: %v, %v", left, err)
	}
	if judged, _, err := judge(filepath.Join(folder, "missing")); judged > 0 || protocol.KindOf(err) != protocol.Disk {
		t.Errorf("without a folder: %d gaps, %v", judged, err)
	}
}

// numberedFiles is a node with the files 1 to count. It cannot list those after failsAt.
type numberedFiles struct {
	inventory.Source
	count, failsAt uint32
}

func (n numberedFiles) List(_ context.Context, after protocol.Hash) (*pb.InventoryPage, error) {
	page := &pb.InventoryPage{}
	for i := binary.BigEndian.Uint32(after[:]) + 1; i <= n.count && page.Next == nil; i++ {
		if i > n.failsAt {
			return nil, protocol.Errorf(protocol.Unavailable, "stopped")
		}
		if page.Items = append(page.Items, &pb.InventoryItem{Hash: numberedHash(i), State: "good"}); len(page.Items) == protocol.MaxInventoryPage {
			page.Next = numberedHash(i)
		}
	}
	return page, nil
}

// TestVerifyAmongUnknownFiles: few records do not make one range of all files, and a node that fails has lost nothing.
func TestVerifyAmongUnknownFiles(t *testing.T) {
	const files = 10_000
	var ranges, leftOut int
	v := inventory.Verifier{
		Records: func(_ context.Context, after protocol.Hash) (*pb.BlockListAnswer, error) {
			page := &pb.BlockListAnswer{}
			for i := binary.BigEndian.Uint32(after[:])/500*500 + 500; i <= files; i += 500 {
				page.Blocks = append(page.Blocks, &pb.BlockInfoAnswer{Hash: numberedHash(i), Phase: "live", Redundancy: 2, Copies: []*pb.BlockCopy{{Node: 1}, {Node: 2}}})
			}
			return page, nil
		},
		Nodes:   map[protocol.NodeID]inventory.Source{1: numberedFiles{nil, files, files}, 2: numberedFiles{nil, files, 4000}},
		Found:   func(f inventory.Finding) { t.Errorf("found %+v", f) },
		Passed:  func(protocol.Hash) { ranges++ },
		LeftOut: func(protocol.NodeID, error) { leftOut++ },
	}
	if sums, err := v.Run(t.Context()); err != nil || sums.Blocks != 20 || sums.Files != files+4000 || ranges < 5 || leftOut != 1 {
		t.Errorf("%+v in %d ranges, %d left out: %v", sums, ranges, leftOut, err)
	}
}
