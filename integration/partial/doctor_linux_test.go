//go:build scenarios

package partial

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

func startIdleSite(t *testing.T, l Layout) *Scene {
	needSites(t)
	t.Parallel()
	s := NewSite(t, Config{Layout: l, Binary: ashlar, Limit: *limit, WithoutClients: true})
	t.TempDir() // Its removal must come after the unmount.
	t.Cleanup(func() { closeSite(t, s, t.Failed()) })
	must(t, s.Start())
	return &Scene{Site: s}
}

// awaitCause waits until the first finding at h has this code, names a thing, and gives nothing up.
func awaitCause(t *testing.T, s *Scene, h *Host, code, thing string) (first Finding) {
	t.Helper()
	must(t, s.Await(code+" at "+h.Name, func() error {
		begun := time.Now()
		wrong, err := askDoctor(h)
		if len(wrong) == 0 || wrong[0].Code != code || !strings.Contains(wrong[0].What, thing) {
			return fmt.Errorf("doctor says %+v: %w", wrong, err)
		}
		first = wrong[0]
		t.Logf("%s, in %.1f s: %s", h.Name, time.Since(begun).Seconds(), first.What)
		return nil
	}))
	if slices.ContainsFunc(first.Steps, func(step Step) bool { return step.LosesData || step.Action == "insert-disk" || step.Action == "run" }) {
		t.Errorf("%s gives something up: %+v", code, first.Steps)
	}
	return first
}

func whileStruck(t *testing.T, s *Scene, f Fault, h *Host, check func()) {
	t.Helper()
	end, err := f.Strike(s.Site, Part{Host: h, Drive: h.Drives[0]})
	must(t, err)
	check()
	must(t, end())
	_, err = s.AwaitProtection()
	must(t, err)
}

func TestDoctorNamesTheFaultOfTheOnlyDisk(t *testing.T) {
	tier.Need(t, tier.Release)
	s := startIdleSite(t, OneDisk)
	h := s.Hosts[0]
	for _, c := range []struct {
		fault Fault
		code  string
	}{{DiskHangs, "disk-hung"}, {DiskHangsAtBoot, "disk-hung"}, {DiskLate, "disk-missing"}, {DiskReadOnly, "disk-read-only"}, {DiskDies, "disk-error"}} {
		whileStruck(t, s, c.fault, h, func() { awaitCause(t, s, h, c.code, h.Drives[0].Dir) })
	}
}

func TestDoctorTellsTheFaultsOfLinksApart(t *testing.T) {
	tier.Need(t, tier.Release)
	s := startIdleSite(t, ThreeMachines)
	one, two, three := s.Hosts[0], s.Hosts[1], s.Hosts[2]
	whileStruck(t, s, NoCallsIn, two, func() {
		awaitCause(t, s, one, "link-blocked", two.Name)
		awaitCause(t, s, two, "link-blocked", two.Name)
	})
	whileStruck(t, s, Fault{Strike: bootWithClock(-year)}, two, func() {
		awaitCause(t, s, two, "clock-wrong", "this machine")
		awaitCause(t, s, one, "clock-wrong", two.Name)
	})
	three.shutDown()
	awaitCause(t, s, one, "server-stopped", three.Name)
	awaitCause(t, s, three, "server-stopped", "this machine")
	three.SwitchOn()
	must(t, s.Await("the start", three.checkStarted))
	whileStruck(t, s, DNSAway, one, func() {
		three.shutDown()
		three.SwitchOn()
		awaitCause(t, s, three, "name-unresolved", three.Name+machines.Domain)
	})

	must(t, Renamed.Happen(s, Part{Host: one}))
	for _, step := range awaitCause(t, s, one, "address-changed", renamedPrefix+one.Name).alternatives()[0] {
		must(t, s.perform(one, step))
	}
	_, err := s.AwaitProtection()
	must(t, err)
}
