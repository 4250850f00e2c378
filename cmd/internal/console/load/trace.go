package load

import (
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// slowFrom is the latency from which a request counts as slow.
const slowFrom = 500 * time.Millisecond

// trace keeps the newest web.PageRows requests that match a filter. All operators of a console share it, because the leader
// runs only a few traces. The leader ends a trace when no page has fetched its lines for some seconds.
type trace struct {
	lead   string
	filter *pb.TraceFilter

	mu           sync.Mutex
	id, received uint64
	began        time.Time
	// lines is replaced, never changed, because pages read it without the lock.
	lines []report.TraceLine
}

type traceView struct {
	Lines    []report.TraceLine
	Warnings []string
	// Matched counts the requests since Began, including those that are not shown.
	Matched    uint64
	Began      time.Time
	WithPhases bool
}

func (t *trace) show(r *web.Request) error {
	v, err := t.poll(r)
	if err != nil {
		return err
	}
	return renderTab(r, "trace.html", t.lead, v)
}

func (t *trace) poll(r *web.Request) (traceView, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var resp pb.TraceAnswer
	q := &pb.TraceRequest{Id: t.id, Filter: t.filter, Received: t.received}
	if err := r.Direct.Ask(r.Context(), protocol.PathLoadTrace, q, &resp); err != nil {
		return traceView{}, err
	}
	batch := resp.GetBatch()
	if batch.GetId() != t.id {
		t.id, t.received, t.began = batch.GetId(), 0, time.Now()
	}
	t.received += uint64(len(batch.GetLines()))
	var lines []report.TraceLine
	for _, line := range slices.Backward(batch.GetLines()) {
		if len(lines) < web.PageRows {
			lines = append(lines, report.TraceLineOf(line))
		}
	}
	lines = append(lines, t.lines...)
	t.lines = lines[:min(len(lines), web.PageRows)]
	return traceView{
		Lines: t.lines, Warnings: report.LoadWarnings(resp.GetSources()),
		Matched: t.received + batch.GetDropped(), Began: t.began, WithPhases: t.filter.GetSlowerThanUs() > 0,
	}, nil
}
