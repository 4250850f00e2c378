package s3

import (
	"context"
	"net/http"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/ratelimit"
	"github.com/ashlar/ashlar/protocol/access"
)

// WaitForAdoption sets how long requests wait for the adoption of their bucket, before g is used.
func (g *Gateway) WaitForAdoption(timeout time.Duration) { g.buckets.wait = timeout }

// SwapTicket makes g take ticket for one that it has just got, and reports whether it had another. g must have served
// one key, though perhaps on two days.
func (g *Gateway) SwapTicket(ticket access.Ticket) (hadAnother bool) {
	g.tickets.mu.Lock()
	defer g.tickets.mu.Unlock()
	for use, known := range g.tickets.known {
		swapped := *known[0]
		hadAnother = hadAnother || swapped.ticket != ticket
		swapped.ticket, swapped.given = ticket, time.Now()
		g.tickets.known[use] = []*ticketOfKey{&swapped}
	}
	return hadAnother
}

// WaitForMemory sets how long requests wait for memory, before g is used.
func (g *Gateway) WaitForMemory(timeout time.Duration) { g.admission.queue.timeout = timeout }

// KnowsRateLimit reports whether g has read the rate limit of a subject. It takes no tokens.
func (g *Gateway) KnowsRateLimit(ctx context.Context, subject string) bool {
	var r ratelimit.Request
	defer r.End()
	return r.Begin(ctx, g.limiter, func() []string { return []string{subject} }, 0)
}

// Waiting returns how many requests wait for memory.
func (g *Gateway) Waiting() int { return int(g.admission.queue.length.Load()) }

// CanWrite is canWrite.
var CanWrite = canWrite

// FollowProxy returns the address of the client of r, and the endpoint that it has used.
func FollowProxy(cfg Config, r *http.Request) (remote, endpoint string) {
	q := &request{gateway: &Gateway{cfg: cfg}, http: r}
	q.followProxy()
	return r.RemoteAddr, q.endpoint()
}

// IgnoringCurrent returns the mutant of m that leaves outdated versions current.
func IgnoringCurrent(m Import) Import {
	m.ignoresCurrent = true
	return m
}
