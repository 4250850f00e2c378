package s3

import (
	"cmp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/internal/cut"
	"github.com/ashlar/ashlar/protocol"
)

// reserveBlocks returns the options that cut content of at most this length into the blocks of the
// request's bucket, also if it is a part and goes to StateBucket. A negative length is unknown.
func (q *request) reserveBlocks(length int64) ([]client.Option, error) {
	if q.row.BlockSize == 0 && !q.row.CutByContent {
		return nil, nil
	}
	size := cmp.Or(q.row.BlockSize, protocol.DefaultBlockSize)
	if q.row.CutByContent && q.encryption.key == nil { // Ciphertext never repeats, and equal blocks fill stripes.
		if q.query.Has("partNumber") {
			size = cut.SizeForPart(size, length)
		}
		return []client.Option{client.WithBlockSize(size), client.CutLikeBucket()}, q.takeBlockMemory(size)
	}
	if length >= 0 {
		size = int(min(int64(size), max(q.storedSize(length), protocol.DefaultBlockSize)))
	}
	return []client.Option{client.WithBlockSize(size)}, q.takeBlockMemory(size)
}

// takeBlockMemory takes the memory for two blocks. Admission has counted the default size, before the bucket was known.
func (q *request) takeBlockMemory(size int) error {
	more := int64(2*(size-protocol.DefaultBlockSize)) >> 10
	if more <= 0 {
		return nil
	}
	return q.takeMemory(charge{q.gateway.admission.transfers, uploadCost + more, q.charges[memoryCharge].sender})
}
