//go:build scenarios

package secure_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/wait"
)

// page is docs/reference/own-ca.md, with the addresses of this test's machines.
type page struct {
	t    *testing.T
	ctx  context.Context
	dir  string
	text string
	// ended gets a line from every server that has ended.
	ended chan string
}

// prompt finds a command for one machine, with its continuation lines.
var prompt = regexp.MustCompile(`(?m)^(\w+)\$ ((?:.*\\\n)*.*)$`)

func openPage(t *testing.T, ctx context.Context, path string, hosts map[string]*machines.Machine, addresses map[string]string) *page {
	t.Helper()
	text := manual.Read(t, path)
	n := newNetwork(t)
	for _, issued := range regexp.MustCompile(`(?m)^issue (\w+) \w+ IP:([\d.]+)$`).FindAllStringSubmatch(text, -1) {
		host, err := n.Add(issued[1])
		if err != nil {
			t.Fatal(err)
		}
		hosts[issued[1]] = host
		addresses[issued[2]] = host.Address
	}
	text = regexp.MustCompile(`\b10\.0\.0\.\d+\b`).ReplaceAllStringFunc(text, func(at string) string {
		if addresses[at] == "" {
			t.Fatalf("the page names %s and issues no certificate for it", at)
		}
		return addresses[at]
	})
	return &page{t, ctx, t.TempDir(), text, make(chan string, len(hosts))}
}

// section returns the part below a heading.
func (p *page) section(heading string) string {
	p.t.Helper()
	return manual.WithoutSubsections(manual.Section(p.t, p.text, heading))
}

// script returns the commands of a section that are for one shell.
func (p *page) script(heading string) string {
	p.t.Helper()
	return manual.FirstBlockIn(p.t, p.section(heading), "bash")
}

// command runs a script on a machine, or as the operator if on is nil. Each has its own configuration folder.
func (p *page) command(on *machines.Machine, script string) *exec.Cmd {
	line, config := []string{"bash", "-ec", script}, filepath.Join(p.dir, "config")
	if on != nil {
		line, config = append(on.EnterCommand(), line...), config+"-"+on.Name
	}
	cmd := exec.CommandContext(p.ctx, line[0], line[1:]...)
	cmd.Dir = p.dir
	cmd.Env = append(cluster.Environment(config), "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	cluster.EndWithTest(cmd)
	return cmd
}

// try runs commands as the operator, to their end.
func (p *page) try(script string) (string, error) {
	out, err := p.command(nil, script).CombinedOutput()
	return string(out), err
}

// serve starts a server on its machine and stops it with the test. kill ends it before, without a warning.
func (p *page) serve(name string, on *machines.Machine, command string) (kill func()) {
	p.t.Helper()
	cmd := p.command(on, "exec "+command)
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	exited := make(chan struct{})
	go func() {
		defer close(exited)
		err := cmd.Wait()
		text := log.String()
		p.ended <- fmt.Sprintf("%s ended: %v\n%s", name, err, text[max(0, len(text)-2000):])
	}()
	p.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-exited
		if p.t.Failed() {
			p.t.Log(<-p.ended)
		}
	})
	return func() {
		_ = cmd.Process.Kill()
		<-exited
	}
}

// TestPage does what the page says, to the letter but for the addresses: from nothing to six machines.
func TestPage(t *testing.T) {
	// Otherwise a client is refused for its missing key, before its role counts.
	t.Setenv("ASHLAR_METASERVER_REQUIRE_KEYS", "false")
	ctx := begin(t)
	hosts, addresses := map[string]*machines.Machine{}, map[string]string{}
	p := openPage(t, ctx, "../../docs/reference/own-ca.md", hosts, addresses)
	if out, err := p.try(p.script("Make certificates")); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	commands := prompt.FindAllStringSubmatch(p.section("Start the servers"), -1)
	if len(commands) != len(hosts) {
		t.Fatalf("%d servers for %d machines", len(commands), len(hosts))
	}
	for _, c := range commands {
		p.serve(c[1], hosts[c[1]], c[2])
	}
	use := p.script("Use the cluster")
	settings := strings.Join(regexp.MustCompile(`(?m)^export .*$`).FindAllString(use, -1), "\n") + "\n"
	last := ""
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(last)
		}
	})
	wait.Within(t, ctx, "a cluster that is well", func() bool {
		out, err := p.try(settings + "ashlar status")
		last = out
		select {
		case server := <-p.ended:
			p.ended <- server // for the log of its cleanup
			t.Fatal("a server has ended")
		default:
		}
		return err == nil && strings.HasPrefix(out, "All is well: 3 metaservers and 3 blockservers respond")
	})
	if out, err := p.try(use); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := p.try(settings + "ashlar get docs/ca.pem back.pem && cmp ca.pem back.pem && ashlar disk list && ashlar cluster backup metadata 2>&1 && ashlar verify"); err != nil {
		t.Errorf("%v: %s", err, out)
	} else if strings.Contains(out, "join again") {
		t.Errorf("the certificates of this cluster are not in the metadata, so nobody has to join again: %s", out)
	}
	curl := prompt.FindStringSubmatch("x" + p.section("Use the cluster")[strings.Index(p.section("Use the cluster"), "\n$ curl")+1:])
	if out, err := p.try(strings.Replace(curl[2], "curl ", "curl -sSf ", 1)); err != nil {
		t.Errorf("%s: %v: %s", curl[2], err, out)
	}

	// Who has no certificate, or one of another role, is told so.
	issue, _, _ := strings.Cut(p.script("Make certificates"), "issue meta1")
	_, issue, _ = strings.Cut(issue, "\n")
	if out, err := p.try(issue + "issue program client"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for name, c := range map[string]struct{ script, says string }{
		"a client changes nothing": {settings + "ashlar --tls-cert program.pem --tls-key program.key bucket set docs --trash 1d", "the one presented has the role client"},
		"nobody":                   {settings + "unset ASHLAR_TLS_CERT ASHLAR_TLS_KEY ASHLAR_TLS_CA; ashlar ls docs", "speaks TLS only"},
		"half of the settings":     {settings + "unset ASHLAR_TLS_KEY; ashlar ls docs", "missing: --tls-key"},
	} {
		if out, err := p.try(c.script); err == nil || !strings.Contains(out, c.says) {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}
	// The metaservers that they have asked count them.
	ask, _, _ := strings.Cut(curl[2], "https://")
	counted := ""
	for _, name := range []string{"meta1", "meta2", "meta3"} {
		out, err := p.try(ask + "-sSf https://" + hosts[name].Address + ":7430/metrics")
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		counted += out
	}
	for _, reason := range []string{"wrong-role", "no-tls"} {
		if !regexp.MustCompile(`ashlar_meta_unauthorized_total{port="client",reason="` + reason + `"} [1-9]`).MatchString(counted) {
			t.Errorf("no metaserver has counted %s", reason)
		}
	}
}
