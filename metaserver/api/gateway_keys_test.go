package api

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// applyingLog applies each command to a state machine in memory.
type applyingLog struct {
	mu      sync.Mutex
	table   *table.Memory
	machine *state.Machine
}

func (l *applyingLog) Propose(_ context.Context, cmd *record.Command) (*record.Result, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry, _ := (&record.Entry{Commands: []*record.Command{cmd}}).MarshalVT()
	index, _ := l.machine.Applied()
	results, err := l.machine.Apply(index+1, 1, entry)
	if err != nil {
		return nil, err
	}
	return results[0], nil
}

func (l *applyingLog) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return l.table.View(), nil
}

func TestAGatewayGetsItsKeyBackWithItsFirstRequest(t *testing.T) {
	ctx, id, now := t.Context(), access.MakeID([10]byte{1}), time.Now()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	request := func(a *API) error {
		_, _, err := a.FindKey(ctx, rpc.KeyShown{Certificate: trust.Name{Role: trust.Client, ID: id}})
		return err
	}
	for name, c := range map[string]struct {
		meanwhile func(*API)
		mayReturn bool
	}{
		"cut off": {func(*API) {}, true},
		"revoked": {func(a *API) { must(a.keys.Revoke(ctx, &pb.KeyRevokeRequest{Id: id})) }, false},
		"too old": {func(*API) { now = now.AddDate(0, 0, 31) }, false},
	} {
		rows := table.NewMemory()
		machine, err := state.Open(rows)
		must(nil, err)
		log := &applyingLog{table: rows, machine: machine}
		must(log.Propose(ctx, &record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
			Cluster: []byte("sixteen bytes id"), Settings: &record.Settings{Redundancy: 1, Quorum: 1, FeatureLevel: state.FeatureLevel},
		}}}))
		a := New(Config{Log: log, Group: func() Group { return Group{} }, Now: func() time.Time { return now }, Metrics: NewMetrics(prometheus.NewRegistry())})
		must(nil, a.CreateGatewayKey(ctx, id, "gateway web"))
		must(nil, a.removeKeysOfGoneGateways(ctx, time.Now().Add(2*keyUnusedAfter)))
		if all, err := a.keys.List(ctx, &pb.KeyListRequest{}); err != nil || len(all.Keys) > 0 {
			t.Fatalf("the keys are %v; %v", all, err)
		}
		c.meanwhile(a)

		_, lookup := a.keys.List(ctx, &pb.KeyListRequest{Id: id})
		removed, err := a.keys.Export(ctx, &pb.KeyExportRequest{Revoked: true})
		must(nil, err)
		if (lookup == nil) != c.mayReturn || removed.Keys[0].Inactive != c.mayReturn {
			t.Errorf("%s: an operator sees %v; %v", name, removed, lookup)
		}
		if _, err := a.keys.List(ctx, &pb.KeyListRequest{Id: id, Owner: "acme"}); protocol.KindOf(err) != protocol.NotFound {
			t.Errorf("%s: a tenant looks the key up: %v", name, err)
		}
		var requests sync.WaitGroup
		for range 8 {
			requests.Go(func() {
				err := request(a)
				if isRefused := protocol.KindOf(err) == protocol.Unauthorized; (err == nil) != c.mayReturn || isRefused == c.mayReturn {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		requests.Wait()
		must(nil, state.Check(rows))
	}
}
