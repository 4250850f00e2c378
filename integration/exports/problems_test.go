//go:build scenarios

package exports_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
)

func TestPruningAFullDisk(t *testing.T) {
	for name, prepare := range map[string]string{"with a reserve": "true", "without one": "rm usb/.ashlar-work/reserve"} {
		t.Run(name, func(t *testing.T) {
			s := newShell(t)
			if out, err := s.command("mkdir usb; mount -t tmpfs -o size=12m tmpfs usb").CombinedOutput(); err != nil {
				t.Skipf("mounting needs root: %s", out)
			}
			defer func() { _ = s.command("umount usb").Run() }()
			const night = "head -c 2M /dev/urandom | ashlar put - docs/dump; ashlar export usb; "
			s.run(strings.Repeat(night, 3) + prepare + "; ! cat /dev/zero >usb/other")
			for range 2 {
				s.expect(8, night, "is full", "--prune-only")
			}
			s.run("ashlar doctor || true", "the latest export to .* has failed: .*is full")
			s.run("ashlar export usb --prune-only --keep 0 --accept-shorter-keep", "2 files pruned")
			s.run("ashlar export verify usb || test $? = 10", " 0 missing or damaged") // The kept run may be one that did not fit.
			s.run("ashlar export usb; ashlar export verify usb", "retention 30d")
			s.expect(1, "{ ashlar doctor || true; } | grep 'has failed'")
		})
	}
}

func TestRestoredClusterContinuesItsExport(t *testing.T) {
	s := newShell(t)
	s.check(s.put("sea.jpg", 10))
	s.run("echo first | ashlar put - docs/a; mkdir usb; ashlar export usb --keep 1y")
	s.check(s.put("sea.jpg", 20))
	s.run("echo second | ashlar put - docs/a; ashlar export usb")
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	s.client, s.env = c.Client(), append(s.env, "ASHLAR_ENDPOINTS="+strings.Join(c.Endpoints(), ","))
	s.expect(4, "ashlar export usb --accept-rollback", "another cluster", "ashlar import")
	s.expect(4, "ashlar import usb; ashlar export usb", "--accept-rollback")
	s.run("ashlar export usb --accept-rollback", "docs: .* sent 0 files", "photos: .* sent 0 files", "3 runs kept.*retention 366d")
	s.check(s.put("sea.jpg", 30))
	s.run("ashlar export usb; ashlar export verify usb; diff -r originals usb/photos")
	s.checkRestore("usb")
	s.run("ashlar import usb docs --at 1 --overwrite --dry-run; ashlar get docs/a -", "docs/a: would replace", "second")
	s.run("ashlar import usb docs --at 1 --overwrite; ashlar get docs/a -", "first")
	s.run("ashlar export usb --keep 0 --accept-shorter-keep; ashlar export verify usb", "1 run kept")
}

func TestOwnClusterIsNoTarget(t *testing.T) {
	s := newShell(t)
	s.expect(4, "ashlar bucket create backup; ashlar export --from-env --bwlimit 1GiB "+s.startGateway()+"/backup/site", "same cluster")
	s.run("ashlar bucket rm backup")
}

func TestALossFailsUntilItIsAccepted(t *testing.T) {
	s := newShell(t)
	s.run("echo first | ashlar put - docs/a; mkdir usb; ashlar export usb; rm usb/docs/a; echo second | ashlar put - docs/a")
	for range 2 {
		s.expect(10, "ashlar export usb", "has lost 1 file", "ashlar export forget .*usb.* --warnings")
	}
	s.run("ashlar export forget usb --warnings; ashlar export usb")
	s.expect(1, "{ ashlar doctor || true; } | grep -E 'has failed|damaged'")
}

func TestFindingsOutlastTheNextRun(t *testing.T) {
	s := newShell(t)
	for i := range 12 {
		s.check(s.put(fmt.Sprint("old/", i), 10))
	}
	s.check(s.put("sea.jpg", 10))
	s.run("mkdir usb; ashlar export usb; ashlar rm -r photos/old/; rm usb/photos/sea.jpg")
	s.run("ashlar export usb --verify 100; ashlar export usb", "shrunk from 13 to 1 object")
	s.run("ashlar doctor || true", "bucket photos has shrunk from 13 to 1 object since run 1", "found 1 damaged or missing file")
	s.run("ashlar export forget usb --warnings; ashlar status", "export +to")
	s.expect(1, "{ ashlar doctor || true; } | grep -E 'shrunk|damaged'")
	s.expect(1, "mv usb away; ashlar export usb")
	s.run("ashlar doctor || true", "has failed: .*does not exist")
}
