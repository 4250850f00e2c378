//go:build scenarios

package server

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

// pods are machines that all have one command line, as in a StatefulSet. Only their disks outlive a process.
type pods struct {
	t     *testing.T
	all   []*Machine
	disks []string
	// peers are the machines in --peers, and flags the rest of the command line.
	peers []*Machine
	flags []string
	key   s3.OneKey
}

// newPods returns count machines that do not run yet. The first three are the peers.
func newPods(t *testing.T, count int, disks ...string) *pods {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprint("pod", i))
	}
	p := &pods{t: t, all: newMachines(t, names...), disks: disks, key: s3.OneKey{ID: "first", Secret: rand.Text()}}
	p.peers = p.all[:min(count, 3)]
	secret := rand.Text() + rand.Text()
	for _, m := range p.all {
		m.Env = append(m.Env, "ASHLAR_SERVER_CLUSTER_SECRET="+secret, "ASHLAR_SERVER_ACCESS_KEY="+p.key.ID, "ASHLAR_SERVER_SECRET_KEY="+p.key.Secret)
	}
	return p
}

func (p *pods) launch(some ...*Machine) {
	for _, m := range some {
		must(p.t, os.RemoveAll(filepath.Join(m.Dir, "home")))
		m.Launch(slices.Concat(p.disks, []string{"--listen", m.Address, "--peers", listAddresses(p.peers...), "--allow-http"}, p.flags)...)
	}
}

// start returns when the machines are ready for the next eviction.
func (p *pods) start(some ...*Machine) {
	p.t.Helper()
	p.launch(some...)
	for _, m := range some {
		awaitHealth(m, redundancyCheck, http.StatusOK, "")
	}
}

// wipe kills a machine, and empties some of its disks.
func (p *pods) wipe(m *Machine, disks ...string) {
	m.Kill()
	for _, disk := range disks {
		emptyFolder(p.t, filepath.Join(m.Dir, disk))
	}
}

func (p *pods) s3(m *Machine) *s3test.Client {
	return m.S3(Started{Endpoint: "http://" + m.Address + ":7480"}, p.key)
}

func listAddresses(some ...*Machine) string {
	var all []string
	for _, m := range some {
		all = append(all, m.Address)
	}
	return strings.Join(all, ",")
}

// healthCheck is a path below /minio/health/, and the value of the header X-Ashlar-Check.
type healthCheck struct{ path, header string }

var (
	readyCheck       = healthCheck{path: "ready"}
	redundancyCheck  = healthCheck{"ready", "redundancy"}
	maintenanceCheck = healthCheck{path: "cluster?maintenance=true"}
)

// ask returns status 0 if the machine does not respond.
func (c healthCheck) ask(m *Machine) (status int, text string) {
	q, err := http.NewRequestWithContext(m.t.Context(), http.MethodGet, "http://"+m.Address+":7480/minio/health/"+c.path, nil)
	must(m.t, err)
	q.Header.Set("X-Ashlar-Check", c.header)
	r, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(q)
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	body, _ := io.ReadAll(r.Body)
	return r.StatusCode, fmt.Sprint(r.Header, string(body))
}

// awaitHealth waits for a status, and for part in the headers or the body.
func awaitHealth(m *Machine, c healthCheck, want int, part string) {
	m.t.Helper()
	var status int
	var text string
	isWanted := func() bool { return status == want && strings.Contains(text, part) }
	wait.For(func() bool { status, text = c.ask(m); return isWanted() || !m.IsRunning() })
	if !isWanted() {
		jobs, _ := m.Try("job", "list")
		nodes, _ := m.Try("node", "list")
		m.t.Fatalf("%s of %s: want %d %q, got %d %s\n%s%s", c, m.Address, want, part, status, text, jobs, nodes)
	}
}

// awaitHeldBack waits until a machine serves and its check for redundancy says part. That check must not succeed before.
func awaitHeldBack(m *Machine, part string) {
	m.t.Helper()
	var status int
	var text string
	wait.For(func() bool {
		status, text = redundancyCheck.ask(m)
		return status == http.StatusOK || strings.Contains(text, part)
	})
	if status != http.StatusServiceUnavailable || !strings.Contains(text, part) {
		m.t.Fatalf("%s: want 503 %q, got %d %s", m.Address, part, status, text)
	}
	awaitHealth(m, readyCheck, http.StatusOK, "")
}

func hasThreeMachines(disks int) func(status) bool {
	return func(s status) bool {
		return s.hasCopies(3) && len(s.Blockservers) == 3*disks && s.voters() == 3 && len(s.Metaservers) == 3
	}
}
