package meta

import (
	"context"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// quietMoment is how long a client must be without uploads before idle sessions are
// closed. It keeps a client that uploads in bursts from opening sessions again and
// again.
const quietMoment = time.Second

// A client session whose last request reported a running upload keeps garbage collection from removing the records of
// deleted blocks (docs/internals/reclamation.md, Lag of W). A busy client reports the upload's end with its next
// request, but an idle client sends none. So the client closes such a session after a short time without uploads; the
// next mutation opens a new one.

// closeIdleSoon starts closeIdleSessions if it is needed and not running yet.
func (g *Group) closeIdleSoon() {
	g.mu.Lock()
	busy := g.uploading > 0 || g.closingIdle
	g.mu.Unlock()
	if busy || !g.sessions.anyUploadReported() {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.uploading > 0 || g.closingIdle || g.life.Err() != nil {
		return
	}
	g.closingIdle = true
	g.background.Go(g.closeIdleSessions)
}

// closeIdleSessions waits until quietMoment passes without an upload and closes the sessions that reported one. It
// stops if an upload is running; the end of that upload starts it again.
func (g *Group) closeIdleSessions() {
	for {
		begun := g.begunUploads()
		g.cfg.Quiet(g.life)
		if g.life.Err() != nil {
			return
		}
		if g.begunUploads() == begun {
			g.closeSessions(g.life, g.sessions.removeIdle(g.hasNoUploads), closeTries)
		}
		if g.stopIfNoneLeft() {
			return
		}
	}
}

// stopIfNoneLeft reports whether closeIdleSessions should stop, because no client session needs closing or an upload is
// running. The end of a later upload restarts it.
func (g *Group) stopIfNoneLeft() bool {
	owes := g.sessions.anyUploadReported()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closingIdle = owes && g.uploading == 0
	return !g.closingIdle
}

func (g *Group) hasNoUploads() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.uploading == 0
}

func (g *Group) begunUploads() uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.begun
}

// markUploadReported records that the next request of s reports a running upload.
func (p *pool) markUploadReported(s *Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s.reportedUpload = true
}

func (p *pool) anyUploadReported() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, s := range p.sessions {
		if s.reportedUpload {
			return true
		}
	}
	return false
}

// removeIdle removes and returns the sessions that reported an upload and have no open
// request, if the client has no uploads now. An upload is counted before it picks a
// session, and it picks under this lock, so no upload loses the session that it has
// pinned.
func (p *pool) removeIdle(idle func() bool) (retired []*Session) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !idle() {
		return nil
	}
	kept := p.sessions[:0:0]
	for _, s := range p.sessions {
		if s.reportedUpload && s.isIdle() {
			s.dead = true
			retired = append(retired, s)
		} else {
			kept = append(kept, s)
		}
	}
	p.sessions = kept
	p.wakeWaiters()
	return retired
}

func waitQuietMoment(ctx context.Context) { sleep.For(ctx, quietMoment) }
