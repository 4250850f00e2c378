package connlimit

import (
	"context"
	"net"
	"net/http"
	"sync"
)

// connKey is the key of the *Conn in the context of a request.
type connKey struct{}

// Apply bounds the connections of s, which must not serve yet. refuse responds to requests on connections above the
// limits; err has the kind Busy. A hijacked connection from Listen counts until it is closed.
func (l *Limiter) Apply(s *http.Server, refuse func(w http.ResponseWriter, r *http.Request, err error)) {
	var conns sync.Map // from net.Conn to *Conn
	next, withConn := s.Handler, s.ConnContext
	s.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		if withConn != nil {
			ctx = withConn(ctx, conn)
		}
		c := NewConn(conn)
		conns.Store(conn, c)
		if !l.Add(c) {
			c.abort()
		}
		return context.WithValue(ctx, connKey{}, c)
	}
	s.ConnState = func(conn net.Conn, state http.ConnState) {
		found, ok := conns.Load(conn)
		if !ok {
			return
		}
		switch c := found.(*Conn); state {
		case http.StateActive:
			c.Begin()
		case http.StateIdle:
			c.Wait()
		case http.StateHijacked:
			conns.Delete(conn)
			if head, ok := conn.(*headConn); ok {
				head.onClose = func() { l.Remove(c) }
			} else {
				l.Remove(c)
			}
		case http.StateClosed:
			conns.Delete(conn)
			l.Remove(c)
		}
	}
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c, ok := r.Context().Value(connKey{}).(*Conn); ok {
			if err := l.Admit(c); err != nil {
				w.Header().Set("Connection", "close")
				refuse(w, r, err)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}
