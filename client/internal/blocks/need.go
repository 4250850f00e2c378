package blocks

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// MaxNeeds bounds the buckets whose replication settings (Need) a fleet caches.
const MaxNeeds = 1024

// Need says on how many nodes a block is stored (Redundancy), and how many
// acknowledgements Store waits for (Quorum). Zero means the cluster's default, which the
// layout has. A need is a guess: if it is too low, the commit is refused; if it is too
// high, the extra copies are deleted again.
type Need struct {
	Redundancy, Quorum int
	// Code is the bucket's erasure code, if it applies as blocks are written. Stripes says that the metaservers accept
	// write-time stripes with this code from this client now.
	Code    protocol.Code
	Stripes bool
	// Awaited is the number of copies that tolerates as many failures as Code. Store waits for them, unless too few
	// nodes work.
	Awaited int
	// Compression is the bucket's setting for new blocks.
	Compression pb.Compression
	// Waited is how long the block has waited for memory. That counts towards maxGarbageWait, because the blocks before
	// it keep their memory while they wait for garbage collection.
	Waited time.Duration
	// isBackup is set for a backup of the metadata. Garbage collection waits for it, so it must not wait for garbage
	// collection.
	isBackup bool
}

// withDefaults replaces zero fields with the cluster defaults in l, and raises the replication factor to at least the
// write quorum.
func (n Need) withDefaults(l *layout) Need {
	if n.Quorum <= 0 {
		n.Quorum = max(1, int(l.response.GetQuorum()))
	}
	if n.Redundancy <= 0 {
		n.Redundancy = int(l.response.GetRedundancy())
	}
	n.Redundancy = max(n.Redundancy, n.Quorum)
	return n
}

// needs caches the replication settings of each bucket, as the last prepare response stated it.
type needs struct {
	mu    sync.Mutex
	known map[string]knownNeed
	// defaultBlockSize is the cluster's default block size, or 0 if none is known.
	defaultBlockSize atomic.Uint32
}

// knownNeed holds a bucket's cached write settings and the metadata version of the response that they came from.
type knownNeed struct {
	need      Need
	hasQuota  bool
	blockSize int
	byContent bool
	version   protocol.Version
	// forgotten is set when the replication settings (need) must be fetched again. The chunking settings stay cached,
	// because puts that begin in the meantime use them.
	forgotten bool
}

// noteResponse caches the bucket's write settings from response a, unless newer ones are cached. If the cache already
// has MaxNeeds buckets, it evicts an arbitrary one.
func (k *needs) noteResponse(bucket string, a *pb.PrepareAnswer) {
	n := Need{Redundancy: int(min(a.GetRedundancy(), protocol.MaxRedundancy)), Quorum: int(min(a.GetQuorum(), protocol.MaxRedundancy))}
	n.Compression = a.GetCompression()
	k.noteDefaultBlockSize(a.GetDefaultBlockSize())
	if code := protocol.Code(a.GetWriteCode()); code != 0 && code.Check() == nil {
		n.Code, n.Awaited, n.Stripes = code, code.Parity()+1, takesStripes(a)
	}
	if bucket == "" || n.Redundancy == 0 || n.Quorum == 0 {
		return
	}
	v := pbversion.From(a.GetVersion())
	k.mu.Lock()
	defer k.mu.Unlock()
	old, ok := k.known[bucket]
	switch {
	case ok && v.Less(old.version):
		return
	case !ok && len(k.known) >= MaxNeeds:
		for other := range k.known {
			delete(k.known, other)
			break
		}
	case k.known == nil:
		k.known = map[string]knownNeed{}
	}
	k.known[bucket] = knownNeed{n, a.GetHasQuota(), int(min(a.GetBlockSize(), protocol.MaxBlockSize)), a.GetCutByContent(), v, false}
}

// noteDefaultBlockSize caches the cluster's default block size. It ignores 0: once the cluster has a default, only a
// stale response reports 0.
func (k *needs) noteDefaultBlockSize(size uint32) {
	if size != 0 {
		k.defaultBlockSize.Store(min(size, protocol.MaxBlockSize))
	}
}

func takesStripes(a *pb.PrepareAnswer) bool {
	return a.GetWriteCode() != 0 && a.GetStripeObstacle() == pb.StripeObstacle_STRIPE_OBSTACLE_NONE
}

func (k *needs) get(bucket string) (Need, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	t, ok := k.known[bucket]
	return t.need, ok && !t.forgotten
}

func (k *needs) forget(bucket string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if old, ok := k.known[bucket]; ok {
		k.known[bucket] = knownNeed{hasQuota: old.hasQuota, blockSize: old.blockSize, byContent: old.byContent, forgotten: true}
	}
}

// Need returns how many copies the blocks of a bucket should have. It uses the last
// prepare response, or requests one if there is none. The result is only a hint. It is zero
// if no server responds.
func (f *Fleet) Need(ctx context.Context, bucket string) Need {
	n := f.findNeed(ctx, bucket)
	n.isBackup = bucket == protocol.BackupBucket
	return n
}

func (f *Fleet) findNeed(ctx context.Context, bucket string) Need {
	if n, ok := f.needs.get(bucket); ok || bucket == "" {
		return n
	}
	ctx, cancel := context.WithTimeout(ctx, f.cfg.ExchangeTimeout)
	defer cancel()
	_, err := f.askPrepare(ctx, bucket, nil)
	if err != nil {
		f.cfg.Logger.Debug("could not get the replication factor of a bucket", "bucket", bucket, "err", err)
	}
	n, _ := f.needs.get(bucket)
	return n
}

// HasQuota reports whether the last prepare response said that the bucket has a quota. It sends no request.
func (f *Fleet) HasQuota(bucket string) bool {
	f.needs.mu.Lock()
	defer f.needs.mu.Unlock()
	return f.needs.known[bucket].hasQuota
}

// Cut returns the bucket's chunking settings from the last prepare response. size may be 0. It sends no request.
func (f *Fleet) Cut(bucket string) (size int, byContent bool) {
	f.needs.mu.Lock()
	defer f.needs.mu.Unlock()
	known := f.needs.known[bucket]
	return known.blockSize, known.byContent
}

// ForgetNeed invalidates the bucket's cached replication settings, so that the next call of Need fetches them.
func (f *Fleet) ForgetNeed(bucket string) { f.needs.forget(bucket) }

// DefaultBlockSize returns the cluster's block size as of the last response, or 0 if it has none. It sends no request.
func (f *Fleet) DefaultBlockSize() int { return int(f.needs.defaultBlockSize.Load()) }

// NoteDefaultBlockSize caches the cluster's default block size when a response other than a prepare response reports
// it.
func (f *Fleet) NoteDefaultBlockSize(size uint32) { f.needs.noteDefaultBlockSize(size) }
