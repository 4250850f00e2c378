//go:build scenarios

package faults_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

const (
	writers = 4
	// operationTimeout limits one put or get of the load. During a fault, operations may
	// exceed it and fail, but they may never return wrong data.
	operationTimeout = 15 * time.Second
)

// load writes objects, each with its own name, and reads each one as soon as it is
// acknowledged. Some are stored in the metadata, most have one block.
type load struct {
	t       *testing.T
	cluster *cluster.Cluster
	sdk     *client.Client
	end     context.CancelFunc
	group   sync.WaitGroup

	// running is held for reading by each operation. A test holds it for writing to pause
	// the load.
	running sync.RWMutex

	acked sync.Map // name -> content
	count atomic.Int64
	// failures counts the operations that returned an error. A fault may cause errors.
	failures atomic.Int64
}

// startLoad starts a load; seed decides its data. stop ends it.
func startLoad(t *testing.T, ctx context.Context, c *cluster.Cluster, seed uint64) *load {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(ctx)
	l := &load{t: t, cluster: c, sdk: sdk, end: cancel}
	for w := range writers {
		l.group.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(w)))
			for i := 0; ctx.Err() == nil; i++ {
				content := make([]byte, random.IntN(20<<10))
				for j := range content {
					content[j] = byte(random.Uint32())
				}
				l.putAndRead(ctx, fmt.Sprintf("w%d/%d", w, i), content)
				pause(ctx)
			}
		})
	}
	t.Cleanup(l.stop)
	return l
}

// pause waits between two operations. The load only has to notice errors, and it shares
// the machine with all servers.
func pause(ctx context.Context) {
	timer := time.NewTimer(10 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

func (l *load) putAndRead(ctx context.Context, name string, content []byte) {
	l.running.RLock()
	defer l.running.RUnlock()
	op, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	if _, err := l.sdk.Put(op, "load", name, bytes.NewReader(content)); err != nil {
		l.countFailure(ctx)
		return
	}
	l.acked.Store(name, content)
	l.count.Add(1)
	got, err := readObject(op, l.sdk, "load", name)
	switch {
	case protocol.KindOf(err) == protocol.NotFound:
		l.t.Errorf("%s was acknowledged and is not found: %v", name, err)
	case err != nil:
		l.countFailure(ctx)
	case !bytes.Equal(got, content):
		l.t.Errorf("%s came back as %d bytes, want %d", name, len(got), len(content))
	}
}

func (l *load) countFailure(ctx context.Context) {
	if ctx.Err() == nil {
		l.failures.Add(1)
	}
}

// stop ends the load. It may be called repeatedly.
func (l *load) stop() {
	l.end()
	l.group.Wait()
	_ = l.sdk.Close()
}

// awaitMore waits until n more writes were acknowledged, which shows that the cluster
// works in its present state.
func (l *load) awaitMore(t *testing.T, n int64) {
	t.Helper()
	want := l.count.Load() + n
	wait.Until(t, fmt.Sprintf("%d more acknowledged writes", n), func() bool { return l.count.Load() >= want })
}

// stopAndCheck ends the load and reads every acknowledged object again.
func (l *load) stopAndCheck(ctx context.Context) {
	l.t.Helper()
	l.stop()
	sdk, err := l.cluster.Client(ctx)
	if err != nil {
		l.t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	l.acked.Range(func(name, content any) bool {
		got, err := readObject(ctx, sdk, "load", name.(string))
		if err != nil || !bytes.Equal(got, content.([]byte)) {
			l.t.Errorf("%s was acknowledged and came back as %d bytes, error %v", name, len(got), err)
		}
		return true
	})
	l.t.Logf("%d acknowledged writes are there, %d operations failed meanwhile", l.count.Load(), l.failures.Load())
}

func readObject(ctx context.Context, sdk *client.Client, bucket, name string) ([]byte, error) {
	r, err := sdk.Get(ctx, bucket, name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(r)
}
