package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// rounds confirms that this member still leads, by asking the voters for their terms
// (doc.go, Linearizable reads). One round runs at a time. Reads that arrive during a round
// share the next one, so that every round starts after its reads have arrived.
//
// One of the reads runs the round itself, because waking other goroutines takes longer than
// the request. If not enough members respond at once, runSlowRounds takes over.
type rounds struct {
	id     string
	layer  *link.Layer
	lead   *leadership
	voters func() []raft.Server
	// ownTerm is this member's current term.
	ownTerm func() uint64
	// limit is the timeout of one leadership confirmation round. redial is the pause before a request is retried.
	limit, redial time.Duration
	// timeoutOf returns the timeout of one request to a voter.
	timeoutOf func(raft.ServerID) time.Duration

	mu sync.Mutex
	// waiting is the next leadership confirmation round, if reads are waiting for one. running is set while a round
	// runs, or while a waiting read is about to start the next one.
	waiting *round
	running bool

	slow  chan *round
	stop  chan struct{}
	group sync.WaitGroup
	// byRead is held while a read's goroutine runs a leadership confirmation round, so that close can wait for it.
	byRead sync.Mutex

	// Only the leadership confirmation round in progress uses the following fields.
	askers  map[string]*asker
	answers chan answer
	serial  uint64
	// prompt holds the ids of the voters that responded fastest the last time all were queried. They are queried first.
	prompt []string
}

// promptly is how long a leadership confirmation waits for the fastest voters before it queries all of them. Most
// responses take well under a millisecond.
const promptly = 2 * time.Millisecond

// errNotPrompt means that members did not respond promptly, or have no connection yet.
var errNotPrompt = errors.New("not enough members responded promptly")

// round is one check whether this member still leads, shared by all reads that wait for it.
// err is set before done is closed.
type round struct {
	done chan struct{}
	err  error
	// turn receives a token when this leadership check may start. The waiting read that takes the token runs the check.
	turn chan struct{}
}

// answer is the Raft term that a member reported in leadership confirmation round number serial.
type answer struct {
	id     string
	serial uint64
	term   uint64
}

func (r *rounds) start() {
	r.slow, r.stop = make(chan *round, 1), make(chan struct{})
	r.askers, r.answers = map[string]*asker{}, make(chan answer, 4*protocol.MaxMetaservers)
	r.group.Go(r.runSlowRounds)
}

func (r *rounds) close() {
	close(r.stop)
	r.byRead.Lock()
	defer r.byRead.Unlock()
	r.group.Wait()
}

// awaitRound waits for a leadership confirmation round that starts after the call, and returns its error.
func (r *rounds) awaitRound(ctx context.Context) error {
	r.mu.Lock()
	if r.waiting == nil {
		r.waiting = &round{done: make(chan struct{}), turn: make(chan struct{}, 1)}
		if !r.running {
			r.running = true
			r.waiting.turn <- struct{}{}
		}
	}
	mine := r.waiting
	r.mu.Unlock()
	for {
		select {
		case <-mine.turn:
			r.runRound(mine)
		case <-mine.done:
			return mine.err
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-r.stop:
			return errClosed()
		}
	}
}

// runRound runs one leadership confirmation round. If voters respond slowly, the round continues in the background
// after runRound returns.
func (r *rounds) runRound(now *round) {
	r.mu.Lock()
	r.waiting = nil
	r.mu.Unlock()
	err := r.confirmPromptly()
	if errors.Is(err, errNotPrompt) {
		r.slow <- now // never blocks, because only one round runs
		return
	}
	r.endRound(now, err)
}

// confirmPromptly is the fast path of a leadership confirmation: it queries the fastest voters on the reader's
// goroutine.
func (r *rounds) confirmPromptly() error {
	r.byRead.Lock()
	defer r.byRead.Unlock()
	select {
	case <-r.stop:
		return errClosed()
	default:
	}
	r.serial++
	return r.confirmLeadership(r.askPromptMembers)
}

// endRound delivers the outcome of a leadership confirmation round to the waiting reads, and lets the next round start.
func (r *rounds) endRound(now *round, err error) {
	now.err = err
	close(now.done)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running = r.waiting != nil; r.running {
		r.waiting.turn <- struct{}{}
	}
}

// runSlowRounds completes the leadership confirmations that the fast path could not, by querying all voters.
func (r *rounds) runSlowRounds() {
	for {
		select {
		case now := <-r.slow:
			r.endRound(now, r.confirmLeadership(r.askAllMembers))
		case <-r.stop:
			return
		}
	}
}

// termRequest is the condition that a round checks: at least need other voters report a term no higher than term. moved
// closes when this member's leadership changes.
type termRequest struct {
	term   uint64
	others []raft.Server
	need   int
	moved  <-chan struct{}
}

// confirmLeadership runs one round. It succeeds if this member leads, has applied an entry
// of its term, and a majority of voters, itself included, has no higher term.
func (r *rounds) confirmLeadership(ask func(termRequest) error) error {
	lead, moved := r.lead.current()
	if !lead.Leader {
		return errNotLeader()
	}
	others, need, err := r.otherVoters()
	if err != nil {
		return err
	}
	r.stopGoneAskers(others)
	if err := ask(termRequest{lead.Term, others, need, moved}); err != nil {
		return err
	}
	if r.ownTerm() != lead.Term {
		return errNotLeader()
	}
	return nil
}

// otherVoters returns the other voters, and how many of them make a majority together with this
// member.
func (r *rounds) otherVoters() (others []raft.Server, need int, err error) {
	votes, voters := false, 0
	for _, s := range r.voters() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == r.id {
			votes = true
			continue
		}
		others = append(others, s)
	}
	if !votes {
		return nil, 0, errNotLeader()
	}
	return others, voters / 2, nil
}

// askPromptMembers queries the terms of only as many voters as a majority needs, because each request costs CPU time at
// both ends. It prefers the voters that were fastest before, and runs on the calling goroutine. It returns errNotPrompt
// if too few respond in time.
func (r *rounds) askPromptMembers(q termRequest) error {
	slices.SortStableFunc(q.others, func(x, y raft.Server) int {
		return cmp.Compare(slices.Index(r.prompt, string(y.ID)), slices.Index(r.prompt, string(x.ID)))
	})
	asked := make([]*asker, 0, protocol.MaxMetaservers)
	for _, s := range q.others[:q.need] {
		a := r.askers[string(s.ID)]
		if a == nil || !a.ask(r.serial) {
			return errNotPrompt
		}
		asked = append(asked, a)
	}
	for _, a := range asked {
		said, err := a.receive()
		if err != nil {
			return errNotPrompt
		}
		if said.Term > q.term {
			return errNotLeader()
		}
	}
	return nil
}

// askAllMembers asks all members at the same time until enough have responded. It counts each
// member once.
func (r *rounds) askAllMembers(q termRequest) error {
	for _, s := range q.others {
		r.askerFor(s).setRequest(r.serial)
	}
	limit := time.NewTimer(r.limit)
	defer limit.Stop()
	said := make([]string, 0, protocol.MaxMetaservers)
	for len(said) < q.need {
		select {
		case a := <-r.answers:
			if a.serial != r.serial || slices.Contains(said, a.id) {
				continue
			}
			if a.term > q.term {
				return errNotLeader()
			}
			said = append(said, a.id)
		case <-q.moved:
			return errNotLeader()
		case <-limit.C:
			return protocol.Errorf(protocol.Unavailable, "a majority of metaservers did not respond within %v", r.limit)
		case <-r.stop:
			return errClosed()
		}
	}
	r.prompt = said
	return nil
}
