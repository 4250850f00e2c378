//go:build scenarios

package distance

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// ashlar is the path of the binary.
var ashlar string

func TestMain(m *testing.M) {
	os.Exit(cluster.LongMain(func(binary string) int {
		ashlar = binary
		return m.Run()
	}))
}

const bucket = "far"

var (
	siteNames = []string{"home", "office", "shed"}
	firstKey  = s3.OneKey{ID: "distance", Secret: "the-secret-of-the-three-distant-sites"}
)

// bed is a cluster over distant sites.
type bed struct {
	t     *testing.T
	seed  uint64
	wan   *machines.WAN
	sites []*site
	// operator has a login, at the first site.
	operator *server.Machine
}

// site has one machine.
type site struct {
	name      string
	host      *machines.Machine
	processes []*process
	s3        *s3test.Client
}

// process is a server with its command line.
type process struct {
	*server.Machine
	line []string
}

func (p *process) launch() { p.LaunchRole(p.line[0], p.line[1:]...) }

// deployment starts the servers of all sites, and sets the operator.
type deployment func(b *bed, binary string)

// inEachDeployment runs a test for `ashlar server`, and for separate roles.
func inEachDeployment(t *testing.T, test func(*testing.T, deployment)) {
	needMachines(t)
	t.Parallel()
	for name, deploy := range map[string]deployment{"server": startServers, "roles": startRoles} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, deploy)
		})
	}
}

func needMachines(t *testing.T) {
	t.Helper()
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newBed returns a WAN without machines.
func newBed(t *testing.T) *bed {
	network, err := machines.New()
	must(t, err)
	b := &bed{t: t, seed: chance.Seed(t)}
	b.wan = network.NewWAN(b.seed)
	t.Cleanup(func() {
		b.wan.Close()
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// startCluster makes a healthy cluster with a bucket. Set the delays before, because a gateway measures them only once a
// minute.
func (b *bed) startCluster(deploy deployment, binary string) {
	t := b.t
	for _, name := range siteNames {
		b.sites = append(b.sites, &site{name: name, host: b.addMachine(name, name)})
	}
	deploy(b, binary)
	b.awaitCluster()
	keyFile := filepath.Join(b.operator.Dir, "first.key")
	must(t, os.WriteFile(keyFile, []byte(firstKey.ID+":"+firstKey.Secret+"\n"), 0o600))
	b.operator.Run("key", "import", keyFile, "--allow", "all:*")
	b.operator.Run("bucket", "create", bucket)
	for _, s := range b.sites {
		s.s3 = b.operator.S3(server.Started{Endpoint: "https://" + s.host.Address + ":7480"}, firstKey)
		wait.Until(t, "the gateway at "+s.name+" serves", func() bool {
			answer, err := s.s3.Do(t.Context(), s3test.Request{Method: http.MethodHead, Path: "/" + bucket})
			return err == nil && answer.Status == http.StatusOK
		})
	}
}

func (b *bed) addMachine(name, site string) *machines.Machine {
	m, err := b.wan.Add(name, site)
	must(b.t, err)
	return m
}

func (b *bed) start(s *site, binary string, line ...string) *process {
	p := &process{server.NewMachine(b.t, binary, s.host), line}
	p.Env = append(p.Env, "ASHLAR_SERVER_CLUSTER_SECRET=the-secret-that-the-three-distant-sites-share")
	s.processes = append(s.processes, p)
	p.launch()
	return p
}

func startServers(b *bed, binary string) {
	var peers []string
	for _, s := range b.sites {
		peers = append(peers, s.host.Address)
	}
	for _, s := range b.sites {
		// A cache would hide what a read of a block costs.
		b.start(s, binary, "server", "disk", "--listen", s.host.Address, "--zone", s.name, "--peers", strings.Join(peers, ","), "--cache", "0", "--no-console")
	}
	b.operator = b.sites[0].processes[0].Machine
}

func startRoles(b *bed, binary string) {
	first := b.sites[0]
	admin := first.host.Address + ":7430"
	founder := b.start(first, binary, "metaserver", "--dir", "meta", "--listen", first.host.Address, "--require-keys", "--bootstrap")
	founder.line = founder.line[:len(founder.line)-1]
	join := func(command string) []string {
		var token string
		wait.Until(b.t, "the first metaserver prints the line for "+command, func() bool {
			token = findToken(founder.Output(), command)
			return token != ""
		})
		return []string{"--join", admin, "--token", token}
	}
	b.operator = server.NewMachine(b.t, binary, first.host)
	b.operator.Run(append([]string{"login"}, join("login")[1:]...)...)
	for _, s := range b.sites {
		lines := [][]string{
			{"metaserver", "--dir", "meta", "--require-keys"},
			{"blockserver", "--data", "blocks", "--zone", s.name},
			{"s3", "--client-zone", s.name, "--cache", "0"},
		}
		if s == first {
			lines = lines[1:]
		}
		for _, line := range lines {
			b.start(s, binary, slices.Concat(line, []string{"--listen", s.host.Address}, join(line[0]))...)
		}
	}
}

// findToken returns the token of a printed line with this command, or "".
func findToken(printed, command string) string {
	for line := range strings.Lines(printed) {
		words := strings.Fields(line)
		at := strings.Index(line, "ashlar-join.")
		if slices.Contains(words, command) && at > 0 && strings.HasSuffix(line, "\n") {
			return strings.Fields(line[at:])[0]
		}
	}
	return ""
}

// status has the fields of `ashlar status` that the tests need.
type status struct {
	FeatureLevel int `json:"feature_level"`
	Metaservers  []struct {
		Address string `json:"client_address"`
		Role    string
	}
	Blockservers []struct{ Reachable bool }
}

func (b *bed) awaitStatus(what string, reached func(status) bool) {
	b.t.Helper()
	wait.Until(b.t, what, func() bool {
		var s status
		out, err := b.operator.Try("status", "-o", "json")
		return err == nil && json.Unmarshal([]byte(out), &s) == nil && reached(s)
	})
}

func (b *bed) awaitCluster() {
	b.t.Helper()
	b.awaitStatus("each site has a voter and a blockserver", func(s status) bool {
		servers := 0
		for _, m := range s.Metaservers {
			if m.Role == "leader" || m.Role == "voter" {
				servers++
			}
		}
		for _, n := range s.Blockservers {
			if n.Reachable {
				servers++
			}
		}
		return servers == 2*len(b.sites)
	})
}

// findLeader returns the site of the leader.
func (b *bed) findLeader() (leader *site) {
	b.t.Helper()
	b.awaitStatus("a leader", func(s status) bool {
		for _, m := range s.Metaservers {
			at := slices.IndexFunc(b.sites, func(s *site) bool { return strings.HasPrefix(m.Address, s.host.Address+":") })
			if m.Role == "leader" && at >= 0 {
				leader = b.sites[at]
			}
		}
		return leader != nil
	})
	return leader
}

func (b *bed) listOthers(one *site) []*site {
	return slices.DeleteFunc(slices.Clone(b.sites), func(s *site) bool { return s == one })
}

// setRoundTrip sets the distance between all the sites of siteNames.
func (b *bed) setRoundTrip(roundTrip time.Duration) {
	for _, name := range siteNames {
		b.moveAway(name, roundTrip)
	}
}

// moveAway sets the distance between one site and those of siteNames.
func (b *bed) moveAway(name string, roundTrip time.Duration) {
	for _, other := range siteNames {
		b.wan.SetDelay(name, other, roundTrip/2)
		b.wan.SetDelay(other, name, roundTrip/2)
	}
}

func (b *bed) cutOff(name string) {
	for _, other := range siteNames {
		b.wan.Cut(name, other)
		b.wan.Cut(other, name)
	}
}

func objectPath(key string) string { return fmt.Sprintf("/%s/%s", bucket, key) }
