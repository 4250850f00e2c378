package export

import (
	"context"
	"sync"
)

// inParallel calls work for each item that produce submits, in n goroutines. The first error cancels the rest.
func inParallel[T any](ctx context.Context, n int, produce func(submit func(T) error) error, work func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	items := make(chan T, n)
	var workers sync.WaitGroup
	for range n {
		workers.Go(func() {
			for item := range items {
				if ctx.Err() != nil {
					return
				}
				if err := work(ctx, item); err != nil {
					cancel(err)
				}
			}
		})
	}
	err := produce(func(item T) error {
		select {
		case items <- item:
		case <-ctx.Done():
		}
		return context.Cause(ctx)
	})
	if close(items); err != nil {
		cancel(err)
	}
	workers.Wait()
	return context.Cause(ctx)
}
