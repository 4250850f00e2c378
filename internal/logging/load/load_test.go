package load

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// bed connects recorders to a collector, in fake time.
type bed struct {
	*testing.T
	leader Collector
}

type testGateway struct {
	*Recorder
	isCutOff atomic.Bool
	stop     func()
}

func (b *bed) start(name string) *testGateway {
	ctx, stop := context.WithCancel(b.Context())
	g := &testGateway{Recorder: NewRecorder(name), stop: stop}
	go g.Report(ctx, func(_ context.Context, report *pb.LoadReportRequest) (resp *pb.LoadReportAnswer, err error) {
		if g.isCutOff.Load() {
			return nil, protocol.Errorf(protocol.Unavailable, "cut off")
		}
		encoded, _ := report.MarshalVT()
		if len(encoded) > protocol.MaxMetaRequest {
			b.Errorf("a report has %d bytes", len(encoded))
		}
		for range 2 { // The first response is lost.
			decoded := &pb.LoadReportRequest{}
			_ = decoded.UnmarshalVT(encoded)
			resp, err = b.leader.Add(Sender{Address: loopback, IsOperator: true}, decoded, time.Now())
		}
		return resp, err
	}, slog.New(slog.DiscardHandler))
	synctest.Wait()
	return g
}

func (g *testGateway) serve(l Labels, result Result) {
	g.End(&Request{}, &l, &result, func() *pb.TraceLine { return &pb.TraceLine{} })
}

func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (b *bed) sum(order pb.LoadRequest_Order) *pb.LoadAnswer {
	resp, err := b.leader.Sum(&pb.LoadRequest{Order: order}, time.Now())
	if err != nil {
		b.Fatal(err)
	}
	return resp
}

func (b *bed) rows(table pb.LoadRow_Table, order pb.LoadRequest_Order) []*pb.LoadRow {
	return slices.DeleteFunc(b.sum(order).Rows, func(r *pb.LoadRow) bool { return r.Table != table })
}

func (b *bed) expectGateways(want string) {
	b.Helper()
	var got []string
	for _, g := range b.sum(0).Sources.Gateways {
		got = append(got, g.Name+":"+g.State.String())
	}
	if strings.Join(got, " ") != want {
		b.Errorf("the gateways are %v, not %s", got, want)
	}
}

func (b *bed) fetch(q *pb.TraceRequest) *pb.TraceBatch {
	resp, err := b.leader.Trace(q, time.Now())
	if err != nil {
		b.Fatal(err)
	}
	q.Id = resp.Batch.Id
	return resp.Batch
}

func TestLateClientAmongMany(t *testing.T) { testLateClient(t, 4000) }

func TestLateClientAmongAMillion(t *testing.T) {
	tier.Need(t, tier.Full)
	testLateClient(t, 200_000)
}

func testLateClient(t *testing.T, perSecond int) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		g, address := b.start("a"), netip.MustParseAddr("10.0.0.0")
		for i := range 5 * perSecond {
			name := "n-" + strconv.Itoa(i)
			address = address.Next()
			l := Labels{Key: name, Bucket: name, Address: address}
			if i >= 4*perSecond && i%100 == 0 {
				l = Labels{Key: "the-late", Bucket: "the-late", Address: loopback}
			}
			g.serve(l, Result{Status: 200})
			if (i+1)%perSecond != 0 {
				continue
			}
			g.mu.Lock()
			if slices.ContainsFunc(g.tables[:], func(t table) bool { return len(t) > maxRows }) {
				b.Error("a table exceeds its limit")
			}
			g.mu.Unlock()
			advance(reportEvery)
		}
		for _, table := range []pb.LoadRow_Table{pb.LoadRow_KEY, pb.LoadRow_BUCKET, pb.LoadRow_ADDRESS} {
			rows, all := b.rows(table, pb.LoadRequest_REQUESTS), 0
			for _, r := range rows {
				all += int(r.Requests)
			}
			if first := rows[0]; first.Name != "the-late" && first.Name != "127.0.0.1" || int(first.Requests) != perSecond/100 || all != 5*perSecond {
				b.Errorf("the first row is %v, and all have %d requests", first, all)
			}
		}
	})
}

func TestCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		one, two := b.start("a"), b.start("b")
		var long Request
		one.Begin(&long, &Labels{Key: "long"})
		for range windowReports {
			long.Sent.Add(100)
			for _, r := range []Result{{Status: 200, IsDelayed: true}, {Status: 404}, {Status: 403}, {Status: 503, Code: "SlowDown"}} {
				r.Took = 10 * time.Millisecond
				one.serve(Labels{Key: "busy"}, r)
			}
			two.serve(Labels{Key: "session", Parent: "key/busy"}, Result{Status: 500, Took: time.Second})
			advance(reportEvery)
		}
		r := b.rows(pb.LoadRow_KEY, pb.LoadRequest_REQUESTS)[0]
		if got := fmt.Sprint(r.Requests, r.Refused, r.Failed, r.Throttled, r.P50Us/2000, r.P99Us/200_000); got != "25 10 5 10 5 5" {
			b.Errorf("the busy key: %v", r)
		}
		if r = b.rows(pb.LoadRow_KEY, pb.LoadRequest_BYTES)[0]; r.Name != "long" || r.SentBytes != 500 || r.Running != 1 {
			b.Errorf("a running transfer: %v", r)
		}
		one.End(&long, &Labels{Key: "long"}, &Result{}, nil)
		advance(reportEvery)
		if r = b.rows(pb.LoadRow_KEY, pb.LoadRequest_BYTES)[0]; r.SentBytes != 400 || r.Running != 0 || r.Requests != 1 {
			b.Errorf("a finished transfer: %v", r)
		}
	})
}

func TestMissingGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		b.start("a")
		crashed, stopped := b.start("b"), b.start("c")
		crashed.isCutOff.Store(true)
		stopped.stop()
		advance(2 * Window)
		b.expectGateways("a:REPORTING b:MISSING")
		restarted := b.start("b")
		advance(Window)
		b.expectGateways("a:REPORTING b:REPORTING")

		restarted.isCutOff.Store(true)
		for term := range uint64(2) {
			b.leader.SetTerm(term + 1)
			advance(Window)
			b.expectGateways("a:REPORTING b:MISSING")
		}
		b.start("b")
		b.leader.NoteActive(loopback, time.Now())
		b.expectGateways("a:REPORTING b:REPORTING")
		b.leader.NoteActive(loopback.Next(), time.Now())
		b.start("d").stop()
		synctest.Wait()
		b.expectGateways(":TOO_OLD a:REPORTING b:REPORTING")
		advance(2 * silentMemory)
		b.expectGateways("a:REPORTING b:REPORTING")
	})
}

func TestAnIdleGatewayReportsSeldomAndIsNotMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		g := b.start("a")
		const seconds = 30
		for range seconds {
			advance(reportEvery)
			if sum, _ := b.leader.Sum(&pb.LoadRequest{}, time.Now()); sum.Sources.Gateways[0].State != pb.GatewayLoad_REPORTING {
				b.Fatal(sum.Sources)
			}
		}
		g.serve(Labels{}, Result{Status: 200})
		advance(reportEvery)
		g.mu.Lock()
		defer g.mu.Unlock()
		if want := uint64(1 + seconds*reportEvery/idleReportEvery + 1); g.sequence != want {
			b.Errorf("%d reports, want %d", g.sequence, want)
		}
	})
}

func TestEveryLineIsDeliveredOrCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		g, all, rare := b.start("a"), &pb.TraceRequest{}, &pb.TraceRequest{Filter: &pb.TraceFilter{Errors: true}}
		b.fetch(all)
		b.fetch(rare)
		advance(idleReportEvery)
		const rounds, each = 30, 100
		for round := range rounds {
			g.isCutOff.Store(round == 3)
			for range each - 1 {
				g.serve(Labels{Name: strings.Repeat("n", 2*maxText)}, Result{Status: 200})
			}
			g.serve(Labels{}, Result{Status: 403})
			advance(TraceEvery)
		}
		if got := b.fetch(rare); len(got.Lines) != rounds-1 || got.Dropped != 1 {
			b.Errorf("beside a flooded trace: %d lines, %d dropped", len(got.Lines), got.Dropped)
		}
		b.fetch(all) // This response is lost.
		got := b.fetch(all)
		if len(got.Lines)+int(got.Dropped) != rounds*each || got.SizeVT() > maxQueued {
			b.Errorf("%d lines of %d bytes, %d dropped", len(got.Lines), got.SizeVT(), got.Dropped)
		}
		if all.Received = uint64(len(got.Lines)); len(b.fetch(all).Lines) > 0 {
			b.Error("acknowledged lines came again")
		}
		for range maxTraces - 2 {
			b.fetch(&pb.TraceRequest{})
		}
		if _, err := b.leader.Trace(&pb.TraceRequest{}, time.Now()); protocol.KindOf(err) != protocol.LimitExceeded {
			b.Errorf("one trace too many: %v", err)
		}
		if advance(2 * traceTimeout); b.fetch(all).Id == got.Id {
			b.Error("an abandoned trace still runs")
		}
	})
}

func TestFilters(t *testing.T) {
	l := Labels{Key: "k", Parent: "user/ann", Owner: "acme", Address: loopback, Operation: "GetObject", Bucket: "docs", Name: "a/1"}
	for i, from := range []*pb.TraceFilter{
		{Key: "k", User: "ann", Owner: "acme", Address: "127.0.0.0/8", Operation: "getobject", Bucket: "docs", Prefix: "a/", SlowerThanUs: 1000},
		{User: "user/ann", Address: "127.0.0.1"},
		{Key: "ann"},
		{User: "role/ann"},
		{Owner: "x"},
		{Address: "::1"},
		{Operation: "Get"},
		{Bucket: "doc"},
		{Prefix: "b"},
		{SlowerThanUs: 1001},
		{Errors: true},
	} {
		if f, err := parseFilter(from); err != nil || f.matches(&l, &Result{Status: 404, Took: time.Millisecond}) != (i < 2) {
			t.Errorf("%v: wrong result, or %v", from, err)
		}
	}
}

func TestOneKeyPosesAsManyGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bed{T: t}
		rows := make([]*pb.LoadRow, 300)
		for i := range rows {
			rows[i] = &pb.LoadRow{Table: pb.LoadRow_KEY, Name: strconv.Itoa(i), Requests: 1}
		}
		rows[7].Requests = 701
		add := func(key string, instance uint64, rows []*pb.LoadRow) error {
			report := &pb.LoadReportRequest{Instance: instance, Sequence: 1, IntervalUs: uint64(Window.Microseconds()), Rows: rows}
			_, err := b.leader.Add(Sender{Key: key}, report, time.Now())
			return err
		}
		for i := range uint64(maxGateways) {
			if err := add("many", i, rows); err != nil {
				b.Fatal(err)
			}
		}
		if held := b.leader.countRows("many"); held > maxRowsOfKey+maxGateways*(orderCount+1) {
			b.Errorf("the leader holds %d rows", held)
		}
		shown, all := b.rows(pb.LoadRow_KEY, pb.LoadRequest_REQUESTS), uint64(0)
		for _, row := range shown {
			all += row.Requests
		}
		if shown[0].Requests != 701*maxGateways || all != 1000*maxGateways {
			b.Errorf("the first row is %v, and all have %d requests", shown[0], all)
		}
		if other, same := add("other", 1, nil), add("many", maxGateways, nil); other != nil || same == nil {
			b.Errorf("with a full list, another key got %v, and the same key %v", other, same)
		}
	})
}

func TestFalseReportsLeaveOthersVisible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, trace := &bed{T: t}, &pb.TraceRequest{}
		b.fetch(trace)
		add := func(from Sender, requests uint64, lines int, unixUs int64) {
			batch := &pb.TraceBatch{Id: trace.Id}
			for range lines {
				batch.Lines = append(batch.Lines, &pb.TraceLine{UnixUs: unixUs})
			}
			if _, err := b.leader.Add(from, &pb.LoadReportRequest{
				Name: from.Key, Sequence: 1, IntervalUs: uint64(Window.Microseconds()),
				Rows: []*pb.LoadRow{{Name: "total", Requests: requests}}, Traces: []*pb.TraceBatch{batch},
			}, time.Now()); err != nil {
				b.Fatal(err)
			}
		}
		add(Sender{Key: "false"}, 1<<64-4096, maxQueued/lineOverhead, math.MaxInt64)
		add(Sender{Key: "trusted", IsOperator: true}, 4096, 2, 1)
		if total := b.rows(pb.LoadRow_TOTAL, 0)[0]; total.Requests < 4096 {
			b.Errorf("the total is %v", total)
		}
		lines := b.fetch(trace).Lines
		if _, err := time.UnixMicro(lines[0].UnixUs).UTC().MarshalJSON(); err != nil || lines[len(lines)-2].Gateway != "trusted" {
			b.Errorf("the trace ends with %v; the time of its first line: %v", lines[len(lines)-2:], err)
		}
	})
}
