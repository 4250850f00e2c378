package blockserver

import (
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/blockserver/store/blockfile"
	"github.com/ashlar/ashlar/internal/block/blockzstd"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/disk/directio"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// alignmentWatch counts the direct writes that need no copy.
type alignmentWatch struct {
	durable.FS
	aligned atomic.Int64
}

type directFile interface {
	durable.File
	directio.File
}

type alignedFile struct {
	directFile
	watch *alignmentWatch
}

func (w *alignmentWatch) Create(name string) (durable.File, error) {
	f, err := w.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return alignedFile{f.(directFile), w}, nil
}

func (f alignedFile) WriteDirect(p []byte, offset int64) error {
	if directio.IsAligned(p) {
		f.watch.aligned.Add(1)
	}
	return f.directFile.WriteDirect(p, offset)
}

// TestBodiesAreWrittenDirectlyWithoutACopy, unless the node is short of memory.
func TestBodiesAreWrittenDirectlyWithoutACopy(t *testing.T) {
	t.Parallel()
	if inprocess.FileHeaderSize != blockfile.HeaderSize {
		t.Fatal("the two sizes of the header differ")
	}
	watch := &alignmentWatch{FS: crashfs.New(crashfs.Config{})}
	n := startReady(t, func(cfg *Config) { cfg.Data[0].FS = watch })
	n.store.SetFeatureLevel(5)
	put := func(size int, want int64) {
		t.Helper()
		plain := randomBytes(1, size)
		a := n.do(http.MethodPut, pathOf(plain), blockzstd.AppendRaw(nil, plain), "Content-Encoding", "zstd", protocol.HeaderPlainSize, strconv.Itoa(size))
		if got := watch.aligned.Swap(0); a.StatusCode != http.StatusCreated || got != want {
			t.Errorf("%d bytes: %s, with %d aligned direct writes", size, a.Status, got)
		}
	}
	put(directio.MinSize, 1)
	put(2<<20+1, 1) // Its buffer grows on the way.
	if err := n.memory.charge(rpc.Sender{}, DefaultMaxMemory/2); err != nil {
		t.Fatal(err)
	}
	defer n.memory.discharge(rpc.Sender{}, DefaultMaxMemory/2)
	put(directio.MinSize+1, 0)
}
