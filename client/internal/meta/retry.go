package meta

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

// retryBudget limits the retries of one request by time and not by count, because the number
// of attempts during an election depends on how fast each is refused.
type retryBudget struct {
	group   *Group
	begun   time.Time
	timeout time.Duration
	// paused is the sum of all pauses so far.
	attempts, pauses int
	paused           time.Duration
}

func (g *Group) newRetryBudget(timeout time.Duration) retryBudget {
	return retryBudget{group: g, begun: time.Now(), timeout: timeout}
}

// isUsedUp reports whether the retry timeout has expired.
func (p *retryBudget) isUsedUp() bool {
	return p.attempts > 0 && p.elapsed() >= p.timeout
}

// elapsed returns the time since the first attempt. Pauses count at full length even if
// Config.Pause does not wait.
func (p *retryBudget) elapsed() time.Duration { return max(p.paused, time.Since(p.begun)) }

func (p *retryBudget) notifyWaiting(why error) {
	if p.elapsed() >= WaitingNotice {
		p.group.NotifyWaiting(why)
	}
}

// NotifyWaiting tells the client's caller that a request is waiting, and why. Only the first call has an effect.
func (g *Group) NotifyWaiting(why error) {
	if g.cfg.Waiting != nil {
		g.notified.Do(func() { g.cfg.Waiting(why) })
	}
}

func (p *retryBudget) pause(ctx context.Context) {
	d := backoff.Pause(p.pauses)
	p.pauses++
	p.paused += d
	p.group.cfg.Pause(ctx, d)
}

func (p *retryBudget) timeoutError(last error, unknown bool) error {
	kind := protocol.Unavailable
	if unknown {
		kind = protocol.UnknownOutcome
	}
	e := protocol.AsError(last)
	return &protocol.Error{
		Kind: kind, RequestID: e.RequestID, Err: unanswered{explainWait(last)},
		Detail: fmt.Sprintf("gave up after %d attempts in %s: %s", p.attempts, p.timeout, strings.TrimPrefix(e.Detail, "nothing was sent: ")),
	}
}

// explainWait explains why a request has got no response. last is the clearest error of its attempts.
func explainWait(last error) error {
	var network *net.OpError
	switch {
	case protocol.KindOf(last) == protocol.NotLeader:
		return &protocol.Obstacle{
			Why:  "the metaservers have no leader, which needs a quorum: more than half of the voters",
			Next: "start the metaservers that do not run; `ashlar doctor` names them", Err: last,
		}
	case errors.As(last, &network):
		return &protocol.Obstacle{Why: "no metaserver leader responds", Next: "start the servers that do not respond; `ashlar doctor` names them", Err: last}
	}
	return last
}
