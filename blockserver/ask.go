package blockserver

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// secondAsk is how long the node waits for one metaserver before it asks others too. While a metaserver does not
// respond, it is also the pause between two requests to the others.
const secondAsk = 100 * time.Millisecond

// maxPatience bounds how much longer the node waits for the first metaserver, because the leader is far away.
const maxPatience = time.Second

// search finds the leader for one request, which must be idempotent. It asks the metaservers in turn, and those that
// they name as the leader. An unresponsive metaserver does not block the search: a leader that hangs keeps its
// connections open, and the others name it until they have elected the next one.
type search[A any] struct {
	addrs []string
	// limit is the timeout of one request. It also bounds how long the search keeps retrying the other metaservers.
	limit time.Duration
	// latency is how long the last successful request took. It is set for searches that are repeated for ever. They wait
	// that long for the leader, and let needless requests end by themselves: cancelling one would close its connection, and
	// have its path checked.
	latency *atomic.Int64
	ask     func(ctx context.Context, addr string) (A, error)
	// isFinal reports whether an error ends the search. prefer chooses which of two other
	// errors the search returns.
	isFinal func(error) bool
	prefer  func(earlier, later error) error
}

// stop is a metaserver to ask, and the number of not-leader responses that led to it.
type stop struct {
	addr string
	hops int
}

// run returns the first success or final error. It returns another error when all metaservers have responded or timed
// out.
func (s search[A]) run(ctx context.Context) (none A, failed error) {
	type reply struct {
		stop
		response A
		err      error
		took     time.Duration
	}
	searching, cancel := context.WithCancel(ctx)
	defer cancel()
	replies, open := make(chan reply), map[string]bool{}
	line, begun := s.everybody(), time.Now()
	patience, asking := secondAsk, searching
	if s.latency != nil {
		patience += min(2*time.Duration(s.latency.Load()), maxPatience)
		asking = ctx
	}
	hedge := time.NewTimer(patience)
	defer hedge.Stop()
	for {
		if line = slices.DeleteFunc(line, func(at stop) bool { return open[at.addr] }); len(line) > 0 {
			at := line[0]
			line, open[at.addr] = line[1:], true
			go func() {
				one, cancel := context.WithTimeout(asking, s.limit)
				defer cancel()
				asked := time.Now()
				response, err := s.ask(one, at.addr)
				select {
				case replies <- reply{at, response, err, time.Since(asked)}:
				case <-searching.Done():
				}
			}()
		}
		if len(open) == 0 {
			return none, failed
		}
		hedge.Reset(patience)
		patience = secondAsk
		select {
		case r := <-replies:
			if r.err == nil && s.latency != nil {
				s.latency.Store(int64(r.took))
			}
			if r.err == nil || s.isFinal(r.err) {
				return r.response, r.err
			}
			delete(open, r.addr)
			failed = s.prefer(failed, r.err)
			if leader := protocol.AsError(r.err).Leader; leader != "" && r.hops < maxLeaderHops {
				line = slices.Insert(line, 0, stop{leader, r.hops + 1})
			}
		case <-hedge.C:
			if len(line) == 0 && time.Since(begun) < s.limit {
				line = s.everybody()
			}
		case <-ctx.Done():
			return none, protocol.Errorf(protocol.Canceled, "asking the metaservers %v: %w", s.addrs, ctx.Err())
		}
	}
}

func (s search[A]) everybody() (line []stop) {
	for _, addr := range s.addrs {
		line = append(line, stop{addr: addr})
	}
	return line
}
