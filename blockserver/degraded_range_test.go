package blockserver

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// newRangeBed returns a 3+2 stripe whose block 0 is the longest.
func newRangeBed(t *testing.T, compression blockzstd.Level, change ...func(*stripeBed)) *stripeBed {
	encoder, err := blockzstd.NewEncoder()
	if err != nil {
		t.Fatal(err)
	}
	var data [][]byte
	for i, size := range []int{600_001, 590_000, 300_000} {
		plain := randomBytes(uint64(i), size)
		for chunk := range slices.Chunk(plain, 512) {
			clear(chunk[len(chunk)/2:]) // The block shrinks to half its size.
		}
		data = append(data, plain)
	}
	newDisk := func() store.Dir { return store.Dir{Path: "disk", FS: crashfs.New(crashfs.Config{})} }
	return newStripeBedOf(t, data, stripeParity, newDisk, slices.Insert(change, 0, func(b *stripeBed) {
		b.level, b.encode = 5, func(plain []byte) []byte { return encoder.Encode(nil, plain, compression) }
	})...)
}

func (b *stripeBed) countSent() (sent int) {
	for _, n := range b.nodes {
		families, err := n.metrics.registry.Gather()
		if err != nil {
			b.t.Fatal(err)
		}
		for _, family := range families {
			if family.GetName() == "ashlar_blockserver_sent_bytes_total" {
				sent += int(family.Metric[0].Counter.GetValue())
			}
		}
	}
	return sent
}

// readPage reads a page of block 0, and verifies it as the SDK does. It returns how many bytes all nodes have sent.
func (b *stripeBed) readPage(n *node, offset int) (sent int) {
	b.t.Helper()
	size, before := len(b.plain[0]), b.countSent()
	r := blockindex.Cover(offset, offset+1, size)
	var a response
	wait.Until(b.t, "a response other than busy", func() bool {
		a = b.read(n, blockindex.HeaderRange, r.String())
		return a.kind() != protocol.Busy.String()
	})
	got, err := blockindex.Decode(make([]byte, size), a.body, b.hash(0), size, r, func(_, frames []byte) ([]byte, error) {
		return decompress(b.t, frames), nil
	})
	if err != nil || a.Header.Get(blockindex.HeaderRange) != r.String() || !bytes.Equal(got, b.plain[0][r.From:r.To]) {
		b.t.Fatalf("range %s: status %d with %d bytes: %v", r, a.StatusCode, len(a.body), err)
	}
	n.wantNoLease()
	return b.countSent() - before
}

// wantCheapPage retries, because a node that has stalled is avoided for a while.
func (b *stripeBed) wantCheapPage(n *node, offset int) {
	b.t.Helper()
	wait.Until(b.t, fmt.Sprint("a read at ", offset, " that sends less than one shard"), func() bool { return b.readPage(n, offset) < len(b.frames[0]) })
}

func TestDegradedRangeReadsOnlyItsPart(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for name, c := range map[string]struct {
		compression blockzstd.Level
		change      func(*stripeBed)
	}{
		"raw":                       {blockzstd.Off, func(*stripeBed) {}},
		"compressed":                {blockzstd.Fast, func(*stripeBed) {}},
		"without indexes":           {blockzstd.Off, func(b *stripeBed) { b.level = 4 }},
		"encrypted":                 {blockzstd.Off, func(b *stripeBed) { b.configure = withRootKey }},
		"encrypted without indexes": {blockzstd.Off, func(b *stripeBed) { b.configure, b.level = withRootKey, 4 }},
	} {
		t.Run(name, func(t *testing.T) {
			b := newRangeBed(t, c.compression, c.change)
			b.publish()
			for lost := range stripeParity {
				b.remove(lost)
				// The pages lie across the segments of the parity, and beyond the ends of the other shards.
				for _, offset := range []int{0, 131_071, 131_072, 299_999, 400_000, 600_000} {
					b.wantCheapPage(b.nodes[2+lost], offset)
				}
			}
		})
	}
}

func TestStandInForwardsTheRangeOfACopy(t *testing.T) {
	t.Parallel()
	b := newRangeBed(t, blockzstd.Off)
	b.publish()
	b.wantCheapPage(b.nodes[1], 200_000)
}

// The source of shard 1 sends all its frames instead of a range. Later its file rots.
func TestDegradedRangeSurvivesAWholeOrWrongShard(t *testing.T) {
	t.Parallel()
	b := newRangeBed(t, blockzstd.Off)
	var flip atomic.Uint32
	var wholeReads atomic.Int32
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(pieces.HeaderStoredRange) == "" {
			wholeReads.Add(1)
		}
		frames := slices.Clone(b.frames[1])
		frames[200_000] ^= byte(flip.Load())
		w.Header().Set(protocol.HeaderRequest, r.Header.Get(protocol.HeaderRequest))
		w.Header().Set("Content-Length", fmt.Sprint(len(frames)))
		_, _ = w.Write(frames)
	}))
	defer source.Close()
	b.descriptor.Pieces[1].Sources = []string{source.Listener.Addr().String()}
	b.remove(0)
	b.publish()
	b.wantCheapPage(b.nodes[2], 200_000)
	flip.Store(1)
	before := wholeReads.Load()
	wait.Until(t, "a wrong range to be noticed", func() bool {
		b.readPage(b.nodes[2], 200_000)
		return wholeReads.Load() > before
	})
}

func TestBadRangesOfShards(t *testing.T) {
	t.Parallel()
	b := newRangeBed(t, blockzstd.Off)
	for asked, kind := range map[string]protocol.Kind{"x": protocol.InvalidArgument, "5+0": protocol.RangeInvalid, "5+900000000": protocol.RangeInvalid} {
		b.nodes[0].wantKind(b.read(b.nodes[0], protocol.HeaderOwnFile, "1", pieces.HeaderStoredRange, asked), kind)
	}
	b.nodes[0].wantNoLease()
	b.remove(0)
	b.publish()
	for _, asked := range []string{"x", "1+5", "16384000+16384"} {
		wait.Until(t, "the whole block for the range "+asked, func() bool {
			return bytes.Equal(b.read(b.nodes[1], blockindex.HeaderRange, asked).body, b.frames[0])
		})
	}
}

// Two nodes keep all their memory, as on hung disks.
func TestNodesShareTheMemoryOfTheirProcess(t *testing.T) {
	t.Parallel()
	shared := NewSharedMemory(3 * MinMaxMemory)
	b := newRangeBed(t, blockzstd.Off, func(b *stripeBed) {
		b.configure = func(cfg *Config) { cfg.MaxMemory, cfg.SharedMemory = MinMaxMemory, shared }
	})
	b.publish()
	fill := func(n *node) {
		wait.Until(t, "all memory of a node", func() bool { return n.memory.charge(rpc.Sender{}, MinMaxMemory) == nil })
		t.Cleanup(func() { n.memory.discharge(rpc.Sender{}, MinMaxMemory) })
	}
	fill(b.nodes[0])
	fill(b.nodes[1])
	b.wantRead(b.nodes[2])
	fill(b.nodes[2])
	if _, err := b.nodes[3].charge(1); protocol.KindOf(err) != protocol.Busy {
		t.Errorf("beyond the limit of the process: %v", err)
	}
	b.nodes[3].wantNoLease()
}
