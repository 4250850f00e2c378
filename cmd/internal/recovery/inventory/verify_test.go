package inventory_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newVerifier returns a Verifier for a running cluster. It appends each problem to found.
func newVerifier(t *testing.T, c *ashlartest.Cluster, found *[]inventory.Finding) inventory.Verifier {
	t.Helper()
	nodes := map[protocol.NodeID]inventory.Source{}
	for i, addr := range c.BlockEndpoints() {
		s, err := inventory.OpenServer(t.Context(), addr, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		nodes[c.NodeOf(i)] = s
	}
	return inventory.Verifier{
		Nodes: nodes, Found: func(f inventory.Finding) { *found = append(*found, f) },
		Records: func(ctx context.Context, after protocol.Hash) (*pb.BlockListAnswer, error) {
			// Small pages lead to many ranges.
			q, ans := &pb.BlockListRequest{Limit: 20}, &pb.BlockListAnswer{}
			if !after.IsZero() {
				q.After = after[:]
			}
			return ans, c.Client().Ask(ctx, protocol.PathBlockList, q, ans)
		},
	}
}

func put(t *testing.T, c *client.Client, name string, content []byte) {
	t.Helper()
	if _, err := c.Put(t.Context(), "docs", name, bytes.NewReader(content)); err != nil && t.Context().Err() == nil {
		t.Errorf("put: %v", err)
	}
}

// TestVerify: the Verifier finds no problem while objects are written and deleted. Then
// the test changes files directly, and the Verifier finds exactly these changes.
func TestVerify(t *testing.T) {
	tier.Need(t, tier.CI)
	seed := chance.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	content := func() []byte {
		b := make([]byte, 5000)
		for i := range b {
			b[i] = byte(random.Uint32())
		}
		return b
	}
	// The leader reads no inventory meanwhile: it would repair what the test breaks.
	c := ashlartest.Start(t, func(cfg *embedded.Config) { cfg.Timing = dispatch.Timing{RoundTick: time.Hour} })
	var kept [][]byte
	for i := range 60 {
		kept = append(kept, content())
		put(t, c.Client(), fmt.Sprint("kept", i), kept[i])
	}
	stop := make(chan struct{})
	var load sync.WaitGroup
	load.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				put(t, c.Client(), fmt.Sprint("busy", i%5), content())
			}
		}
	})
	var found []inventory.Finding
	v := newVerifier(t, c, &found)
	for range 5 {
		sums, err := v.Run(t.Context())
		if err != nil || sums.Blocks < 60 || sums.Files < 180 {
			t.Fatalf("%+v, %v", sums, err)
		}
	}
	close(stop)
	load.Wait()
	if len(found) > 0 {
		t.Fatalf("nothing is wrong, and this was found: %+v", found)
	}

	file := func(node int, content []byte) string {
		h := protocol.HashOf(content).String()
		return filepath.Join(c.BlockDir(node), "data", h[:2], h[2:4], h)
	}
	if err := os.Remove(file(0, kept[0])); err != nil {
		t.Fatal(err)
	}
	flipped, err := os.ReadFile(file(1, kept[1]))
	if err != nil {
		t.Fatal(err)
	}
	flipped[len(flipped)-100] ^= 1
	if err := os.WriteFile(file(1, kept[1]), flipped, 0o600); err != nil {
		t.Fatal(err)
	}
	v.Read = true
	if _, err := v.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	want := []inventory.Finding{
		{What: inventory.Corrupt, Hash: protocol.HashOf(kept[1]), Node: c.NodeOf(1), Copies: 3, Wanted: 3},
		{What: inventory.Missing, Hash: protocol.HashOf(kept[0]), Node: c.NodeOf(0), Copies: 3, Wanted: 3},
	}
	slices.SortFunc(found, func(a, b inventory.Finding) int { return bytes.Compare([]byte(a.What), []byte(b.What)) })
	if !slices.Equal(found, want) {
		t.Errorf("found %+v, want %+v", found, want)
	}
}

// TestAnotherNodeAtTheAddress: if a new machine has the address of an old node, its
// missing files are not reported as missing on the old node.
func TestAnotherNodeAtTheAddress(t *testing.T) {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t)
	addr := c.BlockEndpoints()[0]
	s, err := inventory.OpenNode(t.Context(), addr, c.NodeOf(0), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if _, err := inventory.OpenNode(t.Context(), addr, c.NodeOf(1), nil); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("another node answers: %v", err)
	}
}

// listing is a source whose inventory has one page, and whose files cannot be read.
type listing struct {
	inventory.Source
	items []*pb.InventoryItem
	err   error
}

func (l listing) List(context.Context, protocol.Hash) (*pb.InventoryPage, error) {
	return &pb.InventoryPage{Items: l.items}, nil
}

func (l listing) ReadBlock(context.Context, protocol.Hash) ([]byte, error) { return nil, l.err }

// TestBadFileIsNoUpload: a bad file that no record counts is counted as set aside, and not
// as part of an upload, whether the inventory or reading the file shows that it is bad.
func TestBadFileIsNoUpload(t *testing.T) {
	h := protocol.HashOf([]byte("bad"))
	for _, c := range []struct {
		state string
		read  bool
		kind  protocol.Kind
	}{{state: "quarantined"}, {"quarantined", true, protocol.Quarantined}, {"good", true, protocol.Corrupt}} {
		item := &pb.InventoryItem{Hash: h[:], State: c.state, Version: &pb.Version{Generation: 1, Counter: 5}}
		v := inventory.Verifier{
			Records: func(context.Context, protocol.Hash) (*pb.BlockListAnswer, error) {
				return &pb.BlockListAnswer{Version: &pb.Version{Generation: 1, Counter: 9}, Floor: &pb.Version{Generation: 1, Counter: 3}}, nil
			},
			Nodes: map[protocol.NodeID]inventory.Source{1: listing{items: []*pb.InventoryItem{item}, err: protocol.Errorf(c.kind, "bad")}},
			Read:  c.read,
			Found: func(f inventory.Finding) { t.Errorf("%+v: found %+v", c, f) },
		}
		if sums, err := v.Run(t.Context()); err != nil || sums.Aside != 1 || sums.Uploading != 0 || sums.Files != 1 {
			t.Errorf("%+v: %+v, %v", c, sums, err)
		}
	}
}

// TestGarbageOnADeadDisk: the log counts the copies on a dead disk, without trusting them.
// Such a copy is missing only if some object needs the block.
func TestGarbageOnADeadDisk(t *testing.T) {
	h := protocol.HashOf([]byte("on the dead disk"))
	for _, c := range []struct {
		phase            string
		trusted          bool
		missing, garbage uint64
	}{{"unreferenced", false, 0, 1}, {"unreferenced", true, 1, 0}, {"live", false, 1, 0}, {"live", true, 1, 0}} {
		var missing uint64
		v := inventory.Verifier{
			Records: func(context.Context, protocol.Hash) (*pb.BlockListAnswer, error) {
				copies := []*pb.BlockCopy{{Node: 1, Version: &pb.Version{Generation: 1, Counter: 5}, Trusted: c.trusted}}
				return &pb.BlockListAnswer{Blocks: []*pb.BlockInfoAnswer{{Hash: h[:], Phase: c.phase, Redundancy: 1, Copies: copies}}}, nil
			},
			Nodes: map[protocol.NodeID]inventory.Source{1: listing{}},
			Found: func(f inventory.Finding) {
				if missing++; f.What != inventory.Missing {
					t.Errorf("%+v: found %+v", c, f)
				}
			},
		}
		if sums, err := v.Run(t.Context()); err != nil || missing != c.missing || sums.Garbage != c.garbage {
			t.Errorf("%+v: %d missing, %+v, %v", c, missing, sums, err)
		}
	}
}
