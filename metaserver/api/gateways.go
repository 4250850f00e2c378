package api

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/gatewaymetrics"
	"github.com/ashlar/ashlar/internal/health/gatewayrecord"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/metaserver/api/findings"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxGatewayReport bounds the size of a gateway's announcement, in bytes.
	maxGatewayReport = 4000
	// maxLinkSize is enough for a link to the longest address.
	maxLinkSize = 400
)

// listGateways records a gateway's announcement of its endpoints if the request has one, and otherwise lists the known
// gateways.
func (a *API) listGateways(ctx context.Context, q *pb.GatewaysRequest) (*pb.GatewaysAnswer, error) {
	sender, report := senderOf(ctx), q.GetReport()
	if report != nil {
		a.gatewayKeys.noteReport(sender.Key, time.Now()) // The gateway runs, even if its report is refused.
	}
	switch {
	case report == nil:
	case !sender.IsGateway():
		return nil, protocol.RefusedGrant.Errorf("only a key with the grant gateway, or an operator, may report a gateway")
	case report.GetConsoleUrl() != "" && !sender.IsOperator(): // sign-in links lead there
		return nil, protocol.RefusedGrant.Errorf("only an operator may report the URL of a console")
	case report.SizeVT() > maxGatewayReport:
		return nil, protocol.Errorf(protocol.TooLarge, "the report of a gateway must have at most %d bytes, not %d; shorten --website-exclude",
			maxGatewayReport, report.SizeVT())
	case len(q.GetMetrics()) > gatewaymetrics.MaxSize:
		return nil, protocol.Errorf(protocol.TooLarge, "a gateway may report at most %d bytes of metrics", gatewaymetrics.MaxSize)
	case q.SizeVT()-len(q.GetMetrics()) > maxGatewayReport+prober.MaxLinks*maxLinkSize:
		return nil, protocol.Errorf(protocol.TooLarge, "a gateway may report at most %d links of %d bytes", prober.MaxLinks, maxLinkSize)
	}
	group := a.cfg.Group()
	// Only the leader keeps the gateway list. A linearizable read makes followers redirect the request to the leader.
	return readAnyway(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, report, func(r state.Reader, report *pb.Gateway) (*pb.GatewaysAnswer, error) {
		if report == nil {
			return &pb.GatewaysAnswer{Gateways: a.gateways.listEndpoints(time.Now(), sender.IsOperator())}, nil
		}
		records, err := listGatewayRecords(r)
		if err != nil {
			return nil, err
		}
		ans, err := a.gateways.add(&sender, q, records, group, time.Now())
		if err != nil {
			return nil, err
		}
		if ans.WantsRecord || slices.Contains(records, report.Id) {
			ans.RecordKey, err = findUnrecordedKey(r, report.Id, sender.Key)
		}
		return ans, err
	})
}

// findUnrecordedKey returns keyID if that key was made for a gateway, and the gateway's record does not name it.
func findUnrecordedKey(r state.Reader, gatewayID, keyID string) (string, error) {
	key, err := state.FindKey(r, keyID)
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return "", err
	}
	if !key.OfGateway {
		return "", nil
	}
	found, err := state.LookupObject(r, &pb.LookupRequest{Bucket: protocol.GatewayBucket, Name: gatewayrecord.Prefix + gatewayID})
	if err != nil && protocol.KindOf(err) != protocol.NotFound {
		return "", err
	}
	for _, m := range found.GetObject().GetUserMetadata() {
		if m.GetKey() == gatewayrecord.KeyField && m.GetValue() == keyID {
			return "", nil
		}
	}
	return keyID, nil
}

// listGatewayRecords returns the ids of at most maxGateways gateways that should be running.
func listGatewayRecords(r state.Reader) (ids []string, err error) {
	page, err := state.ListObjects(r, &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: gatewayrecord.Prefix, Limit: maxGateways})
	for _, o := range page.GetObjects() {
		if id := strings.TrimPrefix(o.GetName(), gatewayrecord.Prefix); gatewayrecord.IsID(id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// listGatewayFacts returns nothing on a follower.
func (a *API) listGatewayFacts(r state.Reader, g Group) ([]findings.Gateway, error) {
	if g.Leader != a.cfg.Self || a.cfg.ResolveLinks == nil {
		return nil, nil
	}
	records, err := listGatewayRecords(r)
	all := a.gateways.listFacts(records, g, time.Now())
	for i := range all {
		all[i].BadLinks = a.cfg.ResolveLinks(all[i].BadLinks)
	}
	return all, err
}

// ScrapeGateways returns the last metrics that each separate gateway has reported, by its id, in the format of package
// gatewaymetrics. Gateways report them only for some minutes after a call. A follower returns none.
func (a *API) ScrapeGateways() map[string][]byte {
	byID := a.gateways.scrape(time.Now()) // Should this server become the leader, it asks for them at once.
	if a.cfg.Group().Leader != a.cfg.Self {
		return nil
	}
	return byID
}
