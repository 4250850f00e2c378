package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/replica/link"
)

// asker queries one member for its Raft term, to confirm leadership for linearizable reads. A confirmation round either
// sends the request itself, or queues it for the asker's goroutine. A new request replaces a queued one.
type asker struct {
	server raft.Server
	next   chan uint64
	quit   chan struct{}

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
	if a.conn == nil {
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
	if a.conn == nil {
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

// askUntilResponse repeats a request until the member responds or a newer request waits.
func (r *rounds) askUntilResponse(ctx context.Context, a *asker, serial uint64) {
	conn, asked := a.takeConn()
	for first := true; ctx.Err() == nil && (first || len(a.next) == 0); first = false {
		if !first {
			sleep.For(ctx, r.redial)
		}
		if conn == nil {
			conn, asked = r.dial(ctx, a), 0
		}
		if conn == nil {
			continue
		}
		var said link.TermAnswer
		var err error
		if asked == serial {
			said, err = conn.AwaitAnswer(r.timeoutOf(a.server.ID))
		} else {
			said, err = conn.Ask(r.timeoutOf(a.server.ID))
		}
		if err == nil {
			a.keepConn(conn)
			select {
			case r.answers <- answer{string(a.server.ID), serial, said.Term}:
			case <-ctx.Done():
			}
			return
		}
		_ = conn.Close()
		conn = nil
	}
	if conn != nil {
		_ = conn.Close()
	}
}

func (r *rounds) dial(ctx context.Context, a *asker) *link.TermConn {
	ctx, cancel := context.WithTimeout(ctx, r.timeoutOf(a.server.ID))
	defer cancel()
	conn, err := r.layer.DialTerm(ctx, string(a.server.ID), "")
	if err != nil {
		return nil
	}
	return conn
}
