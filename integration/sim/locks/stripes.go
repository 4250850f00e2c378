package locks

import (
	"fmt"

	"github.com/ashlar/ashlar/integration/sim/seeded"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// code is 2+1, which three nodes can hold.
const code = protocol.Code(2<<8 | 1)

// codedHashes are the blocks that are large enough for a stripe.
func codedHashes() []protocol.Hash {
	return []protocol.Hash{protocol.HashOf([]byte("X")), protocol.HashOf([]byte("Y"))}
}

// codeObject stores a locked object in a stripe, and drops the other copies of its blocks. It returns a command that
// may end or dissolve one of the stripes.
func (w *world) codeObject() any {
	for i, n := range w.nodes() {
		if n.State == pb.NodeState_NODE_STATE_JOINING {
			w.apply(w.changeLayout(uint32(i+1), pb.NodeChange_ADD))
		}
	}
	info, err := state.BucketSettings(w.table, &pb.BucketGetRequest{Bucket: buckets[0]})
	w.Require(err)
	w.apply(&record.PutBucket{
		Bucket: buckets[0], TrashKeepMs: info.GetBucket().GetTrashKeepMs(), Code: uint32(code), Convert: true, IfVersion: info.GetBucket().GetVersion(),
		MayWeaken: w.chance(0.5),
	})
	w.apply(&record.ConvertStep{Bucket: buckets[0], Count: 1 + w.rng.Uint32N(8)})
	placing, err := state.ReadPlacing(w.table)
	if w.Require(err); w.Failure != "" {
		return &record.Tick{}
	}
	if wanted := placing.WantedForStripe(code, 0); len(wanted) == code.Pieces() {
		if w.chance(0.5) {
			w.writeStripe(wanted)
		}
		w.commitCodedBlocks(wanted)
		w.formStripe(wanted)
	}
	w.apply(&pb.NewBuckets{AutoCode: w.chance(0.5)})
	list := &record.StripeList{}
	w.Require(state.ScanStripes(w.table, 0, state.MaxStripeBatch, func(id uint64, _ *record.Stripe) bool {
		list.Stripes = append(list.Stripes, id)
		return w.chance(0.5)
	}))
	return seeded.Pick(w.rng, &record.Command{Body: &record.Command_EndStripes{EndStripes: list}}, &record.Command{
		Body: &record.Command_DissolveStripes{DissolveStripes: list},
	})
}

// writeStripe commits the blocks with a write-time stripe, which is refused unless the blocks are new. The parity check
// sometimes finds a mismatch.
func (w *world) writeStripe(on []uint32) {
	q, born := w.newCodedCommit(nil), &pb.BornStripe{Recipe: newDescriptor(protocol.StripeID(0, w.rng.Uint64()))}
	at, nodes := w.m.Version(), w.nodes()
	for i, id := range on {
		born.Claims = append(born.Claims, &pb.Claim{
			Block: uint32(i), Node: id, Incarnation: nodes[id-1].Incarnation, Generation: at.Generation, Counter: at.Counter, Form: born.Recipe.Pieces[i].Form,
		})
	}
	q.Stripes = []*pb.BornStripe{born}
	w.apply(q)
	surveyed := newDescriptor(born.Recipe.Stripe)
	if w.chance(0.3) {
		surveyed.Pieces[code.Data()].Hash[0]++
	}
	w.apply(&record.CheckStripes{Surveyed: []*pb.Recipe{surveyed}})
}

func (w *world) commitCodedBlocks(on []uint32) { w.apply(w.newCodedCommit(on)) }

func (w *world) newCodedCommit(on []uint32) *pb.CommitRequest {
	q := &pb.CommitRequest{Bucket: buckets[0], Name: seeded.Pick(w.rng, names...), Blocks: &pb.Blocks{}, Lock: &pb.LockChange{LegalHold: new(true)}}
	at, nodes := w.m.Version(), w.nodes()
	for i, h := range codedHashes() {
		b := q.Blocks
		b.Hashes, b.PlainSizes, b.StoredSizes = append(b.Hashes, h[:]...), append(b.PlainSizes, protocol.MinCodedSize), append(b.StoredSizes, protocol.MinCodedSize)
		q.Size += protocol.MinCodedSize
		for _, id := range on {
			q.Claims = append(q.Claims, &pb.Claim{
				Block: uint32(i), Node: id, Incarnation: nodes[id-1].Incarnation, Generation: at.Generation, Counter: at.Counter,
			})
		}
	}
	return q
}

func newDescriptor(id uint64) *pb.Recipe {
	descriptor := &pb.Recipe{Stripe: id, Code: uint32(code)}
	for _, h := range codedHashes() {
		descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: h[:], Form: h[:protocol.FormSize], Size: protocol.MinCodedSize})
	}
	parity := protocol.HashOf(fmt.Append(nil, id))
	descriptor.Pieces = append(descriptor.Pieces, &pb.RecipePiece{Hash: parity[:], Size: protocol.MinCodedSize, StoredSize: protocol.MinCodedSize})
	return descriptor
}

// formStripe sends the commands with which a leader builds a stripe, and leaves it to the state to refuse invalid ones.
func (w *world) formStripe(wanted []uint32) {
	descriptor, drop := newDescriptor(w.rng.Uint64()|1), &record.Drop{}
	for _, h := range codedHashes() {
		for _, id := range wanted {
			drop.Items = append(drop.Items, &record.NodeBlock{Hash: h[:], Node: id})
		}
	}
	w.apply(&record.AddStripes{Stripes: []*record.NewStripe{{Recipe: descriptor, Surveyor: wanted[0]}}})

	place, nodes := &record.PlacePieces{}, w.nodes()
	for at, id := range wanted {
		p := descriptor.Pieces[at]
		ack := &pb.Ack{Hash: p.Hash, Form: p.Form, Node: id, Incarnation: nodes[id-1].Incarnation, Version: state.VersionToPB(w.m.Version())}
		place.Items = append(place.Items, &record.PieceClaim{Stripe: descriptor.Stripe, Ack: ack})
	}
	w.apply(place)
	sealed := w.apply(&record.Command{Body: &record.Command_SealStripes{SealStripes: &record.StripeList{Stripes: []uint64{descriptor.Stripe}}}})
	w.Counts["stripe sealed"] += int(sealed.GetEffect().GetApplied())
	w.apply(drop)
}
