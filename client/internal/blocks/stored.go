package blocks

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ClaimStored returns a quorum of write acknowledgements at metadata version u if block h's preferred nodes already
// store it, and otherwise nil. Like IsLive, it is only a hint. Requests are batched, because a node serves only a few
// touch requests concurrently.
func (f *Fleet) ClaimStored(ctx context.Context, bucket string, h protocol.Hash, u protocol.Version) []protocol.Claim {
	return f.touches.ask(ctx, f, bucket, &query[[]protocol.Claim]{hash: h, version: u}, (*Fleet).sendTouchBatch)
}

func (f *Fleet) sendTouchBatch(ctx context.Context, bucket string, batch []*query[[]protocol.Claim]) {
	l, err := f.currentLayout(ctx, false)
	if err != nil {
		return
	}
	need := f.Need(ctx, bucket).withDefaults(l)
	refs := make([]Ref, len(batch))
	var u protocol.Version
	for i, q := range batch {
		refs[i].Hash = q.hash
		u = u.Max(q.version)
	}
	slices.SortFunc(refs, func(a, b Ref) int { return a.Hash.Compare(b.Hash) })
	refs = slices.CompactFunc(refs, func(a, b Ref) bool { return a.Hash == b.Hash })
	responding := func(h protocol.Hash) []protocol.NodeID {
		return slices.DeleteFunc(l.preferredNodes(h, need.Redundancy), func(n protocol.NodeID) bool {
			return f.roster.hangs(n) || l.nodeState(n) == pb.NodeState_NODE_STATE_DOWN
		})
	}
	claims := map[protocol.Hash][]protocol.Claim{}
	f.touchAt(ctx, l, responding, refs, u, claims)
	for _, q := range batch {
		found := claims[q.hash]
		if len(found) >= max(need.Awaited, 1) && l.isQuorum(claimants(found), need.Quorum) && !l.lacksMirrorCopy(found, need) {
			q.response = slices.Clone(found)
		}
	}
}
