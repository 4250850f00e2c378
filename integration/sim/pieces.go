package sim

import (
	"slices"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/integration/sim/cover"
	"github.com/ashlar/ashlar/internal/block/parity"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The orders Survey (compute parity) and Make (store a shard) compute real parity. As with copies, the real worker
// handles the node's own file, and the code here fetches from other nodes.

// answerNoSource is the answer to an order whose sources have not given enough.
func (w *world) answerNoSource(sources []string) *pb.OrderAnswer {
	if slices.ContainsFunc(sources, func(source string) bool { return !w.nodeAt(source).isUp() }) {
		return failedAnswer(errSilent)
	}
	return failedAnswer(protocol.Errorf(protocol.NotFound, "no source has it"))
}

// afterTransfer calls read when a request has reached other nodes, and use when their answer is back, unless the
// node has stopped meanwhile.
func (n *node) afterTransfer(start int, read, use func()) {
	w := n.w
	w.after(w.drawDelay(), func() {
		read()
		w.after(w.drawDelay(), func() {
			if n.isUp() && n.starts == start {
				use()
			}
		})
	})
}

// pieceIn returns the shard in a good file of block i: the zstd frames of data, or the uncompressed bytes of parity.
func (w *world) pieceIn(i int, f file) []byte {
	if w.isParity(i) {
		return w.blocks[i].plain
	}
	return w.forms[f.form]
}

func (w *world) isParity(i int) bool { return i >= w.shape.blocks }

// readPiece returns a block from the first source that has it in this form, or nil. An empty form means any.
func (w *world) readPiece(hash, form []byte, sources []string) []byte {
	i := w.indexOfBlock(hash)
	for _, source := range sources {
		if host := w.nodeAt(source); host.readBlock(i) != nil && host.files[i].fits(form) {
			return w.pieceIn(i, host.files[i])
		}
	}
	return nil
}

// fits reports whether the file is good and has this form. An empty form means any.
func (f file) fits(form []byte) bool {
	return f.good && (len(form) == 0 || slices.Equal(f.form[:], form) || slices.Equal(f.rawForm[:], form))
}

// spoil changes parity that a faulty node has computed. The node makes the same mistake each time.
func (n *node) spoil(plain []byte) {
	if n.w.shape.stripes.miscomputes && n.slot < 2 && !n.w.calm {
		plain[parity.MaxHeaderSize] ^= byte(1 + n.slot)
	}
}

func (n *node) survey(o *pb.Order, start int, done func(*pb.OrderAnswer)) {
	var hashes []protocol.Hash
	var frames [][]byte
	n.afterTransfer(start, func() {
		for _, p := range o.Recipe.Pieces {
			hashes, frames = append(hashes, protocol.Hash(p.Hash)), append(frames, n.w.readPiece(p.Hash, nil, p.Sources))
		}
	}, func() { done(n.answerParityOrder(o.Recipe, hashes, frames)) })
}

func (n *node) answerParityOrder(asked *pb.Recipe, hashes []protocol.Hash, frames [][]byte) *pb.OrderAnswer {
	w := n.w
	if at := slices.IndexFunc(frames, func(f []byte) bool { return f == nil }); at >= 0 {
		a := w.answerNoSource(asked.Pieces[at].Sources)
		a.Unreadable = hashes[at][:]
		return a
	}
	s, computed, err := parity.Encode(asked.Stripe, protocol.Code(asked.Code), hashes, frames, parity.Options{RawForms: parity.HasRawForms(asked)})
	if err != nil {
		w.fail("decodes", "a survey of %v: %v", asked, err)
		return failedAnswer(err)
	}
	for _, plain := range computed {
		n.spoil(plain)
	}
	descriptor := s.Recipe(computed)
	for j, plain := range computed {
		descriptor.Pieces[len(hashes)+j].StoredSize = uint32(len(w.frames[w.addBlock(plain)]))
	}
	w.logf("node %d has surveyed stripe %016x", n.slot+1, asked.Stripe)
	return &pb.OrderAnswer{Outcome: pb.Outcome_OUTCOME_SURVEYED, Surveyed: descriptor}
}

// needsTransfer reports whether a node lacks the file for an order to store a shard, and the order says how to get it.
func needsTransfer(o *pb.Order, a *pb.OrderAnswer) bool {
	return o.Kind == pb.OrderKind_ORDER_KIND_MAKE && (len(o.Sources) > 0 || o.Recipe != nil) &&
		a.Outcome == pb.Outcome_OUTCOME_FAILED && protocol.Kind(a.Kind) == protocol.NotFound
}

// makePiece fetches or computes a shard and stores it. A client may have stored another encoding first, so the response
// comes from the worker, which reads the file.
func (n *node) makePiece(q *pb.OrdersRequest, o *pb.Order, start int, done func(*pb.OrderAnswer)) {
	w, i := n.w, n.w.indexOfBlock(o.Hash)
	var piece []byte
	n.afterTransfer(start, func() {
		if piece = w.readPiece(o.Hash, o.Form, o.Sources); piece == nil && o.Recipe != nil {
			piece = n.computePiece(i, o.Recipe)
		}
	}, func() {
		if piece == nil {
			sources := slices.Clone(o.Sources)
			for _, p := range o.Recipe.GetPieces() {
				sources = append(sources, p.Sources...)
			}
			done(w.answerNoSource(sources))
			return
		}
		r := store.PutRequest{
			Hash: w.blocks[i].hash, Version: state.VersionFromPB(o.Version), Body: piece,
			Zstd: !w.isParity(i), KeepForm: true, PlainSize: len(w.blocks[i].plain),
		}
		_, err := n.runOnBlock(i, func() (protocol.Claim, error) { return w.opt.Mutant.put(n, i, r) })
		switch {
		case !n.isUp():
		case err != nil:
			done(failedAnswer(err))
		default:
			n.carryOrder(q, &pb.Order{Id: o.Id, Kind: o.Kind, Hash: o.Hash, Version: o.Version, Form: o.Form}, start, done)
		}
	})
}

// computePiece computes block i from k other shards, or returns nil. The store refuses a result with a wrong hash.
func (n *node) computePiece(i int, descriptor *pb.Recipe) []byte {
	w := n.w
	position, pieces := 0, make([][]byte, len(descriptor.Pieces))
	for at, p := range descriptor.Pieces {
		if protocol.Hash(p.Hash) == w.blocks[i].hash {
			position = at
			continue
		}
		pieces[at] = w.readPiece(p.Hash, p.Form, p.Sources)
	}
	piece, err := decode(descriptor, pieces, position)
	switch {
	case err != nil:
		return nil
	case w.isParity(i):
		n.spoil(piece)
	default:
		w.cover.Stripes[cover.DataComputed]++
	}
	return piece
}

// decode computes the shard at a position from the first k shards that are not nil.
func decode(descriptor *pb.Recipe, pieces [][]byte, position int) ([]byte, error) {
	s, err := parity.FromRecipe(descriptor)
	if err != nil {
		return nil, err
	}
	d, err := parity.NewDecoder(s)
	if err != nil {
		return nil, err
	}
	for at, piece := range pieces {
		if piece == nil || d.Lacks() == 0 {
			continue
		}
		if err := d.Add(at, piece); err != nil {
			return nil, err
		}
	}
	return d.Piece(position)
}
