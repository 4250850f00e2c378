package partial

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

const (
	// unservedTime is how long requests may fail before doctor must know.
	unservedTime = 30 * time.Second
	// servedTime is how long doctor may still report an outage that has ended.
	servedTime = 15 * time.Second
	// promptTime bounds the requests of a client that is served. A slower one may have waited for an election.
	promptTime = 3 * time.Second
	// longestPause is the time without a request after which nobody knows whether a client would have been served.
	longestPause = 2 * requestTimeout
)

type outcome struct {
	began, ended time.Time
	err          error
}

type request struct {
	kind RequestKind
	outcome
}

// checkServed also counts a late success as a failure, for clients that have no timeout.
func (r request) checkServed() error {
	if took := r.ended.Sub(r.began); r.err == nil && took > requestTimeout {
		return fmt.Errorf("a request took %v", took)
	}
	return r.err
}

// timeline has the requests to one gateway, in the order in which they began.
type timeline []request

func (t timeline) search(began time.Time) int {
	at, _ := slices.BinarySearchFunc(t, began, func(r request, began time.Time) int { return r.began.Compare(began) })
	return at
}

func (t timeline) insert(r request) timeline { return slices.Insert(t, t.search(r.began), r) }

// outage is a time in which all requests of one kind have failed.
type outage struct {
	// from and until are the first and the last moment at which a request is known to have had no chance.
	from, until time.Time
	// lastEnded is the end of the last request, and err its error.
	lastEnded time.Time
	err       error
	isOver    bool
}

func (t timeline) findOutages() (all []outage) {
	open := map[RequestKind]int{}
	for _, r := range t {
		err := r.checkServed()
		at, isOpen := open[r.kind]
		if isOpen && (err == nil || r.began.Sub(all[at].lastEnded) > longestPause) {
			all[at].isOver, isOpen = true, false
			delete(open, r.kind)
		}
		if err == nil {
			continue
		}
		if !isOpen {
			at = len(all)
			all = append(all, outage{from: r.began})
			open[r.kind] = at
		}
		o := &all[at]
		o.until = slices.MaxFunc([]time.Time{o.until, r.began, r.ended.Add(-requestTimeout)}, time.Time.Compare)
		o.lastEnded, o.err = r.ended, fmt.Errorf("%+v: %w", r.kind, err)
	}
	return all
}

func (o outage) isOngoing() bool {
	return !o.isOver && time.Since(o.lastEnded) < longestPause
}

// covers reports whether the outage was old enough when doctor began, and outlasted it.
func (o outage) covers(run doctorRun) bool {
	return run.began.Sub(o.from) >= unservedTime && !run.ended.After(o.until)
}

// decides reports whether it is known that this run of doctor was right or wrong about the outage.
func (o outage) decides(run doctorRun) bool {
	hasWarned := run.exitCode != 0 && run.began.Sub(o.from) >= unservedTime
	return hasWarned || o.covers(run)
}

// wasServed reports whether all requests were prompt from before from until after until, with writes of blocks at both ends.
func (t timeline) wasServed(from, until time.Time) bool {
	var first, last time.Time
	for _, r := range t[t.search(from.Add(-longestPause)):] {
		isPrompt := r.err == nil && r.ended.Sub(r.began) <= promptTime
		if !isPrompt && r.ended.After(from) {
			return false
		}
		if !isPrompt || r.kind != (RequestKind{http.MethodPut, true}) {
			continue
		}
		if !first.IsZero() && r.began.Sub(last) > longestPause {
			return false
		}
		first, last = cmp.Or(first, r.began), r.began
		if last.After(until) {
			return first.Before(from)
		}
	}
	return false
}

// problem is a finding that is no note.
type problem struct {
	Severity, Code, What string
	Wrong                bool
}

// isOutage relies on the meaning of a critical finding: objects cannot be read or written now.
func (p problem) isOutage() bool { return p.Severity == "critical" }

type doctorRun struct {
	began, ended time.Time
	exitCode     int
	problems     []problem
	// hasCopies means that every block had its copies during the run, and for servedTime before.
	hasCopies bool
}

func (run doctorRun) String() string {
	return fmt.Sprintf("at %s, with the exit code %d and %+v", run.began.Format(time.TimeOnly), run.exitCode, run.problems)
}

var (
	errFalseGoodNews = errors.New("all is well, although the client is not served")
	errFalseBadNews  = errors.New("an outage, although the client is served")
)

func (run doctorRun) checkGoodNews(outages []outage) error {
	for _, o := range outages {
		if run.exitCode == 0 && o.covers(run) {
			return fmt.Errorf("%w since %s, %v: %w", errFalseGoodNews, o.from.Format(time.TimeOnly), run, o.err)
		}
	}
	return nil
}

func (run doctorRun) checkBadNews(requests timeline) error {
	if run.hasCopies && slices.ContainsFunc(run.problems, problem.isOutage) && requests.wasServed(run.began.Add(-servedTime), run.ended) {
		return fmt.Errorf("%w, %v", errFalseBadNews, run)
	}
	return nil
}
