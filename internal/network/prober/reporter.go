package prober

import (
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	reporterDoubtEvery, reporterRoutineEvery = 5 * time.Second, 20 * time.Second
	// connectTimeout bounds a routine probe, which only makes a TCP connection.
	connectTimeout = 3 * time.Second
	// lateProbe is the time after which a probe that succeeds shows a slow link.
	lateProbe = 3 * time.Second
)

// Reporter probes the links of a gateway or a blockserver. It keeps those to all metaservers, without relays, because the
// server will need another one when its present one fails. It suspects any other link on which no path works. Real calls
// decide nothing, because they also fail for a slow disk or a caller that gives up.
type Reporter struct {
	prober *Prober
	paths  *relay.Paths
	direct func(ctx context.Context, address string) error
}

// NewReporter returns a Reporter that works until ctx ends. direct is rpc.Client.Probe of a client of metaservers.
func NewReporter(ctx context.Context, paths *relay.Paths, direct func(ctx context.Context, address string) error) *Reporter {
	return &Reporter{prober: New(ctx, reporterDoubtEvery, reporterRoutineEvery), paths: paths, direct: direct}
}

// BadLinks returns the links that are slow or broken, sorted by address. Probes begin with the first call, so a program
// that reports no links sends none.
func (r *Reporter) BadLinks(metaservers []string) (bad []*pb.Link) {
	r.prober.Keep(metaservers, r.probeMetaserver)
	r.paths.OnFailure(r.suspect)
	for _, e := range r.prober.Entries() {
		if e.State() != pb.Link_WORKS && len(bad) < MaxLinks {
			bad = append(bad, &pb.Link{Address: e.Peer, State: e.State(), Reason: e.Reason, SinceUnixMs: time.Now().Add(-e.Age).UnixMilli()})
		}
	}
	return bad
}

func (r *Reporter) suspect(address string, send relay.Probe) {
	r.prober.Suspect(address, func(ctx context.Context, _ string, _ bool) error {
		via := r.paths.DestinationOf(address).CurrentPath().Via
		return measure(func() error { return send(ctx, address, via, mtuprobe.Patience) })
	})
}

func (r *Reporter) probeMetaserver(ctx context.Context, address string, isThorough bool) error {
	if isThorough {
		return measure(func() error { return r.direct(ctx, address) })
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := resolve.Dial(ctx, address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// measure runs a large probe, and tells a slow link from one that loses large packets.
func measure(probe func() error) error {
	began := time.Now()
	switch err := probe(); {
	case err == nil && time.Since(began) > lateProbe:
		return advice.ErrLate
	case advice.IsStall(err), errors.Is(err, fasthttp.ErrTimeout):
		return advice.ErrStalled
	default:
		return err
	}
}
