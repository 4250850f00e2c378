package peers

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// maxConns and maxConnsPerAddress bound the requests in progress.
	maxConns           = 64
	maxConnsPerAddress = 8
	// refusalPause is how long an unauthenticated request occupies its connection slot. This makes maxConns and
	// maxConnsPerAddress also rate limit guesses of the cluster secret.
	refusalPause = time.Second
	// invitePause is the minimum interval between issuing join tokens to peers, because each token costs a Raft log
	// entry.
	invitePause = 250 * time.Millisecond
	// statusTimeout bounds the time to read a peer's request, and inviteTimeout the time to create a join token for it.
	statusTimeout = 5 * time.Second
	inviteTimeout = 10 * time.Second
	// acceptPause is the pause after a connection could not be accepted, for example for lack of file descriptors.
	acceptPause = 100 * time.Millisecond
	// remindEvery is the shortest time between two lines of the log that say the same.
	remindEvery = 30 * time.Second
)

// Port is the server for other machines' peer discovery requests. It is safe for concurrent use.
type Port struct {
	cfg      Config
	listener net.Listener
	tls      *tls.Config
	conns    *connlimit.Limiter
	stop     context.CancelFunc
	running  sync.WaitGroup

	empty  atomic.Bool
	member atomic.Pointer[member]
	// inviting is a semaphore that allows one join token to be issued at a time.
	inviting chan struct{}
	// warned is when a refusal was logged last, in nanoseconds.
	warned atomic.Int64
}

type member struct {
	cluster protocol.ID
	invite  func(context.Context) (Invitation, error)
}

// Start serves peer discovery requests on listener until Close. Until Find or SetMember is called, it responds that
// this machine may hold data.
func Start(listener net.Listener, cfg Config) (*Port, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	certificate, err := newCertificate()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	p := &Port{
		cfg: cfg, listener: listener, conns: connlimit.New(maxConns, maxConnsPerAddress), stop: stop, inviting: make(chan struct{}, 1),
		tls: &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{certificate}, SessionTicketsDisabled: true},
	}
	p.running.Go(func() { p.accept(ctx) })
	return p, nil
}

// newCertificate returns a certificate that nobody verifies. TLS needs one.
func newCertificate() (tls.Certificate, error) {
	key, err := join.NewKey()
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// SetMember says that this machine belongs to a cluster. invite is called for each machine that wants to join.
func (p *Port) SetMember(cluster protocol.ID, invite func(context.Context) (Invitation, error)) {
	p.member.Store(&member{cluster, invite})
}

// Close closes the listener, and waits for the requests in progress to end.
func (p *Port) Close() {
	p.stop()
	_ = p.listener.Close()
	p.conns.Stop()
	p.conns.CloseAll()
	p.running.Wait()
}

func (p *Port) accept(ctx context.Context) {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || !sleep.For(ctx, acceptPause) {
				return
			}
			continue
		}
		counted := connlimit.NewConn(conn)
		if !p.conns.Add(counted) {
			_ = conn.Close()
			continue
		}
		p.running.Go(func() {
			defer p.conns.Remove(counted)
			defer func() { _ = conn.Close() }()
			p.serve(ctx, tls.Server(conn, p.tls), counted)
		})
	}
}

func (p *Port) serve(ctx context.Context, conn *tls.Conn, counted *connlimit.Conn) {
	_ = conn.SetDeadline(time.Now().Add(statusTimeout))
	m, err := readMessage(conn)
	if err != nil {
		return // for example a probe of the port
	}
	counted.Begin()
	if err := p.conns.Admit(counted); err != nil {
		sendRefusal(conn, err)
		return
	}
	var q request
	if err := m.open(conn, []byte(p.cfg.Secret), requestLabel, &q); err != nil {
		if now, last := time.Now().UnixNano(), p.warned.Load(); now-last >= int64(remindEvery) && p.warned.CompareAndSwap(last, now) {
			p.cfg.Logger.Warn("refused a request to the peer port", "from", conn.RemoteAddr(), "error", err)
		}
		sendRefusal(conn, err)
		sleep.For(ctx, refusalPause)
		return
	}
	r := p.respond(ctx, q)
	_ = conn.SetDeadline(time.Now().Add(statusTimeout))
	_ = send(conn, []byte(p.cfg.Secret), responseLabel, r)
}

func (p *Port) respond(ctx context.Context, q request) response {
	r := response{Self: p.cfg.Self, First: p.cfg.Peers[0]}
	m := p.member.Load()
	if m == nil {
		r.Empty = p.empty.Load()
		return r
	}
	r.Cluster = m.cluster.String()
	if !q.Invite {
		return r
	}
	invitation, err := p.invite(ctx, m)
	if err != nil {
		r.Failure = protocol.AsError(err).Detail
		return r
	}
	p.cfg.Logger.Info("gave a join token to a machine that knows the cluster secret", "machine", q.From)
	r.Invitation = &invitation
	return r
}

func (p *Port) invite(ctx context.Context, m *member) (Invitation, error) {
	ctx, cancel := context.WithTimeout(ctx, inviteTimeout)
	defer cancel()
	select {
	case p.inviting <- struct{}{}:
	case <-ctx.Done():
		return Invitation{}, protocol.Errorf(protocol.Busy, "too many machines request a join token at once; this one will retry")
	}
	defer time.AfterFunc(invitePause, func() { <-p.inviting })
	return m.invite(ctx)
}
