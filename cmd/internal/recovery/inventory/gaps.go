package inventory

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/app/spill"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Fate says whether a block without a file can be recovered.
type Fate int

const (
	// Lost means that the available blockservers hold too little to reconstruct the block.
	Lost Fate = iota
	// Decodable means that the metadata records a complete (sealed) or retiring stripe with enough shards, so the
	// cluster rebuilds the block by itself.
	Decodable
	// Salvageable means that the block was reconstructed from parity on which the metadata does not rely. It still has
	// to be stored.
	Salvageable
)

// Gap is a block that objects use, and of which no source has a good file.
type Gap struct {
	Hash protocol.Hash
	Size uint32
	Fate Fate
	// Plain has the bytes of a Salvageable block. They match its hash.
	Plain []byte
	// HasStripe means that the block belongs to a stripe, so blockservers that were not scanned may have the missing
	// shards.
	HasStripe bool
}

// maxLone bounds the blocks with a single file that Gaps remembers. They come in hash order, so the first are a random
// sample.
const maxLone = 1 << 20

// Gaps collects referenced blocks without a good file, and determines which can be reconstructed from stripes.
type Gaps struct {
	sources []Source
	rows    *spill.Table
	// lone counts the blocks with a single file. hasNewPieces means that some shards' files have not been located yet.
	lone         int
	hasNewPieces bool
}

type stripe struct {
	parity.Stripe
	// hashes has the hashes of all shards, by position. An entry is zero for parity that was not found.
	hashes []protocol.Hash
	// counted has the positions of the shards on which the metadata relies.
	counted []int
}

func newStripe(described parity.Stripe) *stripe {
	s := &stripe{Stripe: described, hashes: make([]protocol.Hash, described.Code.Pieces())}
	for position, b := range described.Data {
		s.hashes[position] = b.Hash
	}
	return s
}

// listKnownStripes returns the stripes in a block's record.
func listKnownStripes(b *pb.BlockInfoAnswer) (stripes []*stripe) {
	for _, info := range b.GetStripes() {
		descriptor := &pb.Recipe{Stripe: info.GetStripe(), Code: info.GetCode()}
		for _, p := range info.GetPieces() {
			descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: p.GetHash(), Form: parity.ListedForm(p), Size: p.GetSize()})
		}
		described, err := parity.FromRecipe(descriptor)
		if err != nil {
			continue // such a row gives no block
		}
		s := newStripe(described)
		for position, p := range info.GetPieces() {
			if s.hashes[position] = protocol.Hash(p.GetHash()); p.GetCopy() != nil && !isForming(info) {
				s.counted = append(s.counted, position)
			}
		}
		stripes = append(stripes, s)
	}
	return stripes
}

// NewGaps returns an empty collection of missing blocks, to be fed with the results of Compare for these sources. A large
// one moves to temporary files in folder, unless that is "". The caller must call Close.
func NewGaps(folder string, sources []Source) *Gaps {
	return &Gaps{sources: sources, rows: spill.New(folder)}
}

// Close deletes the temporary files.
func (g *Gaps) Close() error { return g.rows.Close() }

// Note processes the next block from Compare. An error in writing the temporary table is returned later, by Judge and
// FindLoneBlock.
func (g *Gaps) Note(b Block) {
	good := encodeGoodFiles(b.Copies)
	switch best, isUsed := BestCopy(b.Copies), b.Record.GetReferences() > 0; {
	case isUsed && best == nil:
		row := binary.BigEndian.AppendUint32(nil, b.Record.GetPlainSize())
		for _, s := range listKnownStripes(b.Record) {
			id := g.storeStripe(s)
			row = append(row, id[:]...)
		}
		g.rows.Put(rowKey(rowGap, b.Hash), row)
	case isUsed && len(decodeFiles(good)) == 1 && g.lone < maxLone:
		if b.Record.GetStrength() <= 1 && (b.Record.GetRedundancy() > 1 || b.Record.GetCode() != 0) {
			g.lone++
			g.rows.Put(rowKey(rowLone, b.Hash), nil)
		}
	case !isUsed && len(b.Record.GetStripes()) == 0 && best != nil && best.GetPlainSize() > protocol.MinCodedSize:
		g.rows.Put(rowKey(rowStranger, b.Hash), good)
	}
}

// Judge yields each missing block and whether it can be recovered, in hash order. An error ends the iteration. A source
// that stops responding is an error, so that an outage never makes a block appear lost.
func (g *Gaps) Judge(ctx context.Context) iter.Seq2[Gap, error] {
	return func(yield func(Gap, error) bool) {
		err := g.locatePieces(ctx)
		if err == nil && !g.areAllDecodable(ctx) {
			err = g.findUnknownStripes(ctx)
		}
		if err != nil {
			yield(Gap{}, err)
			return
		}
		for gap, stripes := range g.allGaps {
			if g.isDecodable(stripes) {
				gap.Fate = Decodable
			} else if gap.Plain, err = (pieceReader{g.sources, g.filesOf}).computeBlock(ctx, gap, stripes); gap.Plain != nil {
				gap.Fate = Salvageable
			}
			if err = cmp.Or(err, g.rows.Err(), ctx.Err()); !yield(gap, err) || err != nil {
				return
			}
		}
		if err := g.rows.Err(); err != nil {
			yield(Gap{}, err)
		}
	}
}

// FindLoneBlock returns a block with a single copy whose only redundancy is parity unknown to the metadata. This
// happens after an older backup is restored, until repair has replicated the block.
func (g *Gaps) FindLoneBlock(ctx context.Context) (h protocol.Hash, found bool, err error) {
	if g.lone == 0 {
		return h, false, g.rows.Err()
	}
	err = g.visitUnknownParity(ctx, func(_ protocol.Hash, described parity.Stripe, _ int) bool {
		for _, b := range described.Data {
			if _, found = g.rows.Get(rowKey(rowLone, b.Hash)); found {
				h = b.Hash
				break
			}
		}
		return !found
	})
	return h, found, err
}

// locatePieces scans the inventories, and records the files of all stripes.
func (g *Gaps) locatePieces(ctx context.Context) error {
	if err := g.rows.Err(); err != nil || !g.hasNewPieces {
		return err
	}
	noRecords := func(context.Context, protocol.Hash) (*pb.BlockListAnswer, error) { return &pb.BlockListAnswer{}, nil }
	for b, err := range Compare(ctx, noRecords, g.sources) {
		if err != nil {
			return err
		}
		if _, isPiece := g.rows.Get(rowKey(rowPiece, b.Hash)); isPiece {
			g.rows.Put(rowKey(rowPiece, b.Hash), encodeGoodFiles(b.Copies))
		}
	}
	g.hasNewPieces = false
	return g.rows.Err()
}

func (g *Gaps) areAllDecodable(ctx context.Context) bool {
	for _, stripes := range g.allGaps {
		if ctx.Err() != nil || !g.isDecodable(stripes) {
			return false
		}
	}
	return true
}

// isDecodable reports whether one of the stripes has enough shards for decoding. It relies on file headers, as the
// check of any other block does.
func (g *Gaps) isDecodable(stripes []*stripe) bool {
	return slices.ContainsFunc(stripes, func(s *stripe) bool {
		present := 0
		for _, position := range s.counted {
			fits := func(f file) bool { return position >= len(s.Data) || f.storedSize == s.Data[position].Size }
			if slices.ContainsFunc(g.filesOf(s.hashes[position]), fits) {
				present++
			}
		}
		return present >= len(s.Data)
	})
}

// findUnknownStripes adds the stripes that the metadata does not record, but whose parity headers list a missing block.
func (g *Gaps) findUnknownStripes(ctx context.Context) error {
	err := g.visitUnknownParity(ctx, func(h protocol.Hash, described parity.Stripe, position int) bool {
		id := idOf(described)
		for _, b := range described.Data {
			row, isGap := g.rows.Get(rowKey(rowGap, b.Hash))
			if !isGap {
				continue
			}
			if s := cmp.Or(g.loadStripe(id), newStripe(described)); s.hashes[position].IsZero() {
				s.hashes[position] = h
				g.storeStripe(s)
			}
			if !bytes.Contains(row, id[:]) {
				g.rows.Put(rowKey(rowGap, b.Hash), slices.Concat(row, id[:]))
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	return g.locatePieces(ctx)
}

// visitUnknownParity calls visit for each unreferenced block that is in no known stripe and has a parity header, until
// visit returns false. Any client could forge such a block, so it is trusted only after decoding with it has succeeded.
func (g *Gaps) visitUnknownParity(ctx context.Context, visit func(h protocol.Hash, described parity.Stripe, position int) bool) (err error) {
	g.rows.Scan([]byte{rowStranger}, func(hash, row []byte) bool {
		var start []byte
		if start, err = g.readStart(ctx, protocol.Hash(hash), decodeFiles(row)); err != nil {
			return false
		}
		described, position, noParity := parity.ParseHeader(start)
		return noParity != nil || visit(protocol.Hash(hash), described, position)
	})
	return cmp.Or(err, g.rows.Err())
}

// readStart reads enough of a block's first bytes for a parity header. It returns nil if all files of the block are
// bad.
func (g *Gaps) readStart(ctx context.Context, h protocol.Hash, files []file) ([]byte, error) {
	for _, f := range files {
		if start, err := g.sources[f.source].ReadStart(ctx, h, parity.MaxHeaderSize); !isBadFile(err) {
			return start, nameSource(g.sources[f.source], err)
		}
	}
	return nil, nil
}

// CheckParityMayGo fails if a block needs parity that the metadata does not record. silent are the nodes left out.
func (g *Gaps) CheckParityMayGo(ctx context.Context, silent []uint32, hasCodes bool) error {
	for gap, err := range g.Judge(ctx) {
		switch {
		case err != nil:
			return err
		case gap.Fate == Salvageable:
			return protocol.Errorf(protocol.PreconditionFailed,
				"block %s has no copy, and resuming would delete the parity from which it can be recovered; run `ashlar salvage` first", gap.Hash.Short())
		case gap.Fate == Lost && len(silent) > 0 && (hasCodes || gap.HasStripe):
			return protocol.Errorf(protocol.PreconditionFailed,
				"block %s has no copy, and the nodes %v, which may have its stripe, do not respond; start them, or remove them if they are gone",
				gap.Hash.Short(), silent)
		}
	}
	h, found, err := g.FindLoneBlock(ctx)
	if found {
		return protocol.Errorf(protocol.PreconditionFailed,
			"block %s has one copy, and resuming would delete the parity that protects it; wait until `ashlar status` shows that repair has finished", h.Short())
	}
	return err
}

// MayLackCopies reports whether a referenced block may have fewer than two copies on disk. The counters cannot rule
// that out while a node is unresponsive or its list of files is unverified, because they still include that node's
// copies.
func MayLackCopies(status *pb.ClusterStatus) bool {
	someBelowTwo := func(counts []uint64) bool {
		return slices.ContainsFunc(counts[:min(len(counts), 2)], func(n uint64) bool { return n > 0 })
	}
	n := status.GetCounters()
	return someBelowTwo(n.GetReferencedByCopies()) || someBelowTwo(n.GetStripesByStrength()) ||
		slices.ContainsFunc(status.GetNodes(), func(node *pb.BlockNode) bool { return node.GetSuspect() || !node.GetReachable() })
}
