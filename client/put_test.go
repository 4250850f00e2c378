package client_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testBlockCount: Put and Copy count blocks as Stat does, however many requests the list of blocks takes.
func testBlockCount(t *testing.T, w *world) {
	const blockSize = 8 << 10
	block := randomBytes(w.rng, blockSize)
	for _, blocks := range []int{0, 1, 3, protocol.MaxBlocksPerPage, 2*protocol.MaxBlocksPerPage + 1} {
		put, errPut := w.c.Put(t.Context(), w.bucket, "put", bytes.NewReader(bytes.Repeat(block, blocks)), client.WithBlockSize(blockSize))
		copied, errCopy := w.c.Copy(t.Context(), client.Source{Bucket: w.bucket, Name: "put"}, w.bucket, "copy")
		stored, errStat := w.c.Stat(t.Context(), w.bucket, "copy")
		if err := errors.Join(errPut, errCopy, errStat); err != nil {
			t.Fatal(err)
		}
		if want := int64(blocks); put.Blocks != want || copied.Blocks != want || stored.Blocks != want {
			t.Errorf("of %d blocks, Put counts %d, Copy %d and Stat %d", want, put.Blocks, copied.Blocks, stored.Blocks)
		}
	}
}
