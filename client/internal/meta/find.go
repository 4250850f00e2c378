package meta

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// maxFinds bounds how many times ReadFromAny tries all endpoints, which takes about ten seconds if no server is
// listening.
const maxFinds = 18

// otherResponsesWait is how long ReadFromAny waits for the other endpoints after the first response,
// or ten times as long as the first response took, if that is more (a slow network). It
// bounds the delay that a hanging server causes.
const otherResponsesWait = 500 * time.Millisecond

// found is the response of one endpoint.
type found[PA any] struct {
	addr string
	ans  PA
	err  error
}

// ReadFromAny asks every endpoint at once and returns the first response. It is for reads that any server
// can serve. It waits a little for the other responses (otherResponsesWait): if the endpoints belong to
// several clusters and none was pinned, it fails with WrongCluster and names them. It fails with
// InvalidArgument for an address that is not a metaserver's, and otherwise like Read. If nobody responds,
// the error says why, for each endpoint.
func ReadFromAny[A any, PA interface {
	*A
	rpc.Message
}](ctx context.Context, g *Group, path string, req rpc.Message) (PA, error) {
	why := map[string]error{}
	for n := range maxFinds {
		ans, err := findOnce[A, PA](ctx, g, path, req, why)
		if err == nil {
			return ans, nil
		}
		if ctx.Err() != nil {
			return nil, &protocol.Error{Kind: protocol.Canceled, Detail: g.describeSilence(why), Err: context.Cause(ctx)}
		}
		if !mayRetry(err) {
			return nil, err
		}
		g.cfg.Pause(ctx, backoff.Pause(n))
	}
	return nil, protocol.Errorf(protocol.Unavailable, "%s", g.describeSilence(why))
}

// describeSilence says why no endpoint responded. If the client knows only one, it says so,
// because other metaservers may still respond.
func (g *Group) describeSilence(why map[string]error) string {
	var parts []string
	for _, addr := range slices.Sorted(maps.Keys(why)) {
		parts = append(parts, addr+" ("+shortReason(why[addr])+")")
	}
	text := "no metaserver responded"
	if len(parts) > 0 {
		text += ": " + strings.Join(parts, ", ")
	}
	if len(g.Endpoints()) == 1 {
		text += "; no other endpoint is known"
	}
	return text
}

// shortReason returns the part of a failed call's error that a person needs.
func shortReason(err error) string {
	var name *net.DNSError
	var network net.Error
	var system syscall.Errno
	switch {
	case errors.As(err, &name):
		return "the name of the host is not known"
	case errors.As(err, &network) && network.Timeout():
		return "no response in time"
	case errors.As(err, &system):
		return system.Error()
	}
	return strings.TrimPrefix(protocol.AsError(err).Detail, "nothing was sent: ")
}

// findOnce asks every endpoint once, and records each endpoint's error in the map why.
func findOnce[A any, PA interface {
	*A
	rpc.Message
}](ctx context.Context, g *Group, path string, req rpc.Message, why map[string]error) (PA, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	endpoints := g.Endpoints()
	results := make(chan found[PA], len(endpoints))
	for _, addr := range endpoints {
		go func() {
			ans := PA(new(A))
			err := g.callOnce(ctx, target{addr: addr, path: path, timeout: g.cfg.AttemptTimeout}, req, ans)
			results <- found[PA]{addr, ans, err}
		}()
	}
	var last error
	var winner PA
	begun := time.Now()
	var late <-chan time.Time
	clusters := map[protocol.ID][]string{}
	for range endpoints {
		var r found[PA]
		select {
		case r = <-results:
		case <-late:
			return winner, g.checkOneCluster(clusters)
		}
		r.err = explainWrongServer(r.addr, r.err)
		// Keep the previous error if the caller's deadline cut this attempt short, because the previous one is more
		// informative.
		if r.err != nil && (why[r.addr] == nil || !isDone(ctx)) {
			why[r.addr] = clearerError(why[r.addr], r.err)
		}
		switch kind := protocol.KindOf(r.err); {
		case r.err == nil && g.cfg.Cluster != nil:
			clusters[g.cfg.Cluster()] = append(clusters[g.cfg.Cluster()], r.addr)
		case kind == protocol.WrongCluster:
			id := protocol.AsError(r.err).Cluster
			clusters[id] = append(clusters[id], r.addr)
		case kind == protocol.InvalidArgument:
			g.cfg.Logger.Warn("skipping an endpoint that is not a metaserver's client port", "err", r.err)
			g.removeEndpoint(r.addr)
		}
		switch {
		case winner == nil && r.err == nil:
			winner = r.ans
			g.noteResponse(r.addr, r.ans)
			wait := time.NewTimer(max(otherResponsesWait, 10*time.Since(begun)))
			defer wait.Stop()
			late = wait.C
		case last == nil || !mayRetry(r.err):
			last = r.err
		}
	}
	if winner != nil {
		return winner, g.checkOneCluster(clusters)
	}
	return nil, last
}

// isDone reports whether ctx is done or past its deadline. A connection may notice the deadline before ctx does.
func isDone(ctx context.Context) bool {
	deadline, has := ctx.Deadline()
	return ctx.Err() != nil || has && !time.Now().Before(deadline)
}

// checkOneCluster refuses responses from several clusters, unless one was pinned. A
// metaserver that lost its folder and started a cluster of its own would accept writes
// that the others never see.
func (g *Group) checkOneCluster(clusters map[protocol.ID][]string) error {
	delete(clusters, protocol.ID{})
	if len(clusters) < 2 || g.cfg.Cluster == nil || g.cfg.Pinned {
		return nil
	}
	var parts []string
	for id, addresses := range clusters {
		slices.Sort(addresses)
		parts = append(parts, id.String()+" ("+strings.Join(addresses, ", ")+")")
	}
	slices.Sort(parts)
	return protocol.Errorf(protocol.WrongCluster,
		"the endpoints belong to %d clusters: %s. Use endpoints of one cluster only, or give the id of the cluster you mean",
		len(parts), strings.Join(parts, " and "))
}

// explainWrongServer recognizes Ashlar's other ports by their response to the status
// request: a blockserver knows the path only for another method, an admin port does not
// know it.
func explainWrongServer(addr string, err error) error {
	what := ""
	switch protocol.KindOf(err) {
	case protocol.MethodNotAllowed:
		what = "a blockserver"
	case protocol.NotFound:
		what = "the admin port of a metaserver"
	default:
		return err
	}
	return protocol.Errorf(protocol.InvalidArgument,
		"%s is the address of %s; an endpoint must be the address of a metaserver's client port, as in 127.0.0.1:7400", addr, what)
}
