package sim

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/block/blockindex"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// In a world with stripes, buckets use erasure codes (stripes.md). Parity becomes a block of the world once a node has
// computed it, so all checkers of blocks also cover parity.

const (
	// stripeTime is how many times longer such a world runs, and its clients and inventories pause.
	stripeTime = 4
	// stripeUnrest scales how often such a world deletes a prefix, changes the layout or treats a node as unreachable.
	stripeUnrest = 0.15
)

// stripeRates replace faultRates. Sealing a stripe takes about ten rounds with all its nodes up, so few faults stop a
// node or undo work.
var stripeRates = [faultEnd]float64{
	FaultDrop: 0.01, FaultDuplicate: 0.1, FaultDelay: 0.03, FaultCrash: 0.02, FaultCrashMidway: 0.005, FaultKill: 0.02, FaultVanish: 0.003,
	FaultRollback: 0.02, FaultRot: 0.1, FaultSync: 0.001, FaultElection: 0.05,
	FaultOldLeaderHeard: 0.3, FaultMeddling: 0.1, FaultRestore: 0.003, FaultRemove: 0.01,
	FaultAcceptLoss: 0.1, FaultClock: 0.3, FaultStall: 0.03, FaultClientCrash: 0.01, FaultLateOrders: 0.4, FaultRestoreSoon: 0.01, FaultEcho: 0.05,
}

// disturbs is like chance, for an event that delays erasure coding.
func (w *world) disturbs(p float64) bool {
	if w.opt.Stripes {
		p *= stripeUnrest
	}
	return w.chance(p)
}

// codes are those that buckets ask for: 2+1, 2+2, 3+1 and 3+2. mostPieces is the size of the largest.
var codes = []protocol.Code{2<<8 | 1, 2<<8 | 2, 3<<8 | 1, 3<<8 | 2}

const mostPieces = 5

// stripeShape has the properties of a world with stripes.
type stripeShape struct {
	// code is the one that buckets ask for most often.
	code protocol.Code
	// zoned: the nodes begin in three zones, and no operator accepts the loss of one.
	zoned bool
	// mixed: some clients compress in another way.
	mixed bool
	// miscomputes: the first two nodes compute wrong parity until the faults stop, each in its own way.
	miscomputes bool
	// wrongGateways: some write-time stripes have wrong parity.
	wrongGateways bool
}

// NeedsStripes reports whether only a world with stripes can notice the mutant.
func (m Mutant) NeedsStripes() bool {
	return m.Rule >= state.StripeHolds && m.Rule <= state.DissolveGuard || m.Seam == SeamFormUnread
}

// NeedsBorn reports whether only a world with write-time stripes can detect the mutant.
func (m Mutant) NeedsBorn() bool { return m.Rule >= state.BornWhole && m.Rule <= state.DropNeedsSealed }

// NeedsChecksums reports whether only a world with shard checksums can notice the mutant.
func (m Mutant) NeedsChecksums() bool {
	return m.Seam >= SeamGatewayVerifies && m.Seam <= SeamChecksumWithoutSize
}

func (w *world) shapeForStripes() {
	s := &w.shape
	s.stripes = &stripeShape{code: codes[w.intN(len(codes))], zoned: w.chance(0.3), mixed: w.chance(0.5), miscomputes: w.chance(0.25)}
	s.nodes, s.blocks, s.names, s.clients = mostPieces+w.intN(3), 4+w.intN(5), 4+w.intN(5), 2+w.intN(2)
	if st := s.stripes; st.zoned && st.code.Pieces() > len(zones)*st.code.Parity() {
		// This code cannot be spread over the zones. But its stripes use every node, so they stay whole when zones are
		// merged.
		st.code, st.miscomputes, s.nodes = codes[len(codes)-1], false, mostPieces
	}
	s.redundancy, s.quorum = uint32(2+w.intN(2)), uint32(1+min(w.intN(4), 1))
	s.level, s.buckets, s.copies, s.twoDisks = state.FeatureLevel, s.buckets[:min(len(s.buckets), 2)], nil, false
	s.backups, w.restless, w.frail = w.chance(0.5) || s.stripes.zoned, false, false
	if w.opt.Born {
		s.blocks, s.stripes.wrongGateways = writeTimeBlocks, w.chance(0.5)
	}
}

// shortenCodingWaits takes a command of its own, because Bootstrap is applied below feature level 3.
func (w *world) shortenCodingWaits() {
	c := w.facts.cluster
	settings := proto.CloneOf(c.Settings)
	settings.CodeAfterMs, settings.RecodeWithinMs = uint64(1+w.intN(200)), uint64(1+w.intN(2000))
	w.log.commitEntry([]proposal{{cmd: &record.Command{Body: &record.Command_PutSettings{
		PutSettings: &record.PutSettings{Settings: settings, IfVersion: c.SettingsVersion},
	}}}})
}

// drawBlockSize returns the uncompressed size of a block. Blocks for stripes are all in one size class.
func (w *world) drawBlockSize() int {
	if w.opt.MixedFormats {
		return blockindex.MinBlockSize + w.intN(2000)
	}
	if w.shape.stripes != nil {
		return protocol.MinCodedSize + w.intN(2000)
	}
	return 20 + w.intN(300)
}

// drawBlock returns a block for a fault or a needless command. Most parity of a long run is gone, and is not drawn.
func (w *world) drawBlock() int {
	var known []int
	for i, row := range w.facts.rows {
		if i < w.shape.blocks || row != nil {
			known = append(known, i)
		}
	}
	return known[w.intN(len(known))]
}

// drawFrames returns a block as a client compresses it, or nil if the client sends the plain bytes.
func (w *world) drawFrames(i int) []byte {
	if (w.opt.Checksums || w.opt.MixedFormats) && w.chance(0.7) {
		return blockzstd.AppendRaw(nil, w.blocks[i].plain)
	}
	if s := w.shape.stripes; s == nil || !s.mixed || !w.chance(0.3) {
		return nil
	}
	plain := w.blocks[i].plain
	return w.codec.Compress(plain[len(plain)/2:], w.codec.Compress(plain[:len(plain)/2], nil))
}

// changeBucketCode gives a bucket the world's code. Now and then it gets another one, or returns to copies.
func (s *server) changeBucketCode() {
	w := s.w
	if w.draining {
		return
	}
	s.setBucket(w.drawBucket(), func(b *pb.BucketInfo) {
		switch early := w.step < w.opt.Steps/4; {
		case b.Code == 0 && (early || w.chance(0.05)):
			b.Code = uint32(w.shape.stripes.code)
		case !early && w.chance(0.005):
			b.Code = uint32(codes[w.intN(len(codes))])
		case !early && w.chance(0.002):
			b.Code = 0
		}
	})
}

// convertObjects takes short steps, so that objects change on both sides of the cursor.
func (s *server) convertObjects() {
	running, err := state.Conversions(s.table, 1)
	if err != nil {
		s.w.fail("state", "conversions: %v", err)
	}
	for _, c := range running {
		s.propose(&record.Command{Body: &record.Command_ConvertStep{ConvertStep: &record.ConvertStep{Bucket: c.Bucket, Count: 1 + uint32(s.w.step%4)}}}, nil)
	}
}

// mayRaiseCopies reports whether the command may convert objects to a higher replication factor.
func (w *world) mayRaiseCopies(p proposal) bool {
	return p.cmd.GetConvertStep() != nil && len(w.shape.copies) > 0
}

// retryFailedCoding ends the backoff after failed parity computations. It is measured in the log's elapsed time, which
// no clock jump can advance.
func (s *server) retryFailedCoding() {
	for _, class := range []uint32{state.ClassCode, state.ClassRecode} {
		postponed := false
		err := state.ScanWork(s.table, class, func(w state.DueWork) bool {
			postponed = w.Attempts > 0 && w.DueUnixMs > 0
			return !postponed
		})
		if err != nil {
			s.w.fail("state", "work: %v", err)
		}
		if postponed {
			s.propose(&record.Command{Body: &record.Command_RetryNow{RetryNow: &record.RetryNow{Class: class, Limit: mostStripes}}}, nil)
		}
	}
}

// meddleWithStripe does something to a stripe without a reason, as a leader with an old state might.
func (s *server) meddleWithStripe(generation uint32) {
	w := s.w
	if w.calm || !w.chance(10*w.rates[FaultMeddling]) {
		return
	}
	stripes := w.readStripes(s.table)
	if len(stripes) == 0 {
		return
	}
	at := stripes[w.intN(len(stripes))]
	list, position := &record.StripeList{Stripes: []uint64{at.id}}, w.intN(len(at.Pieces))
	node := uint32(1 + w.intN(len(w.facts.members)))
	switch n := w.intN(400); {
	case w.shape.stripes.zoned && !at.protects() && !at.hasPieceOn(0) && n < 200:
		s.mergeZones()
		s.propose(&record.Command{Body: &record.Command_SealStripes{SealStripes: list}}, nil)
	case n < 1:
		s.propose(&record.Command{Body: &record.Command_EndStripes{EndStripes: list}}, nil)
	case n < 10:
		s.propose(&record.Command{Body: &record.Command_DissolveStripes{DissolveStripes: list}}, nil)
	case n < 100:
		s.propose(&record.Command{Body: &record.Command_SealStripes{SealStripes: list}}, nil)
	case n < 240:
		item := &record.NodeBlock{Hash: at.Pieces[position].Hash, Node: node}
		s.propose(&record.Command{Body: &record.Command_Drop{Drop: &record.Drop{Items: []*record.NodeBlock{item}}}}, nil)
	case n < 360 && at.Surveyor != 0 && w.shape.stripes.miscomputes:
		for position := at.code().Data(); position < len(at.Pieces); position++ {
			s.makeAnywhere(generation, at, position, at.Surveyor)
		}
	case n < 360:
		s.makeInOtherForms(generation, at)
	default:
		s.makeAnywhere(generation, at, position, node)
	}
}

// makeInOtherForms proposes as shards the files whose encoding differs from the one that the stripe records.
func (s *server) makeInOtherForms(generation uint32, at stripe) {
	for _, n := range s.w.nodes {
		for position, p := range at.Pieces {
			if f := n.files[s.w.indexOfBlock(p.Hash)]; n.ready && f.good && !f.fits(p.Form) {
				s.makeAnywhere(generation, at, position, uint32(n.id))
			}
		}
	}
}

// mergeZones moves the nodes of one zone into another for a while, so that stripes may be whole and yet not spread.
func (s *server) mergeZones() {
	w := s.w
	var merge, undo []*pb.NodeChange
	for i, m := range w.facts.members {
		if state.IsMember(m) && m.Zone == zones[0] {
			merge = append(merge, &pb.NodeChange{Node: uint32(i + 1), Kind: pb.NodeChange_ZONE, Zone: zones[1]})
			undo = append(undo, &pb.NodeChange{Node: uint32(i + 1), Kind: pb.NodeChange_ZONE, Zone: zones[0]})
		}
	}
	if len(merge) == 0 {
		return
	}
	s.changeLayout(merge...)
	w.after(w.shape.pace*int64(50+w.intN(400)), func() {
		if leader := w.leader(); leader != nil {
			leader.changeLayout(undo...)
		}
	})
}

// makeAnywhere orders a node to store a shard, and proposes its acknowledgement. If the node has the block, the order
// asks for the existing encoding. So the acknowledgement is true, but may not match the stripe.
func (s *server) makeAnywhere(generation uint32, at stripe, position int, id uint32) {
	w := s.w
	member := s.memberRow(protocol.NodeID(id))
	host := w.nodeAt(member.GetAddress())
	if host == nil {
		return
	}
	cluster, err := state.ClusterRow(s.table)
	if err != nil {
		w.fail("state", "%v", err)
		return
	}
	descriptor, err := state.RecipeOf(s.table, cluster, nil, at.id, at.Stripe)
	if err != nil {
		w.fail("state", "recipe: %v", err)
		return
	}
	piece := descriptor.Pieces[position]
	o := &pb.Order{
		Kind: pb.OrderKind_ORDER_KIND_MAKE, Hash: piece.Hash, Version: state.VersionToPB(s.m.Version()),
		Form: piece.Form, Sources: piece.Sources, Recipe: descriptor,
	}
	if own := host.files[w.indexOfBlock(piece.Hash)]; own.good && len(piece.Form) > 0 {
		o.Form, o.Sources, o.Recipe = own.form[:], nil, nil
	}
	q := &pb.OrdersRequest{Generation: generation, Term: s.term, Node: id, Incarnation: member.Incarnation, Orders: []*pb.Order{o}}
	host.takeOrders(q, w.sameEpochAnswer(func(ans *pb.OrdersAnswer, err error) {
		if err == nil && s.leading && ans.Answers[0].Outcome == pb.Outcome_OUTCOME_HELD {
			claim := &record.PieceClaim{Stripe: at.id, Ack: ans.Answers[0].Ack}
			s.propose(&record.Command{Body: &record.Command_PlacePieces{PlacePieces: &record.PlacePieces{Items: []*record.PieceClaim{claim}}}}, nil)
		}
	}))
}

// stripe is the row of a stripe with its id.
type stripe struct {
	id uint64
	*record.Stripe
}

func (s stripe) code() protocol.Code { return protocol.Code(s.Code) }

// protects reports whether blocks may rely on the stripe.
func (s stripe) protects() bool { return s.State != pb.StripeState_STRIPE_STATE_FORMING }

func (s stripe) hasBlock(h protocol.Hash) bool { return state.PositionOf(s.Stripe, h[:]) >= 0 }

func (s stripe) hasPieceOn(node uint32) bool {
	return slices.ContainsFunc(s.Pieces, func(p *record.Piece) bool { return p.Node == node })
}

// mostStripes is more than the blocks of a world can be in.
const mostStripes = 100

func (w *world) readStripes(r state.Reader) (all []stripe) {
	err := state.ScanStripes(r, 0, mostStripes, func(id uint64, s *record.Stripe) bool {
		all = append(all, stripe{id, proto.CloneOf(s)})
		return true
	})
	if err != nil {
		w.fail("state", "stripes: %v", err)
	}
	return all
}
