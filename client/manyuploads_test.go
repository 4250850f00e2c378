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
	for i := range puts {
		running.Go(func() {
			_, err := w.c.Put(t.Context(), w.bucket, fmt.Sprint(i), bytes.NewReader(content), client.WithBlockSize(client.MinBlockSize), beforeCommit(func() { <-commit }))
			if err != nil {
				t.Error(err)
			}
		})
	}
	wait.Until(t, "all uploads are open", func() bool { return t.Failed() || w.counters().GetUploads() == puts })
}
