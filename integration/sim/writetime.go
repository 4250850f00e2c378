package sim

import (
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// With Options.Born, buckets use write-time stripes, and clients often act as gateways (stripes.md, Stripes at write
// time). Nothing forces a gateway to be correct, so some make a mistake that only the state machine can reject.

// writeTimeBlocks is how many blocks such a world has. A stripe needs k that have no record.
const writeTimeBlocks = 30

// slip is the mistake of a gateway.
type slip int

const (
	slipNone slip = iota
	slipKnownBlock
	slipSameNode
	slipAnyNode
	slipFormUnread
	slipOldParity
	slipEnd
)

// stripeWrite is a write-time stripe that a gateway is storing.
type stripeWrite struct {
	slip slip
	*pb.BornStripe
	// blocks, bodies and nodes are by position.
	blocks []int
	bodies [][]byte
	nodes  []uint32
	// rawForms allows parity format 2.
	rawForms bool
	// With a cheat, the shard at position spoiled should be rightParity.
	cheat       cheat
	spoiled     int
	rightParity []byte
}

// drawSharedBlock returns a block for an ordinary put: mostly one that a gateway has just tried to put into a stripe.
func (w *world) drawSharedBlock() int {
	if len(w.lastBorn) > 0 && w.chance(0.8) {
		return w.lastBorn[w.intN(len(w.lastBorn))]
	}
	return w.intN(3)
}

// planStripeWrite gives the job k blocks and their write-time stripe, if a metaserver allows that. Gateways take the first
// blocks without a record, so they race for the same ones, and find the orphaned files of crashed gateways.
func (j *job) planStripeWrite(v *replica) {
	w, q := j.client.w, &pb.PrepareRequest{Bucket: j.bucket}
	for _, b := range w.blocks[:w.shape.blocks] {
		q.Hashes = append(q.Hashes, b.hash[:]...)
	}
	a, err := state.Prepare(v.table, q)
	if err != nil {
		w.fail("state", "prepare: %v", err)
	}
	code, b := protocol.Code(a.GetWriteCode()), &stripeWrite{}
	if w.chance(0.3) {
		b.slip = slip(w.intN(int(slipEnd)))
	}
	for i, known := range a.GetKnown() {
		if len(b.blocks) < code.Data() && (!known || b.slip == slipKnownBlock && w.chance(0.3)) {
			b.blocks = append(b.blocks, i)
		}
	}
	partition := uint32(w.intN(protocol.Partitions))
	if code == 0 || len(b.blocks) < code.Data() || !b.chooseNodes(w, v, code, partition) {
		return
	}
	j.blocks, j.stripeWrite, w.lastBorn = slices.Clone(b.blocks), b, slices.Clone(b.blocks)
	b.encode(w, protocol.StripeID(partition, w.rng.Uint64()), code)
}

// chooseNodes takes the target nodes even if the layout table omits them because they are not spread over zones.
func (b *stripeWrite) chooseNodes(w *world, v *replica, code protocol.Code, partition uint32) bool {
	placing, err := state.ReadPlacing(v.table)
	if err != nil {
		w.fail("state", "%v", err)
		return false
	}
	if b.nodes = placing.WantedForStripe(code, partition); len(b.nodes) < code.Pieces() {
		return false
	}
	switch at := w.intN(len(b.nodes)); b.slip {
	case slipSameNode:
		b.nodes[at] = b.nodes[(at+1)%len(b.nodes)]
	case slipAnyNode:
		b.nodes[at] = uint32(1 + w.intN(len(placing.Nodes)))
	}
	return true
}

func (b *stripeWrite) encode(w *world, id uint64, code protocol.Code) {
	var hashes []protocol.Hash
	for _, i := range b.blocks {
		frames := w.drawFrames(i)
		if frames == nil {
			frames = w.frames[i]
		}
		hashes, b.bodies = append(hashes, w.blocks[i].hash), append(b.bodies, frames)
	}
	b.rawForms = w.opt.Checksums && w.chance(0.7)
	s, computed, err := parity.Encode(id, code, hashes, b.bodies, parity.Options{RawForms: b.rawForms})
	if err != nil {
		w.fail("decodes", "a gateway's stripe: %v", err)
		return
	}
	if w.shape.stripes.wrongGateways && w.chance(0.3) {
		at := w.intN(len(computed))
		computed[at] = b.spoilParity(w, code.Data()+at, computed[at])
		w.facts.born.wrong[id] = true
	}
	b.BornStripe = &pb.BornStripe{Recipe: s.Recipe(computed), Claims: make([]*pb.Claim, code.Pieces())}
	for at, plain := range computed {
		i := w.addBlock(plain)
		if w.opt.Checksums {
			w.frames[i] = blockzstd.AppendRaw(nil, plain)
		}
		b.blocks, b.bodies = append(b.blocks, i), append(b.bodies, w.frames[i])
		b.Recipe.Pieces[code.Data()+at].StoredSize = uint32(len(w.frames[i]))
	}
	w.logf("a gateway writes stripe %016x of %v on the nodes %v, with slip %d", id, b.blocks, b.nodes, b.slip)
}

// sendStripe stores all shards, or else copies of the data.
func (j *job) sendStripe(then func()) {
	c, w, b := j.client, j.client.w, j.stripeWrite
	k, all := len(j.blocks), len(b.blocks)
	finish := func() {
		if slices.Contains(b.Claims, nil) || !b.verifyParity(w) {
			w.cover.Births[cover.FellBack]++
			j.stripeWrite = nil
			j.sendBlocks(then)
			return
		}
		b.mayRotSoon(w)
		then()
	}
	if w.shape.stripes.zoned && w.chance(0.1) && w.leader() != nil {
		w.leader().mergeZones()
	}
	if w.opt.Seed%7 == 4 && w.shape.stripes.mixed && b.slip == slipNone && w.chance(0.5) {
		b.slip = slipFormUnread
		b.leaveOrphans(w, k, j.at)
	}
	if b.slip != slipOldParity {
		j.sendPieces(0, all, func() { j.sendPieces(0, all, finish) })
		return
	}
	j.sendPieces(k, all, func() {
		w.after(w.shape.pace*int64(200+w.intN(1000)), c.ifAlive(func() {
			j.at = j.at.Max(c.drawReplica().m.Version())
			j.sendPieces(0, k, finish)
		}))
	})
}

// leaveOrphans stores the data blocks on their nodes in random encodings, as a crashed client would have. By chance
// alone, that meets a gateway which ignores the form less than once in a hundred seeds.
func (b *stripeWrite) leaveOrphans(w *world, k int, at protocol.Version) {
	for position, i := range b.blocks[:k] {
		if n, frames := w.facts.hostOf(b.nodes[position]), w.drawFrames(i); n != nil && frames != nil {
			n.putPiece(i, frames, at, b.rawForms)
		}
	}
}

// mayRotSoon corrupts a shard at about the time of the commit, because ordinary faults seldom come before the parity
// check.
func (b *stripeWrite) mayRotSoon(w *world) {
	at := w.intN(len(b.blocks))
	w.after(w.shape.pace*int64(w.intN(40)), func() {
		if n := w.facts.hostOf(b.nodes[at]); n != nil && n.isUp() && n.files[b.blocks[at]].good && !w.calm && w.chance(2*w.rates[FaultRot]) {
			n.rotBlock(b.blocks[at])
		}
	})
}

// sendPieces stores the unacknowledged shards in a range of positions. It calls then when all are acknowledged, or
// after a timeout.
func (j *job) sendPieces(from, to int, then func()) {
	c, w, b := j.client, j.client.w, j.stripeWrite
	over, at := false, j.at
	end := c.ifAlive(func() {
		if !over {
			over = true
			then()
		}
	})
	if !slices.Contains(b.Claims[from:to], nil) {
		end()
	}
	nodes := c.knownLayout().GetNodes()
	for position := from; position < to; position++ {
		found := slices.IndexFunc(nodes, func(n *pb.BlockNode) bool { return n.Node == b.nodes[position] })
		if found < 0 || b.Claims[position] != nil {
			continue
		}
		n := w.nodeAt(nodes[found].Address)
		w.send(func() {
			claim := n.putPiece(b.blocks[position], b.bodies[position], at, b.rawForms)
			w.send(func() {
				if claim == nil || over || !b.takeClaim(position, *claim) {
					return
				}
				if !slices.Contains(b.Claims[from:to], nil) {
					end()
				}
			})
		})
	}
	w.after(w.shape.pace*int64(30+w.intN(60)), end)
}

func (b *stripeWrite) takeClaim(position int, c protocol.Claim) bool {
	claim, wanted := claimToPB(position, c), b.Recipe.Pieces[position].Form
	if len(wanted) > 0 {
		claim.Form = c.Form[:]
	}
	if !slices.Equal(claim.Form, wanted) && b.slip != slipFormUnread {
		return false
	}
	b.Claims[position] = claim
	return true
}

// putPiece handles a gateway's request to store a shard, and returns nil if it fails. The acknowledgement has the form
// (the checksum of the stored encoding) of the file that the node keeps.
func (n *node) putPiece(i int, frames []byte, u protocol.Version, rawForms bool) *protocol.Claim {
	if !n.isUp() || !n.ready {
		return nil
	}
	w := n.w
	w.logf("node %d: put the piece %s at %s", n.slot+1, w.blockLabel(i), u)
	r := store.PutRequest{Hash: w.blocks[i].hash, Version: u, Body: frames, Zstd: true, PlainSize: len(w.blocks[i].plain)}
	claim, err := n.runOnBlock(i, func() (protocol.Claim, error) { return w.opt.Mutant.put(n, i, r) })
	if err != nil {
		return nil
	}
	if claim.Form = n.files[i].form; rawForms {
		claim.Form = n.files[i].rawForm
	}
	return &claim
}

// stripesFor returns the stripe that a commit or a page brings, if any, and gives its blocks the sizes of their frames.
func (j *job) stripesFor(blocks *pb.Blocks) []*pb.BornStripe {
	if j.stripeWrite == nil {
		return nil
	}
	for at := range j.blocks {
		blocks.StoredSizes[at] = j.stripeWrite.Recipe.Pieces[at].Size
	}
	return []*pb.BornStripe{j.stripeWrite.BornStripe}
}
