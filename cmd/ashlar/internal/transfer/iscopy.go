package transfer

import (
	"context"
	"crypto/sha256"
	"maps"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// isCopy reports whether two objects are known to have the same bytes and metadata. Objects that were made of parts
// have no digest, so their lists of blocks are compared. If that fails, the answer is false: to copy again is safe.
func isCopy(ctx context.Context, c *client.Client, a, b client.Object) bool {
	if a.Digest != b.Digest || a.Size != b.Size || a.ContentType != b.ContentType || !maps.Equal(a.UserMetadata, b.UserMetadata) {
		return false
	}
	if a.Digest != (protocol.Hash{}) {
		return true
	}
	ofA, known := hashBlockList(ctx, c, a)
	if !known {
		return false
	}
	ofB, known := hashBlockList(ctx, c, b)
	return known && ofA == ofB
}

// hashBlockList returns a hash over the hashes of an object's blocks. It does not depend on where the pages of the
// list end, which may differ in a copy. known is false if o has no blocks, has changed, or cannot be looked up.
func hashBlockList(ctx context.Context, c *client.Client, o client.Object) (sum [sha256.Size]byte, known bool) {
	all := sha256.New()
	version := &pb.Version{Generation: o.Version.Generation, Counter: o.Version.Counter}
	for offset, more := uint64(0), true; more; {
		var page pb.LookupAnswer
		err := c.Ask(ctx, protocol.PathLookup, &pb.LookupRequest{Bucket: o.Bucket, Name: o.Name, IfVersion: version, Offset: offset}, &page)
		if err != nil || len(page.GetBlocks().GetPlainSizes()) == 0 {
			return sum, false
		}
		all.Write(page.Blocks.Hashes)
		for _, size := range page.Blocks.PlainSizes {
			offset += uint64(size)
		}
		more = page.More
	}
	return [sha256.Size]byte(all.Sum(nil)), true
}
