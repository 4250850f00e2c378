//go:build scenarios

package secure_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// production is the cluster of docs/operate/large-clusters.md: it has TLS and mounted disks, and requires keys.
type production struct {
	*site
	// operator has the login of "you". program has that of "app", and a key.
	operator, program *client.Client
	seed              uint64
}

var (
	metaHosts    = []string{"host1", "host2", "host3"}
	blockHosts   = []string{"host4", "host5", "host6"}
	allEndpoints = "10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400"
)

// deploy follows large-clusters.md, up to a cluster that is well.
func deploy(t *testing.T) *production {
	t.Helper()
	return deployBinary(newSite(t), binary)
}

func deployBinary(s *site, program string) *production {
	s.t.Helper()
	p := &production{site: s, seed: rand.Uint64()}
	s.t.Logf("seed %d", p.seed)
	page := s.open("operate/large-clusters")
	for _, name := range slices.Concat(metaHosts, blockHosts) {
		p.install(name, program)
	}
	page.follow("Start the first metaserver")
	lines := p.awaitLines("host1")
	for word, command := range map[string]string{"META-TOKEN": "metaserver", "BLOCK-TOKEN": "blockserver", "ADMIN-TOKEN": "login"} {
		s.words[word] = joinToken.FindString(lines[command])
	}
	page.follow("Start the other metaservers")
	page.follow("Start the blockservers")
	// From here on, servers are also started by hand, with the flags that they usually have.
	s.settings = append(s.settings, "ASHLAR_METASERVER_REQUIRE_KEYS=true")

	page.follow("Log in")
	p.operator = p.connect("you", "10.0.0.1:7400")
	p.awaitWhole()
	s.must("you$", "ashlar token create --role client")
	s.must("app$", "ashlar login 10.0.0.1:7430 --role client --token TOKEN")
	s.must("you$", "ashlar status && ashlar key create --name app --allow 'all:*' --save ../../app/home/app.key")
	p.operator, p.program = p.connect("you", allEndpoints), p.connect("app", allEndpoints)
	return p
}

// install prepares a machine: its disks, the program and the units. Package dist runs the real installation.
func (p *production) install(name, program string) {
	p.t.Helper()
	repository, err := os.Getwd()
	p.check(err)
	p.must(name+"#", fmt.Sprintf(`install -m 755 %s /usr/local/bin/ashlar
		install -m 644 %s/../../deploy/systemd/*.service /etc/systemd/system/
		mkdir -p /srv/ashlar /etc/ashlar/`, program, repository))
	switch {
	case !slices.Contains(blockHosts, name):
		p.mount(name, metaDisk)
	case name == "host6":
		p.mount(name, "/srv/ashlar/disk2")
		fallthrough
	default:
		p.mount(name, "/srv/ashlar/disk1")
	}
}

// replaceMetaDisk gives a host a new disk for its metaserver.
func (p *production) replaceMetaDisk(names ...string) {
	p.t.Helper()
	for _, name := range names {
		p.mount(name, metaDisk)
		p.must(name+"#", "chown ashlar-meta "+metaDisk)
	}
}

// awaitLines returns what a first metaserver prints to type next, by the command.
func (p *production) awaitLines(name string) map[string]string {
	p.t.Helper()
	var lines map[string]string
	p.await("the next lines to type", func() bool {
		lines = findLines(p.log(name))
		return lines["login"] != "" // the last line
	})
	return lines
}

func (p *production) await(what string, reached func() bool) {
	p.t.Helper()
	wait.Within(p.t, p.ctx, what, reached)
}

// config has the login of a host, and its key if it has one.
func (p *production) config(name, endpoints string) client.Config {
	p.t.Helper()
	home := p.host(name).root + "/home"
	cfg := client.Config{Endpoints: strings.Split(p.at(endpoints), ","), TLS: join.Names(home + "/.config/ashlar/login.pem")}
	if text, err := os.ReadFile(home + "/app.key"); err == nil {
		cfg.Key, err = access.ParseKey(string(text))
		p.check(err)
	}
	return cfg
}

// connect waits until a client opens.
func (p *production) connect(name, endpoints string) (c *client.Client) {
	p.t.Helper()
	p.await("a metaserver", func() bool {
		var err error
		c, err = client.Open(p.ctx, p.config(name, endpoints))
		return err == nil
	})
	p.t.Cleanup(func() { _ = c.Close() })
	return c
}

// status is nil while the cluster does not answer.
func (p *production) status() *pb.ClusterStatus {
	s, _ := p.operator.Status(p.ctx)
	return s
}

// awaitMembers waits until so many metaservers vote and answer, and so many are silent.
func (p *production) awaitMembers(what string, answer, silent int) {
	p.t.Helper()
	p.await(what, func() bool {
		list, _ := admin.New(p.operator).Members(p.ctx, false)
		a, s := 0, 0
		for _, m := range list.GetMembers() {
			if m.GetSilent() {
				s++
			} else if m.GetVoter() {
				a++
			}
		}
		return a == answer && s == silent
	})
}

// awaitWhole waits for three metaservers, and three blockservers whose copies count.
func (p *production) awaitWhole() {
	p.t.Helper()
	p.awaitMembers("three metaservers", 3, 0)
	p.await("three blockservers", func() bool {
		nodes := p.status().GetNodes()
		return len(nodes) == 3 && !slices.ContainsFunc(nodes, func(n *pb.BlockNode) bool { return n.GetSuspect() || !n.GetReachable() })
	})
}

func (p *production) checkGeneration(want uint32) {
	p.t.Helper()
	p.await(fmt.Sprint("generation ", want), func() bool { return p.status().GetVersion().GetGeneration() == want })
}

func randomBytes(random *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	return b
}

// putMany stores n objects of one block each, and returns them by name.
func (p *production) putMany(bucket string, n int) map[string][]byte {
	p.t.Helper()
	p.seed++
	random, contents := rand.New(rand.NewPCG(p.seed, 0)), map[string][]byte{}
	var puts errgroup.Group
	puts.SetLimit(32)
	for i := range n {
		name, content := fmt.Sprint(i), randomBytes(random, 5000+random.IntN(8000))
		contents[name] = content
		puts.Go(func() error {
			_, err := p.program.Put(p.ctx, bucket, name, bytes.NewReader(content))
			return err
		})
	}
	p.check(puts.Wait())
	return contents
}

func (p *production) checkReadsBack(bucket string, contents map[string][]byte) {
	p.t.Helper()
	for name, want := range contents {
		var got []byte
		r, err := p.program.Get(p.ctx, bucket, name)
		if err == nil {
			got, err = io.ReadAll(r)
			err = errors.Join(err, r.Close())
		}
		if err != nil || !bytes.Equal(got, want) {
			p.t.Fatalf("%s/%s came back as %d bytes, not %d: %v", bucket, name, len(got), len(want), err)
		}
	}
}

// send copies a file of the operator to a host.
func (p *production) send(file, to string) {
	p.t.Helper()
	p.must("you$", fmt.Sprintf("install -m 644 %s ../../%s/home/", file, to))
}
