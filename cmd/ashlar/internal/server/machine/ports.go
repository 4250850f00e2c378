package machine

import (
	"io"
	"net"
	"slices"
	"strconv"
)

// reservedPort is the offset of a port that serves nothing. Whoever listens on it has the ports of that base port.
const reservedPort = 99

// ReservePorts checks that the loopback ports of a machine with this base port and this many disks are free, and that
// none is among the ports of the addresses in avoid. Other calls, in any process, fail for that base port until the
// result is closed.
func ReservePorts(basePort, disks int, avoid ...string) (io.Closer, error) {
	listen := func(offset int) (net.Listener, error) {
		isSame := func(address string) bool {
			_, port := splitAddress(address)
			return port == basePort+offset
		}
		if slices.ContainsFunc(avoid, isSame) {
			return nil, refuse("port %d is needed for clients", basePort+offset)
		}
		return net.Listen("tcp", net.JoinHostPort(loopback, strconv.Itoa(basePort+offset)))
	}
	var offsets []int
	for slot := range maxMetaservers {
		offsets = append(offsets, clientPorts+slot, raftPorts+slot, adminPorts+slot)
	}
	for slot := range max(disks, nearDisks) { // A replaced disk may have a higher slot than its predecessor.
		offsets = append(offsets, blockPort(slot))
	}
	reservation, err := listen(reservedPort)
	if err != nil {
		return nil, err
	}
	for _, offset := range offsets {
		probe, err := listen(offset)
		if err != nil {
			_ = reservation.Close()
			return nil, err
		}
		_ = probe.Close()
	}
	return reservation, nil
}
