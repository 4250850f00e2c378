//go:build scenarios

package partial

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// shortestFault is how long a fault lasts even if no request fails.
	shortestFault = 12 * time.Second
	// linkSteadiness is longer than usual, because a bad link may let requests pass for a while.
	linkSteadiness = 15 * time.Second
	// aim is the time until service above which the report marks a scenario.
	aim = 30 * time.Second
)

// TestHalfBroken checks the rules of the package comment with the listed faults.
func TestHalfBroken(t *testing.T) {
	needSites(t)
	runSeries(t, tier.Pick(nil, someSeries, everySeries))
}

// runSeries runs more series at once than t.Parallel would allow, because they mostly wait.
func runSeries(t *testing.T, all []series) {
	reports := make([][]string, len(all))
	places := make(chan struct{}, *atOnce)
	var running sync.WaitGroup
	for i, one := range all {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			reports[i] = one.run(t)
		})
	}
	running.Wait()
	lines := slices.Concat(reports...)
	slices.Sort(lines)
	t.Logf("the time from the fault until service, and from its end until full protection; what doctor found:\n%s", strings.Join(lines, "\n"))
}

func (r series) run(owner *testing.T) (report []string) {
	var s *Site
	for _, sc := range r.scenarios {
		owner.Run(sc.name(r.layout), func(t *testing.T) {
			var result result
			defer func() {
				report = append(report, result.format(t, sc.name(r.layout)))
				t.Log(report[len(report)-1])
				if s != nil && (t.Failed() || sc.change != nil) {
					closeSite(t, s, t.Failed())
					s = nil
				}
			}()
			if s == nil {
				cfg := Config{Layout: r.layout, Binary: ashlar, Limit: *limit}
				if sc.change == &Upgrade {
					cfg.Previous = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
				}
				if !r.needsHangs() {
					cfg.NewDrive = machines.NewQuickDrive
				}
				s = NewSite(owner, cfg)
				must(t, s.Start())
			}
			sc.run(t, s, &result)
		})
	}
	if s != nil {
		err := s.Verify(s.Gateways()[0], 0)
		if err != nil {
			owner.Errorf("%v, after all scenarios: %v", r.layout, err)
		}
		closeSite(owner, s, err != nil)
	}
	return report
}

func (sc scenario) run(t *testing.T, s *Site, result *result) {
	defer func() {
		if err := errors.Join(s.Ledger.Violations(), s.Checker.Violations()); err != nil {
			t.Error(err)
		}
	}()
	written := max(0, s.Ledger.Count()-mostExpendable)
	before, part, finish := sc.prepare(t, s)
	want := s.Expect(sc.fault, part)
	for _, h := range s.Hosts {
		h.Exits = nil
	}

	if sc.fault.TakesCopies() {
		s.Checker.SuspectCopies()
	}
	if sc.fault.Scope == OfLink {
		want.Steadiness = linkSteadiness
	}
	// A single machine cannot tell whether its clock is wrong or that of the client.
	canKnow := sc.fault.Scope != OfClock || len(s.Hosts) > 1
	if !canKnow {
		s.hasNoDoctors = true
		defer func() { s.hasNoDoctors = false }()
	}

	end, err := sc.fault.Strike(s, part)
	if errors.Is(err, errors.ErrUnsupported) && sc.fault.Scope == OfClock {
		t.Skip(err)
	}
	must(t, err)
	struck := time.Now()
	t.Logf("%s: the fault has struck %v", struck.Format(time.TimeOnly), part)
	defer func() { result.problems = s.Checker.ListProblems(struck) }()
	took, err := s.AwaitService(want, struck, shortestFault+sc.fault.Delay)
	t.Logf("%s: the wait for service has ended", time.Now().Format(time.TimeOnly))
	sc.checkExits(t, s, part, want)
	must(t, err)
	result.operations, result.service = want.Operations, took
	if canKnow {
		if err := errors.Join(s.AwaitHonestHealth(struck), s.Await("doctor", s.Checker.CheckCoverage)); err != nil {
			t.Error(err)
		}
	}
	if len(want.Hosts) > 0 {
		must(t, s.Verify(want.Hosts[0], written))
	}
	if sc.isLong {
		awaitSpareVote(t, s, part)
	}

	must(t, end())
	ended := time.Now()
	t.Logf("%s: the fault has ended", ended.Format(time.TimeOnly))
	must(t, finish())
	after, err := s.AwaitProtection()
	must(t, err)
	result.protection = time.Since(ended)
	if part.Host.program == gateway && !sc.fault.RestartsPeer && after.Term != before.Term {
		t.Errorf("the fault of one gateway has caused an election: term %d has become %d", before.Term, after.Term)
	}
	_, err = s.AwaitService(s.FullService(), ended, 0)
	must(t, err)
	if sc.fault.Scope == OfLink {
		must(t, s.Await("doctor to find nothing wrong", func() error { return s.Checker.CheckWell(ended) }))
	}
	reader := part.Host
	if reader.S3 == nil {
		reader = s.Gateways()[0]
	}
	must(t, s.Verify(reader, written))
	must(t, s.VerifyKeysAreRequired())
	sc.checkExits(t, s, part, want)
}

// prepare begins the change, if there is one, and chooses the part.
func (sc scenario) prepare(t *testing.T, s *Site) (st Status, part Part, finish func() error) {
	must(t, s.WriteObjects(mostExpendable/2-len(s.expendable)))
	if sc.isLong {
		must(t, s.ShortenAbsence())
	}
	if sc.change == nil {
		st, err := s.AwaitProtection()
		must(t, err)
		part, err = s.FindPart(st, sc.role)
		must(t, err)
		return st, part, func() error { return nil }
	}
	finish, err := sc.change.Begin(s)
	must(t, err)
	st, err = s.AwaitStatus("the moment of the fault", func(st Status) (err error) {
		if !sc.change.IsUnderWay(st) {
			return fmt.Errorf("the %s is not under way", sc.change.Name)
		}
		part, err = s.FindPart(st, sc.role)
		return err
	})
	must(t, err)
	return st, part, finish
}

// checkExits allows a server to end only if its only disk has failed, and it need not serve.
func (sc scenario) checkExits(t *testing.T, s *Site, part Part, want Service) {
	for _, h := range s.Hosts {
		hasOtherDisks := h.program == blockserver && len(h.Drives) > 1
		mayEnd := h == part.Host && sc.fault.Scope == OfDisk && !slices.Contains(want.Hosts, h) && !hasOtherDisks
		if len(h.Exits) > 0 && !mayEnd {
			t.Errorf("the server of %s has ended %d times, first with: %s", h.Name, len(h.Exits), h.Exits[0])
		}
		h.Exits = nil
	}
}

func awaitSpareVote(t *testing.T, s *Site, struck Part) {
	_, err := s.AwaitStatus("a spare to take the vote", func(st Status) error {
		voters, responding := st.Voters()
		if len(voters) < seats {
			t.Fatalf("the number of voters has fallen: %+v", st.Metaservers)
		}
		if len(voters) != seats || responding != seats || slices.Contains(voters, struck.Member) {
			return fmt.Errorf("the metaservers are %+v", st.Metaservers)
		}
		return nil
	})
	must(t, err)
}

// result is a line of the report. A time is zero if it was not measured.
type result struct {
	operations          []Operation
	service, protection time.Duration
	problems            []string
}

func (r result) format(t *testing.T, name string) string {
	seconds := func(d time.Duration) string {
		if d == 0 {
			return "-"
		}
		return fmt.Sprintf("%.0f s", d.Seconds())
	}
	note := judge(t, r.service > aim)
	return fmt.Sprintf("%-60s %-16s %6s %6s  %v %s", name, fmt.Sprint(r.operations), seconds(r.service), seconds(r.protection), r.problems, note)
}
