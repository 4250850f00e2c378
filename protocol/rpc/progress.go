package rpc

import "context"

// watchedPart is how many bytes are written between two calls of OnProgress's function. At MinBodyRate this
// takes four seconds.
const watchedPart = 256 << 10

type progressKey struct{}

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
