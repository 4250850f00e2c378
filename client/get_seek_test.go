package client_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// open returns a Reader that is closed at the end of the test.
func (w *world) open(c *client.Client, name string, opts ...client.Option) *client.Reader {
	w.t.Helper()
	r, err := c.Get(w.t.Context(), w.bucket, name, opts...)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = r.Close() })
	return r
}

// putCycle stores an object of so many small blocks, of which only seven differ.
func (w *world) putCycle(name string, blocks int) []byte {
	const size = client.MinBlockSize
	content := bytes.Repeat(randomBytes(w.rng, 7*size), blocks/7+1)[:blocks*size-3]
	w.put(w.bucket, name, content, client.WithBlockSize(size))
	return content
}

// testSeek compares random calls with those of a bytes.Reader.
func testSeek(t *testing.T, w *world) {
	pages, inline, single := w.putCycle("pages", 2*protocol.MaxBlocksPerPage+9), randomBytes(w.rng, 900), randomBytes(w.rng, 9000)
	w.put(w.bucket, "inline", inline)
	w.put(w.bucket, "single", single)
	w.put(w.bucket, "empty", nil)
	memory := client.NewReadMemory(2 * client.MinBlockSize)
	tight := w.Open(client.Config{MemoryBudget: 2 * client.MinBlockSize, CacheSize: 1 << 20})
	for _, tc := range []struct {
		client  *client.Client
		name    string
		content []byte
		opts    []client.Option
	}{
		{w.c, "pages", pages, nil},
		{w.c, "pages", pages[1500:300_000], []client.Option{client.WithRange(1500, 298_500), client.OnDemand()}},
		{tight, "pages", pages, []client.Option{client.WithReadMemory(memory)}},
		{w.c, "inline", inline[10:800], []client.Option{client.WithRange(10, 790)}},
		{w.c, "single", single, nil},
		{w.c, "empty", nil, nil},
	} {
		r := w.open(tc.client, tc.name, tc.opts...)
		w.compareWithModel(r, bytes.NewReader(tc.content))
		_ = r.Close()
		if ahead, kept := tc.client.Ahead(), r.Kept(); ahead != 0 || kept != 0 || memory.Used() != 0 {
			t.Errorf("%s leaves %d bytes of read-ahead, %d blocks, and %d bytes of the ReadMemory", tc.name, ahead, kept, memory.Used())
		}
		_, seekErr := r.Seek(0, io.SeekStart)
		_, readErr := r.Read(make([]byte, 1))
		_, atErr := r.ReadAt(make([]byte, 1), 0)
		for _, err := range []error{seekErr, readErr, atErr} {
			if !errors.Is(err, fs.ErrClosed) {
				t.Errorf("%s after Close: %v", tc.name, err)
			}
		}
	}

	r := w.open(w.c, "single", client.WithRange(5, 0))
	for _, bad := range []struct {
		offset int64
		whence int
	}{{-1, io.SeekStart}, {math.MaxInt64, io.SeekEnd}, {math.MinInt64, io.SeekEnd}, {0, 3}} {
		if _, err := r.Seek(bad.offset, bad.whence); !errors.Is(err, fs.ErrInvalid) || r.Offset() != 5 {
			t.Errorf("Seek%v: %v, at %d", bad, err, r.Offset())
		}
	}
	if _, err := r.ReadAt(make([]byte, 1), -1); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("ReadAt before the range: %v", err)
	}
}

func (w *world) compareWithModel(r *client.Reader, model *bytes.Reader) {
	w.t.Helper()
	size := model.Size()
	if r.Size() != size {
		w.t.Fatalf("the size is %d, want %d", r.Size(), size)
	}
	for step := range 150 {
		var call string
		var do func(from seekableReader) (any, error)
		seek := func(offset int64, whence int) {
			call = fmt.Sprintf("Seek(%d, %d)", offset, whence)
			do = func(from seekableReader) (any, error) { return from.Seek(offset, whence) }
		}
		n, anywhere, near := 1+w.rng.IntN(1<<w.rng.IntN(14)), w.rng.Int64N(size+2), w.rng.Int64N(1<<w.rng.IntN(14))
		switch choice := w.rng.IntN(9); {
		case choice == 0:
			seek(anywhere, io.SeekStart)
		case choice == 1:
			seek(near, io.SeekCurrent)
		case choice == 2:
			seek(-near, io.SeekCurrent)
		case choice == 3:
			seek(1-near, io.SeekEnd)
		case choice == 4:
			call = fmt.Sprintf("ReadAt(%d bytes, %d)", n, anywhere)
			do = func(from seekableReader) (any, error) {
				p := make([]byte, n)
				got, err := from.ReadAt(p, anywhere)
				return string(p[:got]), err
			}
		case choice == 5 && model.Len() < 20_000:
			call = "WriteTo"
			do = func(from seekableReader) (any, error) {
				var b bytes.Buffer
				_, err := from.WriteTo(&b)
				return b.String(), err
			}
		default:
			call = fmt.Sprintf("ReadFull(%d bytes)", n)
			do = func(from seekableReader) (any, error) {
				p := make([]byte, n)
				got, err := io.ReadFull(from, p)
				return string(p[:got]), err
			}
		}
		got, err := do(r)
		want, wantErr := do(model)
		if got != want || (err == nil) != (wantErr == nil) || (err == io.EOF) != (wantErr == io.EOF) || r.Remaining() != int64(model.Len()) {
			w.t.Fatalf("%s, step %d, %s: equal results: %t; error %v, want %v; %d bytes are left, want %d",
				r.Object().Name, step, call, got == want, err, wantErr, r.Remaining(), model.Len())
		}
	}
}

type seekableReader interface {
	io.ReadSeeker
	io.ReaderAt
	io.WriterTo
}

// testOnDemand: a small read requests one block, and a long one gets the whole read-ahead back.
func testOnDemand(t *testing.T, w *world) {
	const size = client.MinBlockSize
	w.putCycle("object", 60)
	r := w.open(w.c, "object", client.OnDemand())
	readFrom := func(offset int64, n int64) {
		t.Helper()
		if _, err := r.Seek(offset, io.SeekStart); err != nil {
			t.Fatal(err)
		}
		if _, err := io.CopyN(io.Discard, r, n); err != nil {
			t.Fatal(err)
		}
	}
	want := func(when string, fetched, ahead int64) {
		t.Helper()
		if got := r.Stats().BlocksFetched; got != fetched || r.Ahead() != ahead*size {
			t.Errorf("%s: %d blocks are fetched and %d ahead, want %d and %d", when, got, r.Ahead()/size, fetched, ahead)
		}
	}
	want("after Get", 0, 0)
	readFrom(20*size+100, 10)
	want("after a small read", 1, 0)
	// http.ServeContent reads a little, seeks to the end and comes back.
	if _, err := r.Seek(0, io.SeekEnd); err != nil {
		t.Fatal(err)
	}
	readFrom(20*size, 10*size)
	want("after a long read", 10, client.DefaultReadAhead+1)
	readFrom(32*size, 1)
	want("after a skip into the read-ahead", 11, client.DefaultReadAhead+1)
	readFrom(0, 1)
	want("after a jump", 12, 0)
}

// testParallelReadAt: callers share blocks, and the Reader keeps a bounded number.
func testParallelReadAt(t *testing.T, w *world) {
	const callers, blocksEach, size = 8, 6, client.MinBlockSize
	content := w.putCycle("object", callers*blocksEach+1)
	for _, tc := range []struct {
		client *client.Client
		most   int
	}{{w.c, 4 + 2*callers}, {w.Open(client.Config{MemoryBudget: 3 * size}), 3}} {
		r := w.open(tc.client, "object", client.OnDemand())
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				p := make([]byte, 700)
				for at := i * blocksEach * size; at < (i+1)*blocksEach*size; at += len(p) {
					if _, err := r.ReadAt(p, int64(at)); err != nil || !bytes.Equal(p, content[at:at+len(p)]) {
						t.Errorf("wrong bytes at %d, or %v", at, err)
					}
				}
			})
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content) {
			t.Errorf("Read beside ReadAt: %d bytes, %v", len(got), err)
		}
		all.Wait()
		if kept := r.Kept(); kept == 0 || kept > tc.most {
			t.Errorf("the Reader keeps %d blocks, want 1 to %d", kept, tc.most)
		}
	}
}

// touchedBlocks notes which blocks its callers need.
type touchedBlocks struct {
	io.ReaderAt
	size   int64
	blocks map[int64]bool
}

func (b *touchedBlocks) ReadAt(p []byte, offset int64) (int, error) {
	n, err := b.ReaderAt.ReadAt(p, offset)
	for i := offset / b.size; n > 0 && i*b.size < offset+int64(n); i++ {
		b.blocks[i] = true
	}
	return n, err
}

// testZip: one file of an archive costs the blocks that package zip reads from, each once.
func testZip(t *testing.T, w *world) {
	const blockSize = 16 << 10
	var archive bytes.Buffer
	files := map[string][]byte{}
	z := zip.NewWriter(&archive)
	for i := range 20 {
		name := fmt.Sprint("file-", i)
		files[name] = randomBytes(w.rng, 40_000)
		f, err := z.Create(name)
		if err == nil {
			_, err = f.Write(files[name])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	w.put(w.bucket, "archive", archive.Bytes(), client.WithBlockSize(blockSize))

	r := w.open(w.c, "archive", client.OnDemand())
	touched := &touchedBlocks{r, blockSize, map[int64]bool{}}
	opened, err := zip.NewReader(touched, r.Size())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := fs.ReadFile(opened, "file-7"); err != nil || !bytes.Equal(got, files["file-7"]) {
		t.Fatalf("%d bytes, %v", len(got), err)
	}
	if got, need := r.Stats().BlocksFetched, len(touched.blocks); got != int64(need) || need > 6 || r.Ahead() != 0 {
		t.Errorf("fetched %d of %d blocks and %d bytes ahead; zip needs %d blocks", got, r.Object().Blocks, r.Ahead(), need)
	}
}

// A Reader on demand may fetch its blocks long after Get, so it holds even a single one.
func TestSeekOutlivesItsObject(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorldWithoutGrace(t)
	outlive := func(name string, content []byte) {
		c := w.Open(client.Config{})
		c.SetHoldAfter(0)
		r := w.open(c, name, client.OnDemand())
		wait.Until(t, "the read is held", func() bool { return w.counters().Holds == 1 })
		w.deleteAndCollect(name)
		w.compareWithModel(r, bytes.NewReader(content))
		_ = r.Close()
		w.awaitNothingLeft()
	}
	outlive("pages", w.putCycle("pages", protocol.MaxBlocksPerPage+5))
	single := randomBytes(w.rng, 9000)
	w.put(w.bucket, "single", single)
	outlive("single", single)
}
