package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// hangingNode is a node in the client's process. Its calls hang until the test ends, or after refuse they go over HTTP.
type hangingNode struct {
	inprocess.Node
	t *testing.T

	mu      sync.Mutex
	refuses bool
	// resumes has what each hanging call does with its buffer when the disk responds again.
	resumes []func()
}

func (n *hangingNode) hang(resume func()) error {
	n.mu.Lock()
	hangs := !n.refuses
	if hangs {
		n.resumes = append(n.resumes, resume)
	}
	n.mu.Unlock()
	if hangs {
		<-n.t.Context().Done()
	}
	return errors.New("use HTTP")
}

func (n *hangingNode) Put(_ inprocess.Caller, b inprocess.Block) (*pb.Ack, error) {
	given := bytes.Clone(b.Frames)
	return nil, n.hang(func() {
		if !bytes.Equal(b.Frames, given) {
			n.t.Errorf("the node would store other bytes as block %s", b.Hash.Short())
		}
	})
}

func (n *hangingNode) Get(_ inprocess.Caller, _ protocol.Hash, dst []byte) ([]byte, error) {
	return nil, n.hang(func() { clear(dst[:cap(dst)]) })
}

// refuseAfter waits until so many calls hang.
func (n *hangingNode) refuseAfter(calls int) {
	wait.Until(n.t, "the calls hang", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.refuses = len(n.resumes) >= calls
		return n.refuses
	})
}

func (n *hangingNode) resume() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, resume := range n.resumes {
		resume()
	}
}

// TestDirectCallOutlivesCaller: no other transfer gets the buffer of a canceled call while the node has it. Nobody would
// notice: a node does not hash what it gets directly, and a Reader verifies a block only once.
func TestDirectCallOutlivesCaller(t *testing.T) {
	const blocks, blockSize = 4, 64 << 10
	shared := newWorld(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	content := randomBytes(shared.rng, blocks*blockSize)
	shared.put(shared.bucket, "object", content, client.WithBlockSize(blockSize))
	status, err := shared.c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	connect := func(t *testing.T) (*world, *hangingNode) {
		node, table := &hangingNode{t: t}, &inprocess.Table{}
		table.Add(status.GetNodes()[0].GetAddress(), node)
		return &world{t: t, c: shared.Open(client.Config{Direct: table}), rng: shared.rng, bucket: shared.bucket}, node
	}
	t.Run("put", func(t *testing.T) {
		w, node := connect(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		source := bytes.NewReader(randomBytes(w.rng, blocks*blockSize))
		var putting sync.WaitGroup
		putting.Go(func() { _, _ = w.c.Put(ctx, w.bucket, "canceled", source, client.WithBlockSize(blockSize)) })
		node.refuseAfter(blocks)
		cancel()
		putting.Wait()
		w.put(w.bucket, "next", randomBytes(w.rng, 2*blocks*blockSize), client.WithBlockSize(blockSize))
		node.resume()
	})
	t.Run("get", func(t *testing.T) {
		w, node := connect(t)
		canceled := w.open(w.c, "object")
		node.refuseAfter(blocks)
		_ = canceled.Close()
		next := w.open(w.c, "object")
		wait.Until(t, "all blocks have arrived", next.HasFetched)
		node.resume()
		if got, err := io.ReadAll(next); err != nil || !bytes.Equal(got, content) {
			t.Errorf("read %d bytes that are not those of the object, %v", len(got), err)
		}
	})
}
