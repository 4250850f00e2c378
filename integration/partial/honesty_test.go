//go:build scenarios

package partial

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

func atSecond(n int) time.Time { return time.Unix(int64(1000+n), 0) }

// parseTimeline reads one write of blocks for each second: "." succeeds, "x" fails, "s" takes 5 s, "h" takes 60 s, and
// " " is none. Reads always succeed.
func parseTimeline(text string) (t timeline) {
	for i, letter := range text {
		write := outcome{began: atSecond(i), ended: atSecond(i)}
		t = t.insert(request{Classify(http.MethodGet, 0), write})
		switch letter {
		case ' ':
			continue
		case 'x':
			write.err = io.EOF
		case 's':
			write.ended = atSecond(i + 5)
		case 'h':
			write.ended = atSecond(i + 60)
		}
		t = t.insert(request{Classify(http.MethodPut, 1<<20), write})
	}
	return t
}

func TestDoctorIsJudgedByTheRequests(t *testing.T) {
	n := strings.Repeat
	// Each doctor runs from second 40 to 41.
	well := doctorRun{began: atSecond(40), ended: atSecond(41), hasCopies: true}
	warns, alarms := well, well
	warns.exitCode, warns.problems = 11, []problem{{Severity: "warning"}}
	alarms.exitCode, alarms.problems = 11, []problem{{Severity: "critical"}}
	lacksCopies := alarms
	lacksCopies.hasCopies = false
	for _, c := range []struct {
		name, requests string
		run            doctorRun
		want           error
	}{
		{"well and served", n(".", 50), well, nil},
		{"well after 30 s of failures", n(".", 10) + n("x", 40), well, errFalseGoodNews},
		{"well after 29 s of failures", n(".", 11) + n("x", 39), well, nil},
		{"well as the failures end", n("x", 41) + n(".", 9), well, nil},
		{"well after one success", n("x", 20) + "." + n("x", 29), well, nil},
		{"well while no request was sent", "x" + n(" ", 45) + "x", well, nil},
		{"well while a request hangs", "h", well, errFalseGoodNews},
		{"a warning after 30 s of failures", n("x", 50), warns, nil},
		{"a warning while served", n(".", 50), warns, nil},
		{"an outage while served", n(".", 50), alarms, errFalseBadNews},
		{"an outage while copies are missing", n(".", 50), lacksCopies, nil},
		{"an outage that has just ended", n("x", 30) + n(".", 20), alarms, nil},
		{"an outage that has ended long ago", n("x", 20) + n(".", 30), alarms, errFalseBadNews},
		{"an outage that has just begun", n(".", 41) + n("x", 9), alarms, nil},
		{"an outage while a request waits", n(".", 38) + "s" + n(".", 11), alarms, nil},
		{"an outage while nobody writes", n(".", 10) + n(" ", 35) + ".", alarms, nil},
	} {
		requests := parseTimeline(c.requests)
		if got := errors.Join(c.run.checkGoodNews(requests.findOutages()), c.run.checkBadNews(requests)); !errors.Is(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
