// Package livecluster finds out whether a cluster has a leader, so that a recovery does not replace a healthy cluster.
//
// It needs no certificate, because a restore may lack the recovery key. It calls the readiness check of metaservers,
// sends no secret, and verifies no server: a forged response can only make a recovery require its override flag.
package livecluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// searchTimeout bounds the search. It is long enough for an election.
	searchTimeout = 3 * time.Second
	askEvery      = 200 * time.Millisecond
)

// Advice is appended to every error that refuses to replace a running cluster.
const Advice = "To test a backup, run `ashlar cluster drill`, which changes nothing. To replace that cluster, and lose what only it has, add --replace-running-cluster"

// ErrHasLeader is in the error of Refuse.
var ErrHasLeader = errors.New("is running and has a leader")

// Refuse returns the error for a recovery that would replace a cluster. witness is the server that knows its leader.
func Refuse(cluster protocol.ID, witness string) error {
	return NewRefusal(fmt.Errorf("cluster %s %w, according to %s", cluster, ErrHasLeader, witness), ". "+Advice)
}

// Refusal keeps the cause of a refused recovery apart from the advice, which names flags that only a server has.
type Refusal struct {
	Cause  error
	advice string
}

// NewRefusal returns a PreconditionFailed error that wraps a *Refusal. advice begins with its punctuation.
func NewRefusal(cause error, advice string) error {
	return protocol.Errorf(protocol.PreconditionFailed, "nothing was done: %w", &Refusal{cause, advice})
}

// Error returns the cause and the advice.
func (r *Refusal) Error() string { return r.Cause.Error() + r.advice }

// Unwrap returns the cause.
func (r *Refusal) Unwrap() error { return r.Cause }

// Check returns the error of Refuse if a metaserver of the cluster at one of these admin addresses knows a leader.
func Check(ctx context.Context, cluster protocol.ID, addresses []string) error {
	asking, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	transport := &http.Transport{
		DialContext:       func(_ context.Context, _, address string) (net.Conn, error) { return resolve.Dial(asking, address) },
		DisableKeepAlives: true, TLSHandshakeTimeout: searchTimeout, TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true},
	}
	defer transport.CloseIdleConnections()
	found := make(chan string, len(addresses))
	var all sync.WaitGroup
	for _, address := range addresses {
		all.Go(func() {
			status := askReadiness(asking, transport, cluster, address)
			for status == http.StatusServiceUnavailable && sleep.For(asking, askEvery) {
				status = askReadiness(asking, transport, cluster, address)
			}
			if status == http.StatusOK {
				found <- address
				cancel()
			}
		})
	}
	all.Wait()
	switch {
	case len(found) > 0:
		return Refuse(cluster, "the metaserver at "+<-found)
	case ctx.Err() != nil:
		return protocol.Errorf(protocol.Canceled, "nothing was done: %w", context.Cause(ctx))
	}
	return nil
}

// askReadiness returns the HTTP status; 0 if no server of the cluster responds.
func askReadiness(ctx context.Context, transport *http.Transport, cluster protocol.ID, address string) int {
	// Try plain HTTP first: a TLS port rejects it immediately, whereas a TLS handshake with a plain HTTP port may hang.
	for _, scheme := range []string{"http://", "https://"} {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address+"/readyz", nil)
		if err != nil {
			return 0
		}
		if resp, err := transport.RoundTrip(req); err == nil {
			_ = resp.Body.Close()
			if resp.Header.Get(protocol.HeaderCluster) == cluster.String() {
				return resp.StatusCode
			}
		}
	}
	return 0
}
