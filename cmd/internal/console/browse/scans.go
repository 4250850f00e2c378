package browse

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// scanStepTime is how long each update of a page continues its scan.
	scanStepTime = time.Second
	// maxPausedScans bounds the unfinished scans of one kind and one sign-in. A further one replaces the oldest.
	maxPausedScans = 4
)

// pausedScans keeps unfinished scans between the updates of their pages. Only a request advances a scan, with the rights
// of that request, so a scan stops when its page is closed. A Key says what a scan covers.
type pausedScans[Key comparable, Scan any] struct {
	mu sync.Mutex
	// paused has the scans of each sign-in, the oldest first. The key is the Done channel of web.Request.SignInContext.
	paused map[<-chan struct{}][]pausedScan[Key, Scan]
}

type pausedScan[Key comparable, Scan any] struct {
	key  Key
	scan *Scan
}

// take removes a paused scan, so that only one request runs it. It returns nil if there is none.
func (s *pausedScans[Key, Scan]) take(signIn context.Context, key Key) *Scan {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.paused[signIn.Done()]
	at := slices.IndexFunc(own, func(p pausedScan[Key, Scan]) bool { return p.key == key })
	if at < 0 {
		return nil
	}
	scan := own[at].scan
	s.paused[signIn.Done()] = slices.Delete(own, at, at+1)
	return scan
}

func (s *pausedScans[Key, Scan]) pause(signIn context.Context, key Key, scan *Scan) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.paused == nil {
		s.paused = map[<-chan struct{}][]pausedScan[Key, Scan]{}
	}
	own, isKnown := s.paused[signIn.Done()]
	if !isKnown {
		context.AfterFunc(signIn, func() { s.forget(signIn) })
	}
	if len(own) == maxPausedScans {
		own = slices.Delete(own, 0, 1)
	}
	s.paused[signIn.Done()] = append(own, pausedScan[Key, Scan]{key, scan})
}

func (s *pausedScans[Key, Scan]) forget(signIn context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.paused, signIn.Done())
}
