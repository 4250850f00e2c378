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
	containers, err := readCompose(ctx, t, file, "ASHLAR_SERVER_ACCESS_KEY="+key.id, "ASHLAR_SERVER_SECRET_KEY="+key.secret,
		"ASHLAR_SERVER_CLUSTER_SECRET="+rand.Text()+rand.Text(), "ASHLAR_SERVER_BUCKETS=docs")
	check(t, err)
	if len(containers) != services {
		t.Fatalf("the services are %v", containers)
	}
	runCluster(ctx, t, key, containers)
}

// TestComposeSeparateRoles takes the steps at the top of the file. Then all containers are replaced, without any variable.
func TestComposeSeparateRoles(t *testing.T) {
	ctx := begin(t)
	read := func(env ...string) []container {
		containers, err := readCompose(ctx, t, "separate-roles.yaml", env...)
		check(t, err)
		return containers
	}
	containers := read("BOOTSTRAP=true")
	all := bootWithImage(ctx, t, len(containers))
	publishNames(all, containers)
	find := func(name string) (*machine, container) {
		at := slices.IndexFunc(containers, func(c container) bool { return c.hostname == name })
		return all[at], containers[at]
	}
	first, bootstrap := find("meta1")
	first.start(bootstrap)
	first.await("podman logs ashlar 2>&1 | grep 'ashlar login'")
	tokens := findTokens(first.must("podman logs ashlar 2>&1"))

	console, login := find("console")
	gateway, _ := find("s3")
	login.args = []string{"login", "meta1:7430", "--token", tokens["ADMIN-TOKEN"]}
	console.start(login)
	console.expect("podman wait ashlar; podman rm ashlar >/dev/null", "^0$")
	first.remove()
	up := func(containers []container) {
		for i, m := range all {
			if m != console {
				m.start(containers[i])
			}
		}
		gateway.awaitHealthy()
		// The console ends while there is no cluster. Docker would restart it.
		_, c := find("console")
		console.start(c)
		console.await("podman exec ashlar ashlar status | grep '^All is well: 3 metaservers and 3 blockservers'")
	}
	up(read("META_TOKEN="+tokens["META-TOKEN"], "BLOCK_TOKEN="+tokens["BLOCK-TOKEN"], "GATEWAY_TOKEN="+tokens["GATEWAY-TOKEN"]))
	var created struct{ ID, Secret string }
	check(t, json.Unmarshal([]byte(console.must("podman exec ashlar ashlar key create --name first --allow 'all:*' --output json")), &created))
	console.must("podman exec ashlar ashlar cluster recovery-key")
	key := s3Key{created.ID, created.Secret}
	gateway.createBucket(key)
	kept := gateway.put(key)
	console.checkConsole(console.must(`podman logs ashlar 2>&1 | grep -o 'http://.*/.*' | tail -1`))
	console.must("podman exec --env AWS_ACCESS_KEY_ID=$1 --env AWS_SECRET_ACCESS_KEY=$2 --env AWS_ENDPOINT_URL=http://s3.localhost:7480 ashlar ashlar share docs/$3",
		key.id, key.secret, kept.name)

	for _, m := range all {
		m.remove()
	}
	up(read())
	gateway.readBack(kept)
}
