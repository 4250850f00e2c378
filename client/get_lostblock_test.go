package client_test

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// Lost data must not look like an object that does not exist, and the rest of the object can still be read.
func TestReadAroundLostBlock(t *testing.T) {
	const size = client.MinBlockSize
	w := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	content := w.putSmallBlocks("object", 6)
	r := w.open(w.c, "object", client.OnDemand())
	wait.Until(t, "the only copy is removed", func() bool {
		return os.Remove(w.copyPath(0, protocol.HashOf(content[2*size:3*size]))) == nil
	})
	wantLost := func(got []byte, err error) {
		t.Helper()
		if !bytes.Equal(got, content[:2*size]) || !errors.Is(err, client.ErrDataLost) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, client.ErrNotFound) {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	}
	p := make([]byte, len(content))
	n, err := r.ReadAt(p, 0)
	wantLost(p[:n], err)
	wantLost(io.ReadAll(r))

	if _, err := r.Seek(3*size, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, content[3*size:]) {
		t.Errorf("behind the lost block: %d bytes, %v", len(got), err)
	}
}
