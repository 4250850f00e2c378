package client

import (
	"bufio"
	"context"
	"io"
	"io/fs"

	"github.com/ashlar/ashlar/protocol"
)

// writerBuffer is how many bytes a Writer collects before it wakes the goroutine of its put.
const writerBuffer = 32 << 10

var (
	errWriterClosed  = &protocol.Error{Kind: protocol.Canceled, Detail: "the writer is closed", Err: fs.ErrClosed}
	errWriterAborted = &protocol.Error{Kind: protocol.Canceled, Detail: "the writer was aborted", Err: fs.ErrClosed}
)

// Writer is a put that takes its content through Write. The object appears at Close, atomically. A Writer is not safe
// for concurrent use, except that Abort may be called at any time.
//
// Defer Abort, not Close: after an early return, Close would store the truncated content.
type Writer struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	pipe   *io.PipeWriter
	buffer *bufio.Writer
	closed bool

	// done is closed when the put has ended with object or err.
	done   chan struct{}
	object Object
	err    error
}

// NewWriter begins to store bucket/name, and takes the options of Put. Blocks are uploaded while the caller writes.
// ctx applies until Close returns; if it ends before Close, nothing is stored. The caller must call Close or Abort.
//
// A Writer needs memory for one block beside Config.MemoryBudget, so an idle one holds up no other put. Functions in
// opts are called from other goroutines.
func (c *Client) NewWriter(ctx context.Context, bucket, name string, opts ...Option) (*Writer, error) {
	o, err := applyPutOptions(bucket, name, opts)
	if err != nil {
		return nil, err
	}
	o.slowSource = true
	ctx, cancel, err := c.openCall(ctx)
	if err != nil {
		return nil, err
	}
	content, pipe := io.Pipe()
	w := &Writer{ctx: ctx, cancel: cancel, pipe: pipe, buffer: bufio.NewWriterSize(pipe, writerBuffer), done: make(chan struct{})}
	// This wakes a put that waits for content, and a Write that waits for a put that has failed.
	context.AfterFunc(ctx, func() { _ = pipe.CloseWithError(w.canceled()) })
	go func() {
		defer c.calls.Done()
		defer close(w.done)
		w.object, w.err = c.runPut(ctx, bucket, name, content, o)
		if w.err != nil && ctx.Err() != nil && protocol.KindOf(w.err) != protocol.UnknownOutcome {
			w.err = w.canceled() // The put would blame its source, which is only the pipe.
		}
		cancel(nil)
	}()
	return w, nil
}

// canceled returns the error of a Writer whose context is done.
func (w *Writer) canceled() error {
	return protocol.Errorf(protocol.Canceled, "nothing was stored: %w", context.Cause(w.ctx))
}

// Write adds p to the content. Success does not mean that p is stored; only that of Close does. When the put has
// failed, Write and Close return its error.
func (w *Writer) Write(p []byte) (n int, err error) {
	if w.closed {
		return 0, errWriterClosed
	}
	if w.ctx.Err() == nil {
		if n, err = w.buffer.Write(p); err == nil {
			return n, nil
		}
	}
	<-w.done
	return n, w.err
}

// Close commits the object, and returns what Put would. A second Close returns the same. There is no separate Commit,
// because code that takes an io.WriteCloser would never call it.
func (w *Writer) Close() error {
	w.closed = true
	// After the end of the context the put must not see io.EOF, or it might commit truncated content.
	if w.buffer.Flush() == nil && w.ctx.Err() == nil {
		_ = w.pipe.Close()
	}
	<-w.done
	return w.err
}

// Abort ends the put without storing anything, and waits for that. After Close it does nothing. While Close runs, it
// acts like the end of the context: Close then says whether the object was stored.
func (w *Writer) Abort() {
	w.cancel(errWriterAborted)
	<-w.done
}

// Object returns the committed object after a successful Close, and else the zero Object.
func (w *Writer) Object() Object {
	if !w.closed || w.err != nil {
		return Object{}
	}
	return w.object
}
