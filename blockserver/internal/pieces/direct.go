package pieces

import (
	"context"
	"sync"

	"github.com/ashlar/ashlar/internal/direct"
)

// buffers are for shards read from nodes in this process, and rangeBuffers for parts of them.
var buffers, rangeBuffers = sync.Pool{New: newBuffer}, sync.Pool{New: newBuffer}

func newBuffer() any { return new([]byte) }

// pool keeps the read of a range from holding the buffer of a whole shard, for which it has reserved no memory.
func (w *wanted) pool() *sync.Pool {
	if w.pages.Len() > 0 || w.stored.Len() > 0 {
		return &rangeBuffers
	}
	return &buffers
}

// readDirectly fetches the frames of block w from a node in this process. If it returns neither true nor an error, the
// request has to go over HTTP. Only the first, short-timeout round of fetches uses it, because an in-process call
// reports no progress.
func (f *Fetcher) readDirectly(ctx context.Context, source string, w *wanted) (done bool, err error) {
	node := f.cfg.Direct.Find(source)
	if node == nil || w.plain || w.stored.Len() > 0 {
		return false, nil
	}
	from, buffer := f.cfg.Caller(), w.pool().Get().(*[]byte)
	call, cancel := context.WithTimeout(ctx, f.cfg.Patience)
	defer cancel()
	pages, isRange := w.pages, false
	frames, done, err := direct.Await(call, func() (body []byte, err error) {
		if pages.Len() == 0 {
			return node.Get(from, w.hash, (*buffer)[:0])
		}
		body, isRange, err = node.GetRange(from, w.hash, pages, (*buffer)[:0])
		return body, err
	})
	if ctx.Err() == nil && (done || err != nil) {
		f.noteResponse(source, err)
	}
	if err != nil {
		return false, err
	}
	defer w.pool().Put(buffer)
	if !done {
		return false, nil
	}
	*buffer = frames
	w.gotPages = isRange
	// Corrupt frames are fetched again over HTTP, because reporting the bad copy needs the node id from the HTTP
	// response.
	return w.take(frames) == nil, nil
}
