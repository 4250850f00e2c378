package heal

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// object is an object with lost blocks. MissingBlocks counts those that could not be repaired.
type object struct {
	Object
	size int64
	// hasMended is set once at least one of the object's lost blocks has been restored.
	hasMended bool
}

// scan reads the blocks of all objects, and repairs the unreadable ones round by round.
func (h *healer) scan(ctx context.Context) error {
	r := h.newRound()
	for _, q := range h.listRequests() {
		for more := true; more; {
			resp, err := admin.New(h.Cluster).Contents(ctx, q)
			if err != nil {
				return err
			}
			checked, err := h.checkPages(ctx, resp.GetPages())
			if err != nil {
				return err
			}
			for _, p := range checked {
				if r, err = r.addPage(ctx, p); err != nil {
					return err
				}
			}
			q.After, more = resp.GetNext(), len(resp.GetNext()) > 0
		}
	}
	if err := r.mend(ctx); err != nil {
		return err
	}
	h.countObjects(r.objects)
	return nil
}

func (h *healer) listRequests() (list []*pb.ContentsRequest) {
	if len(h.Buckets) == 0 {
		return []*pb.ContentsRequest{{OnlyDoubtful: h.Quick}}
	}
	for _, bucket := range slices.Compact(slices.Sorted(slices.Values(h.Buckets))) {
		list = append(list, &pb.ContentsRequest{Bucket: bucket, OnlyDoubtful: h.Quick})
		if !slices.Contains(h.Buckets, protocol.GatewayBucket) {
			list = append(list, &pb.ContentsRequest{Bucket: protocol.GatewayBucket, Prefix: protocol.PartTablePrefix + bucket + "/", OnlyDoubtful: h.Quick})
		}
	}
	return list
}

// checkedPage is one batch of an object's block list, together with those of its blocks that could not be read.
type checkedPage struct {
	*pb.ContentPage
	unreadable []client.BlockRef
}

// checkPages reads the blocks in these batches of block lists, and returns the batches that have unreadable blocks.
func (h *healer) checkPages(ctx context.Context, pages []*pb.ContentPage) ([]checkedPage, error) {
	if len(pages) == 0 {
		return nil, nil
	}
	if len(h.isReadable) >= maxVerdicts {
		clear(h.isReadable)
	}
	f, err := h.readFleet(ctx)
	if err != nil {
		return nil, err
	}
	// Skip degraded reads, which may be served from a file that awaits deletion, and unreachable nodes, which cost a
	// timeout. The repair phase tries both later, after it has inspected the stripe.
	isLeftOut := func(c *pb.Copy) bool { return c.GetStandIn() || !f.responds(c.GetNode()) }
	checked, unknown := make([]checkedPage, len(pages)), map[protocol.Hash]client.BlockRef{}
	for i, p := range pages {
		if content := p.GetContent(); content != nil {
			content.Copies = slices.DeleteFunc(content.Copies, isLeftOut)
		}
		refs, err := client.BlockRefsFromWire(p.GetContent())
		if err != nil {
			return nil, err
		}
		checked[i].ContentPage = p
		for at, ref := range refs {
			if h.Quick && !slices.Contains(p.GetDoubtful(), uint32(at)) {
				continue
			}
			checked[i].unreadable = append(checked[i].unreadable, ref)
			if _, known := h.isReadable[ref.Hash]; !known {
				unknown[ref.Hash] = ref
			}
		}
	}
	group, reading := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for _, ref := range unknown {
		group.Go(func() error { return h.checkBlock(reading, ref) })
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	for i := range checked {
		checked[i].unreadable = slices.DeleteFunc(checked[i].unreadable, func(ref client.BlockRef) bool { return h.isReadable[ref.Hash] })
	}
	return slices.DeleteFunc(checked, func(p checkedPage) bool { return len(p.unreadable) == 0 }), nil
}

func (h *healer) checkBlock(ctx context.Context, ref client.BlockRef) error {
	err := h.readBlock(ctx, h.Cluster, ref, nil)
	if err != nil && !isUnreadable(err) {
		return err
	}
	h.count(func() {
		h.result.CheckedBlocks++
		h.progress.Checked++
		if err == nil {
			h.isReadable[ref.Hash] = true
		}
	})
	return nil
}

// isUnreadable reports whether a failed read of a block is about that block, and not about the client or the metaservers.
func isUnreadable(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.DataLost || kind == protocol.Unavailable || kind == protocol.NotFound
}

// addPage adds the unreadable blocks of p to the repair batch r. If r is full, addPage repairs it first and returns a
// new batch.
func (r *round) addPage(ctx context.Context, p checkedPage) (*round, error) {
	holder, version := p.GetHolder(), p.GetHolder().GetVersion()
	o := &object{size: int64(p.GetSize()), Object: Object{
		Kind: holder.GetKind(), Bucket: holder.GetBucket(), Name: holder.GetName(), VersionID: holder.GetVersionId(),
		Version: pbversion.From(version).String(),
	}}
	if r.uses >= r.roundSize {
		if err := r.mend(ctx); err != nil {
			return nil, err
		}
		// Carry the last object over to the next repair batch, because more of its block list may follow.
		last := len(r.objects) - 1
		r.countObjects(r.objects[:last])
		r.mayDecodeMore = r.mayDecodeMore || slices.ContainsFunc(r.missing(), func(b *block) bool { return len(b.stripes) > 0 })
		r = r.newRound(r.objects[last])
	}
	if n := len(r.objects); n > 0 && r.objects[n-1].isSame(o) {
		o = r.objects[n-1]
	} else {
		r.objects = append(r.objects, o)
	}
	for _, ref := range p.unreadable {
		r.addUse(ref, o)
	}
	return r, nil
}

func (o *object) isSame(other *object) bool {
	return o.Kind == other.Kind && o.Bucket == other.Bucket && o.Name == other.Name && o.Version == other.Version
}

// countObjects adds objects to the result. Call it once all their lost blocks have been through repair.
func (h *healer) countObjects(objects []*object) {
	for _, o := range objects {
		switch {
		case o.MissingBlocks > 0:
			if h.result.DamagedObjects++; len(h.result.Damaged) < maxNamed {
				h.result.Damaged = append(h.result.Damaged, o.Object)
			}
		case o.hasMended:
			h.result.MendedObjects++
		}
	}
}
