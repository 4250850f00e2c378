//go:build scenarios

package secure_test

import (
	"crypto/tls"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestNames: servers that advertise DNS names join with tokens, and have certificates for these names. Only this test can
// resolve them.
func TestNames(t *testing.T) {
	tier.Need(t, tier.Full)
	o := newOwn(t, "meta1", "meta2", "meta3", "block1")
	addresses := o.useNames()
	o.bootstrap("")
	for _, line := range o.lines {
		if !strings.Contains(line, o.hosts["meta1"].Address+":7430") {
			t.Errorf("a line to type next does not have the name: %s", line)
		}
	}
	o.start("meta2", o.lines["metaserver"])
	o.start("meta3", o.lines["metaserver"])
	o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	wait.Within(t, o.ctx, "a cluster that is well", func() bool { return o.isWell("3 metaservers and 1 blockserver") })
	o.must("ashlar put meta1.log docs/log && ashlar get docs/log back")
	for _, addr := range o.load("config/ashlar/login.pem").Servers.Client {
		if !strings.HasSuffix(addr, domain+":7400") {
			t.Errorf("the login has the address %s", addr)
		}
	}
	for name, port := range map[string]string{"meta2": ":7400", "meta3": ":7430", "block1": ":7420"} {
		c, err := tls.Dial("tcp", addresses[name]+port, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		if shown := c.ConnectionState().PeerCertificates[0].DNSNames; !slices.Contains(shown, name+domain) {
			t.Errorf("the certificate of %s is for %v", name, shown)
		}
		_ = c.Close()
	}
}

// domain ends the names of machines.
const domain = ".cluster.test"

// useNames gives each machine a name, by which all others know it from now on. It returns their IP addresses.
func (o *own) useNames() (addresses map[string]string) {
	o.t.Helper()
	text, err := os.ReadFile("/etc/hosts")
	if err != nil {
		o.t.Fatal(err)
	}
	addresses = map[string]string{}
	for name, m := range o.hosts {
		addresses[name] = m.Address
		m.Address = name + domain
		text = append(text, "\n"+addresses[name]+" "+m.Address+"\n"...)
	}
	file := filepath.Join(o.t.TempDir(), "hosts")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		o.t.Fatal(err)
	}
	// The mounts of this process are its own (package machines).
	if out, err := exec.CommandContext(o.ctx, "mount", "--bind", file, "/etc/hosts").CombinedOutput(); err != nil {
		o.t.Fatalf("mount: %v: %s", err, out)
	}
	o.t.Cleanup(func() {
		if out, err := exec.Command("umount", "/etc/hosts").CombinedOutput(); err != nil {
			o.t.Errorf("umount: %v: %s", err, out)
		}
	})
	return addresses
}
