package meta

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// closeTimeout bounds how long Close tries to close the client sessions. Any left open expire on the server.
	closeTimeout = 2 * time.Second
	// closeTries bounds how many times the client tries to close an idle session, each with the usual retry timeout.
	// After that long, the session has expired anyway.
	closeTries = 20
)

// Session is an open client session at the metaservers, which makes retries idempotent. A caller that needs one session
// for several changes pins it (Group.PinSession).
type Session struct {
	id []byte
	// opened is the metadata version at which the session was opened; every request of the session carries it.
	opened *pb.Version

	// pool.mu protects these fields. next is the next sequence number. lowest is the lowest
	// number that was neither completed nor given up. done has the higher numbers that were completed or
	// given up.
	next, lowest uint64
	done         map[uint64]struct{}
	dead         bool
	// reportedUpload: the last request that the metaservers received in this session may
	// have reported a running upload.
	reportedUpload bool
	// uploads counts the running uploads that Group.PinUploadSession has assigned to this session.
	uploads int
}

func (s *Session) hasRoom() bool {
	return !s.dead && s.next-s.lowest < protocol.SessionWindow
}

// isIdle reports whether every request of the session was completed or given up.
func (s *Session) isIdle() bool { return s.next == s.lowest }

// pool hands out sequence numbers of open sessions.
type pool struct {
	max int
	// open opens a session and sets its id and version.
	open func(context.Context) (*Session, error)

	mu       sync.Mutex
	sessions []*Session
	opening  int
	closed   bool
	// changed is closed to wake the callers that wait for a session or sequence number. It is nil while none waits.
	changed chan struct{}
}

func newPool(limit int, open func(context.Context) (*Session, error)) *pool {
	return &pool{max: limit, open: open}
}

// takeCall returns a client session and its next sequence number. pinned selects the session; nil means any. If every
// session has its maximum of outstanding requests, it opens another session, or waits if no more are allowed.
func (p *pool) takeCall(ctx context.Context, pinned *Session) (*Session, *pb.Call, error) {
	for {
		p.mu.Lock()
		if p.closed {
			p.mu.Unlock()
			return nil, nil, errClosed()
		}
		if pinned != nil && pinned.dead {
			p.mu.Unlock()
			return nil, nil, protocol.Errorf(protocol.SessionExpired, "the client session of this upload expired; put the object again")
		}
		if s := p.pickSession(pinned); s != nil {
			call := &pb.Call{Session: s.id, Opened: s.opened, Sequence: s.next, LowestUnacked: s.lowest}
			s.next++
			p.mu.Unlock()
			return s, call, nil
		}
		if err := p.openOrWait(ctx, pinned == nil && len(p.sessions)+p.opening < p.max); err != nil {
			return nil, nil, err
		}
	}
}

func (p *pool) size() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sessions)
}

func errClosed() error { return protocol.Errorf(protocol.Canceled, "the client is closed") }

// openOrWait opens a session, or else waits until the sessions change. The caller holds p.mu, which it unlocks.
func (p *pool) openOrWait(ctx context.Context, mayOpen bool) error {
	if mayOpen {
		p.opening++
		p.mu.Unlock()
		return p.openSession(ctx)
	}
	if p.changed == nil {
		p.changed = make(chan struct{})
	}
	changed := p.changed
	p.mu.Unlock()
	select {
	case <-changed:
		return nil
	case <-ctx.Done():
		return protocol.Errorf(protocol.Canceled, "waiting for a free sequence number: %w", context.Cause(ctx))
	}
}

func (p *pool) pickSession(pinned *Session) *Session {
	if pinned != nil {
		if pinned.hasRoom() {
			return pinned
		}
		return nil
	}
	for _, s := range p.sessions {
		if s.hasRoom() {
			return s
		}
	}
	return nil
}

func (p *pool) openSession(ctx context.Context) error {
	s, err := p.open(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.opening--
	if err == nil {
		s.next, s.lowest, s.done = 1, 1, map[uint64]struct{}{}
		p.sessions = append(p.sessions, s)
	}
	p.wakeWaiters()
	return err
}

// finishCall marks a sequence number as completed or abandoned. noUpload means that the completed request reported no
// running uploads. That clears reportedUpload only if it was the session's sole outstanding request; with several, it
// is unknown which one the metaservers received last.
func (p *pool) finishCall(s *Session, sequence uint64, noUpload bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if noUpload && sequence == s.lowest && s.next == sequence+1 {
		s.reportedUpload = false
	}
	if sequence != s.lowest {
		s.done[sequence] = struct{}{}
		return
	}
	for done := true; done; _, done = s.done[s.lowest] {
		delete(s.done, s.lowest)
		s.lowest++
	}
	p.wakeWaiters()
}

// forgetSession removes a session that the metaservers no longer know.
func (p *pool) forgetSession(s *Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.dead = true
	for i, o := range p.sessions {
		if o == s {
			p.sessions = append(p.sessions[:i:i], p.sessions[i+1:]...)
			break
		}
	}
	p.wakeWaiters()
}

func (p *pool) wakeWaiters() {
	if p.changed != nil {
		close(p.changed)
		p.changed = nil
	}
}

func (p *pool) close() []*Session {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	open := p.sessions
	p.sessions = nil
	p.wakeWaiters()
	return open
}

// openSession opens a client session under a client-generated id, so that retries open the same one. If the outcome
// stays unknown, the next session reuses the id, because an abandoned session would delay garbage collection of block
// records until it expires.
func (g *Group) openSession(ctx context.Context) (*Session, error) {
	id := g.takeSpareID()
	if id == nil {
		drawn := g.cfg.DrawID()
		id = drawn[:]
	}
	var ans pb.SessionOpenAnswer
	err, unknown := g.call(ctx, protocol.PathSessionOpen, &pb.SessionOpenRequest{Session: id}, &ans)
	if err == nil {
		return &Session{id: ans.GetSession(), opened: ans.GetVersion()}, nil
	}
	if unknown {
		g.keepSpareID(id)
	}
	if protocol.KindOf(err) == protocol.UnknownOutcome {
		return nil, protocol.Errorf(kindOfSilence(ctx), "could not open a client session: %w", err)
	}
	return nil, err
}

func (g *Group) takeSpareID() []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	id := g.spareID
	g.spareID = nil
	return id
}

func (g *Group) keepSpareID(id []byte) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.spareID = id
}

// PinSession returns a client session for several mutations that must use the same one. The session is not exclusive to
// the caller.
func (g *Group) PinSession(ctx context.Context) (*Session, error) {
	s, call, err := g.sessions.takeCall(ctx, nil)
	if err != nil {
		return nil, err
	}
	g.sessions.finishCall(s, call.GetSequence(), false)
	return s, nil
}

// Close closes the client sessions, giving up when ctx is done. Any left open expire on the server.
func (g *Group) Close(ctx context.Context) error {
	open := g.sessions.close()
	g.end()
	g.background.Wait()
	closing, cancel := context.WithTimeout(ctx, closeTimeout)
	defer cancel()
	g.closeSessions(closing, open, 1)
	return nil
}

// closeSessions closes sessions that no request uses any more. It tries again while no metaserver
// responds, for example because they are being restarted.
func (g *Group) closeSessions(ctx context.Context, sessions []*Session, tries int) {
	var wg sync.WaitGroup
	for _, s := range sessions {
		wg.Go(func() {
			var err error
			for range tries {
				err, _ = g.call(ctx, protocol.PathSessionClose, &pb.SessionCloseRequest{Session: s.id}, &pb.SessionCloseAnswer{})
				if err == nil || ctx.Err() != nil || !mayRetry(err) {
					break
				}
			}
			if err != nil {
				g.cfg.Logger.Debug("could not close a client session; it will expire", "err", err)
			}
		})
	}
	wg.Wait()
}
