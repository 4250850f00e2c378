//go:build scenarios && linux

package soak

import (
	"flag"
	"os"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

var (
	length   = flag.Duration("soak.for", 0, "how long the load runs; without it there is no soak")
	pageFile = flag.String("soak.page", "soak.html", "the file for the page of charts")
	released = flag.String("soak.released", "", "the command of "+cluster.LastRelease+" (default: built from the history)")

	// ashlar is the path of the binary.
	ashlar string
)

const (
	// shortestJudged is the shortest soak in which caches and logs fill, and outages last until their alerts fire.
	shortestJudged = time.Hour
	// outagePercent of an hour is longer than the five minutes that the alerts wait.
	outagePercent = 11
	// lastFaultPercent leaves four fifths of the third quarter without faults, which is enough for its medians.
	lastFaultPercent = 55
)

func TestMain(m *testing.M) {
	if flag.Parse(); *length == 0 {
		os.Exit(m.Run())
	}
	os.Exit(cluster.Main(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

// period is a part of the soak in which something is wrong on purpose.
type period struct {
	Name       string
	Begin, End time.Time
	// isOutage allows warnings to fire in it, and those in alerts must.
	isOutage bool
	alerts   []string
}

type soak struct {
	*testing.T
	*site
	begin, end time.Time
	periods    []period
	// rotted is when the test has damaged files. Their alert then lasts for hours.
	rotted time.Time
	// encrypted is when the last plain disk has left. From the upgrade until then, the cluster rightly warns of them.
	encrypted time.Time
}

func TestSoak(t *testing.T) {
	if *length == 0 {
		t.Skip("run it with `make soak`")
	}
	t.Cleanup(func() {
		if t.Skipped() {
			t.Error("a soak that was asked for must not be skipped")
		}
	})
	if err := machines.MissingDrives(); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "prometheus")
	tier.NeedProgram(t, "aws")

	setUp := time.Now()
	s := &soak{T: t, site: startSite(t)}
	users := newUsers(t, s.site)
	idle := s.measureIdle(users)
	watcher := startWatcher(t, s.site)
	s.begin = time.Now()
	s.Logf("the set-up took %v", s.begin.Sub(setUp).Round(time.Second))
	stopUsers, stopDoctors := users.start(), s.startDoctors()
	stop := func() {
		stopUsers()
		stopDoctors()
	}
	defer func() {
		stop()
		watcher.writePage(s, users.summarize())
	}()

	s.runAt(1, period{Name: "upgrade"}, func() { s.upgrade(users) })
	s.runAt(4, period{Name: "finalize, bit rot in a backup, and encrypt"}, func() {
		s.finalize()
		s.rotted = time.Now()
		s.rotBackup() // The manifests on the old disks are not encrypted.
		s.encrypt()
		s.encrypted = time.Now()
		s.startReplicator()
	})
	s.runAt(8, period{Name: "a disk is lost", isOutage: true, alerts: []string{"AshlarBlockserverDown"}}, func() {
		s.checker.SuspectCopies()
		s.loseDisk(s.hosts[1])
		s.runLoadFor(share(outagePercent))
		s.replaceDisk(s.hosts[1])
	})
	s.runAt(21, period{Name: "the leader's machine is down", isOutage: true, alerts: []string{"AshlarBlockserverDown"}}, func() {
		s.makeLeader(s.hosts[2])
		s.checker.SuspectCopies()
		s.hosts[2].Kill()
		s.runLoadFor(share(outagePercent))
		s.hosts[2].start()
	})
	for i, f := range s.listPartialFaults() {
		s.runAt(34+i*(faultPercent+1), period{Name: f.name, isOutage: true}, func() { s.runPartialFault(f, users, watcher) })
	}
	if *length >= shortestJudged && time.Since(s.begin) > share(lastFaultPercent) {
		s.Error("the faults have lasted far into the third quarter, where they could hide a leak")
	}
	// The first machine and the second site keep running, because a restart would hide a leak. The last two
	// quarters are compared, so the same happens in both.
	for i, percent := range []int{50, 62, 75, 87} {
		s.runAt(percent, period{Name: "restart"}, func() {
			h := s.hosts[1+i%2]
			if i%2 == 0 {
				h.Kill()
			} else {
				h.Stop()
			}
			h.start()
		})
	}
	s.runLoadUntil(100)
	stop()
	s.end = time.Now()

	s.Logf("%v: the load has ended", s.end.Sub(s.begin).Round(time.Second))
	watcher.checkLevels(s)
	watcher.checkAlerts(s)
	watcher.checkDashboard(s)
	watcher.writePage(s, users.summarize())
	users.verifyAll()
	users.deleteUnlocked()
	s.waitForIdle(idle)
	s.hosts[0].runOrReport(t, "verify", "--read")
}

func share(percent int) time.Duration { return *length * time.Duration(percent) / 100 }

func (s *soak) runLoadUntil(percent int) { s.runLoadFor(share(percent) - time.Since(s.begin)) }

func (s *soak) runLoadFor(d time.Duration) {
	select {
	case <-time.After(d):
	case <-s.Context().Done():
	}
}

func (s *soak) runAt(percent int, p period, do func()) {
	s.runLoadUntil(percent)
	p.Begin = time.Now()
	defer func() {
		p.End = time.Now()
		s.periods = append(s.periods, p)
	}()
	s.Logf("%v: %s", time.Since(s.begin).Round(time.Second), p.Name)
	do()
	s.awaitVoters()
	// A leader needs more memory than a follower, so another leader would look like a leak.
	s.makeLeader(s.hosts[0])
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
