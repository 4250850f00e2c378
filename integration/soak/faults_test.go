//go:build scenarios && linux

package soak

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/partial"
)

// faultPercent of an hour is longer than the minute that the quickest alerts wait.
const faultPercent = 3

// callsIn matches the packets with which other servers call a machine.
const callsIn = "tcp dport 7400-7479"

// partialFault strikes the leader's machine, or the drive with its metadata. Nobody gives Ashlar a command about it.
type partialFault struct {
	name string
	// finding is what `ashlar doctor` must say at the machine witness, and alert must become pending.
	witness        *host
	finding, alert string
	strike, end    func(*machines.Drive) error
	keepsCopies    bool
}

func (s *site) listPartialFaults() []partialFault {
	return []partialFault{
		{
			name: "the leader cannot be called", witness: s.hosts[0], finding: "link-blocked", alert: "AshlarBlockserverDown", keepsCopies: true,
			strike: func(*machines.Drive) error { return s.network.Drop(s.faulty.port, callsIn) },
			end:    func(*machines.Drive) error { return s.network.Heal() },
		},
		{
			name: "the leader's disk hangs", witness: s.faulty, finding: "disk-hung", alert: "AshlarServerUnreachable",
			strike: (*machines.Drive).Hang, end: (*machines.Drive).Resume,
		},
		{
			name: "another program fills the leader's disk", witness: s.faulty, finding: "blockserver-full", alert: "AshlarDiskFull",
			strike: func(d *machines.Drive) error { return d.Fill(0) }, end: (*machines.Drive).Free,
		},
		{
			name: "the leader's disk turns read-only", witness: s.faulty, finding: "disk-read-only", alert: "AshlarBlockserverDown",
			strike: (*machines.Drive).TurnReadOnly,
			end: func(d *machines.Drive) error {
				if !s.waitFor("the server to close the disk", d.Unmount) {
					s.t.FailNow()
				}
				return d.Mount()
			},
		},
	}
}

func (f partialFault) checkFinding() error {
	text, _ := f.witness.Try("doctor", "-o", "json") // The exit code says that something is wrong.
	if !strings.Contains(text, strconv.Quote(f.finding)) {
		return fmt.Errorf("doctor says %s", text)
	}
	return nil
}

// runPartialFault ends the fault only after it was reported and all users have made progress.
func (s *soak) runPartialFault(f partialFault, u *users, w *watcher) {
	s.awaitRepair()
	s.waitFor("all servers to be scraped", w.checkTargets)
	s.waitFor("the reports of earlier faults to end", func() error {
		if f.checkFinding() == nil || w.checkActive(f.alert) == nil {
			return fmt.Errorf("%s or %s is reported already", f.finding, f.alert)
		}
		return nil
	})
	drive := s.leadFromDrive()
	if !f.keepsCopies {
		s.checker.SuspectCopies()
	}
	must(s.T, f.strike(drive))
	struck := time.Now()

	s.waitFor("the finding "+f.finding, f.checkFinding)
	s.Logf("doctor reports %s after %v", f.finding, time.Since(struck).Round(time.Second))
	s.waitFor("the alert "+f.alert, func() error { return w.checkActive(f.alert) })
	u.awaitProgress()
	s.Logf("all users have made progress after %v", time.Since(struck).Round(time.Second))

	s.runLoadFor(share(faultPercent) - time.Since(struck))
	must(s.T, f.end(drive))
	s.awaitRepair()
}

// leadFromDrive makes the faulty machine the leader, and returns the drive with its metadata.
func (s *site) leadFromDrive() *machines.Drive {
	var at int
	if !s.waitFor("a leader on a drive", func() error {
		s.makeLeader(s.faulty)
		status := s.readStatus()
		at = slices.IndexFunc(s.drives, func(d *machines.Drive) bool { return status.RoleOf(d) == partial.Leader })
		if at < 0 {
			return fmt.Errorf("the metaservers are %+v", status.Metaservers)
		}
		return nil
	}) {
		s.t.FailNow()
	}
	return s.drives[at]
}
