//go:build scenarios

package dist_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// composeService has the fields of `docker compose config` that decide how a container runs.
type composeService struct {
	Image, Hostname string
	Command         []string
	Environment     map[string]string
	Volumes         []struct{ Source, Target string }
	ReadOnly        bool     `json:"read_only"`
	CapDrop         []string `json:"cap_drop"`
	Networks        map[string]struct{ Aliases []string }
}

func TestComposeOneMachine(t *testing.T)    { testCompose(t, "one-machine.yaml", 1) }
func TestComposeThreeMachines(t *testing.T) { testCompose(t, "three-machines.yaml", 3) }

// readCompose returns the containers of a file with these variables, sorted by the names of their services.
func readCompose(ctx context.Context, t *testing.T, file string, env ...string) (containers []container, err error) {
	t.Helper()
	cmd := exec.CommandContext(limitStep(ctx, t), findCondaTool(t, "docker-compose"),
		"--env-file", "/dev/null", "--file", repository+"/deploy/compose/"+file, "config", "--format", "json")
	cmd.Env = append(env, "HOME="+t.TempDir(), "ASHLAR_IMAGE="+image)
	text, err := output(cmd)
	if err != nil {
		return nil, err
	}
	var project struct{ Services map[string]composeService }
	check(t, json.Unmarshal([]byte(text), &project))
	for _, name := range slices.Sorted(maps.Keys(project.Services)) {
		s := project.Services[name]
		if !s.ReadOnly {
			t.Errorf("%s may write to its root", name)
		}
		c := container{
			hostname: s.Hostname, dnsName: strings.Join(append([]string{name}, s.Networks["default"].Aliases...), " "),
			image: s.Image, args: s.Command, options: []string{"--read-only", "--cap-drop=" + strings.Join(s.CapDrop, ",")},
		}
		for variable, value := range s.Environment {
			c.options = append(c.options, "--env="+variable+"="+value)
		}
		for _, v := range s.Volumes {
			c.options = append(c.options, "--volume="+v.Source+":"+v.Target)
		}
		containers = append(containers, c)
	}
	return containers, nil
}

func testCompose(t *testing.T, file string, services int) {
	ctx, key := begin(t), newKey()
	if _, err := readCompose(ctx, t, file); err == nil || !strings.Contains(err.Error(), "ASHLAR_SERVER_") {
		t.Errorf("without secrets: %v", err)
	}
	containers := readComposeOfServers(ctx, t, file, key)
	if len(containers) != services {
		t.Fatalf("the services are %v", containers)
	}
	runCluster(ctx, t, key, containers)
}

// readComposeOfServers sets the variables that a file for `ashlar server` asks for.
func readComposeOfServers(ctx context.Context, t *testing.T, file string, key s3Key) []container {
	t.Helper()
	containers, err := readCompose(ctx, t, file, "ASHLAR_SERVER_ACCESS_KEY="+key.id, "ASHLAR_SERVER_SECRET_KEY="+key.secret,
		"ASHLAR_SERVER_CLUSTER_SECRET="+rand.Text()+rand.Text(), "ASHLAR_SERVER_BUCKETS=docs")
	check(t, err)
	return containers
}

// composedRoles has a machine for each service of separate-roles.yaml.
type composedRoles struct {
	t   *testing.T
	ctx context.Context
	all []*machine
	// plain has the containers without any variable, in the order of all.
	plain []container
}

func bootComposedRoles(ctx context.Context, t *testing.T) *composedRoles {
	t.Helper()
	r := &composedRoles{t: t, ctx: ctx}
	r.plain = r.read()
	r.all = bootWithImage(ctx, t, len(r.plain))
	publishNames(r.all, r.plain)
	return r
}

func (r *composedRoles) read(env ...string) []container {
	r.t.Helper()
	containers, err := readCompose(r.ctx, r.t, "separate-roles.yaml", env...)
	check(r.t, err)
	return containers
}

// find returns the machine of a service, and its container among these.
func (r *composedRoles) find(name string, containers []container) (*machine, container) {
	at := slices.IndexFunc(containers, func(c container) bool { return c.hostname == name })
	return r.all[at], containers[at]
}

func (r *composedRoles) machineOf(name string) *machine {
	m, _ := r.find(name, r.plain)
	return m
}

// deploy takes the steps at the top of the file, and returns a key for the new bucket docs.
func (r *composedRoles) deploy() s3Key {
	r.t.Helper()
	first, bootstrap := r.find("meta1", r.read("BOOTSTRAP=true"))
	first.start(bootstrap)
	first.await("podman logs ashlar 2>&1 | grep 'ashlar login'")
	tokens := findTokens(first.must("podman logs ashlar 2>&1"))

	console, login := r.find("console", r.plain)
	login.args = []string{"login", "meta1:7430", "--token", tokens["ADMIN-TOKEN"]}
	console.start(login)
	console.expect("podman wait ashlar; podman rm ashlar >/dev/null", "^0$")
	first.remove()
	r.up(r.read("META_TOKEN="+tokens["META-TOKEN"], "BLOCK_TOKEN="+tokens["BLOCK-TOKEN"], "GATEWAY_TOKEN="+tokens["GATEWAY-TOKEN"]))
	key := console.createKey(inContainer)
	console.must(inContainer + "cluster recovery-key")
	r.machineOf("s3").createBucket(key)
	return key
}

func (r *composedRoles) up(containers []container) {
	r.t.Helper()
	console, c := r.find("console", containers)
	for i, m := range r.all {
		if m != console {
			m.start(containers[i])
		}
	}
	r.machineOf("s3").awaitHealthy()
	// The console ends while there is no cluster. Docker would restart it.
	console.start(c)
	r.awaitWell()
}

func (r *composedRoles) awaitWell() {
	r.t.Helper()
	r.machineOf("console").await(inContainer + "status | grep '^All is well: 3 metaservers and 3 blockservers'")
}

// TestComposeSeparateRoles replaces all containers after the first start, without any variable.
func TestComposeSeparateRoles(t *testing.T) {
	r := bootComposedRoles(begin(t), t)
	key := r.deploy()
	console, gateway := r.machineOf("console"), r.machineOf("s3")
	kept := gateway.put(key)
	console.checkConsole(console.must(inContainer + "console link http://127.0.0.1:7490 | grep -o 'http://.*/.*'"))
	console.must("podman exec --env AWS_ACCESS_KEY_ID=$1 --env AWS_SECRET_ACCESS_KEY=$2 --env AWS_ENDPOINT_URL=http://s3.localhost:7480 ashlar ashlar share docs/$3",
		key.id, key.secret, kept.name)

	for _, m := range r.all {
		m.remove()
	}
	r.up(r.plain)
	gateway.readBack(kept)
}
