package blocks

import (
	"context"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Touch asks the nodes that may store the blocks to verify their copies and stamp them with metadata version u, as a
// new upload would. It returns their write acknowledgements. It asks the preferred nodes first, then all others for
// blocks that still lack a quorum. Nodes that do not respond are skipped. It uses the Hash and the Pass of each block.
func (f *Fleet) Touch(ctx context.Context, refs []Ref, u protocol.Version, need Need) (map[protocol.Hash][]protocol.Claim, error) {
	l, err := f.currentLayout(ctx, true)
	if err != nil {
		return nil, err
	}
	quorum := need.withDefaults(l).Quorum
	claims := map[protocol.Hash][]protocol.Claim{}
	preferred := func(h protocol.Hash) []protocol.NodeID { return l.preferredNodes(h, need.Redundancy) }
	f.touchAt(ctx, l, preferred, refs, u, claims)
	short := slices.DeleteFunc(slices.Clone(refs), func(r Ref) bool { return l.isQuorum(claimants(claims[r.Hash]), quorum) })
	if len(short) > 0 {
		others := func(h protocol.Hash) []protocol.NodeID {
			return slices.DeleteFunc(l.otherNodes(h, preferred(h)), func(n protocol.NodeID) bool { return l.nodeState(n) == pb.NodeState_NODE_STATE_DOWN })
		}
		f.touchAt(ctx, l, others, short, u, claims)
	}
	if ctx.Err() != nil {
		return nil, protocol.Errorf(protocol.Canceled, "touching %d blocks: %w", len(refs), context.Cause(ctx))
	}
	return claims, nil
}

// TouchWithRetries repeats Touch for one block until a node acknowledges having it, with as many retries as Store. If
// no node does, it returns no acknowledgements and no error.
func (f *Fleet) TouchWithRetries(ctx context.Context, ref Ref, u protocol.Version, need Need) ([]protocol.Claim, error) {
	for round := 1; round < maxRounds; round++ {
		roundBackoff.Wait(ctx, round)
		claims, err := f.Touch(ctx, []Ref{ref}, u, need)
		if err != nil || len(claims[ref.Hash]) > 0 {
			return claims[ref.Hash], err
		}
	}
	return nil, nil
}

// touchAt asks nodes in parallel to verify and acknowledge their copies of the blocks. where returns the nodes to ask
// for each hash. The acknowledgements are added to claims.
func (f *Fleet) touchAt(
	ctx context.Context, l *layout, where func(protocol.Hash) []protocol.NodeID, refs []Ref, u protocol.Version, claims map[protocol.Hash][]protocol.Claim,
) {
	byNode := map[protocol.NodeID][]Ref{}
	for _, ref := range refs {
		for _, n := range where(ref.Hash) {
			byNode[n] = append(byNode[n], ref)
		}
	}
	var mu sync.Mutex
	var wg sync.WaitGroup
	for n, list := range byNode {
		wg.Go(func() {
			for batch := range slices.Chunk(list, protocol.MaxTouchBatch) {
				acks, err := f.touchOne(ctx, l, n, batch, u)
				if err != nil {
					f.cfg.Logger.Debug("touch failed", "node", n, "err", err)
					return
				}
				mu.Lock()
				for _, c := range acks {
					claims[c.Hash] = append(claims[c.Hash], c)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

func (f *Fleet) touchOne(ctx context.Context, l *layout, n protocol.NodeID, batch []Ref, u protocol.Version) ([]protocol.Claim, error) {
	q := &pb.TouchRequest{Version: pbversion.To(u), Pass: l.response.GetPass()}
	for _, ref := range batch {
		q.Hashes = append(q.Hashes, ref.Hash[:]...)
		q.BlockPasses = append(q.BlockPasses, []byte(ref.Pass))
	}
	body, err := q.MarshalVT()
	if err != nil {
		return nil, err
	}
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(fasthttp.MethodPost)
	req.Header.SetContentType(protocol.TypeProtobuf)
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	req.SetBodyRaw(body)
	// The node reads and checks every block, so allow time for their bytes.
	if err := f.sendRequest(ctx, l, n, protocol.PathTouch, len(batch)*protocol.DefaultBlockSize, req, resp); err != nil {
		return nil, err
	}
	var a pb.TouchAnswer
	if err := a.UnmarshalVT(resp.Body()); err != nil {
		return nil, protocol.Errorf(protocol.Internal, "node %d sent a response to a touch that cannot be decoded: %w", n, err)
	}
	return touchClaims(&a, n, batch)
}

// touchClaims converts the acknowledgements in a. Each must name a hash of batch.
func touchClaims(a *pb.TouchAnswer, n protocol.NodeID, batch []Ref) ([]protocol.Claim, error) {
	var out []protocol.Claim
	for _, ack := range a.GetAcks() {
		h, err := protocol.HashFromBytes(ack.GetHash())
		if err != nil || !slices.ContainsFunc(batch, func(r Ref) bool { return r.Hash == h }) {
			return nil, protocol.Errorf(protocol.Internal, "node %d acknowledged a block that the touch did not name", n)
		}
		c, err := claimFromWire(ack, h, n)
		if err != nil {
			return nil, err
		}
		out = append(out, c)
	}
	return out, nil
}
