package blockserver

import (
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestBodiesAreWrittenDirectlyUnlessMemoryIsLow(t *testing.T) {
	t.Parallel()
	const size = 400_000
	n := startReady(t, func(cfg *Config) { cfg.Data[0].FS = crashfs.New(crashfs.Config{}) })
	n.mustPut(randomBytes(1, size))
	first := n.store.Disks()[0].WrittenDirectly
	if err := n.memory.charge(rpc.Sender{}, DefaultMaxMemory/2); err != nil {
		t.Fatal(err)
	}
	defer n.memory.discharge(rpc.Sender{}, DefaultMaxMemory/2)
	n.mustPut(randomBytes(2, size))
	if second := n.store.Disks()[0].WrittenDirectly - first; first < size*9/10 || second > 0 {
		t.Errorf("%d bytes were written directly, and %d with low memory", first, second)
	}
}
