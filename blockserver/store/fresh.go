package store

import (
	"sync"
	"time"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxFresh is how many bytes of a disk's newest warm copies (those that readers prefer) stay in the page cache
	// although nobody has read them.
	maxFresh = 256 << 20
	// maxUntracked is the size of the largest file whose eviction is left to the kernel.
	maxUntracked = 80 << 10
	// readReward is how many bytes may go through the page cache for each byte of a fresh copy that is read.
	readReward = 4
	// freshPause is the time without large warm copies after which the next ones count as another workload.
	freshPause = 5 * time.Minute
)

// fresh tracks a disk's most recently written copies among those that readers prefer (PutRequest.Warm). Many objects
// are read right after they are written, so these copies stay in the page cache. Keeping all written blocks cached
// would evict directories and frequently read blocks. So a block that ages out of this set is dropped from the cache,
// unless it was read.
//
// If these copies are not read, as those of a backup, caching them only costs CPU time. So they have an allowance of
// maxFresh bytes, which reads replenish. Beyond it they are written directly, but still tracked, so that the first reads
// bring the cache back. It is safe for concurrent use.
type fresh struct {
	mu sync.Mutex
	// queue has the oldest block first, and bytes is the sum of its sizes. unread has the sizes of those of its blocks
	// that nobody has read.
	queue  []freshBlock
	bytes  int64
	unread map[protocol.Hash]int64
	// spent is the used part of the allowance, and askedAt the time of the last call of spend.
	spent   int64
	askedAt time.Time
}

type freshBlock struct {
	hash protocol.Hash
	size int64
}

// add records a newly written block, and returns the older, unread blocks that should now be evicted from the page
// cache.
func (f *fresh) add(h protocol.Hash, size int64) (old []protocol.Hash) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unread == nil {
		f.unread = map[protocol.Hash]int64{}
	}
	f.queue, f.bytes, f.unread[h] = append(f.queue, freshBlock{h, size}), f.bytes+size, size
	for f.bytes > maxFresh {
		first := f.queue[0]
		f.queue, f.bytes = f.queue[1:], f.bytes-first.size
		if f.unread[first.hash] > 0 {
			delete(f.unread, first.hash)
			old = append(old, first.hash)
		}
	}
	return old
}

// spend reports whether a warm copy of this size should go through the page cache, and if so, counts it.
func (f *fresh) spend(size int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.askedAt) >= freshPause {
		f.spent = 0
	}
	f.askedAt = time.Now()
	if f.spent >= maxFresh {
		return false
	}
	f.spent = min(f.spent+size, maxFresh)
	return true
}

func (f *fresh) noteRead(h protocol.Hash) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.spent = max(f.spent-readReward*f.unread[h], 0)
	delete(f.unread, h)
}

// keepFresh records a newly written file of this size, and drops older unread ones from the page cache. Their headers
// stay cached, because version updates and block listings read them.
func (d *disk) keepFresh(h protocol.Hash, size int64) {
	if size <= maxUntracked {
		return
	}
	for _, old := range d.fresh.add(h, size) {
		// Errors are ignored: the block may have been deleted by now, and eviction is only an optimization.
		if file, err := d.fs.Open(d.blockName(old)); err == nil {
			file.ForgetCache(blockfile.HeaderSize)
			_ = file.Close()
		}
	}
}
