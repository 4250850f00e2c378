package ports

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
)

func TestNoTwoRolesShareAPort(t *testing.T) {
	const peersPort = 70
	ports := []int{S3, Console, peersPort}
	for n := range MaxMetaNumber {
		ports = append(ports, Client+n, Raft+n, Admin+n)
	}
	for slot := range protocol.MaxDisks {
		ports = append(ports, Block(slot))
	}
	taken := map[int]bool{}
	for _, port := range ports {
		if taken[port] || MaxBase+port >= 1<<16 {
			t.Errorf("port %d is used twice, or too high", DefaultBase+port)
		}
		taken[port] = true
	}
}
