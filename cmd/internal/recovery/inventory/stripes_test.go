package inventory_test

import (
	"bytes"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var stored = &pb.Version{Generation: 1, Counter: 5}

// holder is a node with at most one file.
type holder struct {
	inventory.Source
	plain, frames []byte
	err           error
}

func (n *holder) Name() string { return "a node" }

func (n *holder) List(context.Context, protocol.Hash) (*pb.InventoryPage, error) {
	if n.plain == nil {
		return &pb.InventoryPage{}, nil
	}
	h := protocol.HashOf(n.plain)
	return &pb.InventoryPage{Items: []*pb.InventoryItem{{Hash: h[:], State: "good", Version: stored, PlainSize: uint32(len(n.plain)), StoredSize: uint32(len(n.frames))}}}, nil
}

func (n *holder) ReadBlock(context.Context, protocol.Hash) ([]byte, error) { return n.plain, n.err }

func (n *holder) ReadFrames(context.Context, protocol.Hash) ([]byte, error) { return n.frames, n.err }

func (n *holder) ReadStart(_ context.Context, _ protocol.Hash, size int) ([]byte, error) {
	return n.plain[:size], n.err
}

// coded is a sealed stripe of the code 2+2. The piece at position i is on node i+1.
type coded struct {
	nodes   []*holder
	records []*pb.BlockInfoAnswer
}

func newCoded(t *testing.T) *coded {
	t.Helper()
	codec, err := blockfile.NewCodec()
	if err != nil {
		t.Fatal(err)
	}
	defer codec.Close()
	c := &coded{}
	var hashes []protocol.Hash
	var frames [][]byte
	for i := range 2 {
		plain := make([]byte, protocol.MinCodedSize+1000*i)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(plain)
		hashes, frames = append(hashes, protocol.HashOf(plain)), append(frames, codec.Compress(plain, nil))
		if i == 0 { // So the stripe has both kinds of forms.
			frames[i] = blockzstd.AppendRaw(nil, plain)
		}
		c.nodes = append(c.nodes, &holder{plain: plain, frames: frames[i]})
	}
	code, _ := protocol.NewCode(2, 2)
	stripe, parities, err := parity.Encode(7, code, hashes, frames, parity.Options{RawForms: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, plain := range parities {
		c.nodes = append(c.nodes, &holder{plain: plain, frames: codec.Compress(plain, nil)})
	}
	var pieces []*pb.PieceInfo
	for i, p := range stripe.Recipe(parities).GetPieces() {
		pieces = append(pieces, &pb.PieceInfo{Hash: p.GetHash(), Form: p.GetForm(), Size: p.GetSize(), Copy: &pb.BlockCopy{Node: uint32(i + 1), Version: stored, Trusted: true}})
	}
	pieces[0].Form, pieces[0].RawForm = nil, pieces[0].Form
	for i, p := range pieces {
		b := &pb.BlockInfoAnswer{
			Hash: p.GetHash(), Phase: "live", PlainSize: uint32(len(c.nodes[i].plain)), Redundancy: 1, Copies: []*pb.BlockCopy{p.GetCopy()},
			Stripes: []*pb.StripeInfo{{Stripe: 7, Code: uint32(code), State: pb.StripeState_STRIPE_STATE_SEALED, Position: uint32(i), Pieces: pieces}},
		}
		if i < code.Data() {
			b.References, b.Code = 1, uint32(code)
		}
		c.records = append(c.records, b)
	}
	return c
}

func (c *coded) listRecords(context.Context, protocol.Hash) (*pb.BlockListAnswer, error) {
	byHash := func(a, b *pb.BlockInfoAnswer) int { return bytes.Compare(a.GetHash(), b.GetHash()) }
	return &pb.BlockListAnswer{Blocks: slices.SortedFunc(slices.Values(c.records), byHash)}, nil
}

// forget leaves the records of a backup from before the stripe.
func (c *coded) forget() {
	c.records = c.records[:2]
	for _, b := range c.records {
		b.Stripes = nil
	}
}

func (c *coded) unseal() {
	for _, b := range c.records {
		b.Stripes[0].State = pb.StripeState_STRIPE_STATE_FORMING
	}
}

// endPiece does what the log does when a piece is lost.
func (c *coded) endPiece(position int) {
	c.nodes[position].plain, c.records[position].Copies, c.records[0].Stripes[0].Pieces[position].Copy = nil, nil, nil
}

func (c *coded) findGaps(t *testing.T, sources []inventory.Source) *inventory.Gaps {
	t.Helper()
	gaps := inventory.NewGaps("", sources)
	for b, err := range inventory.Compare(t.Context(), c.listRecords, sources) {
		if err != nil {
			t.Fatal(err)
		}
		gaps.Note(b)
	}
	return gaps
}

func flipLast(b []byte) { b[len(b)-1] ^= 1 }

func TestGaps(t *testing.T) {
	unavailable := protocol.Errorf(protocol.Unavailable, "no answer")
	for name, test := range map[string]struct {
		change func(*coded)
		// gone are the positions without a file, beside the first.
		gone []int
		fate inventory.Fate
		kind protocol.Kind
	}{
		"a sealed stripe":       {change: func(*coded) {}, gone: []int{2}, fate: inventory.Decodable},
		"too few pieces":        {change: func(*coded) {}, gone: []int{2, 3}, fate: inventory.Lost},
		"a forming stripe":      {change: (*coded).unseal, gone: []int{3}, fate: inventory.Salvageable},
		"an unknown stripe":     {change: (*coded).forget, gone: []int{2}, fate: inventory.Salvageable},
		"only unknown parity":   {change: (*coded).forget, gone: []int{1}, fate: inventory.Salvageable},
		"too few unknown":       {change: (*coded).forget, gone: []int{1, 2}, fate: inventory.Lost},
		"data of another form":  {change: func(c *coded) { c.forget(); flipLast(c.nodes[1].frames) }, fate: inventory.Salvageable},
		"forged parity":         {change: func(c *coded) { c.forget(); c.nodes[2].plain[1000] ^= 1 }, gone: []int{3}, fate: inventory.Lost},
		"a bad file":            {change: func(c *coded) { c.forget(); c.nodes[2].err = protocol.Errorf(protocol.Quarantined, "bad") }, fate: inventory.Salvageable},
		"a node that goes away": {change: func(c *coded) { c.forget(); c.nodes[2].err = unavailable }, kind: protocol.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCoded(t)
			test.change(c)
			var sources []inventory.Source
			for position, n := range c.nodes {
				if position > 0 && !slices.Contains(test.gone, position) {
					sources = append(sources, n)
				}
			}
			for gap, err := range c.findGaps(t, sources).Judge(t.Context()) {
				if protocol.KindOf(err) != test.kind {
					t.Fatalf("error %v, want kind %v", err, test.kind)
				}
				if err != nil {
					return
				}
				if want := c.nodes[0].plain; gap.Hash == protocol.HashOf(want) {
					if gap.Fate != test.fate || bytes.Equal(gap.Plain, want) != (test.fate == inventory.Salvageable) {
						t.Errorf("fate %d with %d bytes, want fate %d", gap.Fate, len(gap.Plain), test.fate)
					}
					return
				}
			}
			t.Error("the block without a file is no gap")
		})
	}
}

func TestFindLoneBlock(t *testing.T) {
	copyBlock := func(c *coded, position int) { c.nodes = append(c.nodes, c.nodes[position]) }
	for name, test := range map[string]struct {
		change func(*coded)
		found  bool
	}{
		"the log knows the parity": {func(*coded) {}, false},
		"unknown parity":           {(*coded).forget, true},
		"one block is copied":      {func(c *coded) { c.forget(); copyBlock(c, 0) }, true},
		"both are copied":          {func(c *coded) { c.forget(); copyBlock(c, 0); copyBlock(c, 1) }, false},
		"the parity is gone":       {func(c *coded) { c.forget(); c.nodes = c.nodes[:2] }, false},
		"one copy is asked for":    {func(c *coded) { c.forget(); c.records[0].Code, c.records[1].Code = 0, 0 }, false},
	} {
		c := newCoded(t)
		test.change(c)
		var sources []inventory.Source
		for _, n := range c.nodes {
			sources = append(sources, n)
		}
		if _, found, err := c.findGaps(t, sources).FindLoneBlock(t.Context()); found != test.found || err != nil {
			t.Errorf("%s: found %t, error %v", name, found, err)
		}
	}
}

func TestVerifyStripes(t *testing.T) {
	type counts = map[inventory.Wrong]int
	for name, test := range map[string]struct {
		change func(*coded)
		read   bool
		want   counts
	}{
		"whole":                  {func(*coded) {}, true, nil},
		"a file is gone":         {func(c *coded) { c.nodes[2].plain = nil }, false, counts{inventory.Missing: 1}},
		"a piece is lost":        {func(c *coded) { c.endPiece(0) }, false, counts{inventory.NoPiece: 1}},
		"parity is being made":   {func(c *coded) { c.unseal(); c.endPiece(3) }, false, nil},
		"copies are asked for":   {func(c *coded) { c.records[0].Code, c.records[0].Redundancy = 0, 3 }, false, counts{inventory.Few: 1}},
		"a copy is left":         {func(c *coded) { c.records[0].Copies = append(c.records[0].Copies, &pb.BlockCopy{Node: 9}) }, false, counts{inventory.Many: 1}},
		"a form of another size": {func(c *coded) { c.nodes[1].frames = append(c.nodes[1].frames, 0) }, false, counts{inventory.OtherForm: 1}},
		"a form of that size":    {func(c *coded) { flipLast(c.nodes[1].frames) }, true, counts{inventory.OtherForm: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCoded(t)
			test.change(c)
			found := counts{}
			v := inventory.Verifier{Records: c.listRecords, Nodes: map[protocol.NodeID]inventory.Source{}, Read: test.read, Found: func(f inventory.Finding) { found[f.What]++ }}
			for i, n := range c.nodes {
				v.Nodes[protocol.NodeID(i+1)] = n
			}
			synctest.Test(t, func(t *testing.T) {
				if _, err := v.Run(t.Context()); err != nil || !maps.Equal(found, test.want) {
					t.Errorf("found %v, want %v; %v", found, test.want, err)
				}
			})
		})
	}
}
