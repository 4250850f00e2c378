//go:build scenarios

package distance

import (
	"crypto/rand"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var (
	// machineRow finds the name, the address and the site of a machine.
	machineRow = regexp.MustCompile("(?m)^\\| `(\\w+)\\$` \\| `([\\d.]+)` \\| `(\\w+)` \\|$")
	prompt     = regexp.MustCompile(`(?m)^(\w+)\$ (.*)$`)
)

// reader does what the page says. The WAN stands for the VPN.
type reader struct {
	*bed
	page  string
	hosts map[string]*pageHost
}

type pageHost struct {
	*server.Machine
	port *machines.Machine
}

func openPage(t *testing.T) *reader {
	text := manual.Read(t, "../../docs/operate/three-sites.md")
	r := &reader{bed: newBed(t), hosts: map[string]*pageHost{}}
	// Each machine has its own working folder.
	replacements := []string{"/srv/", "srv/"}
	for _, row := range machineRow.FindAllStringSubmatch(text, -1) {
		name, address, site := row[1], row[2], row[3]
		if !slices.Contains(siteNames, site) {
			t.Fatalf("the page has the site %q, whose links would have no delay", site)
		}
		port := r.addMachine(name, site)
		h := &pageHost{server.NewMachine(t, ashlar, port), port}
		must(t, os.Mkdir(filepath.Join(h.Dir, "srv"), 0o700))
		h.Env = append(h.Env, "AWS_EC2_METADATA_DISABLED=true")
		r.hosts[name] = h
		replacements = append(replacements, address, port.Address)
	}
	r.page = strings.NewReplacer(replacements...).Replace(text)
	return r
}

// listCommands returns the machine and the line of each command below a heading.
func (r *reader) listCommands(heading string) (on []*pageHost, lines []string) {
	r.t.Helper()
	for _, command := range prompt.FindAllStringSubmatch(manual.Section(r.t, r.page, heading), -1) {
		on, lines = append(on, r.hosts[command[1]]), append(lines, command[2])
	}
	if len(lines) == 0 || slices.Contains(on, nil) {
		r.t.Fatalf("%q has no commands, or one for an unknown machine", heading)
	}
	return on, lines
}

func (r *reader) fillIn(placeholder, value string) {
	r.page = strings.ReplaceAll(r.page, placeholder, value)
}

func (h *pageHost) runScript(lines ...string) (string, error) {
	words := append(h.port.EnterCommand(), "bash", "-ec", strings.Join(lines, "\n"))
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = h.Dir, h.Env
	cluster.EndWithTest(cmd)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// startServers returns the first key.
func (r *reader) startServers() s3.OneKey {
	var token string
	on, lines := r.listCommands("Start the servers")
	for i, h := range on {
		words := strings.Fields(strings.Replace(lines[i], "TOKEN", token, 1))[1:]
		if words[0] != "server" {
			join := server.ParseJoinLine(h.Run(words...))
			token = join[len(join)-1]
			continue
		}
		h.Start(words[1:]...)
	}
	key := on[0].Await().Key()
	if key.Secret == "" {
		r.t.Fatalf("the first machine has printed no key: %s", on[0].Output())
	}
	return key
}

// awaitHealth waits until the cluster is well, and survives a site.
func (r *reader) awaitHealth() {
	r.t.Helper()
	survivesSite := regexp.MustCompile(`(?m)^survives .*one zone[^(]*\(keeps running, loses no data\)`)
	on, lines := r.listCommands("Check the cluster")
	var out string
	var err error
	isHealthy := wait.For(func() bool {
		out, err = on[0].runScript(lines...)
		return err == nil && survivesSite.MatchString(out)
	})
	if !isHealthy {
		r.t.Fatalf("%v: %s", err, out)
	}
}

func TestThePageOfThreeSites(t *testing.T) {
	needMachines(t)
	t.Setenv("PATH", filepath.Dir(ashlar)+":"+os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	tier.NeedProgram(t, "aws")
	r := openPage(t)
	r.setRoundTrip(100 * time.Millisecond)
	key := r.startServers()
	r.awaitHealth()

	r.fillIn("KEY-ID", key.ID)
	r.fillIn("=SECRET", "="+key.Secret)
	on, lines := r.listCommands("Upload a file")
	cat, dog := make([]byte, 300<<10), make([]byte, 300<<10)
	_, _ = rand.Read(cat)
	_, _ = rand.Read(dog)
	must(t, os.WriteFile(filepath.Join(on[0].Dir, "cat.jpg"), cat, 0o600))
	if out, err := on[0].runScript(lines...); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	clients := map[string]*s3test.Client{}
	for name, h := range r.hosts {
		clients[name] = h.S3(server.Started{Endpoint: "https://" + h.Address + ":7480"}, key)
	}
	// send does not retry: the page says that requests wait for an election.
	send := func(at, method, name string, body []byte, want int) []byte {
		t.Helper()
		answer, err := clients[at].Do(t.Context(), s3test.Request{Method: method, Path: "/photos/" + name, Body: body})
		must(t, err)
		if answer.Status != want {
			t.Fatalf("%s %s at %s: %d %s, want %d", method, name, at, answer.Status, answer.Body, want)
		}
		return answer.Body
	}
	expectObject := func(at, name string, want []byte) {
		t.Helper()
		if !slices.Equal(send(at, http.MethodGet, name, nil, http.StatusOK), want) {
			t.Errorf("%s has another content at %s", name, at)
		}
	}
	expectObject("home2", "cat.jpg", cat)

	// The site with two machines has founded the cluster, so it usually has the leader.
	r.cutOff("home")
	expectObject("office1", "cat.jpg", cat)
	send("shed1", http.MethodPut, "dog.jpg", dog, http.StatusOK)
	expectObject("office1", "dog.jpg", dog)
	send("home2", http.MethodGet, "cat.jpg", nil, http.StatusServiceUnavailable)
	wait.Until(t, "doctor names the lost site", func() bool {
		out, err := r.hosts["shed1"].Try("doctor")
		return err != nil && strings.Contains(out, "home")
	})

	r.wan.Heal()
	r.awaitHealth()
	r.cutOff("shed")
	expectObject("home1", "dog.jpg", dog)
	expectObject("home2", "cat.jpg", cat)
}
