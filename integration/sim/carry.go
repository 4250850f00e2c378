package sim

import (
	"bytes"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// inspectFile reads a block file's version, and whether its bytes are good.
func (w *world) inspectFile(i int, key *atrest.Key, content []byte) file {
	if len(content) < blockfile.HeaderSize {
		return file{}
	}
	head, err := blockfile.ParseHeader(content[:blockfile.HeaderSize])
	if err != nil {
		return file{}
	}
	index, rest, err := blockfile.OpenBody(key, w.blocks[i].hash, head, content)
	good := err == nil &&
		(!head.Indexed && bytes.Equal(rest, w.frames[i]) || w.codec.CheckBody(w.blocks[i].hash, index, rest, head.PlainSize) == nil)
	if good {
		w.formats[Format{head.Indexed, head.Encrypted}]++
	}
	f := file{version: head.Version(), good: good}
	if good && w.opt.Stripes && !w.isParity(i) {
		f.form, f.rawForm = protocol.FormOf(rest), parity.NewForm(w.blocks[i].hash, rest, true)
		w.forms[f.form] = rest
	}
	return f
}

// put handles a client's request to store a block at version u.
func (n *node) put(i int, u protocol.Version, reply func(protocol.Claim, error)) {
	if !n.isUp() || !n.ready {
		return
	}
	b := n.w.blocks[i]
	n.w.logf("node %d: put %s at %s", n.slot+1, n.w.blockLabel(i), u)
	r := store.PutRequest{Hash: b.hash, Version: u, Body: b.plain, PlainSize: len(b.plain)}
	if frames := n.w.drawFrames(i); frames != nil {
		r.Body, r.Zstd = frames, true
	}
	reply(n.runOnBlock(i, func() (protocol.Claim, error) { return n.w.opt.Mutant.put(n, i, r) }))
}

// touch handles a client's request to raise a block to version u.
func (n *node) touch(i int, u protocol.Version, reply func(protocol.Claim, error)) {
	if !n.isUp() || !n.ready {
		return
	}
	n.w.logf("node %d: touch %s at %s", n.slot+1, n.w.blockLabel(i), u)
	reply(n.runOnBlock(i, func() (protocol.Claim, error) { return n.w.opt.Mutant.touch(n, i, u) }))
}

// runOnBlock runs one operation on a block and checks the acknowledgement that it returns.
func (n *node) runOnBlock(i int, fn func() (protocol.Claim, error)) (protocol.Claim, error) {
	if n.w.opt.MixedFormats {
		n.setStoreLevel()
	}
	end := n.armDiskFault()
	c, err := fn()
	end()
	n.readFile(i)
	if err == nil {
		n.w.logf("node %d acknowledges %s at %s, ack %d", n.slot+1, n.w.blockLabel(i), c.Version, c.Ack)
		n.w.facts.checkClaim(n, i, c)
	}
	return c, err
}

// inventoryPage returns a page of the node's inventory, or nil if the node does not answer.
func (n *node) inventoryPage(r store.PageRequest) *pb.InventoryPage {
	if !n.isUp() || !n.ready {
		return nil
	}
	found, err := n.store.ListPage(backgroundContext(), r)
	if err != nil {
		return nil
	}
	page := &pb.InventoryPage{
		Node: uint32(n.id), Incarnation: n.incarnation, UnchangedBelow: state.VersionToPB(n.store.UnchangedBelow(protocol.Incarnation(n.incarnation))),
	}
	for _, it := range found.Items {
		page.Items = append(page.Items, &pb.InventoryItem{
			Hash: it.Hash[:], Version: state.VersionToPB(it.Version), PlainSize: it.PlainSize,
			StoredSize: it.StoredSize, State: it.State.String(), Disk: it.Disk,
		})
	}
	if found.More {
		page.Next = found.Next[:]
	}
	return page
}

// takeOrders carries out a batch of orders, one after the other, with pauses. As in package
// blockserver, the node registers again in two cases. If the batch names a higher
// incarnation than the node's own, the log has applied a late register request of an older
// start. If it names a higher generation than that of the registration, the metadata was
// restored.
func (n *node) takeOrders(q *pb.OrdersRequest, reply func(*pb.OrdersAnswer, error)) {
	if !n.isUp() || !n.ready {
		return
	}
	if q.Node != uint32(n.id) {
		reply(nil, protocol.Errorf(protocol.OrderRefused, "these orders are for node %d", q.Node))
		return
	}
	end := n.armDiskFault()
	_, err := n.worker.CarryOut(backgroundContext(), n.makeBatch(q))
	end()
	if !n.isUp() {
		return
	}
	if err != nil {
		n.w.cover.Points[cover.OrderRefused]++
		reply(nil, err)
		return
	}
	if n.met < q.Generation && q.Generation == n.w.facts.cluster.Generation {
		n.w.facts.noteGenerationMet(n)
		n.met = q.Generation
		n.w.deliverGhosts(n)
	}
	n.met = max(n.met, q.Generation)
	if q.Incarnation > n.incarnation || q.Generation > n.admitted {
		n.w.logf("node %d learns of generation %d, incarnation %d, and registers anew", n.slot+1, q.Generation, q.Incarnation)
		n.beginStart()
		reply(nil, protocol.Errorf(protocol.NotRegistered, "registers anew"))
		return
	}
	if q.Generation >= n.generation {
		n.generation, n.term = q.Generation, q.Term
	}
	n.carryNext(q, n.starts, &pb.OrdersAnswer{Node: q.Node, Incarnation: n.incarnation, FreeSlots: uint32(n.w.intN(9))}, reply)
}

// slice is the longest time that a batch may take, in real milliseconds. It is so long that
// no order is handed back only because the test machine is slow.
const slice = 10_000

// makeBatch returns a batch with only some orders of q.
func (n *node) makeBatch(q *pb.OrdersRequest, some ...*pb.Order) *pb.OrdersRequest {
	if n.w.opt.Mutant.Seam == SeamAnyGeneration {
		highest := max(q.Generation, n.generation, n.store.HighestSeen().Generation)
		return &pb.OrdersRequest{Generation: highest, Term: max(q.Term, n.term), Incarnation: q.Incarnation, Orders: some, SliceMs: slice}
	}
	return &pb.OrdersRequest{Generation: q.Generation, Term: q.Term, Incarnation: q.Incarnation, Orders: some, SliceMs: slice}
}

// carryNext carries out the next order of the batch. After the last order it sends the
// answer.
func (n *node) carryNext(q *pb.OrdersRequest, start int, ans *pb.OrdersAnswer, reply func(*pb.OrdersAnswer, error)) {
	w := n.w
	if !n.isUp() || n.starts != start {
		return
	}
	at := len(ans.Answers)
	if at == len(q.Orders) {
		reply(ans, nil)
		return
	}
	n.carryOrder(q, q.Orders[at], start, func(a *pb.OrderAnswer) {
		a.Id = q.Orders[at].Id
		w.cover.CountOutcome(q.Orders[at].Kind, a.Outcome)
		ans.Answers = append(ans.Answers, a)
		w.after(int64(w.intN(4)), func() { n.carryNext(q, start, ans, reply) })
	})
}

// carryOrder carries out one order. It first runs a copy order without sources, which is
// enough if the node already has the block. Otherwise it fetches the block over the
// simulated network.
func (n *node) carryOrder(q *pb.OrdersRequest, o *pb.Order, start int, done func(*pb.OrderAnswer)) {
	if o.Kind == pb.OrderKind_ORDER_KIND_SURVEY {
		n.survey(o, start, done)
		return
	}
	i := n.w.indexOfBlock(o.Hash)
	asked := n.w.opt.Mutant.changeOrder(&pb.Order{
		Id: o.Id, Kind: o.Kind, Hash: o.Hash, Version: o.Version, Form: o.Form, Trusted: o.Trusted, Incarnation: o.Incarnation,
	})
	end := n.armDiskFault()
	a := n.w.opt.Mutant.carryInstead(n, i, asked)
	if a == nil {
		ans, err := n.worker.CarryOut(backgroundContext(), n.makeBatch(q, asked))
		switch {
		case protocol.KindOf(err) == protocol.OrderRefused:
			// The node has seen a higher generation or term since it accepted the batch.
			a = &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HANDED_BACK}
		case err != nil:
			a = failedAnswer(err)
		default:
			a = ans.Answers[0]
		}
	}
	end()
	n.readFile(i)
	n.w.facts.checkAbsent(n, i, o, a)
	n.admits[i] = n.admits[i] || a.Outcome == pb.Outcome_OUTCOME_LOST
	if a.Ack != nil {
		n.w.facts.checkClaim(n, i, claimOf(a.Ack))
	}
	n.w.logf("node %d: %s: %s %s", n.slot+1, describeOrders([]*pb.Order{o}), a.Outcome, a.Detail)
	if o.Kind == pb.OrderKind_ORDER_KIND_COPY && a.Outcome == pb.Outcome_OUTCOME_FAILED && protocol.Kind(a.Kind) == protocol.InvalidArgument {
		n.fetch(o, start, o.Sources, done)
		return
	}
	if needsTransfer(o, a) {
		n.makePiece(q, o, start, done)
		return
	}
	if a.Outcome == pb.Outcome_OUTCOME_OTHER_FORM {
		n.w.cover.Stripes[cover.OtherForm]++
	}
	if n.isUp() {
		done(a)
	}
}

func failedAnswer(err error) *pb.OrderAnswer {
	e := protocol.AsError(err)
	return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_FAILED, Kind: uint32(e.Kind), Detail: e.Detail}
}

// fetch asks one source after the other for the block, and stores it at the order's
// version.
func (n *node) fetch(o *pb.Order, start int, sources []string, done func(*pb.OrderAnswer)) {
	w := n.w
	if len(sources) == 0 {
		done(failedAnswer(protocol.Errorf(protocol.NotFound, "no source has it")))
		return
	}
	i := w.indexOfBlock(o.Hash)
	var body []byte
	n.afterTransfer(start, func() { body = w.nodeAt(sources[0]).readBlock(i) }, func() {
		if body == nil {
			n.fetch(o, start, sources[1:], done)
			return
		}
		c, err := n.runOnBlock(i, func() (protocol.Claim, error) {
			return n.w.opt.Mutant.put(n, i, store.PutRequest{Hash: w.blocks[i].hash, Version: state.VersionFromPB(o.Version), Body: body, PlainSize: len(body)})
		})
		switch {
		case !n.isUp():
		case err != nil:
			done(failedAnswer(err))
		default:
			w.logf("node %d: %s fetched: %s", n.slot+1, w.blockLabel(i), c.Version)
			done(&pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_HELD, Ack: ackOf(c)})
		}
	})
}

// readBlock returns a block's uncompressed bytes, or nil if the node cannot read them.
func (n *node) readBlock(i int) []byte {
	if n == nil || !n.isUp() {
		return nil
	}
	b, err := n.store.Get(backgroundContext(), n.w.blocks[i].hash)
	if err != nil {
		n.readFile(i)
		return nil
	}
	plain, err := b.AppendPlain(nil)
	_ = b.Close()
	n.readFile(i)
	if err != nil {
		return nil
	}
	return plain
}

func ackOf(c protocol.Claim) *pb.Ack {
	return &pb.Ack{
		Hash: c.Hash[:], Node: uint32(c.Node), Incarnation: uint64(c.Incarnation), Disk: c.Disk, Ack: c.Ack,
		Version: state.VersionToPB(c.Version), PlainSize: c.PlainSize, StoredSize: c.StoredSize,
	}
}

func claimOf(a *pb.Ack) protocol.Claim {
	return protocol.Claim{
		Hash: protocol.Hash(a.Hash), Node: protocol.NodeID(a.Node), Incarnation: protocol.Incarnation(a.Incarnation), Disk: a.Disk, Ack: a.Ack,
		Version: state.VersionFromPB(a.Version), PlainSize: a.PlainSize, StoredSize: a.StoredSize,
	}
}
