package terminal

import (
	"context"
	"io"
)

// Interruptible returns a reader that reads r until ctx is done. Without it, a read from an
// idle terminal or pipe would block forever.
func Interruptible(ctx context.Context, r io.Reader) io.Reader {
	pr, pw := io.Pipe()
	context.AfterFunc(ctx, func() { _ = pw.CloseWithError(context.Cause(ctx)) })
	go func() {
		_, err := io.Copy(pw, r)
		_ = pw.CloseWithError(err)
	}()
	return pr
}
