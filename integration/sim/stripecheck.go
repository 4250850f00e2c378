package sim

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"

	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The durability of an erasure-coded block rests on three properties, each with its checker. The shards that the log
// trusts are on the disks ("pieces"). Any k of them decode to the block ("decodes"). And the log gives up no redundancy
// that is needed ("strength").

// decoding identifies a set of shards of one stripe, by the bit mask positions. The hash of the last parity shard
// identifies the stripe.
type decoding struct {
	parity    protocol.Hash
	positions uint
}

// checkStripes runs the checkers "pieces" and "decodes".
func (f *facts) checkStripes() {
	for _, s := range f.stripes {
		pieces := make([][]byte, len(s.Pieces))
		for at, p := range s.Pieces {
			pieces[at] = f.pieceOnDisk(p)
			f.checkPiece(s, p, pieces[at] != nil)
		}
		if s.protects() && !f.born.wrong[s.id] {
			f.checkDecodes(s, pieces)
		}
	}
}

// pieceOnDisk returns the bytes of a shard from its node's disk, or nil if they are not there in the encoding that the
// stripe records.
func (f *facts) pieceOnDisk(p *record.Piece) []byte {
	i, host := f.w.indexOfBlock(p.Hash), f.hostOf(p.Node)
	if host == nil || !host.files[i].fits(p.Form) {
		return nil
	}
	return f.w.pieceIn(i, host.files[i])
}

func (f *facts) isTrustedPiece(p *record.Piece) bool {
	return f.isMember(p.Node) && !state.PieceVersion(p).Less(state.VersionFromPB(f.members[p.Node-1].InventoryDue))
}

// checkPiece checks that a block of a stripe is live, and that a trusted shard is a recorded copy in the encoding that
// the stripe records.
func (f *facts) checkPiece(s stripe, p *record.Piece, onDisk bool) {
	w, i, host := f.w, f.w.indexOfBlock(p.Hash), f.hostOf(p.Node)
	switch {
	case f.rows[i].GetPhase() != record.Block_LIVE:
		w.fail("pieces", "%s is in stripe %016x, and is not live: %s", w.blockLabel(i), s.id, f.explainBlock(i))
	case !f.isTrustedPiece(p) || host == nil:
	case copyOn(f.rows[i], p.Node) == nil:
		w.fail("pieces", "stripe %016x has %s on node %d, where no copy is counted: %s", s.id, w.blockLabel(i), p.Node, f.explainBlock(i))
	case !onDisk && !f.mayHaveLost(host, i, state.PieceVersion(p)):
		w.fail("pieces", "stripe %016x has %s on node %d in the form %x, and the file is %v: %s",
			s.id, w.blockLabel(i), p.Node, p.Form, host.files[i], f.explainBlock(i))
	}
}

// checkDecodes checks that every set of k shards on the disks decodes to each data block.
func (f *facts) checkDecodes(s stripe, pieces [][]byte) {
	present := uint(0)
	for at, piece := range pieces {
		if piece != nil {
			present |= 1 << at
		}
	}
	last := protocol.Hash(s.Pieces[len(s.Pieces)-1].Hash)
	for left := present; left > 0; left = (left - 1) & present {
		if key := (decoding{last, left}); bits.OnesCount(left) == s.code().Data() && !f.decoded[key] {
			f.decoded[key] = true
			f.decodeFrom(s, pieces, left)
		}
	}
}

func (f *facts) decodeFrom(s stripe, pieces [][]byte, left uint) {
	w := f.w
	descriptor, given := &pb.Recipe{Stripe: s.id, Code: s.Code}, make([][]byte, len(pieces))
	for at, p := range s.Pieces {
		descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: p.Hash, Form: p.Form, Size: p.Size})
		if left>>at&1 == 1 {
			given[at] = pieces[at]
		}
	}
	for at, p := range s.Pieces[:s.code().Data()] {
		if given[at] != nil {
			continue
		}
		i := w.indexOfBlock(p.Hash)
		frames, err := decode(descriptor, given, at)
		if err == nil {
			err = w.codec.Check(w.blocks[i].hash, frames, uint32(len(w.blocks[i].plain)))
		}
		if err != nil {
			w.fail("decodes", "the pieces %b of stripe %016x do not give %s: %v", left, s.id, w.blockLabel(i), err)
		}
		w.cover.Stripes[cover.Decoded]++
	}
}

// strengthOf returns how many nodes must be lost before a stripe has fewer than k trusted shards, ignoring the node
// whose id is in without. Shards that share a node count once.
func (f *facts) strengthOf(s stripe, without uint32) int {
	var nodes []uint32
	for _, p := range s.Pieces {
		if p.Node != without && f.isTrustedPiece(p) && !slices.Contains(nodes, p.Node) {
			nodes = append(nodes, p.Node)
		}
	}
	return max(len(nodes)-s.code().Data()+1, 0)
}

// strength returns the redundancy of block i: its number of trusted copies, or the highest strengthOf its stripes if
// that is more.
func (f *facts) strength(i int, row *record.Block, stripes []stripe) (strength int) {
	for _, c := range row.GetCopies() {
		if f.isTrusted(c) {
			strength++
		}
	}
	for _, s := range stripes {
		if s.protects() && s.hasBlock(f.w.blocks[i].hash) {
			strength = max(strength, f.strengthOf(s, 0))
		}
	}
	return strength
}

// isJudgedAlone reports whether a command gets its own entry, because the checkers compare stripes or quorums before
// and after it.
func (w *world) isJudgedAlone(p proposal) bool {
	if w.mayRaiseCopies(p) {
		return true
	}
	return w.shape.stripes != nil && (mustKeepStrength(p.cmd) || p.cmd.GetRemoveNode() != nil || w.opt.Born && addsReferences(p))
}

func mustKeepStrength(c *record.Command) bool {
	switch c.Body.(type) {
	case *record.Command_Drop, *record.Command_PlacePieces, *record.Command_SealStripes,
		*record.Command_EndStripes, *record.Command_DissolveStripes, *record.Command_CheckStripes:
		return true
	}
	return false
}

// checkStripeEntry checks what an entry has done to stripes. rows, stripes and members are from before it.
func (f *facts) checkStripeEntry(batch []proposal, results []*record.Result, rows []*record.Block, stripes []stripe, members []*record.Node) {
	f.countStripeEvents(rows, stripes)
	if len(batch) > 1 || results[0].Kind != 0 {
		return
	}
	switch c := batch[0].cmd; {
	case mustKeepStrength(c):
		f.checkStrengthKept(rows, stripes, f.stripes)
		f.checkSeals(stripes)
	case c.GetRemoveNode() != nil && !c.GetRemoveNode().AcceptLoss:
		if id := c.GetRemoveNode().Node; state.IsMember(members[id-1]) {
			f.checkNodeIsSpare(id, stripes)
		}
	case c.GetSetNodeState().GetState() == pb.NodeState_NODE_STATE_MAINTENANCE && !c.GetSetNodeState().AcceptRisk:
		if id := c.GetSetNodeState().Node; members[id-1].State != f.members[id-1].State {
			f.checkNodeIsSpare(id, stripes)
		}
	}
}

// checkStrengthKept checks that no referenced block falls below the redundancy that its replication factor or its
// weakest stripe guarantees.
func (f *facts) checkStrengthKept(rows []*record.Block, stripes, after []stripe) {
	for i, before := range rows {
		if before.GetRefs() == 0 || len(before.Stripes) == 0 {
			continue
		}
		promised := min(f.strength(i, before, stripes), int(f.cluster.Settings.Redundancy))
		for _, l := range before.Stripes {
			promised = min(promised, protocol.Code(l.Code).Parity()+1)
		}
		if is := f.strength(i, f.rows[i], after); is < promised {
			f.w.fail("strength", "the strength of %s falls below %d, to %d: %s", f.w.blockLabel(i), promised, is, f.explainBlock(i))
		}
	}
}

// checkSeals checks the stripes under construction that were just sealed (completed).
func (f *facts) checkSeals(before []stripe) {
	for _, s := range f.stripes {
		if old, found := findStripe(before, s.id); found && !old.protects() && s.protects() {
			f.checkSurvival("seals", s)
		}
	}
}

// checkSurvival checks that a stripe on which blocks begin to rely survives any m nodes, and any one of its zones.
func (f *facts) checkSurvival(checker string, s stripe) {
	if f.strengthOf(s, 0) <= s.code().Parity() {
		f.w.fail(checker, "blocks begin to rely on stripe %016x with the strength %d: %v", s.id, f.strengthOf(s, 0), s.Stripe)
		return
	}
	inZone := map[string]int{}
	for _, p := range s.Pieces {
		inZone[f.members[p.Node-1].Zone]++
	}
	if f.w.shape.stripes.zoned && len(inZone) > 1 && slices.Max(slices.Collect(maps.Values(inZone))) > s.code().Parity() {
		f.w.fail(checker, "blocks begin to rely on stripe %016x of the code %s with these pieces in its zones: %v", s.id, s.code(), inZone)
	}
}

// checkNodeIsSpare checks that each stripe with a shard on a removed or stopped node still has the redundancy of a
// write quorum of copies.
func (f *facts) checkNodeIsSpare(id uint32, stripes []stripe) {
	for _, s := range stripes {
		if left := f.strengthOf(s, id); s.protects() && s.hasPieceOn(id) && left < int(f.cluster.Settings.Quorum) {
			f.w.fail("strength", "node %d may go, and stripe %016x is left with the strength %d: %v", id, s.id, left, s.Stripe)
		}
	}
}

func findStripe(stripes []stripe, id uint64) (s stripe, found bool) {
	at := slices.IndexFunc(stripes, func(s stripe) bool { return s.id == id })
	if at < 0 {
		return s, false
	}
	return stripes[at], true
}

func (f *facts) countStripeEvents(rows []*record.Block, before []stripe) {
	counts := &f.w.cover.Stripes
	for _, s := range f.stripes {
		old, _ := findStripe(before, s.id)
		counts.CountStripe(old.Stripe, s.Stripe)
	}
	for _, s := range before {
		if _, found := findStripe(f.stripes, s.id); !found {
			counts.CountStripe(s.Stripe, nil)
		}
	}
	for i, row := range f.rows {
		counts.CountBlock(rows[i], row)
	}
}

// whyStripesNotQuiet says what erasure coding work is left, or returns "". In the end each stripe is sealed, has all
// shards and is needed, its blocks have no other copy, and too few blocks are waiting to fill another stripe.
func (f *facts) whyStripesNotQuiet() string {
	placing, err := state.ReadPlacing(f.w.log.truth.table)
	if err != nil {
		f.w.fail("state", "%v", err)
		return ""
	}
	fits := func(code protocol.Code) bool { return placing.CheckCode(code, !f.w.shape.stripes.zoned) == nil }
	for _, s := range f.stripes {
		if why := f.whyStripeNotQuiet(s, fits); why != "" && !slices.ContainsFunc(s.Pieces, func(p *record.Piece) bool { return f.isBeyondRepair(s, p) }) {
			return fmt.Sprintf("stripe %016x %s: %v", s.id, why, s.Stripe)
		}
	}
	waiting := map[protocol.Code]int{}
	for i, row := range f.rows {
		code := state.BlockCode(row)
		if code == 0 || len(row.Stripes) > 0 || len(row.Copies) == 0 || !fits(code) {
			continue
		}
		waiting[code]++
		if !row.LeftOver || waiting[code] >= code.Data() {
			return fmt.Sprintf("%s waits for a stripe of the code %s: %s", f.w.blockLabel(i), code, f.explainBlock(i))
		}
	}
	return ""
}

func (f *facts) whyStripeNotQuiet(s stripe, fits func(protocol.Code) bool) string {
	if s.State != pb.StripeState_STRIPE_STATE_SEALED {
		return "is not sealed"
	}
	// A block keeps its stripe while the layout cannot hold its new code.
	awaitsLayout := slices.ContainsFunc(s.Pieces, func(p *record.Piece) bool {
		code := state.BlockCode(f.rows[f.w.indexOfBlock(p.Hash)])
		return p.Use == pb.PieceUse_PIECE_USE_OTHER && code != 0 && !fits(code)
	})
	for _, p := range s.Pieces {
		switch i := f.w.indexOfBlock(p.Hash); {
		case !f.isTrustedPiece(p) || f.pieceOnDisk(p) == nil:
			return "lacks " + f.w.blockLabel(i)
		case p.Use != pb.PieceUse_PIECE_USE_NEEDED && !awaitsLayout:
			return "has spent " + f.w.blockLabel(i)
		case len(f.rows[i].Copies) > len(f.rows[i].Stripes):
			return "has surplus copies of " + f.w.blockLabel(i)
		}
	}
	return ""
}

// isBeyondRepair reports whether a referenced block has no copy, and its stripe has too few other shards or wrong
// parity. The stripe stays, because a node may return.
func (f *facts) isBeyondRepair(s stripe, p *record.Piece) bool {
	row := f.rows[f.w.indexOfBlock(p.Hash)]
	return row.GetRefs() > 0 && len(row.Copies) == 0 && (f.strengthOf(s, 0) == 0 || f.born.wrong[s.id])
}
