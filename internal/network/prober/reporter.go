package prober

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/internal/network/resolve"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

const (
	reporterDoubtEvery, reporterRoutineEvery = 5 * time.Second, 20 * time.Second
	// busyEvery is the time between two thorough probes of a metaserver while blocks come faster than a trickle.
	busyEvery = 10 * time.Second
	// connectTimeout bounds the making of a TCP connection, which is all that a routine probe does.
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
	trust  *trust.Source
	dial   func(ctx context.Context, address string) (net.Conn, error)

	mu sync.Mutex
	// usage has counted the server's blocks up to counted. suspected is when they have last caused probes.
	usage     Usage
	counted   uint64
	suspected time.Time
}

// NewReporter returns a Reporter that works until ctx ends. source is nil without TLS.
func NewReporter(ctx context.Context, paths *relay.Paths, source *trust.Source) *Reporter {
	return &Reporter{prober: New(ctx, reporterDoubtEvery, reporterRoutineEvery), paths: paths, trust: source, dial: resolve.Dial}
}

// BadLinks returns the links that are slow or broken, sorted by address. Probes begin with the first call, so a program
// that reports no links sends none. blocks counts those that the server has stored or transferred so far.
func (r *Reporter) BadLinks(metaservers []string, blocks uint64) (bad []*pb.Link) {
	r.prober.Keep(metaservers, r.probeMetaserver)
	if r.isDueByUsage(blocks) {
		for _, address := range metaservers {
			r.prober.Suspect(address, r.probeMetaserver)
		}
	}
	r.paths.OnFailure(r.suspect)
	for _, e := range r.prober.Entries() {
		if e.State() != pb.Link_WORKS && len(bad) < MaxLinks {
			bad = append(bad, &pb.Link{Address: e.Peer, State: e.State(), Reason: e.Reason, SinceUnixMs: time.Now().Add(-e.Age).UnixMilli()})
		}
	}
	return bad
}

func (r *Reporter) isDueByUsage(blocks uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	isBusy := r.usage.Add(blocks-min(r.counted, blocks), time.Second, time.Now())
	r.counted = blocks
	if !isBusy || time.Since(r.suspected) < busyEvery {
		return false
	}
	r.suspected = time.Now()
	return true
}

func (r *Reporter) suspect(address string, send relay.Probe) {
	r.prober.Suspect(address, func(ctx context.Context, _ string, _ bool) error {
		via := r.paths.DestinationOf(address).CurrentPath().Via
		return measure(func() error { return send(ctx, address, via, mtuprobe.Patience) })
	})
}

func (r *Reporter) probeMetaserver(ctx context.Context, address string, isThorough bool) error {
	connect := func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, connectTimeout)
		defer cancel()
		return r.dial(ctx, address)
	}
	if !isThorough {
		conn, err := connect(ctx)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	return measure(func() error {
		ctx, cancel := context.WithTimeout(ctx, mtuprobe.Patience) // A line that uploads fill is slow, and not broken.
		defer cancel()
		conn, err := r.trust.Dial(ctx, address, trust.Meta, connect)
		if err != nil {
			return err
		}
		return mtuprobe.Send(ctx, conn)
	})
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
