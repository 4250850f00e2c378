package outage

import (
	"cmp"
	"errors"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/protocol"
)

// ErrGaveUp is in the chain of the error of a step whose side has stayed away.
var ErrGaveUp = errors.New("gave up waiting")

// side is the state of one side in one run.
type side struct {
	name string
	// run is nil outside a run.
	run *run
	// failedItems counts the items that have used up their attempts since a retry last helped.
	failedItems atomic.Int64

	mu sync.Mutex
	// back is nil unless an outage has been announced. It is closed at the end of that outage.
	back   chan struct{}
	gaveUp error
}

// announceOutage tells the user, once for all steps, and returns a channel that is closed when the side is back.
func (s *side) announceOutage(why error) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.back == nil {
		s.back = make(chan struct{})
		s.run.Notef("%s is unavailable; waiting for up to %s: %s", s.name, s.run.Limit, summarize(why))
	}
	return s.back
}

// endOutage ends the outage that back belongs to, unless another step has done so.
func (s *side) endOutage(back <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if back != nil && back == s.back {
		close(s.back)
		s.back = nil
		s.run.Notef("%s responds again", s.name)
	}
}

// giveUp stops the run.
func (s *side) giveUp(why error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := protocol.Errorf(protocol.Unavailable, "%s has been unavailable for %s: %s", s.name, s.run.Limit, summarize(why))
	s.gaveUp = cmp.Or(s.gaveUp, newGaveUp(err))
	s.run.stop(s.gaveUp)
	return s.gaveUp
}

func (s *side) hasGivenUp() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gaveUp != nil
}

type gaveUp struct{ error }

func (g gaveUp) Unwrap() []error { return []error{g.error, ErrGaveUp} }

func newGaveUp(err error) error { return Mark(gaveUp{err}, Permanent) }

func summarize(err error) string {
	if obstacle, found := errors.AsType[*protocol.Obstacle](err); found {
		return obstacle.Why
	}
	line, _, _ := strings.Cut(protocol.AsError(err).Detail, "\n")
	return line
}
