package s3

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// reserveBlocks returns the options that cut content of at most this length into the blocks of the
// request's bucket, also if it is a part and goes to StateBucket. A negative length is unknown.
//
// Admission has counted two blocks of the default size, before the bucket was known. The rest is taken here.
func (q *request) reserveBlocks(length int64) ([]client.Option, error) {
	size := int64(q.row.BlockSize)
	if size == 0 {
		return nil, nil
	}
	if length >= 0 {
		size = min(size, max(length, protocol.DefaultBlockSize))
	}
	if more := 2 * (size - protocol.DefaultBlockSize) >> 10; more > 0 {
		if err := q.takeMemory(charge{q.gateway.admission.transfers, uploadCost + more, q.charges[memoryCharge].sender}); err != nil {
			return nil, err
		}
	}
	return []client.Option{client.WithBlockSize(int(size))}, nil
}
