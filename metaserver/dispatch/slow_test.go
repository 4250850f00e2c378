package dispatch

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWhichSlowNodesAreAvoided(t *testing.T) {
	var s sight
	// One character for each node.
	for _, c := range []struct{ devices, slow, named, avoided string }{
		{"1234", "x---", "x---", "x---"},
		{"1134", "x---", "----", "----"},
		{"1134", "xx--", "xx--", "xx--"},
		{"0000", "x---", "x---", "x---"},
		{"1234", "xxx-", "xxx-", "----"},
		{"1234", "----", "----", "----"},
	} {
		for i := range c.devices {
			disk := &pb.DiskStatus{Device: uint64(c.devices[i] - '0')}
			if c.slow[i] == 'x' {
				disk.SlowMs = 800
			}
			s.beginPing(protocol.NodeID(i+1), "", time.Time{})
			s.endPing(protocol.NodeID(i+1), &pb.BlockserverStatus{Disks: []*pb.DiskStatus{disk}}, nil, time.Time{})
		}
		s.judgeSlowDisks()
		for i := range c.devices {
			n, seen := &pb.BlockNode{}, s.sightingOf(protocol.NodeID(i+1))
			if seen.Describe(n); n.GetSlow() != (c.avoided[i] == 'x') || (n.GetWhySlow() != "") != (c.named[i] == 'x') {
				t.Errorf("%+v: node %d: %v", c, i+1, n)
			}
		}
	}
}
