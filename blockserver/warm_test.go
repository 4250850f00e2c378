package blockserver

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/protocol"
)

// cacheWatch counts the bytes of new files that are dropped from the page cache.
type cacheWatch struct {
	durable.FS
	dropped atomic.Int64
}

type watchedFile struct {
	durable.File
	watch *cacheWatch
}

func (w *cacheWatch) Create(name string) (durable.File, error) {
	f, err := w.FS.Create(name)
	return watchedFile{f, w}, err
}

func (f watchedFile) ForgetCache(from int64) {
	size, _ := f.Size()
	f.watch.dropped.Add(size - from)
}

// TestOnlyWarmCopiesStayInThePageCache, over HTTP and in a direct call.
func TestOnlyWarmCopiesStayInThePageCache(t *testing.T) {
	t.Parallel()
	const size = 400_000
	watch := &cacheWatch{FS: crashfs.New(crashfs.Config{})}
	n := startReady(t, func(cfg *Config) { cfg.Data[0].FS = watch })
	check := func(what string, warm bool) {
		t.Helper()
		if dropped := watch.dropped.Swap(0); (dropped < size) != warm {
			t.Errorf("%s, warm %v: %d bytes have left the page cache", what, warm, dropped)
		}
	}
	n.mustPut(randomBytes(1, size))
	check("HTTP", false)
	plain := randomBytes(2, size)
	if a := n.do(http.MethodPut, pathOf(plain), plain, protocol.HeaderWarm, "1"); a.StatusCode != http.StatusCreated {
		t.Fatal(a.Status)
	}
	check("HTTP", true)
	for warm, plain := range map[bool][]byte{false: randomBytes(3, size), true: randomBytes(4, size)} {
		block := directBlock(t, plain)
		block.Warm = warm
		if _, err := n.local.Put(inprocess.Caller{Cluster: n.store.Cluster()}, block); err != nil {
			t.Fatal(err)
		}
		check("direct", warm)
	}
}
