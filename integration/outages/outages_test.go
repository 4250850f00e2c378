//go:build scenarios

package outages_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/integration/tier"
)

// rowsAtOnce is high, because a row mostly waits. The race detector makes the same clusters need several times the CPU.
func rowsAtOnce() int {
	if tier.Raced {
		return 6
	}
	return 24
}

// row is one outage of one command.
type row struct {
	command
	isOther   bool
	fault     fault
	phase, at string
	// lasts means that the outage is longer than --retry-for.
	lasts bool
	// isOptional means that not every run sends the chosen request.
	isOptional bool
}

func (r row) String() string {
	name := fmt.Sprintf("%s/%s/%s/%s", r.name, map[bool]string{false: "cluster", true: "other side"}[r.isOther], r.fault, r.phase)
	if r.lasts {
		name += " for ever"
	}
	return name
}

func (r row) side() side {
	if r.isOther {
		return r.other
	}
	return r.own
}

func (r row) linkIn(s *scene) *link {
	if r.isOther {
		return s.other.link
	}
	return s.own.link
}

func listRows(c command, isOther bool) (rows []row) {
	add := func(phase, at string, lasts bool, faults ...fault) {
		for _, f := range faults {
			if at != "" {
				rows = append(rows, row{command: c, isOther: isOther, fault: f, phase: phase, at: at, lasts: lasts})
			}
		}
	}
	side := row{command: c, isOther: isOther}.side()
	add("copying", side.copying, true, away)
	if side.isS3 {
		add("planning", side.planning, false, away, busy, brokenBody)
		add("copying", side.copying, false, away, busy, brokenBody, lostResponse)
		add("committing", side.committing, false, away, busy, lostResponse)
	} else {
		add("planning", side.planning, false, away)
		add("copying", side.copying, false, away, nodesAway, brokenBody)
		add("committing", side.committing, false, away, lostResponse, lostSession)
		add("recording", side.recording, false, lostSession)
	}
	return rows
}

var quickRows = []string{
	"sync up/cluster/lost response and session/committing",
	"export to a folder/cluster/away/planning",
	"export to S3/other side/lost response/copying",
	"import of an export/cluster/lost response and session/committing",
	"import from S3/other side/status 503/copying",
	"import from S3/other side/away/copying for ever",
}

func TestOutages(t *testing.T) {
	t.Parallel()
	var rows []row
	for _, c := range commands {
		rows = slices.Concat(rows, listRows(c, false), listRows(c, true))
	}
	if !tier.Includes(tier.Full) {
		rows = slices.DeleteFunc(rows, func(r row) bool { return !slices.Contains(quickRows, r.String()) })
		if len(rows) != len(quickRows) {
			t.Fatalf("the table has only these of the quick rows: %v", rows)
		}
	}
	runRows(t, rows)
}

// TestOutageAtEveryRequest loses the response to each kind of request that an undisturbed run sends.
func TestOutageAtEveryRequest(t *testing.T) {
	tier.Need(t, tier.Release)
	variable := regexp.MustCompile(`[0-9a-zA-Z]*[0-9][0-9a-zA-Z]*|[A-Z]{20,}|\b[a-f]{2}\b`)
	var rows []row
	for _, c := range commands {
		t.Run(c.name, func(t *testing.T) {
			for _, r := range []row{{command: c}, {command: c, isOther: true}} {
				if r.side().name == "" {
					continue
				}
				s := newScene(t, c)
				r.linkIn(s).takeRequests()
				s.succeed(c.line)
				kinds := map[string]bool{}
				for _, request := range r.linkIn(s).takeRequests()[1:] {
					kinds[variable.ReplaceAllLiteralString(regexp.QuoteMeta(request), `\w+`)+"$"] = true
				}
				for kind := range kinds {
					r.fault, r.phase, r.at, r.isOptional = lostResponse, kind, kind, true
					rows = append(rows, r)
				}
			}
		})
	}
	runRows(t, rows)
}

func runRows(t *testing.T, rows []row) {
	var group errgroup.Group
	group.SetLimit(rowsAtOnce())
	// The slow rows begin first: replicate keeps the SDK's full timeouts.
	for _, slow := range []bool{true, false} {
		for _, r := range rows {
			if slow == (r.name == "replicate") {
				group.Go(func() error {
					t.Run(r.String(), r.test)
					return nil
				})
			}
		}
	}
	_ = group.Wait() // t has the failures.
}

func (r row) test(t *testing.T) {
	s := newScene(t, r.command)
	l := r.linkIn(s)
	l.failAt(r.fault, r.at)
	if r.lasts {
		r.giveUp(s)
		l.repair()
		s.succeed(r.line)
	} else {
		r.outlast(s, l)
	}
	r.verify(s)
}

// outlast ends the outage when the command says that it waits. A short --retry-for scales all pauses down.
func (r row) outlast(s *scene, l *link) {
	waits := regexp.MustCompile(r.side().name + " is unavailable; waiting|replication waiting|cannot list the buckets")
	limit := "30s"
	if r.name == "replicate" {
		limit = "5m" // Its first attempt alone takes 30 s.
	}
	code, output := s.run(r.line+" --retry-for "+limit, func(line string) {
		if waits.MatchString(line) {
			l.repair()
		}
	})
	if !l.repair() && !r.isOptional {
		s.Fatalf("no request matches %s: %q\n%s", r.at, l.takeRequests(), output)
	}
	if code != 0 {
		s.Fatalf("exit code %d\n%s", code, output)
	}
}

func (r row) giveUp(s *scene) {
	wantCode, want := 5, r.side().name+" has been unavailable for 1s(?s).*repeat the command to resume"
	if r.name == "replicate" {
		wantCode, want = 10, r.side().name+" is unavailable; repeat the command to resume"
		r.line += " --stall 5s"
	}
	code, output := s.run(r.line+" --retry-for 1s", nil)
	if code != wantCode || !regexp.MustCompile(want).MatchString(output) || strings.Contains(output, "problem") {
		s.Fatalf("got exit code %d, want %d and %q\n%s", code, wantCode, want, output)
	}
}

func commandNamed(name string) command {
	return commands[slices.IndexFunc(commands, func(c command) bool { return c.name == name })]
}

func TestOneBadObjectIsNoOutage(t *testing.T) {
	t.Parallel()
	c := commandNamed("import from S3")
	s := newScene(t, c)
	s.other.link.failAt(badObject, c.other.copying)
	code, output := s.run(c.line+" --retry-for 30s", nil)
	if code != 10 || !strings.Contains(output, "problem: docs/c") || strings.Contains(output, "waiting") {
		t.Fatalf("exit code %d\n%s", code, output)
	}
	s.equal(s.versions(s.own, "docs"), slices.DeleteFunc(s.versions(s.other, "docs"), func(v string) bool { return v[0] == 'c' }))
}

func TestOneBadFileOfAnExportCostsOnlyItsObject(t *testing.T) {
	t.Parallel()
	c := commandNamed("import of an export")
	s := newScene(t, c)
	s.other.link.failAt(badObject, c.other.copying)
	code, output := s.run(commandNamed("export verify").line+" --parallel 1 --retry-for 30s", nil)
	if code != 7 || !strings.Contains(output, "problem: docs/c") || !strings.Contains(output, "intact, 1 missing or damaged") {
		t.Fatalf("verify has the exit code %d\n%s", code, output)
	}
	code, output = s.run(c.line+" --ignore-failed --retry-for 30s", nil)
	if code != 10 || !strings.Contains(output, "problem: docs/c") {
		t.Fatalf("import has the exit code %d\n%s", code, output)
	}
	s.equal(s.versions(s.own, "docs"), slices.DeleteFunc(s.versions(s.other, "docs"), func(v string) bool { return v[0] == 'c' }))
}

func TestBandwidthLimit(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var group sync.WaitGroup
	for _, c := range commands {
		if c.name == "drill" || c.name == "sync within" || c.name == "export ls" {
			continue
		}
		group.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				s := newScene(t, c)
				begun := time.Now()
				s.succeed(c.line + " --bwlimit 200KB")
				if took := time.Since(begun); took < 1300*time.Millisecond {
					t.Errorf("300 KB or more took only %s", took)
				}
				c.verify(s)
			})
		})
	}
	group.Wait()
}
