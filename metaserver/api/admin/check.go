package admin

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// checkTick is how often a check reports its progress.
	checkTick = 500 * time.Millisecond
	// checkSilence is the timeout for sending or receiving one progress report. The metadata check itself has no
	// deadline.
	checkSilence = time.Minute
)

// CheckProgress says how far a check of the metadata has come.
type CheckProgress struct {
	// Step is the current phase of the metadata check, from 1 to Steps. It is 0 while another check is still running.
	Step  int `json:"step"`
	Steps int `json:"steps"`
	// Rows counts the rows that all steps have read.
	Rows uint64 `json:"rows"`
}

// checkLine is a line of the response to PathCheck. The last one has a result or an error.
type checkLine struct {
	CheckProgress
	Result *Recount `json:"result,omitempty"`
	Kind   string   `json:"kind,omitempty"`
	Detail string   `json:"detail,omitempty"`
}

// check runs a metadata consistency check, and streams its progress as one line of JSON per checkTick.
func (s *server) check(w http.ResponseWriter, r *http.Request) {
	if err := decodeBody(w, r, &struct{}{}); err != nil {
		writeError(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	control := http.NewResponseController(w)
	var line checkLine
	send := func(p CheckProgress) error {
		line.CheckProgress = p
		return cmp.Or(control.SetWriteDeadline(time.Now().Add(checkSilence)), json.NewEncoder(w).Encode(line), control.Flush())
	}
	result, err := s.runCheck(r, send)
	if err != nil {
		line.Kind, line.Detail = protocol.AsError(err).Kind.String(), protocol.AsError(err).Detail
	} else {
		line.Result = &result
	}
	_ = send(line.CheckProgress) // The client notices that the result is missing.
}

// recount is like check, but sends no progress reports.
func (s *server) recount(w http.ResponseWriter, r *http.Request) {
	if err := decodeBody(w, r, &struct{}{}); err != nil {
		writeError(w, err)
		return
	}
	result, err := s.runCheck(r, func(CheckProgress) error {
		return http.NewResponseController(w).SetWriteDeadline(time.Now().Add(checkSilence))
	})
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, protocol.TypeJSON, result)
}

// runCheck calls report at each tick and at the end. The check stops when the client leaves or the replica closes.
func (s *server) runCheck(r *http.Request, report func(CheckProgress) error) (result Recount, err error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	reader, done := &checkReader{ctx: ctx}, make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			// net/http recovers panics only on its own goroutine, and damaged rows must not crash the server.
			if p := recover(); p != nil {
				err = protocol.Errorf(protocol.Internal,
					"the check of the metadata failed in step %d: %v; take a backup (`ashlar cluster backup`) and report it", reader.step.Load(), p)
			}
		}()
		result, err = s.checkState(ctx, reader)
	}()
	ticks := time.NewTicker(checkTick)
	defer ticks.Stop()
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-ticks.C:
		}
		v, failed := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
		if failed == nil {
			failed = cmp.Or(v.Close(), report(CheckProgress{Step: int(reader.step.Load()), Steps: len(state.CheckSteps()), Rows: reader.rows.Load()}))
		}
		if failed != nil {
			cancel(failed)
		}
	}
	s.cfg.Logger.Info("check of the metadata", "from", r.RemoteAddr, "rows", reader.rows.Load(), "broken", result.Broken, "error", err)
	return result, err
}

// checkState counts every row of this replica's state and checks every invariant, in one view.
func (s *server) checkState(ctx context.Context, r *checkReader) (Recount, error) {
	select {
	case s.checking <- struct{}{}:
		defer func() { <-s.checking }()
	case <-ctx.Done():
		return Recount{}, context.Cause(ctx)
	}
	v, err := s.cfg.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return Recount{}, err
	}
	defer func() { _ = v.Close() }()
	row, err := state.ClusterRow(v)
	if err != nil {
		return Recount{}, err
	}
	r.view = v
	kept := cmp.Or(row.GetCounters(), &pb.Counters{})
	out := Recount{By: s.cfg.Self, Kept: countersJSON(kept), Recounted: countersJSON(kept)} // The last step compares them.
	broken := state.CheckInSteps(r, func(step int) { r.step.Store(int64(step + 1)) })
	if broken == nil || r.err != nil {
		return out, r.err
	}
	out.Broken, out.LeftOut, out.Recounted = broken.Error(), state.CheckSteps()[r.step.Load():], json.RawMessage("null")
	// A row that cannot be decoded also fails the recount. The last step, which checks the counters, then stays in
	// LeftOut.
	if counted, err := state.Recount(r); err == nil {
		out.Drift, out.Recounted = !proto.Equal(kept, counted), countersJSON(counted)
		out.LeftOut = out.LeftOut[:max(len(out.LeftOut)-1, 0)]
	}
	return out, nil
}

// checkReader counts the rows that a check reads, and fails when its context ends.
type checkReader struct {
	ctx  context.Context
	view state.Reader
	step atomic.Int64
	rows atomic.Uint64
	// err is the first failure to read, which says nothing about the invariants.
	err error
}

func (r *checkReader) countRow() (mayContinue bool) {
	if r.rows.Add(1); r.err == nil && r.ctx.Err() != nil {
		r.err = context.Cause(r.ctx)
	}
	return r.err == nil
}

func (r *checkReader) Get(key []byte) (value []byte, ok bool, err error) {
	if r.countRow() {
		value, ok, r.err = r.view.Get(key)
	}
	return value, ok, r.err
}

func (r *checkReader) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	err := r.view.Scan(lower, upper, func(key, value []byte) bool { return r.countRow() && fn(key, value) })
	r.err = cmp.Or(r.err, err)
	return r.err
}

// Check runs the same metadata check as Recount, without a deadline: it waits as long as progress reports arrive, and
// passes each to progress.
func (c *Client) Check(ctx context.Context, addr string, progress func(CheckProgress)) (Recount, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	resp, err := c.request(ctx, http.MethodPost, addr, PathCheck, nil)
	if err != nil {
		return Recount{}, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return Recount{}, readResponse(resp, addr, nil)
	}
	silence := time.AfterFunc(checkSilence, func() {
		cancel(protocol.Errorf(protocol.Unavailable, "the metaserver has sent nothing for %s", checkSilence))
	})
	defer silence.Stop()
	lines := bufio.NewScanner(resp.Body)
	for lines.Buffer(nil, maxResponse); lines.Scan(); silence.Reset(checkSilence) {
		var line checkLine
		if err = json.Unmarshal(lines.Bytes(), &line); err != nil {
			break
		}
		switch {
		case line.Kind != "":
			return Recount{}, &protocol.Error{Kind: protocol.ParseKind(line.Kind), Detail: line.Detail}
		case line.Result != nil:
			return *line.Result, nil
		}
		progress(line.CheckProgress)
	}
	return Recount{}, transportError(resp.Request.Method, addr, cmp.Or(context.Cause(ctx), lines.Err(), err, io.ErrUnexpectedEOF))
}
