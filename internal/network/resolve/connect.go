package resolve

import (
	"cmp"
	"context"
	"net"
	"time"
)

// nextAddressAfter is how long a dial waits for one address of a name before it also tries the next (RFC 8305).
const nextAddressAfter = 250 * time.Millisecond

// connectToAny returns the first connection that one of the hosts accepts, or the first error.
func (c *cache) connectToAny(ctx context.Context, hosts []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type attempt struct {
		conn net.Conn
		err  error
	}
	ended, returned := make(chan attempt), make(chan struct{})
	defer close(returned)
	try := func(host string) {
		conn, err := c.connect(ctx, "tcp", net.JoinHostPort(host, port))
		select {
		case ended <- attempt{conn, err}:
		case <-returned:
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	var first error
	for started, failed := 0, 0; failed < len(hosts); {
		var next <-chan time.Time
		if started < len(hosts) {
			go try(hosts[started])
			started++
			next = time.After(nextAddressAfter)
		}
		select {
		case a := <-ended:
			if a.err == nil {
				return a.conn, nil
			}
			first = cmp.Or(first, a.err)
			failed++
		case <-next:
		}
	}
	return nil, cmp.Or[error](first, &net.OpError{Op: "dial", Net: "tcp", Err: &net.AddrError{Err: "the name has no address"}})
}
