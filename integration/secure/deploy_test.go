//go:build scenarios

package secure_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const units = "../../deploy/systemd/"

// TestUnits: systemd accepts the units.
func TestUnits(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("systemd is not installed")
	}
	names, err := filepath.Glob(units + "*.service")
	if err != nil || len(names) != 6 {
		t.Fatalf("%v, %v", names, err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		// It checks that the program exists.
		here := filepath.Join(t.TempDir(), filepath.Base(name))
		if err := os.WriteFile(here, []byte(strings.ReplaceAll(string(text), "/usr/local/bin/ashlar", binary)), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", here).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
}

// TestUnitAllowsOpenat2: with these settings, systemd answers each openat2 with ENOSYS.
func TestUnitAllowsOpenat2(t *testing.T) {
	for _, name := range []string{"ashlar-blockserver.service", "ashlar-server.service"} {
		text, err := os.ReadFile(units + name)
		if err != nil {
			t.Fatal(err)
		}
		if found := regexp.MustCompile(`(?m)^(RestrictSUIDSGID|DynamicUser)=`).Find(text); found != nil {
			t.Errorf("%s has %s", name, found)
		}
	}
}

// TestDeploy follows the page. Then the first metaserver loses its disk, and a disk of a blockserver is not mounted.
func TestDeploy(t *testing.T) {
	p := deploy(t)
	p.await("a cluster that is well", func() bool {
		out, _ := p.try("you$", "ashlar status")
		return strings.HasPrefix(out, "All is well: 3 metaservers and 3 blockservers respond")
	})
	if out, err := p.try("app$", "ashlar ls backup"); err == nil || !strings.Contains(out, "unauthorized") {
		t.Errorf("a program without a key: %v: %s", err, out)
	}
	kept := p.putMany("kept", 5)

	refused := func(name, service, says string, settings ...string) {
		t.Helper()
		cmd := p.service(p.host(name), service)
		cmd.Env = append(cmd.Env, settings...)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), says) {
			t.Fatalf("%s with %v: %v: %s", name, settings, err, out)
		}
	}
	p.kill("host1")
	p.mount("host1", metaDisk)
	refused("host1", "ashlar-metaserver", "join with a --token")
	// This listens longer than a service does, so that the test does not depend on the speed of the others.
	again := "ashlar metaserver --dir " + metaDir + " --listen 10.0.0.1 --bootstrap --listen-first 2m"
	if out, err := p.try("host1$", again); err == nil || !strings.Contains(out, "would start a second one") {
		t.Fatalf("with --bootstrap: %v: %s", err, out)
	}
	refused("host1", "ashlar-metaserver", "would start a second one", "ASHLAR_METASERVER_BOOTSTRAP=true")

	p.awaitMembers("the others to go on", 2, 1)
	p.must("you$", "ashlar token create --role meta")
	p.must("host1#", "ashlar service metaserver --join 10.0.0.2:7430,10.0.0.3:7430 --token TOKEN")
	p.awaitWhole()
	p.stop("host1")
	p.awaitMembers("the server to have stopped", 2, 1)
	p.must("host1#", "systemctl start ashlar-metaserver")
	p.awaitWhole()

	p.kill("host4")
	p.unmount("host4", "/srv/ashlar/disk1")
	refused("host4", "ashlar-blockserver", "permission denied")
	p.checkReadsBack("kept", kept)
}
