package peers

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// shortestPause and longestPause bound the pause between two rounds of requests.
	shortestPause = 100 * time.Millisecond
	longestPause  = 2 * time.Second
)

// Find is for a machine that belongs to no cluster and holds no data. It waits until the machine can join a cluster, and
// returns an invitation, or until it must found one, and returns nil. It fails only if ctx is done. If the invitation is of
// no use and the machine is still empty, call Find again.
func (p *Port) Find(ctx context.Context) (*Invitation, error) {
	p.empty.Store(true)
	defer p.empty.Store(false)
	var said string
	var saidAt time.Time
	backoff := sleep.Backoff{First: shortestPause, Max: longestPause}
	for round := 0; ; round++ {
		next := decide(p.cfg, p.askAll(ctx))
		if next.found && ctx.Err() == nil {
			p.cfg.Logger.Info("founds the cluster, because all peers are empty", "peers", p.cfg.Peers)
			return nil, nil
		}
		for _, peer := range next.members {
			r, err := p.ask(ctx, peer, request{Invite: true}, statusTimeout+inviteTimeout)
			if err == nil && r.Invitation != nil {
				p.cfg.Logger.Info("joins the cluster of a peer", "peer", peer, "cluster", r.Cluster)
				return r.Invitation, nil
			}
			if err != nil {
				r.Failure = err.Error()
			}
			next.waits = append(next.waits, fmt.Sprintf("%s has made no join token: %s", peer, cmp.Or(r.Failure, "it is starting")))
		}
		// Network errors name a new port each time, so a changed message alone does not justify another log line.
		why, since := strings.Join(next.waits, "; "), time.Since(saidAt)
		if ctx.Err() == nil && (since >= remindEvery || why != said && since >= 2*longestPause) {
			said, saidAt = why, time.Now()
			p.cfg.Logger.Warn("waits for its peers", "why", why)
		}
		if !backoff.Wait(ctx, round) {
			return nil, ctx.Err()
		}
	}
}

// report is the result of one request to a peer.
type report struct {
	peer string
	response
	err error
}

// step is the decision after polling all peers: bootstrap a cluster (found), join one, or wait.
type step struct {
	found bool
	// members are the peers to ask for an invitation.
	members []string
	// waits has the reasons to wait.
	waits []string
}

// decide chooses whether to bootstrap a cluster, join one or wait, given a report for each of the other peers.
func decide(cfg Config, reports []report) (next step) {
	var clusters []string
	for _, r := range reports {
		wait := func(format string, args ...any) {
			next.waits = append(next.waits, r.peer+" "+fmt.Sprintf(format, args...))
		}
		switch {
		case r.err != nil:
			wait("does not respond: %v", r.err)
		case r.Cluster != "": // under any name: to join is always safe
			next.members, clusters = append(next.members, r.peer), append(clusters, r.Cluster)
		case r.Self != r.peer:
			wait("is served by %s: DNS is out of date, or --listen there is not the name in --peers", r.Self)
		case !r.Empty:
			wait("is starting, and may hold data")
		case r.First != cfg.Peers[0]:
			wait("has a list that begins with %s; give all machines the same --peers", r.First)
		}
	}
	switch {
	case len(slices.Compact(slices.Clone(clusters))) > 1:
		return step{waits: []string{fmt.Sprintf("the peers %v belong to different clusters %v; name those of one cluster in --peers", next.members, clusters)}}
	case len(next.members) > 0 || len(next.waits) > 0:
	case cfg.Self == cfg.Peers[0]:
		next.found = true
	default:
		next.waits = []string{cfg.Peers[0] + " is the first peer, and has not founded the cluster yet; its log says why"}
	}
	return next
}

// askAll asks all other peers at once.
func (p *Port) askAll(ctx context.Context) []report {
	others := slices.DeleteFunc(slices.Clone(p.cfg.Peers), func(peer string) bool { return peer == p.cfg.Self })
	reports := make([]report, len(others))
	var asking sync.WaitGroup
	for i, peer := range others {
		asking.Go(func() {
			r, err := p.ask(ctx, peer, request{}, statusTimeout)
			reports[i] = report{peer, r, err}
		})
	}
	asking.Wait()
	return reports
}

// ask sends one request. It resolves the name again, because a container gets another address at each start.
func (p *Port) ask(ctx context.Context, peer string, q request, timeout time.Duration) (r response, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dialed, err := resolve.Dial(ctx, peer)
	if err != nil {
		return r, protocol.Errorf(protocol.Unavailable, "%w", err)
	}
	context.AfterFunc(ctx, func() { _ = dialed.Close() })
	// The certificate is not verified: the server authenticates by proving in its response that it knows the cluster
	// secret.
	conn := tls.Client(dialed, &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, ServerName: hostport.Host(peer)})
	if err := conn.HandshakeContext(ctx); err != nil {
		return r, protocol.Errorf(protocol.Unavailable, "%w", err)
	}
	q.From = p.cfg.Self
	if err := send(conn, []byte(p.cfg.Secret), requestLabel, q); err != nil {
		return r, err
	}
	m, err := readMessage(conn)
	if err != nil {
		return r, cmp.Or(ctx.Err(), err)
	}
	err = m.open(conn, []byte(p.cfg.Secret), responseLabel, &r)
	return r, err
}
