package client_test

import (
	"bytes"
	"fmt"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestMoreUploadsThanOneSessionHas: by content, a put of 80 MiB has several pages already, and a gateway has one client.
func TestMoreUploadsThanOneSessionHas(t *testing.T) {
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	const puts = protocol.MaxUploadsPerSession + 6
	content := bytes.Repeat(randomBytes(w.rng, client.MinBlockSize), protocol.MaxBlocksPerPage+1)
	var running sync.WaitGroup
	defer running.Wait()
	commit := make(chan struct{})
	defer close(commit)
	// They begin one by one, because a burst of requests would open more sessions by itself.
	for i := range puts {
		waitsOrEnded := make(chan struct{}, 2)
		running.Go(func() {
			awaitOthers := beforeCommit(func() { waitsOrEnded <- struct{}{}; <-commit })
			if _, err := w.c.Put(t.Context(), w.bucket, fmt.Sprint(i), bytes.NewReader(content), client.WithBlockSize(client.MinBlockSize), awaitOthers); err != nil {
				t.Error(err)
			}
			waitsOrEnded <- struct{}{}
		})
		<-waitsOrEnded
	}
	wait.Until(t, "all uploads are open", func() bool { return t.Failed() || w.counters().GetUploads() == puts })
}
