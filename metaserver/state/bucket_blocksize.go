package state

import (
	"fmt"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// blockSizeField is advice to clients. A commit may have blocks of any size, because released clients
// know nothing of it, and copies keep the blocks of their source.
var blockSizeField = bucketField{
	validate: func(_ string, c *pb.BucketChange) error {
		return protocol.CheckBucketBlockSize(int64(c.GetBlockSize()))
	},
	describe: func(f *request, c *pb.BucketChange) {
		if c.BlockSize != nil {
			f.addNumber(140).addNumber(uint64(*c.BlockSize))
		}
	},
	change: changeBlockSize,
	reset:  func(row *record.Bucket) { row.BlockSize = 0 },
	show:   func(row *record.Bucket, info *pb.BucketInfo) { info.BlockSize = row.BlockSize },
}

func changeBlockSize(_ *applier, _ string, row *record.Bucket, c *pb.BucketChange) ([]string, error) {
	if c.BlockSize == nil || *c.BlockSize == row.BlockSize {
		return nil, nil
	}
	if row.BlockSize = *c.BlockSize; row.BlockSize == 0 {
		return []string{"default block size"}, nil
	}
	return []string{fmt.Sprintf("block size %d", row.BlockSize)}, nil
}
