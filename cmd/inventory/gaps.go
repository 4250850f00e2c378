package inventory

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/parity"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Fate says what becomes of a block without a file.
type Fate int

const (
	// Lost means that the sources are not enough to compute it.
	Lost Fate = iota
	// Decodable means that the log has a sealed or ending stripe with enough pieces. The cluster makes the block again.
	Decodable
	// Salvageable means that it was computed from parity on which the log does not rely. Somebody must store it.
	Salvageable
)

// Gap is a block that objects use, and of which no source has a good file.
type Gap struct {
	Hash protocol.Hash
	Size uint32
	Fate Fate
	// Plain has the bytes of a Salvageable block. They match its hash.
	Plain []byte
	// HasStripe says that a stripe names the block, so that more sources may have the pieces that it lacks.
	HasStripe bool
}

// maxLone bounds the lone blocks that Gaps remembers. They come in the order of hashes, so the first are a random sample.
const maxLone = 1 << 20

// Gaps collects such blocks, and finds out what stripes can do for them. Its memory grows with their number, and with
// that of the files which the log does not need.
type Gaps struct {
	sources []Source
	gaps    []Gap
	// stripesOf has an entry for each gap. stripes has the same stripes, by their descriptions.
	stripesOf map[protocol.Hash][]*stripe
	stripes   map[string]*stripe
	// strangers are the files that may be parity of stripes which the log does not know.
	strangers []stranger
	// files has the good files of the pieces of all stripes.
	files map[protocol.Hash][]Copy
	// lone has the used blocks with one good file that should survive its loss, but do not by the count of the log.
	lone map[protocol.Hash]bool
}

type stripe struct {
	parity.Stripe
	// hashes has all pieces by their positions. It is zero for parity that was not found.
	hashes []protocol.Hash
	// counted has the positions of the pieces on which the log relies.
	counted []int
}

type stranger struct {
	hash    protocol.Hash
	sources []int
}

// NewGaps returns an empty collection for the blocks that Compare yields for these sources.
func NewGaps(sources []Source) *Gaps {
	return &Gaps{
		sources: sources, stripesOf: map[protocol.Hash][]*stripe{}, stripes: map[string]*stripe{}, files: map[protocol.Hash][]Copy{},
		lone: map[protocol.Hash]bool{},
	}
}

// Note takes the next block of Compare.
func (g *Gaps) Note(b Block) {
	var good []int
	for _, c := range b.Copies {
		if c.IsGood() {
			good = append(good, c.Source)
		}
	}
	switch best, isUsed := BestCopy(b.Copies), b.Record.GetReferences() > 0; {
	case isUsed && best == nil:
		g.gaps = append(g.gaps, Gap{Hash: b.Hash, Size: b.Record.GetPlainSize()})
		g.stripesOf[b.Hash] = nil
		for _, info := range b.Record.GetStripes() {
			g.addKnownStripe(b.Hash, info)
		}
	case isUsed && len(good) == 1 && len(g.lone) < maxLone:
		if b.Record.GetStrength() <= 1 && (b.Record.GetRedundancy() > 1 || b.Record.GetCode() != 0) {
			g.lone[b.Hash] = true
		}
	case !isUsed && len(b.Record.GetStripes()) == 0 && best != nil && best.GetPlainSize() > protocol.MinCodedSize:
		g.strangers = append(g.strangers, stranger{b.Hash, good})
	}
}

func (g *Gaps) addKnownStripe(h protocol.Hash, info *pb.StripeInfo) {
	recipe := &pb.Recipe{Stripe: info.GetStripe(), Code: info.GetCode()}
	for _, p := range info.GetPieces() {
		recipe.Pieces = append(recipe.Pieces, &pb.RecipePiece{Hash: p.GetHash(), Form: p.GetForm(), Size: p.GetSize()})
	}
	described, err := parity.FromRecipe(recipe)
	if err != nil {
		return // such a row gives no block
	}
	s := g.stripeOf(described)
	s.counted = nil
	for position, p := range info.GetPieces() {
		if s.hashes[position] = protocol.Hash(p.GetHash()); p.GetCopy() != nil && !isForming(info) {
			s.counted = append(s.counted, position)
		}
	}
	g.stripesOf[h] = append(g.stripesOf[h], s)
}

// stripeOf returns the one stripe with this description. The id is not enough, because any block can name it.
func (g *Gaps) stripeOf(described parity.Stripe) *stripe {
	key := fmt.Sprint(described)
	if g.stripes[key] == nil {
		s := &stripe{Stripe: described, hashes: make([]protocol.Hash, described.Code.Pieces())}
		for position, b := range described.Data {
			s.hashes[position] = b.Hash
		}
		g.stripes[key] = s
	}
	return g.stripes[key]
}

// Judge yields the gaps with their fates, in the order of hashes. An error ends the iteration. A source that stops
// responding is an error, so that no block is called lost for that reason.
func (g *Gaps) Judge(ctx context.Context) iter.Seq2[Gap, error] {
	return func(yield func(Gap, error) bool) {
		err := g.locatePieces(ctx)
		if err == nil && slices.ContainsFunc(g.gaps, func(gap Gap) bool { return !g.isDecodable(gap) }) {
			err = g.findUnknownStripes(ctx)
		}
		if err != nil {
			yield(Gap{}, err)
			return
		}
		for _, gap := range g.gaps {
			if gap.HasStripe = len(g.stripesOf[gap.Hash]) > 0; g.isDecodable(gap) {
				gap.Fate = Decodable
			} else if gap.Plain, err = g.computeBlock(ctx, gap); gap.Plain != nil {
				gap.Fate = Salvageable
			}
			if !yield(gap, err) || err != nil {
				return
			}
		}
	}
}

// FindLoneBlock returns a block that has one file, and nothing else but parity that the log does not know. That is so
// after the restore of an older backup, until repair has copied the block.
func (g *Gaps) FindLoneBlock(ctx context.Context) (h protocol.Hash, found bool, err error) {
	if len(g.lone) == 0 {
		return h, false, nil
	}
	err = g.visitUnknownParity(ctx, func(_ protocol.Hash, described parity.Stripe, _ int) bool {
		if at := slices.IndexFunc(described.Data, func(b parity.Block) bool { return g.lone[b.Hash] }); at >= 0 {
			h, found = described.Data[at].Hash, true
		}
		return !found
	})
	return h, found, err
}

// locatePieces passes over the inventories, and notes the files of all stripes.
func (g *Gaps) locatePieces(ctx context.Context) error {
	if len(g.stripes) == 0 {
		return nil
	}
	for _, s := range g.stripes {
		for _, h := range s.hashes {
			g.files[h] = nil
		}
	}
	noRecords := func(context.Context, protocol.Hash) (*pb.BlockListAnswer, error) { return &pb.BlockListAnswer{}, nil }
	for b, err := range Compare(ctx, noRecords, g.sources) {
		if err != nil {
			return err
		}
		if _, isPiece := g.files[b.Hash]; isPiece {
			g.files[b.Hash] = slices.DeleteFunc(b.Copies, func(c Copy) bool { return !c.IsGood() })
		}
	}
	return nil
}

// isDecodable judges by the headers of files, as for any other block.
func (g *Gaps) isDecodable(gap Gap) bool {
	return slices.ContainsFunc(g.stripesOf[gap.Hash], func(s *stripe) bool {
		present := 0
		for _, position := range s.counted {
			fits := func(c Copy) bool { return position >= len(s.Data) || int(c.GetStoredSize()) == s.Data[position].Size }
			if slices.ContainsFunc(g.files[s.hashes[position]], fits) {
				present++
			}
		}
		return present >= len(s.Data)
	})
}

// findUnknownStripes adds the stripes whose parity names a gap.
func (g *Gaps) findUnknownStripes(ctx context.Context) error {
	before := len(g.stripes)
	err := g.visitUnknownParity(ctx, func(h protocol.Hash, described parity.Stripe, position int) bool {
		for _, b := range described.Data {
			if known, isGap := g.stripesOf[b.Hash]; isGap {
				s := g.stripeOf(described)
				if s.hashes[position].IsZero() {
					s.hashes[position] = h
				}
				if !slices.Contains(known, s) {
					g.stripesOf[b.Hash] = append(known, s)
				}
			}
		}
		return true
	})
	if err != nil || len(g.stripes) == before {
		return err
	}
	return g.locatePieces(ctx)
}

// visitUnknownParity calls visit for each stranger that begins like parity, until it returns false. Any client can
// store such a block, so it counts only after it has been decoded.
func (g *Gaps) visitUnknownParity(ctx context.Context, visit func(h protocol.Hash, described parity.Stripe, position int) bool) error {
	for _, file := range g.strangers {
		start, err := g.readStart(ctx, file)
		if err != nil {
			return err
		}
		if described, position, err := parity.ParseHeader(start); err == nil && !visit(file.hash, described, position) {
			break
		}
	}
	return nil
}

// readStart returns nothing if all files of the block are bad.
func (g *Gaps) readStart(ctx context.Context, file stranger) ([]byte, error) {
	for _, at := range file.sources {
		if start, err := g.sources[at].ReadStart(ctx, file.hash, parity.MaxHeaderSize); !isBadFile(err) {
			return start, nameSource(g.sources[at], err)
		}
	}
	return nil, nil
}

// computeBlock returns the plain bytes of a block, or nil if no stripe gives them.
func (g *Gaps) computeBlock(ctx context.Context, gap Gap) ([]byte, error) {
	for _, s := range g.stripesOf[gap.Hash] {
		frames, err := g.computeFrames(ctx, s, slices.Index(s.hashes, gap.Hash))
		if err != nil {
			return nil, err
		}
		if frames == nil {
			continue
		}
		codec, err := blockfile.NewCodec()
		if err != nil {
			return nil, err
		}
		plain, err := codec.Decode(gap.Hash, frames, gap.Size, nil)
		codec.Close()
		if err == nil {
			return plain, nil
		}
	}
	return nil, nil
}

// computeFrames returns nil if the stripe has too few pieces, or wrong parity.
func (g *Gaps) computeFrames(ctx context.Context, s *stripe, wanted int) ([]byte, error) {
	d, err := parity.NewDecoder(s.Stripe)
	if err != nil {
		return nil, err
	}
	for position := 0; position < len(s.hashes) && d.Lacks() > 0; position++ {
		if err := g.addPiece(ctx, d, s, position); err != nil {
			return nil, err
		}
	}
	if frames, err := d.Piece(wanted); err == nil {
		return frames, nil
	}
	return nil, nil
}

// addPiece adds the first file that fits, if there is one.
func (g *Gaps) addPiece(ctx context.Context, d *parity.Decoder, s *stripe, position int) error {
	h := s.hashes[position]
	for _, c := range g.files[h] {
		source := g.sources[c.Source]
		read := source.ReadFrames
		if position >= len(s.Data) {
			read = source.ReadBlock
		}
		piece, err := read(ctx, h)
		if err == nil {
			err = d.Add(position, piece)
		}
		if !isBadFile(err) {
			return nameSource(source, err)
		}
	}
	return nil
}

// isBadFile reports whether an error is about one file, so that another one may do.
func isBadFile(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.NotFound, protocol.Quarantined, protocol.Corrupt, protocol.HashMismatch, protocol.Disk:
		return true
	}
	return false
}

func nameSource(s Source, err error) error {
	if err == nil {
		return nil
	}
	return protocol.Errorf(protocol.KindOf(err), "%s: %w", s.Name(), err)
}
