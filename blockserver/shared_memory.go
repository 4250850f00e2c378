package blockserver

import (
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Degraded reads may use 1/readsShare of a memory limit, and orders for stripes 1/ordersShare. So memory is left for
// serving the shards that they wait for. Cached indexes take up to 1/indexesShare in addition.
const readsShare, ordersShare, indexesShare = 2, 4, 16

// SharedMemory bounds the blocks in flight of all blockservers in one process. Requests that hang on a disk keep their
// memory, so the limit should be several times Config.MaxMemory.
type SharedMemory struct {
	bytes         *rpc.Share
	reads, orders *semaphore.Weighted
	indexes       *pieces.Indexes
	pools         [len(leaseSizes)]sync.Pool
}

// NewSharedMemory returns a limit of this many bytes, for Config.SharedMemory.
func NewSharedMemory(limit int64) *SharedMemory {
	return &SharedMemory{
		bytes: rpc.NewShare("bytes for blocks in flight in its process", limit),
		reads: semaphore.NewWeighted(limit / readsShare), orders: semaphore.NewWeighted(limit / ordersShare),
		indexes: pieces.NewIndexes(limit / indexesShare),
	}
}
