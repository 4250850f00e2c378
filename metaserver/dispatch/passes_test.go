package dispatch_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const passNodes, passBlocks = 12, 120

// passBed has so many blocks that inventories share their sections. Each node's is read only once.
type passBed struct {
	*bed
	// scanned counts the block records that were read by scans.
	scanned atomic.Int64
	// slow is the address of a node whose pages come only when resume is closed.
	slow   string
	resume chan struct{}
}

func newPassBed(t *testing.T) *passBed {
	b := &passBed{bed: newBed(t, passNodes), resume: make(chan struct{})}
	for i := range uint32(passBlocks) {
		b.commitObject(fmt.Sprint("block", i), i%passNodes+1, (i+1)%passNodes+1, (i+2)%passNodes+1)
	}
	return b
}

func (b *passBed) start() {
	timing := quickTiming
	timing.WalkSection, timing.WalkRest = 2, time.Hour
	b.runDispatcher(dispatch.New(dispatch.Config{
		Log: b, Nodes: b, Registry: prometheus.NewRegistry(), Timing: timing,
		Ping: func(context.Context, string) (*pb.BlockserverStatus, error) { return nil, nil },
	}), 1)
}

// View implements dispatch.Log.
func (b *passBed) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return scanCounter{b.rows.View(), &b.scanned}, nil
}

type scanCounter struct {
	state.View
	blocks *atomic.Int64
}

func (v scanCounter) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	return v.View.Scan(lower, upper, func(key, value []byte) bool {
		if key[0] == 'b' {
			v.blocks.Add(1)
		}
		return fn(key, value)
	})
}

// ReadInventoryPage implements dispatch.Nodes.
func (b *passBed) ReadInventoryPage(ctx context.Context, addr string, after protocol.Hash) (*pb.InventoryPage, error) {
	if addr == b.slow {
		select {
		case <-b.resume:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return b.bed.ReadInventoryPage(ctx, addr, after)
}

// loseFiles takes one copy of each block, and tells nobody.
func (b *passBed) loseFiles() {
	for i := range passBlocks {
		n := b.nodes[i%passNodes]
		n.withLock(func() { delete(n.files, protocol.HashOf(fmt.Append(nil, "block", i))) })
	}
}

// isRepaired reports whether each block has three counted copies, which exist.
func (b *passBed) isRepaired() bool {
	for i := range passBlocks {
		text, files := fmt.Sprint("block", i), 0
		row := b.blockRow(text)
		for _, c := range row.Copies {
			n := b.nodes[c.Node-1]
			n.withLock(func() {
				if _, has := n.files[protocol.HashOf([]byte(text))]; has {
					files++
				}
			})
		}
		if files < 3 || files < len(row.Copies) {
			return false
		}
	}
	return true
}

func (b *passBed) suspects() (ids []int) {
	rows, err := state.Nodes(b.rows.View())
	if err != nil {
		b.t.Fatal(err)
	}
	for i, row := range rows {
		if row.InventoryDue != nil {
			ids = append(ids, i+1)
		}
	}
	return ids
}

func TestOnePassServesAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPassBed(t)
		b.loseFiles()
		b.start()
		wait.Until(t, "every lost file was found and replaced", b.isRepaired)
		// Nodes that join later need a part of the records again.
		if n := b.scanned.Load(); n < passBlocks/2 || n > 3*passBlocks {
			t.Errorf("the inventories of %d nodes have scanned %d records, of %d", passNodes, n, passBlocks)
		}
	})
}

func TestSlowNodeHoldsUpNoOtherInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newPassBed(t)
		b.slow = nodeAddress(5)
		b.mustApply(&record.Command{Body: &record.Command_StartGeneration{StartGeneration: &record.StartGeneration{Generation: 2}}})
		b.start()
		wait.Until(t, "all others are trusted", func() bool { return slices.Equal(b.suspects(), []int{5}) })
		close(b.resume)
		wait.Until(t, "the slow node is trusted", func() bool { return len(b.suspects()) == 0 })
	})
}
