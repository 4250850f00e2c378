package pieces

import (
	"context"

	"github.com/ashlar/ashlar/internal/block/bufferpool"
	"github.com/ashlar/ashlar/internal/block/inprocess"
)

// buffers are for shards read from nodes in this process.
var buffers bufferpool.Pool

// expectedSize estimates how many bytes a source sends.
func (w *wanted) expectedSize() int {
	if w.stored.Len() > 0 {
		return w.stored.Len()
	}
	return w.pages.ExpectedSize(w.size)
}

// readDirectly fetches the frames of block w from a node in this process. If it returns neither true nor an error, the
// request has to go over HTTP. Only the first, short-timeout round of fetches uses it, because an in-process call
// reports no progress.
func (f *Fetcher) readDirectly(ctx context.Context, source string, w *wanted) (done bool, err error) {
	node := f.cfg.Direct.Find(source)
	if node == nil || w.plain || w.stored.Len() > 0 {
		return false, nil
	}
	from, buffer := f.cfg.Caller(), buffers.Get(w.expectedSize())
	call, cancel := context.WithTimeout(ctx, f.cfg.Patience)
	defer cancel()
	pages, isRange := w.pages, false
	frames, done, err := inprocess.Await(call, func() (body []byte, err error) {
		if pages.Len() == 0 {
			return node.Get(from, w.hash, buffer.Data)
		}
		body, isRange, err = node.GetRange(from, w.hash, pages, buffer.Data)
		return body, err
	})
	if ctx.Err() == nil && (done || err != nil) {
		f.noteResponse(source, err)
	}
	if err != nil {
		return false, err
	}
	defer buffers.Put(buffer)
	if !done {
		return false, nil
	}
	buffer.Data = frames
	w.gotPages = isRange
	// Corrupt frames are fetched again over HTTP, because reporting the bad copy needs the node id from the HTTP
	// response.
	return w.take(frames) == nil, nil
}
