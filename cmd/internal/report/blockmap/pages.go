// Package blockmap lists the blocks of an object, with the place and the condition of each copy and shard. It serves
// `ashlar explain` and the console.
//
// The leader describes each block, so this needs a quorum. It is for operators, because a block can be shared by objects
// of all buckets. Memory does not grow with the object.
package blockmap

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// pageBlocks is the most blocks in one page. Each needs one request to the leader.
	pageBlocks = 64
	// maxRequests limits the concurrent requests to the leader.
	maxRequests = 8
	// SkipScan is the smallest limit of the scan for references to a block. A limit of 0 would mean the default.
	SkipScan = 1
)

// Object names an object. VersionID or At select another version than the current one.
type Object struct {
	Bucket, Name, VersionID string
	At                      protocol.Version
}

// Pages reads the blocks of one version of an object, in their order.
type Pages struct {
	// Info describes the object.
	Info *pb.ObjectInfo
	// Offset is the byte of the object at which the next page begins.
	Offset uint64

	client *client.Client
	lookup *pb.LookupRequest
	// hashes and sizes are those of the blocks from Offset on that were looked up. hasMore is set if others follow.
	hashes  []byte
	sizes   []uint32
	hasMore bool
}

// Open looks up an object. Its first page begins with the block that contains the byte at offset.
func Open(ctx context.Context, c *client.Client, o Object, offset uint64) (*Pages, error) {
	q := &pb.LookupRequest{Bucket: o.Bucket, Name: o.Name, VersionId: o.VersionID, KnowsEncrypted: true}
	if !o.At.IsZero() {
		q.At = pbversion.To(o.At)
	}
	p := &Pages{Offset: offset, client: c, lookup: q}
	return p, p.lookUp(ctx)
}

// lookUp gets the hashes of the blocks from Offset on, as many as one response has.
func (p *Pages) lookUp(ctx context.Context) error {
	var resp pb.LookupAnswer
	p.lookup.Offset = p.Offset
	if err := p.client.Ask(ctx, protocol.PathLookup, p.lookup, &resp); err != nil {
		return err
	}
	p.hashes, p.sizes = resp.GetBlocks().GetHashes(), resp.GetBlocks().GetPlainSizes()
	if len(p.hashes) != len(p.sizes)*protocol.HashSize {
		return protocol.Errorf(protocol.Internal, "the metaserver sent %d bytes of hashes for %d blocks", len(p.hashes), len(p.sizes))
	}
	p.Info, p.Offset, p.hasMore = resp.GetObject(), resp.GetFirstOffset(), resp.GetMore() && len(p.sizes) > 0
	p.lookup.IfVersion = p.Info.GetVersion()
	return nil
}

// Next returns the next page, which is empty after the last block. The error is Changed or NotFound if the object was
// replaced or deleted since Open.
func (p *Pages) Next(ctx context.Context) ([]Block, error) {
	var blocks []Block
	var hashes []protocol.Hash
	for len(blocks) < pageBlocks {
		if len(p.sizes) == 0 && p.hasMore {
			if err := p.lookUp(ctx); err != nil {
				return nil, err
			}
		}
		if len(p.sizes) == 0 {
			break
		}
		blocks = append(blocks, Block{Offset: p.Offset})
		hashes = append(hashes, protocol.Hash(p.hashes))
		p.Offset += uint64(p.sizes[0])
		p.hashes, p.sizes = p.hashes[protocol.HashSize:], p.sizes[1:]
	}
	return blocks, p.explainBlocks(ctx, blocks, hashes)
}

// explainBlocks fetches the state of each distinct block once, even if its hash occurs several times.
func (p *Pages) explainBlocks(ctx context.Context, blocks []Block, hashes []protocol.Hash) error {
	asking, ctx := errgroup.WithContext(ctx)
	asking.SetLimit(maxRequests)
	for i, hash := range hashes {
		if slices.Index(hashes, hash) == i {
			asking.Go(func() (err error) {
				blocks[i].Explanation, err = Explain(ctx, p.client, hash, SkipScan)
				return err
			})
		}
	}
	err := asking.Wait()
	for i, hash := range hashes {
		blocks[i].Explanation = blocks[slices.Index(hashes, hash)].Explanation
	}
	return err
}

// Explain asks the leader about one block. It searches at most scan rows for the objects that refer to the block.
func Explain(ctx context.Context, c *client.Client, hash protocol.Hash, scan uint32) (report.Explanation, error) {
	resp, err := admin.New(c).ExplainBlock(ctx, hash, scan)
	return report.ExplanationOf(resp), err
}
