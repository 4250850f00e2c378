package replica

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

// Leadership says whether this replica leads, and in which term. Leader is true only after
// this replica has applied an entry of that term. So its applied state is at least as new
// as everything that was acknowledged in earlier terms.
type Leadership struct {
	Leader bool
	Term   uint64
}

// leadership turns raft's notifications into Leadership values. Leader is true only after a
// barrier of the term has passed through the applier.
type leadership struct {
	raft   func() *raft.Raft
	notify <-chan bool
	// ended closes when the replica ends.
	ended chan struct{}
	// poll is the interval between retries, and between calls of watch.
	poll time.Duration
	// watch is called once per poll interval.
	watch func()
	// interval, if set, replaces poll as the time until the next call of watch.
	interval func() time.Duration
	// onWedged is called if raft keeps refusing the first entry because of a transfer from an earlier term.
	onWedged func()
	// confirmBy replaces awaitFirstEntry in tests.
	confirmBy func(cancel <-chan struct{}, confirmed chan<- Leadership)

	now  atomic.Pointer[Leadership]
	time stopwatch
	out  chan Leadership
	stop chan struct{}
	done chan struct{}
	// woken cuts a long interval short.
	woken chan struct{}
	// moved is closed and replaced at each leadership change, to wake waiting reads.
	mu    sync.Mutex
	moved chan struct{}
}

func (l *leadership) start() {
	l.out, l.stop, l.done = make(chan Leadership, 1), make(chan struct{}), make(chan struct{})
	l.moved, l.woken = make(chan struct{}), make(chan struct{}, 1)
	l.now.Store(&Leadership{})
	go l.run()
}

// run receives raft's notifications at once, because raft blocks until they are received.
func (l *leadership) run() {
	defer close(l.done)
	confirmed := make(chan Leadership)
	cancel := make(chan struct{})
	tick := time.NewTimer(sleep.UntilTick(l.poll))
	defer tick.Stop()
	confirm := l.awaitFirstEntry
	if l.confirmBy != nil {
		confirm = l.confirmBy
	}
	for {
		select {
		case <-l.stop:
			close(cancel)
			l.set(Leadership{})
			close(l.out)
			return
		case leads := <-l.notify:
			close(cancel)
			// Discard any pending leadership confirmation: it belongs to the previous term as leader.
			cancel, confirmed = make(chan struct{}), make(chan Leadership)
			l.set(Leadership{})
			tick.Reset(sleep.UntilTick(l.poll))
			if leads {
				go confirm(cancel, confirmed)
			}
		case c := <-confirmed:
			l.set(c)
		case <-l.woken:
			tick.Reset(sleep.UntilTick(l.poll))
		case <-tick.C:
			l.watch()
			next := l.poll
			if l.interval != nil {
				next = l.interval()
			}
			tick.Reset(sleep.UntilTick(next))
		}
	}
}

// wake makes the next call of watch come within one poll interval.
func (l *leadership) wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
}

// wedgedAfter is how often raft may refuse a leader's first entry. No transfer begins before that entry is applied.
const wedgedAfter = 20

// awaitFirstEntry sends the term after this replica has applied an entry of it. It gives up
// when cancel closes or leadership is lost.
func (l *leadership) awaitFirstEntry(cancel <-chan struct{}, confirmed chan<- Leadership) {
	node, refusals := l.raft(), 0
	for {
		term := node.CurrentTerm()
		err := endWith(node.Barrier(0), l.ended).Error()
		if err == nil && node.CurrentTerm() == term {
			select {
			case confirmed <- Leadership{Leader: true, Term: term}:
			case <-cancel:
			}
			return
		}
		if errors.Is(err, raft.ErrLeadershipTransferInProgress) {
			refusals++
		}
		if refusals == wedgedAfter {
			l.onWedged()
			return
		}
		select {
		case <-cancel:
			return
		case <-time.After(l.poll):
		}
		if node.State() != raft.Leader {
			return
		}
	}
}

// set publishes a change. A slow reader of out gets only the newest one.
func (l *leadership) set(to Leadership) {
	if *l.now.Load() == to {
		return
	}
	l.now.Store(&to)
	l.mu.Lock()
	close(l.moved)
	l.moved = make(chan struct{})
	l.mu.Unlock()
	select {
	case <-l.out:
	default:
	}
	l.out <- to
}

// current returns the current Leadership and a channel that closes when it changes.
func (l *leadership) current() (Leadership, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return *l.now.Load(), l.moved
}

func (l *leadership) close() {
	close(l.stop)
	<-l.done
}
