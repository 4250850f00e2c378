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
	a, taken := q.gateway.admission, &q.charges[blocksCharge]
	if more := 2 * (size - protocol.DefaultBlockSize) >> 10; more > 0 && taken.share == nil {
		sender := q.charges[memoryCharge].sender
		if err := a.transfers.Take(sender, more); err != nil {
			return nil, err
		}
		*taken = charge{a.transfers, more, sender}
		a.noteChange(*taken)
	}
	return []client.Option{client.WithBlockSize(int(size))}, nil
}
