package ports

import (
	"context"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
)

// reservedPort is the offset of a port that serves nothing. Whoever listens on it has the ports of that base port.
const reservedPort = 99

// Reserve checks that the loopback ports of a machine with this base port and this many disks are free, and that
// none is among the ports of the addresses in avoid. Other calls, in any process, fail for that base port until the
// result is closed.
func Reserve(basePort, disks int, avoid ...string) (io.Closer, error) {
	listen := func(offset int) (net.Listener, error) {
		isSame := func(address string) bool {
			_, port := SplitAddress(address)
			return port == basePort+offset
		}
		if slices.ContainsFunc(avoid, isSame) {
			return nil, refuse("port %d is needed for clients", basePort+offset)
		}
		return net.Listen("tcp", net.JoinHostPort(Loopback, strconv.Itoa(basePort+offset)))
	}
	var offsets []int
	for slot := range MaxMetaservers {
		offsets = append(offsets, Client+slot, Raft+slot, Admin+slot)
	}
	for slot := range max(disks, nearDisks) { // A replaced disk may have a higher slot than its predecessor.
		offsets = append(offsets, Block(slot))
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

// dialTimeout is the timeout for probing whether one port of a machine is open.
const dialTimeout = 5 * time.Second

// FindOpenBlockservers returns the addresses of the possible blockserver ports that are open on a host. A replacement disk
// may have any of these ports.
func FindOpenBlockservers(ctx context.Context, host string, basePort int) []string {
	open := make([]string, protocol.MaxDisks)
	var dialing sync.WaitGroup
	for slot := range open {
		dialing.Go(func() {
			address := net.JoinHostPort(host, strconv.Itoa(basePort+Block(slot)))
			dialer := net.Dialer{Timeout: dialTimeout}
			conn, err := dialer.DialContext(ctx, "tcp", address)
			if err == nil {
				_ = conn.Close()
				open[slot] = address
			}
		})
	}
	dialing.Wait()
	return namelist.Merge(open)
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
