package schedule_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	fourThree protocol.Code = 4<<8 | 3
	twoOne    protocol.Code = 2<<8 | 1

	codedSize   = 64 << 10
	codeAfterMs = 10_000
)

// stripeBed is a bed whose bucket asks for 4+3, and whose nodes carry out the orders for stripes. Their parity is
// made up: the simulation has nodes that compute it.
type stripeBed struct {
	*bed
	// otherForm has the files whose frames differ from the usual ones.
	otherForm map[schedule.Ref]bool
	// reads counts the files that nodes have fetched for surveys and pieces.
	reads        int
	committed    int
	makesBackups bool
	full         map[protocol.NodeID]bool
	// refuse makes orders fail for which it returns a kind.
	refuse func(*pb.Order) protocol.Kind
}

func newStripeBed(t *testing.T, nodes int) *stripeBed { return newStripeBedAt(t, 3, nodes) }

func newStripeBedAt(t *testing.T, level uint32, nodes int) *stripeBed {
	tier.Need(t, tier.CI)
	b := &stripeBed{bed: newBed(t, nodes, func(s *record.Settings) { s.FeatureLevel = level }), otherForm: map[schedule.Ref]bool{}}
	b.changeSettings(func(s *record.Settings) { s.CodeAfterMs = codeAfterMs })
	b.setCode("bucket", fourThree)
	return b
}

// codedBed returns a bed whose blocks are in sealed stripes.
func codedBed(t *testing.T, nodes, blocks int) (*stripeBed, []string) {
	b := newStripeBed(t, nodes)
	texts := b.commitBlocks(blocks)
	b.pass(2 * codeAfterMs)
	b.wantCoded(texts...)
	b.reads = 0
	return b, texts
}

func (b *stripeBed) require(err error) {
	b.tb.Helper()
	if err != nil {
		b.tb.Fatal(err)
	}
}

func (b *stripeBed) setCode(bucket string, code protocol.Code) {
	b.tb.Helper()
	b.mustApply(&record.Command{Body: &record.Command_PutBucket{PutBucket: &record.PutBucket{Bucket: bucket, Code: uint32(code)}}})
}

// commitBlocks commits objects of one block, a millisecond apart, with copies on their wanted nodes.
func (b *stripeBed) commitBlocks(count int) (texts []string) {
	b.tb.Helper()
	for range count {
		text := fmt.Sprint("block", b.committed)
		b.committed++
		nodes := b.partitionNodes(text)
		b.elapsed++
		b.commitTo("bucket", text, b.storeFiles(text, protocol.NodeID(nodes[0]), protocol.NodeID(nodes[1]), protocol.NodeID(nodes[2])))
		texts = append(texts, text)
	}
	return texts
}

// setAway makes nodes go down for long, or return.
func (b *stripeBed) setAway(away bool, nodes ...uint32) {
	for _, node := range nodes {
		if b.down[protocol.NodeID(node)] = away; away {
			b.setNodeState(node, pb.NodeState_NODE_STATE_DOWN, false)
			b.setNodeState(node, pb.NodeState_NODE_STATE_DOWN, true)
		} else {
			b.setNodeState(node, pb.NodeState_NODE_STATE_UP, false)
		}
	}
}

func (b *stripeBed) commitTo(bucket, text string, claims []*pb.Claim) {
	b.tb.Helper()
	b.mustApply(&record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{
		Bucket: bucket, Name: text, Size: codedSize, Claims: claims,
		Blocks: &pb.Blocks{Hashes: hashBytes(text), PlainSizes: []uint32{codedSize}, StoredSizes: []uint32{codedSize}},
	}}})
}

func (b *stripeBed) sight() schedule.Observation {
	obs := b.observe()
	obs.MakesBackups = b.makesBackups
	for i := range obs.Nodes {
		obs.Nodes[i].Full = b.full[obs.Nodes[i].ID]
	}
	return obs
}

// pass lets time pass, and then carries out plans until one is empty.
func (b *stripeBed) pass(ms int64) {
	b.tb.Helper()
	b.elapsed, b.now = b.elapsed+ms, b.now+ms
	for range 100 {
		if !b.step() {
			return
		}
	}
	b.tb.Fatalf("the plans do not end:\n%s", b.plan(b.sight()))
}

// step carries out one plan, and reports whether it had anything to do.
func (b *stripeBed) step() bool {
	b.tb.Helper()
	p := b.plan(b.sight())
	for _, n := range p.Orders {
		b.send(n.Node, n.Orders)
	}
	for _, c := range p.Commands {
		b.mustApply(c)
	}
	return !p.IsEmpty()
}

func (b *stripeBed) send(n protocol.NodeID, orders []*pb.Order) {
	b.tb.Helper()
	var answers []*pb.OrderAnswer
	for _, o := range orders {
		answers = append(answers, b.answer(n, o))
	}
	b.interpretAnswers(b.sight(), n, orders, answers)
}

func (b *stripeBed) answer(n protocol.NodeID, o *pb.Order) *pb.OrderAnswer {
	failure := func(k protocol.Kind) *pb.OrderAnswer {
		return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(k)}
	}
	if b.refuse != nil {
		if kind := b.refuse(o); kind != 0 {
			return failure(kind)
		}
	}
	h := protocol.Hash(o.Hash)
	switch _, has := b.files[n-1][h]; {
	case o.Kind == pb.OrderKind_ORDER_KIND_SURVEY:
		return b.parityOrder(o)
	case o.Kind != pb.OrderKind_ORDER_KIND_MAKE:
	case !has && !b.fetch(o.Hash, o.Form, o.Sources) && !b.compute(o.Recipe):
		return failure(protocol.NotFound)
	default:
		b.files[n-1][h] = b.files[n-1][h].Max(state.VersionFromPB(o.Version))
		o = &pb.Order{Id: o.Id, Kind: pb.OrderKind_ORDER_KIND_VERIFY, Hash: o.Hash, Version: o.Version, Form: o.Form}
	}
	a := b.executeOrder(n, o)
	if a.Ack != nil {
		a.Ack.PlainSize, a.Ack.StoredSize = codedSize, codedSize
	}
	if a.Ack != nil && len(o.Form) > 0 {
		if a.Ack.Form = b.formOn(h, n); !bytes.Equal(a.Ack.Form, o.Form) {
			a.Outcome = pb.Outcome_OUTCOME_OTHER_FORM
		}
	}
	if _, has := b.files[n-1][h]; !has {
		delete(b.otherForm, schedule.Ref{Hash: h, Node: n})
	}
	return a
}

func (b *stripeBed) formOn(h protocol.Hash, n protocol.NodeID) []byte {
	form := protocol.FormOf(fmt.Append(nil, h, b.otherForm[schedule.Ref{Hash: h, Node: n}]))
	return form[:]
}

// findSource returns the first of the sources that has the block in this form, or in any if form is empty.
func (b *stripeBed) findSource(hash, form []byte, sources []string) (protocol.NodeID, bool) {
	for _, source := range sources {
		for i, files := range b.files {
			n, h := protocol.NodeID(i+1), protocol.Hash(hash)
			if _, has := files[h]; has && source == "n"+n.String() && !b.down[n] && (len(form) == 0 || bytes.Equal(form, b.formOn(h, n))) {
				return n, true
			}
		}
	}
	return 0, false
}

func (b *stripeBed) fetch(hash, form []byte, sources []string) bool {
	_, found := b.findSource(hash, form, sources)
	if found {
		b.reads++
	}
	return found
}

func (b *stripeBed) compute(r *pb.Recipe) bool {
	lacks := protocol.Code(r.GetCode()).Data()
	for _, piece := range r.GetPieces() {
		if lacks > 0 && b.fetch(piece.Hash, piece.Form, piece.Sources) {
			lacks--
		}
	}
	return r != nil && lacks == 0
}

func (b *stripeBed) parityOrder(o *pb.Order) *pb.OrderAnswer {
	r := &pb.Recipe{Stripe: o.Recipe.Stripe, Code: o.Recipe.Code}
	for _, piece := range o.Recipe.Pieces {
		n, found := b.findSource(piece.Hash, nil, piece.Sources)
		if !found {
			return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(protocol.NotFound), Unreadable: piece.Hash}
		}
		b.reads++
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: piece.Hash, Form: b.formOn(protocol.Hash(piece.Hash), n), Size: codedSize})
	}
	for i := range protocol.Code(r.Code).Parity() {
		r.Pieces = append(r.Pieces, &pb.RecipePiece{Hash: hashBytes(fmt.Sprint("parity ", r.Stripe, i)), Size: codedSize, StoredSize: codedSize})
	}
	return &pb.OrderAnswer{Id: o.Id, Outcome: pb.Outcome_OUTCOME_SURVEYED, Surveyed: r}
}

// takeInventory compares a node's files with the records, and carries out what follows.
func (b *stripeBed) takeInventory(n protocol.NodeID) schedule.Walk {
	b.tb.Helper()
	page := b.inventoryPage(n)
	for _, item := range page.Items {
		item.StoredSize = codedSize
	}
	w, err := schedule.CompareInventory(b.table, b.sight(), n, page, protocol.Hash{}, highestHash())
	b.require(err)
	b.send(n, w.Orders)
	for _, c := range w.Commands {
		b.mustApply(c)
	}
	return w
}

func (b *stripeBed) counters() *pb.Counters {
	c, err := state.ClusterRow(b.table)
	b.require(err)
	return c.Counters
}

// stripeOf returns the only stripe of a block.
func (b *stripeBed) stripeOf(text string) (uint64, *record.Stripe) {
	b.tb.Helper()
	links := b.blockRow(text).GetStripes()
	if len(links) != 1 {
		b.tb.Fatalf("%s is in the stripes %v; planned:\n%s", text, links, b.plan(b.sight()))
	}
	s, _, err := state.StripeRow(b.table, links[0].Stripe)
	b.require(err)
	return links[0].Stripe, s
}

func (b *stripeBed) nodeOfPiece(text string) protocol.NodeID {
	b.tb.Helper()
	_, s := b.stripeOf(text)
	return protocol.NodeID(s.Pieces[state.PositionOf(s, hashBytes(text))].Node)
}

// holdersOf lists the nodes that answer and have a file of a block.
func (b *stripeBed) holdersOf(hash []byte) (nodes []uint32) {
	for i, files := range b.files {
		if _, has := files[protocol.Hash(hash)]; has && !b.down[protocol.NodeID(i+1)] {
			nodes = append(nodes, uint32(i+1))
		}
	}
	return nodes
}

// wantCoded checks that each block is in one whole and sealed stripe, whose blocks have no file but their piece.
func (b *stripeBed) wantCoded(texts ...string) {
	b.tb.Helper()
	c, err := state.ClusterRow(b.table)
	b.require(err)
	placing, err := state.ReadPlacing(b.table)
	b.require(err)
	for _, text := range texts {
		_, s := b.stripeOf(text)
		if s.State != pb.StripeState_STRIPE_STATE_SEALED || !placing.IsWhole(c, s) {
			b.tb.Fatalf("%s is in the stripe %v; planned:\n%s", text, s, b.plan(b.sight()))
		}
		for at, piece := range s.Pieces {
			if holders := b.holdersOf(piece.Hash); !slices.Equal(holders, []uint32{piece.Node}) {
				b.tb.Errorf("piece %d of the stripe of %s is on node %d, and its files on %v", at, text, piece.Node, holders)
			}
		}
	}
}

// wantCopies checks that the blocks are in no stripe, and have this many files.
func (b *stripeBed) wantCopies(copies int, texts ...string) {
	b.tb.Helper()
	for _, text := range texts {
		if row, holders := b.blockRow(text), b.holdersOf(hashBytes(text)); len(row.GetStripes()) > 0 || len(holders) != copies {
			b.tb.Errorf("%s has files on %v, not on %d nodes: %v", text, holders, copies, row)
		}
	}
}
