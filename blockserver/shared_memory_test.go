package blockserver

import (
	"context"
	"net/netip"
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

func TestHungDisksLeaveMemoryForSendingShards(t *testing.T) {
	t.Parallel()
	noWait, cancel := context.WithCancel(t.Context())
	cancel()
	client := rpc.SenderAt(netip.IPv6Loopback(), "")
	for hung := range 3 {
		shared := NewSharedMemory(3 * MinMaxMemory)
		addNode := func() *memory { return newMemory(MinMaxMemory, shared) }
		for range hung {
			if m := addNode(); m.charge(client, MinMaxMemory/4*3) != nil || m.charge(rpc.Sender{}, MinMaxMemory/4) != nil {
				t.Fatal("a node cannot use all its memory")
			}
		}
		// Three degraded reads and three orders fit into the fixed shares.
		for i, share := range []int{readsShare, readsShare, readsShare, ordersShare, ordersShare, ordersShare} {
			if _, err := addNode().chargeStripe(noWait, MinMaxMemory/share); err != nil && (i == 0 || hung == 0) {
				t.Errorf("with %d hung disks, stripe %d is refused: %v", hung, i, err)
			}
		}
		source := addNode()
		for range 2 {
			if err := source.charge(client, protocol.MaxBucketBlockSize+64<<10); err != nil {
				t.Errorf("with %d hung disks, no parity can be sent: %v", hung, err)
			}
		}
	}
}
