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

// rounds confirms who leads, by asking the voters for their terms (doc.go, Linearizable reads). Reads that arrive during
// a round share the next one, so that every round starts after its reads have arrived.
//
// One of the reads runs the round itself, because waking other goroutines takes longer than the request. If not enough
// members respond at once, the round continues in the background, and the next one may begin before it ends.
type rounds struct {
	// request returns what a round that begins now must confirm.
	request func() (termRequest, error)
	connect func(ctx context.Context, id, addr string) (*link.TermConn, error)
	// ownTerm is this member's current term.
	ownTerm func() uint64
	leftOut *leftOut
	// limit is the timeout of one round. redial is the pause before a request is retried.
	limit, redial time.Duration
	// timeoutOf returns the timeout of one request to a voter.
	timeoutOf func(raft.ServerID) time.Duration

	mu sync.Mutex
	// waiting is the next round, if reads are waiting for one. newest is the round that keeps it from beginning.
	waiting, newest *round
	// running counts the rounds that have got their turn, and have not ended.
	running int
	// answered is closed and replaced whenever an asker has a response, and answers counts these.
	answered chan struct{}
	answers  uint64
	// prompt holds the ids of the voters that responded fastest the last time all were queried, and took is how long that
	// round lasted.
	prompt []string
	took   time.Duration

	stop  chan struct{}
	group sync.WaitGroup
	// byRead is held while a read's goroutine begins a round, so that close can wait for it. It guards the rest.
	byRead sync.Mutex
	askers map[string]*asker
	serial uint64
}

const (
	// promptly is how long a round waits for the fastest voters before it queries all of them. On a LAN, most responses
	// take well under a millisecond.
	promptly = 2 * time.Millisecond
	// roundsPerTrip is how many rounds may begin in the time that one takes. A read waits for at most that part of it.
	roundsPerTrip = 16
	// maxRounds bounds the rounds that run at once, while responses are later than usual.
	maxRounds = 2 * roundsPerTrip
)

// errNotPrompt means that members did not respond promptly, or have no connection yet.
var errNotPrompt = errors.New("not enough members responded promptly")

// round is one confirmation, shared by all reads that wait for it. Its outcome is set before done is closed.
type round struct {
	done   chan struct{}
	commit commit
	err    error
	// turn receives a token when the round may start. The waiting read that takes the token runs it.
	turn chan struct{}
}

// commit is the last entry that the leader of a term had committed, at some moment after a round began.
type commit struct {
	leader      string
	term, index uint64
}

// answer is what a member has reported in the round with the number serial.
type answer struct {
	link.TermAnswer
	serial uint64
}

// termRequest is the condition that a round checks: at least need other voters report a term no higher than that of the
// commit.
type termRequest struct {
	// The index is 0 if the leader is among the others. It must then tell its index, and have the same voters.
	commit
	voters uint64
	others []raft.Server
	need   int
	// moved closes when this member's leadership changes.
	moved <-chan struct{}
}

func (r *Replica) newRounds(connect func(context.Context, string, string) (*link.TermConn, error), request func() (termRequest, error)) *rounds {
	return &rounds{
		request: request, connect: connect, ownTerm: r.logs.Term, leftOut: &r.leftOut, limit: r.cfg.ReadTimeout, redial: r.cfg.Pace / 20,
		timeoutOf: func(id raft.ServerID) time.Duration { return r.chooseTimeout(string(id), r.cfg.HeartbeatTimeout) },
		answered:  make(chan struct{}), stop: make(chan struct{}), askers: map[string]*asker{},
	}
}

func (r *rounds) close() {
	close(r.stop)
	r.byRead.Lock()
	defer r.byRead.Unlock()
	r.group.Wait()
}

// awaitRound waits for a round that starts after the call, and returns its outcome.
func (r *rounds) awaitRound(ctx context.Context) (commit, error) {
	r.mu.Lock()
	if r.waiting == nil {
		r.waiting = &round{done: make(chan struct{}), turn: make(chan struct{}, 1)}
		r.giveTurn()
	}
	mine := r.waiting
	r.mu.Unlock()
	for {
		select {
		case <-mine.turn:
			r.runRound(mine)
		case <-mine.done:
			return mine.commit, mine.err
		case <-ctx.Done():
			return commit{}, context.Cause(ctx)
		case <-r.stop:
			return commit{}, errClosed()
		}
	}
}

// giveTurn lets the waiting round start, unless another keeps it back. The caller holds mu.
func (r *rounds) giveTurn() {
	if r.newest == nil && r.waiting != nil && r.running < maxRounds {
		r.newest = r.waiting
		r.running++
		r.waiting.turn <- struct{}{}
	}
}

// admitNext lets the round after now start.
func (r *rounds) admitNext(now *round, hasEnded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if hasEnded {
		r.running--
	}
	if r.newest == now {
		r.newest = nil
	}
	r.giveTurn()
}

// runRound runs one round. If voters respond slowly, the round continues in the background after runRound returns.
func (r *rounds) runRound(now *round) {
	r.mu.Lock()
	r.waiting = nil
	prompt, spacing := r.prompt, max(promptly, r.took/roundsPerTrip)
	r.mu.Unlock()
	r.byRead.Lock()
	defer r.byRead.Unlock()
	select {
	case <-r.stop:
		r.endRound(now, commit{}, errClosed())
		return
	default:
	}
	begun := time.Now()
	r.serial++
	q, err := r.request()
	if err == nil {
		r.stopGoneAskers(q.others)
		err = r.askPromptMembers(q, prompt)
	}
	if !errors.Is(err, errNotPrompt) {
		r.endRound(now, q.commit, err)
		return
	}
	serial, asked := r.serial, make([]*asker, len(q.others))
	for i, s := range q.others {
		asked[i] = r.askerFor(s)
		asked[i].setRequest(serial)
	}
	r.group.Go(func() {
		overlap := time.AfterFunc(spacing-time.Since(begun), func() { r.admitNext(now, false) })
		defer overlap.Stop()
		confirmed, err := r.awaitAnswers(q, serial, asked)
		r.endRound(now, confirmed, err)
	})
}

// endRound counts this member's own term, delivers the outcome to the waiting reads, and lets the next round start.
func (r *rounds) endRound(now *round, confirmed commit, err error) {
	if err == nil && r.isHigher(r.ownTerm(), confirmed.term) {
		err = errNotLeader()
	}
	now.commit, now.err = confirmed, err
	close(now.done)
	r.admitNext(now, true)
}

func (r *rounds) isHigher(term, ofLeader uint64) bool {
	return term > ofLeader && r.leftOut.enforces(noHigherTerm)
}

// askPromptMembers queries the terms of only as many voters as a majority needs, because each request costs CPU time at
// both ends. It prefers the voters that were fastest before, and runs on the calling goroutine. It returns errNotPrompt
// if too few respond in time, and on a follower, whose leader is far away.
func (r *rounds) askPromptMembers(q termRequest, prompt []string) error {
	if q.index == 0 {
		return errNotPrompt
	}
	slices.SortStableFunc(q.others, func(x, y raft.Server) int {
		return cmp.Compare(slices.Index(prompt, string(y.ID)), slices.Index(prompt, string(x.ID)))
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
		if r.isHigher(said.Term, q.term) {
			return errNotLeader()
		}
	}
	return nil
}

// noteAnswer wakes the rounds that wait in the background.
func (r *rounds) noteAnswer(a *asker, heard answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answers++
	a.heard, a.order = heard, r.answers
	close(r.answered)
	r.answered = make(chan struct{})
}

// awaitAnswers waits until enough members have responded to the request of round serial, or to a later one.
func (r *rounds) awaitAnswers(q termRequest, serial uint64, asked []*asker) (commit, error) {
	begun, limit := time.Now(), time.NewTimer(r.limit)
	defer limit.Stop()
	for {
		r.mu.Lock()
		confirmed, said, err := r.countAnswers(q, serial, asked)
		isConfirmed := err == nil && confirmed.index > 0 && len(said) >= q.need
		if isConfirmed {
			r.prompt, r.took = said[:q.need], time.Since(begun)
		}
		answered := r.answered
		r.mu.Unlock()
		if isConfirmed || err != nil {
			return confirmed, err
		}
		select {
		case <-answered:
		case <-q.moved:
			return confirmed, errNotLeader()
		case <-limit.C:
			return confirmed, protocol.Errorf(protocol.Unavailable, "a majority of metaservers did not respond within %v", r.limit)
		case <-r.stop:
			return confirmed, errClosed()
		}
	}
}

// countAnswers returns the ids of the members that have responded, the fastest first. The caller holds mu.
func (r *rounds) countAnswers(q termRequest, serial uint64, asked []*asker) (confirmed commit, said []string, err error) {
	confirmed = q.commit
	slices.SortFunc(asked, func(x, y *asker) int { return cmp.Compare(x.order, y.order) })
	for _, a := range asked {
		id, heard := string(a.server.ID), a.heard
		isEarlier := heard.serial < serial && r.leftOut.enforces(askedAfter)
		if heard.serial == 0 || isEarlier {
			continue
		}
		if r.isHigher(heard.Term, q.term) {
			return confirmed, nil, errNotLeader()
		}
		if id == q.leader {
			hasOtherVoters := heard.Voters != q.voters && r.leftOut.enforces(sameVoters)
			if heard.Commit == 0 || heard.Term != q.term || hasOtherVoters {
				return confirmed, nil, errNotLeader()
			}
			confirmed.index = heard.Commit
		}
		said = append(said, id)
	}
	return confirmed, said, nil
}
