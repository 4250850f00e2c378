package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// asker queries one member for its Raft term, to confirm leadership for linearizable reads. A confirmation round either
// sends the request itself, or queues it for the asker's goroutine. A new request replaces a queued one, because its
// response counts for all earlier rounds.
type asker struct {
	server raft.Server
	next   chan uint64
	quit   chan struct{}
	// heard is the newest response that the asker's goroutine has received, and order counts when. rounds.mu guards both.
	heard answer
	order uint64

	mu sync.Mutex
	// conn is the connection to the member; nil while the asker's goroutine uses it. asked is the number of the
	// leadership confirmation round whose request on conn is still unanswered.
	conn  *link.TermConn
	asked uint64
}

// ask sends the term query of leadership confirmation round serial, if an idle connection to the member exists.
func (a *asker) ask(serial uint64) (sent bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.conn == nil || a.asked != 0 {
		return false
	}
	if a.conn.Send(promptly) != nil {
		a.dropConn()
		return false
	}
	a.asked = serial
	return true
}

// receive returns the response to the request that ask has sent. If the response takes too long, the
// connection stays, and the asker's goroutine can still receive it.
func (a *asker) receive() (link.TermAnswer, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	// The asker's goroutine may have taken the connection since, or even have received the response.
	if a.conn == nil || a.asked == 0 {
		return link.TermAnswer{}, errNotPrompt
	}
	said, err := a.conn.Receive()
	if err == nil {
		a.asked = 0
	} else if !errors.Is(err, os.ErrDeadlineExceeded) {
		a.dropConn()
	}
	return said, err
}

// dropConn closes the connection. The caller holds mu.
func (a *asker) dropConn() {
	if a.conn != nil {
		_ = a.conn.Close()
		a.conn = nil
	}
}

// takeConn takes over the connection, which may be nil, and returns the round number of the unanswered term query on
// it.
func (a *asker) takeConn() (conn *link.TermConn, asked uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	conn, a.conn = a.conn, nil
	return conn, a.asked
}

// keepConn keeps a connection for reuse after its requests were answered.
func (a *asker) keepConn(conn *link.TermConn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conn, a.asked = conn, 0
}

func (r *rounds) askerFor(s raft.Server) *asker {
	a := r.askers[string(s.ID)]
	if a == nil {
		a = &asker{server: s, next: make(chan uint64, 1), quit: make(chan struct{})}
		r.askers[string(s.ID)] = a
		r.group.Go(func() { r.runAsker(a) })
	}
	return a
}

// stopGoneAskers ends the goroutines that ask members which have left the group or have
// moved.
func (r *rounds) stopGoneAskers(others []raft.Server) {
	for id, a := range r.askers {
		if !slices.Contains(others, a.server) {
			close(a.quit)
			delete(r.askers, id)
		}
	}
}

// setRequest sets the next request, and replaces one that waits.
func (a *asker) setRequest(serial uint64) {
	select {
	case <-a.next:
	default:
	}
	a.next <- serial
}

// runAsker sends each queued request to one member. It reuses one connection until that breaks.
func (r *rounds) runAsker(a *asker) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-a.quit:
		case <-r.stop:
		case <-ctx.Done():
		}
		cancel()
	}()
	defer func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.dropConn()
	}()
	for {
		select {
		case serial := <-a.next:
			r.askUntilResponse(ctx, a, serial)
		case <-ctx.Done():
			return
		}
	}
}

// askUntilResponse sends the request of round serial, and those that follow meanwhile. It connects again until the
// member has responded to the last one, or that round is over.
func (r *rounds) askUntilResponse(ctx context.Context, a *asker, serial uint64) {
	conn, asked := a.takeConn()
	for since := time.Now(); time.Since(since) < r.limit; {
		if conn == nil {
			conn, asked = r.dial(ctx, a), 0
		}
		if conn != nil {
			first := serial
			if r.exchange(ctx, a, conn, asked, &serial) {
				return
			}
			if serial != first {
				since = time.Now()
			}
			_ = conn.Close()
			conn = nil
		}
		if !sleep.For(ctx, r.redial) {
			return
		}
	}
}

// maxUnanswered bounds the requests on one connection that wait for their responses.
const maxUnanswered = 256

// exchange sends each new request at once, so that a round need not wait for the one before. It keeps the newest round
// in serial. It returns true, and gives conn back to a, when all requests have their responses. asked is a round whose
// request is on conn already, or 0.
func (r *rounds) exchange(ctx context.Context, a *asker, conn *link.TermConn, asked uint64, serial *uint64) bool {
	type response struct {
		said link.TermAnswer
		err  error
	}
	received, isReceiving := make(chan response, 1), false
	timeout := r.timeoutOf(a.server.ID)
	var unanswered []uint64
	if asked != 0 {
		unanswered = append(unanswered, asked)
	}
	for {
		if *serial > asked && len(unanswered) < maxUnanswered {
			if conn.SendNext(timeout) != nil {
				return false
			}
			asked, unanswered = *serial, append(unanswered, *serial)
		}
		if !isReceiving {
			isReceiving = true
			r.group.Go(func() {
				said, err := conn.ReceiveNext(timeout)
				received <- response{said, err}
			})
		}
		select {
		case *serial = <-a.next:
		case got := <-received:
			if got.err != nil {
				return false
			}
			heard := answer{got.said, unanswered[0]}
			unanswered, isReceiving = unanswered[1:], false
			isDone := len(unanswered) == 0 && *serial <= asked
			if isDone {
				a.keepConn(conn)
			}
			r.noteAnswer(a, heard)
			if isDone {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}

func (r *rounds) dial(ctx context.Context, a *asker) *link.TermConn {
	ctx, cancel := context.WithTimeout(ctx, roundTripsOfDial*r.timeoutOf(a.server.ID))
	defer cancel()
	conn, err := r.connect(ctx, string(a.server.ID), "")
	if err != nil {
		return nil
	}
	return conn
}

// roundTripsOfDial counts the handshakes of TCP, TLS and the Raft port.
const roundTripsOfDial = 3
