package store

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/pacing/memlimit"
	"github.com/ashlar/ashlar/protocol"
)

const (
	lockShards = 64
	// maxSound bounds each of the two maps in the cache of verified blocks (type sound). Evicting a hash only causes
	// its block to be verified again.
	maxSound = 1 << 19
	// soundMemory is the memory of an entry in both maps.
	soundMemory = 128
	// codecsPerCPU bounds the blocks that are checked at once. Each codec keeps a buffer of
	// up to protocol.MaxBlockSize.
	codecsPerCPU = 2
)

// locks has one mutex for each hash that is in use.
type locks struct {
	shards [lockShards]struct {
		sync.Mutex
		held map[protocol.Hash]*lock
	}
}

type lock struct {
	users int
	turn  chan struct{}
}

func newLocks() *locks {
	l := &locks{}
	for i := range l.shards {
		l.shards[i].held = map[protocol.Hash]*lock{}
	}
	return l
}

// lock waits for h's mutex and returns the function that unlocks it.
func (l *locks) lock(ctx context.Context, h protocol.Hash) (unlock func(), err error) {
	shard := &l.shards[int(h[0])%lockShards]
	shard.Lock()
	mine := shard.held[h]
	if mine == nil {
		mine = &lock{turn: make(chan struct{}, 1)}
		shard.held[h] = mine
	}
	mine.users++
	shard.Unlock()
	leave := func() {
		shard.Lock()
		defer shard.Unlock()
		if mine.users--; mine.users == 0 {
			delete(shard.held, h)
		}
	}
	select {
	case mine.turn <- struct{}{}:
		return func() { <-mine.turn; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, canceled(ctx.Err())
	}
}

// sound has the hashes of the blocks that need no further check until the next restart: the file was verified, and its
// bytes, name and version slot were all written or synced.
type sound struct {
	mu       sync.Mutex
	now, old map[protocol.Hash]*disk
}

// openStores counts the stores among which the memory for sound blocks is divided.
var openStores atomic.Int64

func newSound() *sound { return &sound{now: map[protocol.Hash]*disk{}} }

func (s *sound) has(h protocol.Hash, d *disk) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if on, found := s.now[h]; found {
		return on == d
	}
	return s.old[h] == d
}

func (s *sound) add(h protocol.Hash, d *disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fitting := memlimit.Current().VerifiedBlocks() / soundMemory / max(openStores.Load(), 1)
	if int64(len(s.now)) >= min(maxSound, fitting) {
		s.now, s.old = map[protocol.Hash]*disk{}, s.now
	}
	s.now[h] = d
}

func (s *sound) remove(h protocol.Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.now, h)
	delete(s.old, h)
}

// codecs is a pool of limited size: get waits until a codec is free.
type codecs struct {
	free chan *blockfile.Codec
}

// processCodecs returns the codecs of all stores in the process. Nobody waits for a disk while holding one.
var processCodecs = sync.OnceValues(newCodecs)

func newCodecs() (*codecs, error) {
	n := memlimit.Current().Codecs(codecsPerCPU)
	c := &codecs{free: make(chan *blockfile.Codec, n)}
	for range n {
		codec, err := blockfile.NewCodec()
		if err != nil {
			return nil, err
		}
		c.free <- codec
	}
	return c, nil
}

func (c *codecs) get(ctx context.Context) (*blockfile.Codec, error) {
	select {
	case codec := <-c.free:
		return codec, nil
	case <-ctx.Done():
		return nil, canceled(ctx.Err())
	}
}

func (c *codecs) put(codec *blockfile.Codec) { c.free <- codec }
