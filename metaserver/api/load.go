package api

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// withLoad runs fn on the leader, which alone collects the load of the gateways. A linearizable read makes a follower
// redirect the request. The leader saves that round of calls, because nothing depends on what a deposed one collects.
func withLoad[A any](ctx context.Context, a *API, fn func(state.Reader) (A, error)) (A, error) {
	level := pb.Level_LEVEL_LINEARIZABLE
	if a.leadershipAge != nil {
		if led, _ := a.leadershipAge(); led > 0 {
			level = pb.Level_LEVEL_STALE
		}
	}
	return readAnyway(ctx, a, level, nil, struct{}{}, func(r state.Reader, _ struct{}) (A, error) {
		if a.leadershipAge != nil {
			_, term := a.leadershipAge()
			a.load.SetTerm(term)
		}
		return fn(r)
	})
}

// loadReport takes the counts and trace lines of a gateway.
func (a *API) loadReport(ctx context.Context, q *pb.LoadReportRequest) (*pb.LoadReportAnswer, error) {
	sender := senderOf(ctx)
	if !sender.IsGateway() {
		return nil, protocol.RefusedGrant.Errorf("only a key with the grant gateway, or an operator, may report the load of a gateway")
	}
	return withLoad(ctx, a, func(state.Reader) (*pb.LoadReportAnswer, error) {
		return a.load.Add(load.Sender{Key: sender.Key, Address: rpc.Caller(ctx), IsOperator: sender.IsOperator()}, q, time.Now())
	})
}

// loadSum returns the heaviest clients and the slowest disks.
func (a *API) loadSum(ctx context.Context, q *pb.LoadRequest) (*pb.LoadAnswer, error) {
	return withLoad(ctx, a, func(r state.Reader) (*pb.LoadAnswer, error) {
		resp, err := a.load.Sum(q, time.Now())
		if err != nil {
			return nil, err
		}
		for _, row := range resp.Rows {
			if row.Table == pb.LoadRow_KEY {
				key, _ := state.FindKey(r, row.Name) // Revoked and gateway-local keys have no name.
				row.KeyName = key.GetName()
			}
		}
		nodes, err := a.completeSources(r, resp.Sources)
		resp.Disks = a.listSlowestDisks(nodes, int(cmp.Or(q.Limit, load.DefaultLimit)))
		return resp, err
	})
}

// loadTrace returns the next lines of a trace.
func (a *API) loadTrace(ctx context.Context, q *pb.TraceRequest) (*pb.TraceAnswer, error) {
	return withLoad(ctx, a, func(r state.Reader) (*pb.TraceAnswer, error) {
		resp, err := a.load.Trace(q, time.Now())
		if err == nil {
			_, err = a.completeSources(r, resp.Sources)
		}
		return resp, err
	})
}

// completeSources adds the signs of gateways that this leader has never heard from. It returns the reachable nodes.
func (a *API) completeSources(r state.Reader, s *pb.LoadSources) (reachable []*pb.BlockNode, err error) {
	if a.leadershipAge != nil {
		ms, _ := a.leadershipAge()
		s.IsNewLeader = ms < load.Window.Milliseconds()
	}
	if s.IsNewLeader { // Healthy gateways may not have sent their first report yet.
		s.Gateways = slices.DeleteFunc(s.Gateways, func(g *pb.GatewayLoad) bool {
			return g.State == pb.GatewayLoad_TOO_OLD || g.State == pb.GatewayLoad_MISSING
		})
	}
	status, err := state.Status(r)
	for _, n := range status.GetNodes() {
		switch {
		case n.State == pb.NodeState_NODE_STATE_REMOVED:
		case a.cfg.Observed(protocol.NodeID(n.Node)).Reachable:
			reachable = append(reachable, n)
		case !slices.Contains(s.UnreachableZones, n.Zone):
			s.UnreachableZones = append(s.UnreachableZones, n.Zone)
		}
	}
	return reachable, err
}

func (a *API) listSlowestDisks(nodes []*pb.BlockNode, limit int) (disks []*pb.DiskLoad) {
	for _, n := range nodes {
		seen := a.cfg.Observed(protocol.NodeID(n.Node))
		for _, d := range seen.DiskLoads(load.Window) {
			d.Node, d.Address, d.Zone = n.Node, n.Address, n.Zone
			disks = append(disks, d)
		}
	}
	slices.SortStableFunc(disks, func(a, b *pb.DiskLoad) int { return cmp.Compare(b.MeanUs, a.MeanUs) })
	return disks[:min(len(disks), limit)]
}

// noteGateway records that the sender of ctx's request serves an S3 client, to find gateways that send no reports.
func (a *API) noteGateway(ctx context.Context) {
	a.load.NoteActive(rpc.Caller(ctx), time.Now())
}
