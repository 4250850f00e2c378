package heal

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// The pauses between two polls of the metadata grow from firstPause to lastPause.
	firstPause = 20 * time.Millisecond
	lastPause  = time.Second
	// reportTimeout is how long to keep reporting bad block copies while the leader accepts none of the reports.
	reportTimeout = 30 * time.Second
)

// copyAt is a node's file of a block.
type copyAt struct {
	hash protocol.Hash
	node protocol.NodeID
}

func (h *healer) readRecord(ctx context.Context, hash protocol.Hash) (*pb.BlockInfoAnswer, error) {
	return admin.New(h.Cluster).Block(ctx, hash)
}

// dismissReadable removes from the round the blocks that can be read through their stripes, or whose first read failed
// only because a node was busy.
func (r *round) dismissReadable(ctx context.Context) error {
	return forEach(ctx, r.blocks, func(ctx context.Context, b *block) error {
		lost, err := r.isLost(ctx, b.hash)
		if err == nil && !lost {
			r.take(b)
		}
		return err
	})
}

// inspectBlocks reads the metadata of the lost blocks, and has the leader correct any record of a copy or shard that no
// longer exists.
func (r *round) inspectBlocks(ctx context.Context) error {
	f, err := r.readFleet(ctx)
	if err != nil {
		return err
	}
	counted := map[copyAt][]*block{}
	err = forEach(ctx, r.blocks, func(ctx context.Context, b *block) error {
		info, err := r.readRecord(ctx, b.hash)
		r.count(func() {
			b.copies = max(int(info.GetRedundancy()), copiesLikeCode(info))
			r.addStripes(b, info)
			for _, c := range trustedFiles(info) {
				if f.responds(uint32(c.node)) {
					counted[c] = append(counted[c], b)
				}
			}
		})
		return err
	})
	if err != nil || r.DryRun {
		return err
	}
	left, err := await(ctx, slices.Collect(maps.Keys(counted)), reportTimeout, r.reportIfGone)
	for _, c := range left {
		for _, b := range counted[c] {
			b.isMiscounted = true
		}
	}
	return err
}

// trustedFiles returns the block's copies and shards that the metadata considers good. They could make the cluster
// delete a restored copy as surplus.
func trustedFiles(info *pb.BlockInfoAnswer) (files []copyAt) {
	add := func(hash []byte, c *pb.BlockCopy) {
		if c.GetTrusted() {
			files = append(files, copyAt{protocol.Hash(hash), protocol.NodeID(c.GetNode())})
		}
	}
	for _, c := range info.GetCopies() {
		add(info.GetHash(), c)
	}
	for _, s := range info.GetStripes() {
		for _, p := range s.GetPieces() {
			add(p.GetHash(), p.GetCopy())
		}
	}
	return files
}

// reportIfGone reports a recorded file that is missing or corrupt to the leader. done means that no further report is
// needed.
func (h *healer) reportIfGone(ctx context.Context, c copyAt) (done bool, err error) {
	info, err := h.readRecord(ctx, c.hash)
	if err != nil || !slices.Contains(trustedFiles(info), c) {
		return true, err
	}
	frames, err := h.fetchFrames(ctx, c.hash, c.node)
	cause := protocol.KindOf(err)
	switch {
	case err == nil && h.decode(c.hash, frames).plain == nil:
		cause = protocol.HashMismatch
	case cause != protocol.NotFound && cause != protocol.Quarantined && cause != protocol.Corrupt && cause != protocol.Disk:
		return true, nil // the file is good, or its node is away, and then the leader does not rely on it
	}
	return false, admin.New(h.Cluster).ReportCopy(ctx, c.hash, c.node, cause)
}

// awaitProtection waits until the repaired blocks have all their copies, or a complete stripe.
func (r *round) awaitProtection(ctx context.Context) error {
	f, err := r.readFleet(ctx)
	if err != nil {
		return err
	}
	mended := slices.DeleteFunc(slices.Clone(r.blocks), func(b *block) bool { return b.source == "" })
	left, err := await(ctx, mended, r.Wait, func(ctx context.Context, b *block) (bool, error) {
		info, err := r.readRecord(ctx, b.hash)
		if err != nil || info.GetReferences() == 0 {
			return true, err
		}
		has, wanted := f.strength(info), wantedStrength(info)
		if has < min(wanted, f.members) {
			return false, nil
		}
		r.count(func() {
			if b.isMiscounted {
				r.result.UnprotectedBlocks++
			} else if has < wanted {
				r.result.ShortOfNodes++
			}
		})
		return true, nil
	})
	r.result.UnprotectedBlocks += uint64(len(left))
	return err
}

// copiesLikeCode returns how many copies give the fault tolerance of the block's erasure code, or 0 if it has none.
func copiesLikeCode(info *pb.BlockInfoAnswer) int {
	if info.GetCode() == 0 {
		return 0
	}
	return protocol.Code(info.GetCode()).Parity() + 1
}

// wantedStrength returns the target redundancy: the number of node failures that it should take to lose the block.
func wantedStrength(info *pb.BlockInfoAnswer) int {
	if slices.ContainsFunc(info.GetStripes(), func(s *pb.StripeInfo) bool {
		return s.GetState() == pb.StripeState_STRIPE_STATE_SEALED || s.GetState() == pb.StripeState_STRIPE_STATE_BORN
	}) {
		return max(int(info.GetRedundancy()), copiesLikeCode(info))
	}
	return int(info.GetRedundancy())
}

// fleet describes the nodes of the cluster.
type fleet struct {
	// members counts the nodes that are meant to store blocks.
	members    int
	responding []protocol.NodeID
}

func (h *healer) readFleet(ctx context.Context) (f fleet, err error) {
	status, err := h.Cluster.Status(ctx)
	for _, n := range status.GetNodes() {
		switch n.GetState() {
		case pb.NodeState_NODE_STATE_REMOVED:
			continue
		case pb.NodeState_NODE_STATE_UP, pb.NodeState_NODE_STATE_DOWN, pb.NodeState_NODE_STATE_MAINTENANCE:
			f.members++
		}
		if n.GetReachable() {
			f.responding = append(f.responding, protocol.NodeID(n.GetNode()))
		}
	}
	return f, err
}

func (f fleet) responds(node uint32) bool {
	return slices.Contains(f.responding, protocol.NodeID(node))
}

// strength returns the number of node failures that would lose the block. It counts only copies and shards that the
// metadata considers good and that are on reachable nodes.
func (f fleet) strength(info *pb.BlockInfoAnswer) (strength int) {
	counts := func(c *pb.BlockCopy) bool { return c.GetTrusted() && f.responds(c.GetNode()) }
	for _, c := range info.GetCopies() {
		if counts(c) {
			strength++
		}
	}
	for _, s := range info.GetStripes() {
		pieces := 0
		for _, p := range s.GetPieces() {
			if counts(p.GetCopy()) {
				pieces++
			}
		}
		if s.GetState() != pb.StripeState_STRIPE_STATE_FORMING && !s.GetUnchecked() {
			strength = max(strength, protocol.Code(s.GetCode()).Strength(pieces))
		}
	}
	return strength
}

// await polls until all items are done. If none completes within stallTimeout, it returns the remaining ones.
func await[T any](ctx context.Context, items []T, stallTimeout time.Duration, isDone func(context.Context, T) (bool, error)) ([]T, error) {
	advanced := time.Now()
	backoff := sleep.Backoff{First: firstPause, Max: lastPause}
	for polls := 0; ; polls++ {
		var mu sync.Mutex
		var left []T
		err := forEach(ctx, items, func(ctx context.Context, item T) error {
			done, err := isDone(ctx, item)
			if !done {
				mu.Lock()
				defer mu.Unlock()
				left = append(left, item)
			}
			return err
		})
		if len(left) < len(items) {
			advanced = time.Now()
		}
		if items = left; err != nil || len(left) == 0 || time.Since(advanced) >= stallTimeout {
			return left, err
		}
		if !backoff.Wait(ctx, polls) {
			return left, canceled(ctx)
		}
	}
}
