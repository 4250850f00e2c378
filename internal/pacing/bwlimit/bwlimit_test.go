package bwlimit

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(1000)
		<-time.After(time.Hour)
		start := time.Now()
		var group sync.WaitGroup
		for range 10 {
			group.Go(func() { _ = l.Wait(t.Context(), 500) })
		}
		group.Wait()
		if took := time.Since(start); took != 5*time.Second-maxCredit {
			t.Errorf("5000 bytes took %v", took)
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := l.Wait(ctx, 500); !errors.Is(err, context.Canceled) {
			t.Errorf("got %v", err)
		}
	})
}

func TestReadersAndWritersShareTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, start := New(1000), time.Now()
		n, err := io.Copy(l.Writer(t.Context(), io.Discard), l.Reader(t.Context(), bytes.NewReader(make([]byte, 2500))))
		if took := time.Since(start); n != 2500 || err != nil || took != 5*time.Second {
			t.Errorf("%d bytes took %v: %v", n, took, err)
		}
	})
}
