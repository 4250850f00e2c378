// Package prober repeats the probes of a server's links, and keeps their results as rows (package links).
//
// A link is either kept, and then probed for as long as its peer is known, or only suspected, and then probed until it works
// steadily. A thorough probe costs tens of kilobytes, which distant sites pay for. So a kept link that nothing casts doubt on
// gets routine probes, which are rare and cheap.
package prober

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// MaxLinks bounds the suspected links of one process, and the links that it reports.
	MaxLinks = 64
	// suspectFor is how long a link is probed after the last suspicion. Its peer may have been removed.
	suspectFor = 10 * time.Minute
	// thoroughEvery is the longest time between two thorough probes of a kept link.
	thoroughEvery = 30 * time.Minute
)

// Probe tests the link to a peer. advice.ReasonOf classifies its error, and a links.PortError names the port.
type Probe func(ctx context.Context, peer string, isThorough bool) error

// Prober probes each link in a goroutine of its own.
type Prober struct {
	// doubtEvery and routineEvery are the times between the beginnings of two probes.
	doubtEvery, routineEvery time.Duration

	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup

	mu sync.Mutex
	of map[string]*link
}

type link struct {
	entry  links.Entry
	probe  Probe
	isKept bool
	// doubted is when the probes began to fail or be late. It is zero while the link works steadily.
	doubted time.Time
	// suspected is the time of the last suspicion, and began and beganThorough those of the last probes.
	suspected, began, beganThorough time.Time
	wake                            chan struct{}
}

// New returns a Prober without links. It probes one that is in doubt at the interval doubtEvery, and any other at routineEvery.
func New(ctx context.Context, doubtEvery, routineEvery time.Duration) *Prober {
	p := &Prober{doubtEvery: doubtEvery, routineEvery: routineEvery, of: map[string]*link{}}
	p.life, p.end = context.WithCancel(ctx)
	return p
}

// Close ends the probes, and waits for them.
func (p *Prober) Close() {
	p.mu.Lock()
	p.end()
	p.mu.Unlock()
	p.running.Wait()
}

// Keep makes these peers the kept ones, and forgets those that were kept before.
func (p *Prober) Keep(peers []string, probe Probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer, l := range p.of {
		if l.isKept && !slices.Contains(peers, peer) {
			delete(p.of, peer)
			l.reschedule()
		}
	}
	for _, peer := range peers {
		l := p.findOrStart(peer)
		l.isKept, l.probe = true, probe
	}
}

// Suspect has a link probed thoroughly soon. A kept link stays with its own probe.
func (p *Prober) Suspect(peer string, probe Probe) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of[peer] == nil && len(p.of) >= MaxLinks {
		return
	}
	l := p.findOrStart(peer)
	if !l.isKept {
		l.probe = probe
	}
	l.suspect()
}

// SuspectAll has every link probed thoroughly soon.
func (p *Prober) SuspectAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.of {
		l.suspect()
	}
}

// Retry repeats a probe that has failed at once, because its peer has returned.
func (p *Prober) Retry(peer string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.of[peer]; l != nil && l.entry.HasFailed() {
		l.began = time.Time{}
		l.reschedule()
	}
}

// Entries returns the links on which a probe has recently failed or been late, sorted by peer.
func (p *Prober) Entries() (entries []links.Entry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.of {
		if !l.doubted.IsZero() {
			l.entry.Age = time.Since(l.doubted)
			entries = append(entries, l.entry)
		}
	}
	slices.SortFunc(entries, func(a, b links.Entry) int { return strings.Compare(a.Peer, b.Peer) })
	return entries
}

func (l *link) suspect() {
	isKnown := l.suspected.After(l.began)
	l.suspected = time.Now()
	if !isKnown {
		l.reschedule()
	}
}

func (l *link) reschedule() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// findOrStart needs p.mu.
func (p *Prober) findOrStart(peer string) *link {
	l := p.of[peer]
	if l == nil {
		l = &link{entry: links.Entry{Peer: peer}, wake: make(chan struct{}, 1)}
		p.of[peer] = l
		if p.life.Err() == nil {
			p.running.Go(func() { p.run(peer, l) })
		}
	}
	return l
}

func (p *Prober) run(peer string, l *link) {
	for p.life.Err() == nil {
		p.mu.Lock()
		isForgotten, probe := p.of[peer] != l, l.probe
		pause, isThorough := p.beginIfDue(l)
		p.mu.Unlock()
		switch {
		case isForgotten:
			return
		case pause > 0:
			sleep.OrWake(p.life, pause, l.wake)
		default:
			p.record(l, probe(p.life, peer, isThorough))
		}
	}
}

// beginIfDue returns the time until the next probe, or else its kind. It needs p.mu.
func (p *Prober) beginIfDue(l *link) (pause time.Duration, isThorough bool) {
	isInDoubt := !l.doubted.IsZero() || l.suspected.After(l.began)
	every := p.routineEvery
	if isInDoubt {
		every = p.doubtEvery
	}
	if pause := time.Until(l.began.Add(every)); pause > 0 {
		return pause, false
	}
	l.began = time.Now()
	if isInDoubt || time.Since(l.beganThorough) >= thoroughEvery {
		l.beganThorough = l.began
		return 0, true
	}
	return 0, false
}

func (p *Prober) record(l *link, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.life.Err() != nil {
		return
	}
	l.entry.Row = l.entry.Record(advice.ReasonOf(err))
	if failure, ok := errors.AsType[*links.PortError](err); ok {
		l.entry.Address = failure.Address
	}
	switch {
	case l.entry.Reason == pb.Link_NONE && l.entry.IsSteady():
		l.doubted = time.Time{}
	case l.doubted.IsZero():
		l.doubted = time.Now()
	}
	isSettled := l.doubted.IsZero() || time.Since(l.suspected) > suspectFor
	if isSettled && !l.isKept {
		delete(p.of, l.entry.Peer)
	}
}
