package blocks

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// cacheWorld is a cache on a fake blockserver that has every block.
type cacheWorld struct {
	*world
	cache *Cache
	// wait holds up the responses of the blockserver, if it is set.
	wait chan struct{}

	mu     sync.Mutex
	blocks map[string][]byte
}

func newCacheWorld(t *testing.T, limit int64) *cacheWorld {
	t.Helper()
	w := &cacheWorld{world: newWorld(t, 1), blocks: map[string][]byte{}}
	w.cache = NewCache(w.fleet, limit)
	w.nodes[0].setGet(func(ctx *fasthttp.RequestCtx) error {
		w.mu.Lock()
		plain, known := w.blocks[string(ctx.Path())]
		wait := w.wait
		w.mu.Unlock()
		if wait != nil {
			<-wait
		}
		if !known {
			return protocol.Errorf(protocol.NotFound, "says the fake")
		}
		ctx.Response.SetBody(plain)
		return nil
	})
	return w
}

// store makes a block of size bytes. Blocks with other numbers have other content.
func (w *cacheWorld) store(number, size int) Ref {
	plain := bytes.Repeat([]byte(fmt.Sprintf("%09d\n", number)), size/10+1)[:size]
	r := w.refTo(plain)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.blocks[blockPath(r.Hash)] = plain
	return r
}

// read fetches a block through the cache, and fails the test if its content is wrong.
func (w *cacheWorld) read(r Ref) (fetched bool) {
	w.t.Helper()
	b, fetched, err := w.cache.Fetch(w.t.Context(), r)
	if err != nil {
		w.t.Fatal(err)
	}
	defer b.Release()
	if protocol.HashOf(b.Plain) != r.Hash {
		w.t.Error("the block has wrong content")
	}
	return fetched
}

// setWait holds up all further responses until the channel is closed.
func (w *cacheWorld) setWait(wait chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wait = wait
}

// TestCacheKeepsWhatIsReadAgain: the second reader fetches a block too, and all further ones find it in memory.
func TestCacheKeepsWhatIsReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 1<<20)
		r := w.store(1, 10_000)
		for i, want := range []bool{true, true, false, false} {
			if got := w.read(r); got != want {
				t.Errorf("read %d: fetched %v, not %v", i+1, got, want)
			}
		}
		if b := w.cache.Lookup(r); b == nil {
			t.Error("the block is not in memory")
		} else {
			b.Release()
		}
		wrong := r
		wrong.Size--
		if _, _, err := w.cache.Fetch(t.Context(), wrong); protocol.KindOf(err) != protocol.DataLost {
			t.Errorf("with a wrong size: %v", err)
		}
		w.cache.Close()
		if used := w.cache.Used(); used != 0 || !w.read(r) || !w.read(r) || !w.read(r) {
			t.Errorf("a closed cache keeps blocks, and uses %d bytes", used)
		}
	})
}

// TestNoCache: a client without a cache fetches every block each time.
func TestNoCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 0)
		r := w.store(1, 10_000)
		for range 4 {
			if !w.read(r) {
				t.Error("the block was in memory")
			}
		}
		if used := w.cache.Used(); used != 0 {
			t.Errorf("uses %d bytes", used)
		}
	})
}

// TestCacheOutlivesScans: reading something larger than the cache, once or again and again, pushes out nothing.
func TestCacheOutlivesScans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 1<<20)
		popular := w.store(0, 100_000)
		w.read(popular)
		w.read(popular)
		for range 3 {
			for i := range 30 {
				w.read(w.store(1+i, 60_000))
			}
			if w.read(popular) {
				t.Fatal("the block that others need was pushed out")
			}
		}
	})
}

// TestCacheBound: the cache never uses more than its limit, by the sizes of its buffers, and uses most of it.
func TestCacheBound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		w := newCacheWorld(t, limit)
		for i := range 400 {
			r := w.store(i, 100+i*i%30_000)
			w.read(r)
			w.read(r)
			memory := int64(0)
			for _, k := range w.cache.items {
				memory += itemCost
				if k.block != nil {
					memory += int64(cap(k.block.Plain))
				}
			}
			if used := w.cache.Used(); used != memory || used > limit {
				t.Fatalf("after %d blocks, the cache says that it uses %d bytes of %d, and uses %d", i+1, used, limit, memory)
			}
		}
		if used := w.cache.Used(); used < limit/2 {
			t.Errorf("the cache uses only %d bytes", used)
		}
		// Not even the names of many small blocks may take the room of the content.
		for i := range 2 * limit / leastSeen {
			w.read(w.store(1000+i, 100))
		}
		if n := w.cache.seen.Len(); n > limit/leastSeen {
			t.Errorf("the cache remembers %d names", n)
		}
		large := w.store(5000, limit)
		w.read(large)
		w.read(large)
		if !w.read(large) || w.cache.kept.Len() == 0 {
			t.Error("a block that does not fit has pushed out the others")
		}
	})
}

// TestSharedFetch: readers that want the same block at the same time share one request, also when one of them gives up.
func TestSharedFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 1<<20)
		r := w.store(1, 10_000)
		hold := make(chan struct{})
		w.setWait(hold)
		hurried, giveUp := context.WithCancel(t.Context())
		gaveUp := make(chan error, 1)
		var readers sync.WaitGroup
		readers.Go(func() { w.read(r) })
		wait.Until(t, "the first request", func() bool { return w.nodes[0].countRequests() == 1 })
		for range 5 {
			readers.Go(func() {
				if w.read(r) {
					t.Error("the block was fetched twice")
				}
			})
		}
		go func() {
			_, _, err := w.cache.Fetch(hurried, r)
			gaveUp <- err
		}()
		wait.Until(t, "all wait", func() bool { return w.countWaiting(r) == 6 })
		giveUp()
		if err := <-gaveUp; protocol.KindOf(err) != protocol.Canceled {
			t.Errorf("a reader that gave up: %v", err)
		}
		close(hold)
		readers.Wait()
		if n := w.nodes[0].countRequests(); n != 1 {
			t.Errorf("%d requests for one block", n)
		}
		if b := w.cache.Lookup(r); b == nil {
			t.Error("a block that several readers wanted is not in memory")
		} else if b.Release(); b.uses.Load() != 1 {
			t.Errorf("%d uses are left, not that of the cache alone", b.uses.Load())
		}
	})
}

func (w *cacheWorld) countWaiting(r Ref) int32 {
	w.cache.mu.Lock()
	defer w.cache.mu.Unlock()
	if f := w.cache.running[blockKey{r.Hash, r.Size}]; f != nil {
		return f.waiting
	}
	return 0
}

// TestSharedFailure: if the reader that fetches gives up, one of those that wait for it fetches the block for all.
func TestSharedFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const others = 5
		w := newCacheWorld(t, 1<<20)
		r := w.store(1, 10_000)
		hold := make(chan struct{})
		w.setWait(hold)
		ctx, giveUp := context.WithCancel(t.Context())
		failed := make(chan error, 1)
		go func() {
			_, _, err := w.cache.Fetch(ctx, r)
			failed <- err
		}()
		wait.Until(t, "the first request", func() bool { return w.nodes[0].countRequests() == 1 })
		got := make(chan bool, others)
		for range others {
			go func() { got <- w.read(r) }()
		}
		wait.Until(t, "the others wait", func() bool { return w.countWaiting(r) == others })
		giveUp()
		if err := <-failed; protocol.KindOf(err) != protocol.Canceled {
			t.Errorf("the first reader: %v", err)
		}
		wait.Until(t, "one fetches, and the rest wait", func() bool { return w.countWaiting(r) == others-1 })
		close(hold)
		fetched := 0
		for range others {
			if <-got {
				fetched++
			}
		}
		if n := w.nodes[0].countRequests(); fetched != 1 || n != 2 {
			t.Errorf("%d of the others have fetched the block, with %d requests in all", fetched, n)
		}
	})
}

// TestGivingUpLate: a reader that gives up while the block arrives leaves no use of it behind.
func TestGivingUpLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 1<<20)
		ctx, giveUp := context.WithCancel(t.Context())
		giveUp()
		const readers = 50 // about half of them see the block, and the others that ctx has ended
		f := &sharedFetch{done: make(chan struct{}), block: &Block{}}
		f.block.uses.Store(1 + readers)
		close(f.done)
		for range readers {
			w.cache.await(ctx, blockKey{}, f).Release()
		}
		if n := f.block.uses.Load(); n != 1 {
			t.Errorf("%d uses are left, not 1", n)
		}
	})
}

// TestCacheUnderLoad lets readers, blocks that are pushed out and Close meet. Every reader must have the right bytes
// until it releases the block. The race detector would find a buffer that is used again too early.
func TestCacheUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCacheWorld(t, 100_000)
		seed := chance.Seed(t)
		refs := make([]Ref, 20)
		for i := range refs {
			refs[i] = w.store(i, 9000+i)
		}
		var readers sync.WaitGroup
		for i := range 8 {
			readers.Go(func() {
				rng := rand.New(rand.NewPCG(seed, uint64(i)))
				held := make([]*Block, 3)
				for n := range 400 {
					if i == 0 && n == 300 {
						w.cache.Close()
					}
					r := refs[min(rng.IntN(len(refs)), rng.IntN(len(refs)))]
					b, _, err := w.cache.Fetch(t.Context(), r)
					if err != nil {
						t.Error(err)
						return
					}
					old := held[n%len(held)]
					held[n%len(held)] = b
					if old != nil && protocol.HashOf(old.Plain) != refs[len(old.Plain)-9000].Hash {
						t.Error("a block has changed while it was read")
					}
					old.Release()
				}
				for _, b := range held {
					b.Release()
				}
			})
		}
		readers.Wait()
		if used := w.cache.Used(); used != 0 {
			t.Errorf("a closed cache uses %d bytes", used)
		}
	})
}
