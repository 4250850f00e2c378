package api

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// gatewayMemory is how long the leader lists a gateway after its last report. Gateways report every 10 seconds.
	gatewayMemory = 35 * time.Second
	// maxGateways bounds the listed gateways, separately for those with operator credentials and for all others.
	// maxGatewayReport bounds the size of a gateway's announcement, in bytes.
	maxGateways      = 256
	maxGatewayReport = 4000
	// maxLinkSize is enough for a link to the longest address.
	maxLinkSize = 400
)

// gatewayList holds the endpoints that running gateways report. Only URLs and advice depend on it, so it is not
// replicated. Operators' gateways have their own limit, and come first.
type gatewayList struct{ ofOperators, ofOthers gatewayReports }

// add records a gateway's announcement, dropping its URLs unless the sender is an operator. CLI commands send signed
// requests to them, and an untrusted gateway could use those signatures to act on behalf of their access keys.
func (l *gatewayList) add(sender *access.Principal, report *pb.Gateway, now time.Time) error {
	if sender.IsOperator() {
		return l.ofOperators.add(sender.Key, report, now)
	}
	report.S3Url, report.HasPublicUrl, report.ConsoleListenerUrl = "", false, ""
	return l.ofOthers.add(sender.Key, report, now)
}

func (l *gatewayList) list(now time.Time) []*pb.Gateway {
	return append(l.ofOperators.list(now), l.ofOthers.list(now)...)
}

type gatewayReports struct {
	mu   sync.Mutex
	byID map[string]gatewayReport
}

type gatewayReport struct {
	gateway *pb.Gateway
	at      time.Time
}

// listGateways records a gateway's announcement of its endpoints if the request has one, and otherwise lists the known
// gateways.
func (a *API) listGateways(ctx context.Context, q *pb.GatewaysRequest) (*pb.GatewaysAnswer, error) {
	sender, report := senderOf(ctx), q.GetReport()
	switch {
	case report == nil:
	case !sender.IsGateway():
		return nil, protocol.RefusedGrant.Errorf("only a key with the grant gateway, or an operator, may report a gateway")
	case report.GetConsoleUrl() != "" && !sender.IsOperator(): // sign-in links lead there
		return nil, protocol.RefusedGrant.Errorf("only an operator may report the URL of a console")
	case report.SizeVT() > maxGatewayReport:
		return nil, protocol.Errorf(protocol.TooLarge, "the report of a gateway must have at most %d bytes, not %d; shorten --website-exclude",
			maxGatewayReport, report.SizeVT())
	case q.SizeVT() > maxGatewayReport+prober.MaxLinks*maxLinkSize:
		return nil, protocol.Errorf(protocol.TooLarge, "a gateway may report at most %d links of %d bytes", prober.MaxLinks, maxLinkSize)
	}
	group := a.cfg.Group()
	// Only the leader keeps the gateway list. A linearizable read makes followers redirect the request to the leader.
	return readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, report, func(r state.Reader, report *pb.Gateway) (*pb.GatewaysAnswer, error) {
		if report == nil {
			return &pb.GatewaysAnswer{Gateways: a.gateways.list(time.Now())}, nil
		}
		if err := a.gateways.add(&sender, report, time.Now()); err != nil {
			return nil, err
		}
		records, err := listGatewayRecords(r)
		if err != nil {
			return nil, err
		}
		return a.gatewayWatch.add(q, records, group, time.Now()), nil
	})
}

// add stores a gateway's announcement without its id, which would reveal a host name. Entries are indexed by access key
// too, so one sender cannot overwrite another's.
func (g *gatewayReports) add(key string, report *pb.Gateway, now time.Time) error {
	id, kept := report.GetId()+"\x00"+key, proto.CloneOf(report)
	kept.Id = ""
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forgetOld(now)
	if _, known := g.byID[id]; !known && len(g.byID) >= maxGateways {
		return protocol.Errorf(protocol.TooLarge,
			"the leader lists at most %d gateways; further ones work, but commands do not know their addresses", maxGateways)
	}
	if g.byID == nil {
		g.byID = map[string]gatewayReport{}
	}
	g.byID[id] = gatewayReport{kept, now}
	return nil
}

func (g *gatewayReports) list(now time.Time) (gateways []*pb.Gateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.forgetOld(now)
	for _, id := range slices.Sorted(maps.Keys(g.byID)) {
		gateways = append(gateways, g.byID[id].gateway)
	}
	return gateways
}

func (g *gatewayReports) forgetOld(now time.Time) {
	maps.DeleteFunc(g.byID, func(_ string, r gatewayReport) bool { return now.Sub(r.at) > gatewayMemory })
}
