package load

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol/pb"
)

// maxReportLines bounds the trace lines of one report, in bytes. The traces share it equally.
const maxReportLines = 512 << 10

// Recorder counts the requests of one gateway. It is safe for concurrent use.
type Recorder struct {
	name     string
	instance uint64

	mu       sync.Mutex
	sequence uint64
	// since is when tables was empty.
	since  time.Time
	tables tables
	// running is bounded by the gateway's admission control.
	running []*Request
	traces  []*recordedTrace
}

// recordedTrace holds the lines of a trace until the next report.
type recordedTrace struct {
	filter filter
	batch  *pb.TraceBatch
	size   int
}

// NewRecorder returns a recorder for the gateway with this name.
func NewRecorder(name string) *Recorder {
	return &Recorder{name: clip(name, maxLabel), instance: rand.Uint64(), since: time.Now(), tables: newTables()}
}

// Begin makes a request and its bytes count while it runs. It is optional, and End must follow.
func (r *Recorder) Begin(q *Request, l *Labels) {
	if q.hasKeys() {
		return
	}
	q.keys = l.rowKeys()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = append(r.running, q)
	q.position = len(r.running)
}

func (q *Request) hasKeys() bool { return q.keys[pb.LoadRow_TOTAL].name != "" }

// End counts a finished request. If a trace wants it, End calls describe for the fields of the line that are neither
// in l nor in result.
func (r *Recorder) End(q *Request, l *Labels, result *Result, describe func() *pb.TraceLine) {
	if !q.hasKeys() {
		q.keys = l.rowKeys()
	}
	latency := latencyBucket(result.Took)
	refused, failed, throttled := oneIf(result.IsRefused()), oneIf(result.IsFailed()), oneIf(result.IsDelayed || result.isSlowDown())
	r.mu.Lock()
	if q.position > 0 {
		last := len(r.running) - 1
		moved := r.running[last]
		r.running[q.position-1], moved.position = moved, q.position
		r.running, q.position = slices.Delete(r.running, last, last+1), 0
	}
	r.count(q, func(row *pb.LoadRow) {
		row.Requests++
		row.Refused += refused
		row.Failed += failed
		row.Throttled += throttled
		if !result.IsStream {
			addLatency(row, latency, 1)
		}
	})
	traces := r.traces
	r.mu.Unlock()

	var line *pb.TraceLine
	for _, t := range traces {
		if t.filter.matches(l, result) {
			if line == nil {
				line = completeLine(describe(), l, result)
			}
			r.addLine(t, line, maxReportLines/len(traces))
		}
	}
}

func oneIf(is bool) uint64 {
	if is {
		return 1
	}
	return 0
}

// count adds the new bytes of q to each of its rows, and calls add with the row. The caller holds r.mu.
func (r *Recorder) count(q *Request, add func(*pb.LoadRow)) {
	received, sent := q.Received.Swap(0), q.Sent.Swap(0)
	for i, t := range r.tables {
		if q.keys[i].name == "" {
			continue
		}
		if len(t) >= maxRows {
			t.evictLight(keptRows)
		}
		row := t.row(q.keys[i])
		row.ReceivedBytes += received
		row.SentBytes += sent
		add(row)
	}
}

func completeLine(line *pb.TraceLine, l *Labels, result *Result) *pb.TraceLine {
	line.TookUs, line.Status, line.Code = uint64(result.Took.Microseconds()), uint32(result.Status), result.Code
	line.Key, line.ClaimedKey, line.Parent, line.Owner = clip(l.Key, maxLabel), clip(l.ClaimedKey, maxLabel), l.Parent, l.Owner
	line.Address, line.Operation, line.Method = l.address(), l.Operation, clip(line.Method, maxMethod)
	// Redact the path as a whole, because a token may contain the slash that ends the bucket's name.
	line.Bucket, line.Name, _ = strings.Cut(redact(l.Bucket+"/"+l.Name, maxText), "/")
	line.Reason = redact(line.Reason, maxText)
	return line
}

func (r *Recorder) addLine(t *recordedTrace, line *pb.TraceLine, limit int) {
	size := line.SizeVT()
	r.mu.Lock()
	defer r.mu.Unlock()
	if t.size+size > limit {
		t.batch.Dropped++
		return
	}
	t.batch.Lines, t.size = append(t.batch.Lines, line), t.size+size
}

// isIdle reports whether a report would be empty.
func (r *Recorder) isIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.tables[pb.LoadRow_TOTAL]) == 0 && len(r.running) == 0 && len(r.traces) == 0
}

// takeReport returns the queued trace lines, and the counts if they cover reportEvery.
func (r *Recorder) takeReport(now time.Time) *pb.LoadReportRequest {
	var counted tables
	r.mu.Lock()
	r.sequence++
	report := &pb.LoadReportRequest{Instance: r.instance, Sequence: r.sequence, Name: r.name}
	left := maxReportLines
	for _, t := range r.traces {
		if t.size > left { // The lines were queued when fewer traces shared the limit. They go into a later report.
			report.Traces = append(report.Traces, &pb.TraceBatch{Id: t.batch.Id})
			continue
		}
		report.Traces, left = append(report.Traces, t.batch), left-t.size
		t.batch, t.size = &pb.TraceBatch{Id: t.batch.Id}, 0
	}
	if interval := now.Sub(r.since); interval >= reportEvery {
		for _, q := range r.running {
			r.count(q, func(row *pb.LoadRow) { row.Running++ })
		}
		report.IntervalUs = uint64(interval.Microseconds())
		counted, r.tables, r.since = r.tables, newTables(), now
	}
	r.mu.Unlock()
	for i, t := range counted {
		t.evictLight(keptRows)
		for _, row := range t {
			row.Table, row.Name = pb.LoadRow_Table(i), clip(row.Name, maxLabel)
			row.Parent, row.Owner = clip(row.Parent, maxLabel), clip(row.Owner, maxLabel)
			report.Rows = append(report.Rows, row)
		}
	}
	return report
}

// setTraces starts and ends traces, so that those of the leader's response run.
func (r *Recorder) setTraces(wanted []*pb.TraceRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var traces []*recordedTrace // End reads the old slice without the lock.
	for _, w := range wanted {
		if i := slices.IndexFunc(r.traces, func(t *recordedTrace) bool { return t.batch.Id == w.Id }); i >= 0 {
			traces = append(traces, r.traces[i])
		} else if f, err := parseFilter(w.Filter); err == nil {
			traces = append(traces, &recordedTrace{filter: f, batch: &pb.TraceBatch{Id: w.Id}})
		}
	}
	r.traces = traces
}

// countLost counts the lines of the latest report as dropped.
func (r *Recorder) countLost(report *pb.LoadReportRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, lost := range report.Traces {
		r.traces[i].batch.Dropped += lost.Dropped + uint64(len(lost.Lines))
	}
}
