package rpc

import (
	"context"
	"time"
)

// watchedPart is how many bytes are written between two calls of OnProgress's function. At MinBodyRate this
// takes four seconds.
const watchedPart = 256 << 10

type progressKey struct{}

// boundKey marks a context of BoundByProgress.
type boundKey struct{}

// OnProgress returns a context for Client.Do that calls moved whenever bytes were written
// or read. With it a caller can tell a slow server from a hanging one. The functions that ctx has already are
// called too.
func OnProgress(ctx context.Context, moved func()) context.Context {
	if outer, inner := progressOf(ctx), moved; outer != nil && inner != nil {
		moved = func() {
			outer()
			inner()
		}
	}
	return context.WithValue(ctx, progressKey{}, moved)
}

func progressOf(ctx context.Context) func() {
	moved, _ := ctx.Value(progressKey{}).(func())
	return moved
}

// BoundByProgress returns the context for a request of a Client that moves size bytes. It ends if nothing moves for
// the time exchange plus one second per MiB, or if the request is slower than a server would accept (MinBodyRate).
// That replaces ClientConfig.Timeout. The caller must call end.
func BoundByProgress(ctx context.Context, exchange time.Duration, size int) (bounded context.Context, end func()) {
	timed, cancel := context.WithTimeout(context.WithValue(ctx, boundKey{}, true), exchange+time.Duration(size/MinBodyRate)*time.Second)
	still := exchange + time.Duration(size>>20)*time.Second
	hangs := time.AfterFunc(still, cancel)
	return OnProgress(timed, func() { hangs.Reset(still) }), func() {
		hangs.Stop()
		cancel()
	}
}
