//go:build scenarios

package secure_test

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// own is a cluster that makes its own certificates, on machines of its own.
type own struct {
	*page
	network *machines.Network
	hosts   map[string]*machines.Machine
	// lines are what the first metaserver has printed to type next, by the command.
	lines map[string]string
	// kills end the servers that were started last, by the machine.
	kills map[string]func()
	// last is the last answer of `ashlar status`.
	last string
}

// startOwn adds the machines, and starts the first metaserver on meta1.
func startOwn(t *testing.T, flags string, names ...string) *own {
	t.Helper()
	o := newOwn(t, names...)
	o.bootstrap(flags)
	return o
}

// newOwn only adds the machines.
func newOwn(t *testing.T, names ...string) *own {
	t.Helper()
	ctx := begin(t)
	n := newNetwork(t)
	o := &own{page: &page{t, ctx, t.TempDir(), "", make(chan string, 4*len(names))}, network: n, hosts: map[string]*machines.Machine{}}
	for _, name := range names {
		m, err := n.Add(name)
		if err != nil {
			t.Fatal(err)
		}
		o.hosts[name] = m
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(o.last)
		}
	})
	return o
}

// bootstrap starts the first metaserver.
func (o *own) bootstrap(flags string) {
	o.t.Helper()
	o.start("meta1", "ashlar metaserver --dir DIR --listen HOST --bootstrap --listen-first 0s --redundancy 1 --quorum 1 "+flags)
	o.awaitLines("meta1")
}

// awaitLines waits until the first metaserver has printed what to type next.
func (o *own) awaitLines(name string) {
	o.t.Helper()
	wait.Within(o.t, o.ctx, "the next lines to type", func() bool {
		text, _ := os.ReadFile(filepath.Join(o.dir, name+".log"))
		o.lines = findLines(string(text))
		return len(o.lines) == 4
	})
}

// findLines returns the lines that a first metaserver has printed, by the command. A token in a variable becomes the
// last flag, so that tests can put other words before the line.
func findLines(log string) map[string]string {
	lines := map[string]string{}
	for _, found := range regexp.MustCompile(`(?m)^  (?:ASHLAR_\w+_TOKEN=(\S+) )?(ashlar (\w+) .*)\n`).FindAllStringSubmatch(log, -1) {
		lines[found[3]] = found[2]
		if found[1] != "" {
			lines[found[3]] += " --token " + found[1]
		}
	}
	return lines
}

// start types a line on a machine. kill ends the server without a warning.
func (o *own) start(name, line string) (kill func()) {
	line = strings.NewReplacer("DIR", name, "HOST", o.hosts[name].Address).Replace(line)
	kill = o.serve(name, o.hosts[name], line+" >>"+name+".log 2>&1")
	if o.kills == nil {
		o.kills = map[string]func(){}
	}
	o.kills[name] = kill
	o.t.Cleanup(func() {
		if text, err := os.ReadFile(filepath.Join(o.dir, name+".log")); o.t.Failed() && err == nil {
			o.t.Logf("%s:\n%s", name, text[max(0, len(text)-3000):])
		}
	})
	return kill
}

func (o *own) must(script string) string {
	o.t.Helper()
	out, err := o.try(script)
	if err != nil {
		o.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return out
}

// isWell reports whether `ashlar status` finds these servers.
func (o *own) isWell(servers string) bool {
	var err error
	o.last, err = o.try("ashlar status")
	return err == nil && strings.HasPrefix(o.last, "All is well: "+servers+" respond")
}

// joinToken finds a join token and its id.
var joinToken = regexp.MustCompile(`ashlar-join\.(\w+)\S*`)

// TestOwnAuthority starts a cluster with the lines that its first metaserver prints. Nobody handles a
// key.
func TestOwnAuthority(t *testing.T) {
	tier.Need(t, tier.Full)
	o := startOwn(t, "", "meta1", "meta2", "meta3", "block1", "block2")
	o.start("meta2", o.lines["metaserver"])
	o.start("meta3", o.lines["metaserver"])
	o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	wait.Within(t, o.ctx, "a cluster that is well", func() bool { return o.isWell("3 metaservers and 1 blockserver") })
	o.must("ashlar put meta1.log docs/log && ashlar get docs/log back && ashlar cluster backup metadata")
	if strings.Contains(o.must("cat back metadata"), "PRIVATE KEY") {
		t.Error("the CA's key is in a backup")
	}

	for _, file := range []string{"meta1/ashlar-authority.pem", "meta2/ashlar-authority.pem", "meta2/ashlar-tls.pem", "block1/ashlar-tls.pem", "config/ashlar/login.pem"} {
		if info, err := os.Stat(filepath.Join(o.dir, file)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s has the mode %v: %v", file, info.Mode(), err)
		}
	}
	// The login came before the last metaservers. Later commands find them too.
	wait.Within(t, o.ctx, "all metaservers beside the login", func() bool {
		o.must("ashlar status")
		return len(o.load("config/ashlar/login.pem").Servers.Client) == 3
	})

	// Each token is for one role, and ends when it is revoked.
	o.must("ashlar token revoke " + joinToken.FindStringSubmatch(o.lines["blockserver"])[1])
	at := o.hosts["meta1"].Address
	for name, c := range map[string]struct{ script, says string }{
		"a token for another role": {"ashlar login " + at + ":7430 --token " + joinToken.FindString(o.lines["metaserver"]), "the join token is for the role meta"},
		"a token that was used":    {o.lines["login"], "which is its limit"},
		"a revoked token":          {strings.NewReplacer("DIR", "other", "HOST", "127.0.0.1:0").Replace(o.lines["blockserver"]), "there is no such join token"},
		"no certificate":           {"XDG_CONFIG_HOME=none ashlar --endpoints " + at + ":7400 ls docs", "speaks TLS only"},
	} {
		if out, err := o.try(c.script); err == nil || !strings.Contains(out, c.says) {
			t.Errorf("%s: %v: %s", name, err, out)
		}
	}

	// A server needs its token only until it has a certificate.
	created := strings.TrimSpace(o.must("ashlar token create --role block"))
	line := joinToken.ReplaceAllLiteralString(o.lines["blockserver"], created)
	first := strings.NewReplacer("DIR", "block2", "HOST", o.hosts["block2"].Address).Replace(line)
	until := first + " >>block2.log 2>&1 & until [ -s block2/ashlar-tls.pem ]; do sleep 0.1; done; kill $!; wait $!"
	if out, err := o.command(o.hosts["block2"], until).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	line, _, _ = strings.Cut(line, " --token")
	o.start("block2", line)
	wait.Within(t, o.ctx, "the new blockserver", func() bool { return o.isWell("3 metaservers and 2 blockservers") })
}

// TestRenewal: servers and clients renew their certificates and use them, and an operator logs in again, while a
// client writes and reads. Nothing is restarted, and no operation fails.
func TestRenewal(t *testing.T) {
	tier.Need(t, tier.Full)
	// The servers renew after a third. The rest is for a slow machine.
	const lifetime = 48 * time.Second
	o := startOwn(t, "--certificate-lifetime "+lifetime.String(), "meta1", "block1")
	o.start("block1", o.lines["blockserver"])
	o.must(o.lines["login"])
	wait.Within(t, o.ctx, "a blockserver that stores an object", func() bool {
		var err error
		o.last, err = o.try("ashlar put $(which ashlar) docs/program")
		return err == nil
	})
	meta, block, login := "meta1/ashlar-tls.pem", "block1/ashlar-tls.pem", "config/ashlar/login.pem"
	first := map[string]join.Saved{meta: o.load(meta), block: o.load(block), login: o.load(login)}
	end := load(t, o.ctx, client.Config{Endpoints: []string{o.hosts["meta1"].Address + ":7400"}, TLS: join.Names(filepath.Join(o.dir, login))})
	for file, port := range map[string]string{meta: o.hosts["meta1"].Address + ":7400", block: o.hosts["block1"].Address + ":7420"} {
		wait.Within(t, o.ctx, "a new certificate in "+file, func() bool {
			renewed := o.load(file)
			return renewed.Until.After(first[file].Until) && renewed.Until.Equal(shownUntil(t, port))
		})
	}
	wait.Within(t, o.ctx, "a new certificate in "+login, func() bool { return o.load(login).Until.After(first[login].Until) })
	o.must("ashlar login " + o.hosts["meta1"].Address + ":7430 --dir meta1 && ashlar put meta1.log docs/log && ashlar get docs/program - | cmp $(which ashlar)")
	end()
}

func (o *own) load(file string) join.Saved {
	o.t.Helper()
	saved, err := join.Load(filepath.Join(o.dir, file))
	if err != nil {
		o.t.Fatal(err)
	}
	return saved
}

// shownUntil returns until when the certificate is valid that a server shows now.
func shownUntil(t *testing.T, addr string) time.Time {
	t.Helper()
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	return c.ConnectionState().PeerCertificates[0].NotAfter
}
