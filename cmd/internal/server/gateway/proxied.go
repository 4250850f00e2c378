package gateway

import (
	"net/http"
	"net/netip"
	"sync"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// proxiedLimit applies Limits.ConnsPerAddress to the clients of trusted proxies. A connection of a proxy belongs to a
// client only during a request.
type proxiedLimit struct {
	next    *front
	proxies s3.Proxies
	most    int

	mu sync.Mutex
	// running counts the requests of each client. Limits.Conns bounds its size.
	running map[netip.Addr]int
}

func (l *proxiedLimit) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if client, ok := l.proxies.ClientOf(r); ok {
		defer l.add(client, -1)
		if l.add(client, 1) > l.most {
			l.next.Refuse(w, r, protocol.Errorf(protocol.Busy,
				"%s has %d connections in use here, the limit for one address; use fewer connections, or try again later", client, l.most))
			return
		}
	}
	l.next.ServeHTTP(w, r)
}

// add adds n to a client's count of running requests, and returns the new count.
func (l *proxiedLimit) add(client netip.Addr, n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n += l.running[client]
	if l.running[client] = n; n == 0 {
		delete(l.running, client)
	}
	return n
}
