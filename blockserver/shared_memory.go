package blockserver

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Degraded reads may use 1/readsShare of a memory limit, and orders for stripes 1/ordersShare. So memory is left for
// serving the shards that they wait for. Cached indexes take up to 1/indexesShare in addition.
const readsShare, ordersShare, indexesShare = 2, 4, 16

const (
	// servingMemory is what a node needs to send a parity shard of the largest blocks: its frames and its content.
	servingMemory = 2 * (protocol.MaxBucketBlockSize + 64<<10)
	// sharedFairness lets one client have seven eighths of the process's memory. That is more than of a node's, because
	// its requests that hang on other disks count too.
	sharedFairness = 7
	// stripeMemoryPause is the time between two attempts of chargeStripe.
	stripeMemoryPause = 10 * time.Millisecond
)

// SharedMemory bounds the blocks in flight of all blockservers in one process. Requests that hang on a disk keep their
// memory, so the limit should be several times Config.MaxMemory.
type SharedMemory struct {
	bytes         *rpc.Share
	reads, orders *semaphore.Weighted
	indexes       *pieces.Indexes
	pools         [len(leaseSizes)]sync.Pool
	// admitting keeps two stripes from counting on the same free memory.
	admitting sync.Mutex
}

// NewSharedMemory returns a limit of this many bytes, for Config.SharedMemory.
func NewSharedMemory(limit int64) *SharedMemory {
	return &SharedMemory{
		bytes: rpc.NewShareWith("bytes for blocks in flight in its process", limit, sharedFairness),
		reads: semaphore.NewWeighted(limit / readsShare), orders: semaphore.NewWeighted(limit / ordersShare),
		indexes: pieces.NewIndexes(limit / indexesShare),
	}
}

// chargeStripe reserves n bytes for a stripe, once that leaves the other nodes of the process enough to send its shards.
// The fixed shares do not ensure that while a hung disk keeps its memory. The error is Busy.
func (m *memory) chargeStripe(ctx context.Context, n int) (discharge func(), err error) {
	for {
		switch hasRoom, err := m.tryChargeStripe(n); {
		case err != nil:
			return nil, err
		case hasRoom:
			return func() { m.discharge(rpc.Sender{}, n) }, nil
		case !sleep.For(ctx, stripeMemoryPause):
			return nil, protocol.Errorf(protocol.Busy, "the process's memory for blocks is nearly used up; try again later")
		}
	}
}

func (m *memory) tryChargeStripe(n int) (hasRoom bool, err error) {
	m.shared.admitting.Lock()
	defer m.shared.admitting.Unlock()
	all := m.shared.bytes
	if hasOthers := all.Limit() > m.bytes.Limit(); hasOthers && all.Limit()-all.Used()-int64(n) < servingMemory {
		return false, nil
	}
	return true, m.charge(rpc.Sender{}, n)
}
