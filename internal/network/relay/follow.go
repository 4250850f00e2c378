package relay

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Real calls only make a link suspect, because they also fail for a slow disk or a caller that gives up. Probes, which
// touch no disk, decide its state.
const (
	// MaxBadLinks bounds the links that one process follows and reports.
	MaxBadLinks = 64
	// followFor is how long a link is followed after the last call that failed. Its server may have been removed.
	followFor = 10 * time.Minute
	// lateProbe is the time after which a probe that succeeds shows a slow link.
	lateProbe = 3 * time.Second
)

type followedLinks struct {
	mu sync.Mutex
	// of is indexed by address. It is nil as long as nobody asks for it.
	of map[string]*followedLink
}

type followedLink struct {
	row links.Row
	// since and last are the times of the first and the last call that failed or took long.
	since, last time.Time
}

// BadLinks returns the links that are slow or broken on every path, sorted by address. Links are followed only from the
// first call on, so a program that reports none sends no probes for it.
func (r *Paths) BadLinks() (bad []*pb.Link) {
	f := &r.followed
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.of == nil {
		f.of = map[string]*followedLink{}
	}
	for _, addr := range slices.Sorted(maps.Keys(f.of)) {
		if l := f.of[addr]; l.row.State() != pb.Link_WORKS {
			bad = append(bad, &pb.Link{Address: addr, State: l.row.State(), Reason: l.row.Reason, SinceUnixMs: l.since.UnixMilli()})
		}
	}
	return bad
}

// follow probes the link in the background until it works steadily.
func (d *Destination) follow(send Probe) {
	f := &d.paths.followed
	if !f.begin(d.addr) {
		return
	}
	go func() {
		for f.record(d.addr, d.measure(send)) {
			if !sleep.For(d.paths.life, checkPause) {
				return
			}
		}
	}()
}

func (d *Destination) measure(send Probe) pb.Link_Reason {
	begun := time.Now()
	switch err := send(d.paths.life, d.addr, d.path.Load().Via, mtuprobe.Patience); {
	case err == nil && time.Since(begun) > lateProbe:
		return pb.Link_LATE
	case advice.IsStall(err), errors.Is(err, fasthttp.ErrTimeout):
		return pb.Link_STALLED
	default:
		return advice.ReasonOf(err)
	}
}

// begin reports whether the caller is to follow the link.
func (f *followedLinks) begin(addr string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := time.Now()
	if l := f.of[addr]; l != nil {
		l.last = now
		return false
	}
	if f.of == nil || len(f.of) >= MaxBadLinks {
		return false
	}
	f.of[addr] = &followedLink{since: now, last: now}
	return true
}

// record reports whether the link is still followed.
func (f *followedLinks) record(addr string, reason pb.Link_Reason) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	l := f.of[addr]
	l.row = l.row.Record(reason)
	works := reason == pb.Link_NONE && l.row.IsSteady()
	if works || time.Since(l.last) > followFor {
		delete(f.of, addr)
		return false
	}
	return true
}
