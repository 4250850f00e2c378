//go:build scenarios

package server

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"
)

// This file takes command lines and variables from the files in deploy, and runs them as plain processes. Only host
// names and paths are changed. Package dist runs the same files with systemd and in containers.

const repository = "../../"

// process is how one server is started.
type process struct {
	host      string
	args, env []string
	// hasJournal means that its output goes to the journal of systemd.
	hasJournal bool
}

// deployment is a running store.
type deployment struct {
	t        *testing.T
	machines map[string]*Machine
	// first is the machine of an operator, and has the first metaserver.
	first *Machine
	// s3 is the URL of a gateway, as seen from first.
	s3 string
	// secrets are those that the settings contain.
	secrets []string
	// printsSecrets is set if the standard output of a first start is the documented way to get the join tokens.
	printsSecrets bool
	// retire takes working disks out of the cluster, and returns their folders.
	retire func() []string
}

// newDeployment makes the machines. Nothing runs yet.
func newDeployment(t *testing.T, hosts ...string) *deployment {
	d := &deployment{t: t, machines: map[string]*Machine{}}
	for i, m := range newMachines(t, hosts...) {
		d.machines[hosts[i]] = m
	}
	d.first = d.machines[hosts[0]]
	return d
}

func (d *deployment) newSecret() string {
	secret := rand.Text() + rand.Text()
	d.secrets = append(d.secrets, secret)
	return secret
}

var (
	hostOrWord   = regexp.MustCompile(`[\w.-]+`)
	absolutePath = regexp.MustCompile(`(^|=)(/(?:data|disk\d|var/lib|srv|dev/shm)\b)`)
)

// localize gives a word the addresses of the machines, and the folders of m.
func (d *deployment) localize(m *Machine, word string) string {
	word = hostOrWord.ReplaceAllStringFunc(word, func(name string) string {
		host, _, _ := strings.Cut(name, ".")
		if named := d.machines[host]; named != nil {
			return named.Address
		}
		return name
	})
	return absolutePath.ReplaceAllString(word, "${1}"+m.Dir+"${2}")
}

func (d *deployment) launch(p process) {
	d.t.Helper()
	m := d.machines[p.host]
	for _, variable := range p.env {
		m.Env = append(m.Env, d.localize(m, variable))
	}
	var args []string
	for _, word := range p.args[1:] {
		args = append(args, d.localize(m, word))
	}
	if p.hasJournal {
		var stream syscall.Stat_t
		output := m.file(m.starts+1, "out")
		must(d.t, errors.Join(os.WriteFile(output, nil, 0o600), syscall.Stat(output, &stream)))
		m.Env = append(m.Env, fmt.Sprintf("JOURNAL_STREAM=%d:%d", stream.Dev, stream.Ino))
	}
	m.LaunchRole(p.args[0], args...)
}

// runServers starts machines that have all roles. The first one must have its only disk in folder.
func (d *deployment) runServers(folder string, all ...process) {
	for _, p := range all {
		d.launch(p)
	}
	awaitStatus(d.first, "all machines serve", func(s status) bool { return s.voters() == len(all) && s.hasCopies(len(all)) })
	d.retire = func() []string {
		p, old := all[0], d.localize(d.first, folder)
		if !filepath.IsAbs(old) {
			old = filepath.Join(d.first.Dir, old)
		}
		p.args = append(slices.Clone(p.args), "spare")
		d.first.Kill()
		d.launch(p)
		awaitStatus(d.first, "the new disk is in use", func(s status) bool {
			return len(s.Blockservers) == len(all)+1 && s.Blockservers[len(all)].State == "up"
		})
		awaitNotes(d.first, "node", "drain", old, "--wait")
		d.first.AwaitSuccess("node", "remove", old)
		return []string{old}
	}
}

// roleHosts are the machines of separate roles, as the compose file names them. The last one joins later.
var roleHosts = []string{"meta1", "meta2", "meta3", "block1", "block2", "block3", "gate", "block4"}

// runRoles starts separate roles. describe returns the process of a host; meta1 gets no token.
func (d *deployment) runRoles(metaFolder, blockFolder string, describe func(host, token string) process) {
	d.launch(describe("meta1", ""))
	awaitPrinted(d.first, "", "login", d.first.Address+":7430", "--dir", d.localize(d.first, metaFolder))
	join := func(host string) {
		role := map[string]string{"meta": "meta", "block": "block", "gate": "gateway"}[strings.TrimRight(host, "1234")]
		d.launch(describe(host, createToken(d.first, role)))
	}
	for _, host := range roleHosts[1:7] {
		join(host)
	}
	awaitStatus(d.first, "all roles serve", func(s status) bool { return s.voters() == 3 && len(s.Blockservers) == 3 })
	d.retire = func() []string {
		join("block4")
		awaitStatus(d.first, "the new blockserver has joined", func(s status) bool { return len(s.Blockservers) == 4 })
		block, meta := d.machines["block1"], d.machines["meta3"]
		awaitNotes(d.first, "node", "drain", block.Address+":7420", "--wait")
		d.first.AwaitSuccess("node", "remove", block.Address+":7420")
		d.first.AwaitSuccess("member", "remove", meta.Address+":7400", "--accept-risk")
		return []string{d.localize(block, blockFolder), d.localize(meta, metaFolder)}
	}
}

// readUnit returns the process of a service. settings are what `ashlar service` adds to its file of variables.
func readUnit(t *testing.T, host, role string, settings ...string) process {
	t.Helper()
	unit := readFile(t, repository+"deploy/systemd/ashlar-"+role+".service")
	p := process{host: host, hasJournal: true}
	p.env = regexp.MustCompile(`(?m)^\w+=.*$`).FindAllString(readFile(t, repository+"deploy/systemd/"+role+".env"), -1)
	for _, setting := range settings {
		p.env = append(p.env, "ASHLAR_"+strings.ToUpper(role)+"_"+setting)
	}
	p.args = strings.Fields(os.Expand(findMatch(t, unit, `(?m)^ExecStart=\S+ (.*)$`), func(name string) string {
		return findMatch(t, strings.Join(p.env, "\n"), `(?m)^`+name+`=(.*)$`)
	}))
	return p
}

// runTool runs a program that .ci/tools installs only where micromamba is.
func runTool(t *testing.T, env []string, name string, args ...string) []byte {
	t.Helper()
	for _, dir := range append(filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")), "") {
		path, err := exec.LookPath(filepath.Join(dir, name))
		if err != nil {
			continue
		}
		cmd := exec.CommandContext(t.Context(), path, args...)
		cmd.Env, cmd.Stderr = append(env, "HOME="+t.TempDir()), t.Output()
		out, err := cmd.Output()
		must(t, err)
		return out
	}
	t.Skipf("%s is not installed; `.ci/tools full` takes it from conda-forge", name)
	return nil
}

// readImageVariables returns the variables of the image ashlar, without its PATH.
func readImageVariables(t *testing.T) []string {
	return strings.Fields(findMatch(t, readFile(t, repository+"Dockerfile"), `(?s)AS ashlar\n.*?\nENV PATH=\S+ ([^\n]*)`))
}

// readCompose returns the processes of a compose file with these variables, sorted by their services.
func readCompose(t *testing.T, file string, env ...string) (all []process) {
	t.Helper()
	var project struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
		}
	}
	text := runTool(t, env, "docker-compose", "--env-file", os.DevNull, "--file", repository+"deploy/compose/"+file, "config", "--format", "json")
	must(t, json.Unmarshal(text, &project))
	for _, name := range slices.Sorted(maps.Keys(project.Services)) {
		service := project.Services[name]
		p := process{host: name, args: service.Command, env: readImageVariables(t)}
		for variable, value := range service.Environment {
			p.env = append(p.env, variable+"="+value)
		}
		all = append(all, p)
	}
	return all
}

// manifest has the fields of a Secret, a ConfigMap and a StatefulSet that decide how the pods start.
type manifest struct {
	Kind string
	Data map[string]string
	Spec struct {
		Template struct {
			Spec struct{ Containers []podContainer }
		}
	}
}

type podContainer struct {
	Args []string
	Env  []struct {
		Name, Value string
		// ValueFrom has one entry, by the kind of the source.
		ValueFrom map[string]struct{ Key string } `yaml:"valueFrom"`
	}
}

// readChart returns the processes of these pods of the release "store", and the secrets that the chart has generated.
func readChart(t *testing.T, pods ...string) (all []process, secrets []string) {
	t.Helper()
	text := runTool(t, nil, "helm", "template", "store", repository+"deploy/helm/ashlar", "--set", "image.repository=ashlar")
	var container podContainer
	data := map[string]string{}
	for decoder := yaml.NewDecoder(strings.NewReader(string(text))); ; {
		var m manifest
		err := decoder.Decode(&m)
		if errors.Is(err, io.EOF) {
			break
		}
		must(t, err)
		switch m.Kind {
		case "StatefulSet":
			container = m.Spec.Template.Spec.Containers[0]
		case "ConfigMap":
			maps.Copy(data, m.Data)
		case "Secret":
			for key, encoded := range m.Data {
				value, err := base64.StdEncoding.DecodeString(encoded)
				must(t, err)
				data[key] = string(value)
			}
		}
	}
	for _, pod := range pods {
		p := process{host: pod, env: readImageVariables(t)}
		var references []string
		for _, variable := range container.Env {
			value := variable.Value
			for kind, source := range variable.ValueFrom {
				value = data[source.Key]
				if kind == "fieldRef" {
					value = pod
				}
			}
			p.env = append(p.env, variable.Name+"="+value)
			references = append(references, "$("+variable.Name+")", value)
		}
		for _, word := range container.Args {
			p.args = append(p.args, strings.NewReplacer(references...).Replace(word))
		}
		all = append(all, p)
	}
	return all, []string{data["cluster-secret"], data["secret-key"]}
}

// shortestStarts has each documented deployment, with its fewest flags.
var shortestStarts = map[string]func(*testing.T) *deployment{
	"server": func(t *testing.T) *deployment {
		d := newDeployment(t, "host1")
		d.s3 = "http://127.0.0.1:7480"
		d.runServers("data", process{host: "host1", args: strings.Fields("server data")})
		return d
	},
	"server-for-a-cluster": func(t *testing.T) *deployment {
		d := newDeployment(t, "host1")
		d.s3 = "https://" + d.first.Address + ":7480"
		d.runServers("data", process{host: "host1", args: strings.Fields("server data --listen host1")})
		return d
	},
	"separate-roles": func(t *testing.T) *deployment {
		d := newDeployment(t, roleHosts...)
		d.s3, d.printsSecrets = "https://"+d.machines["gate"].Address+":7480", true
		d.runRoles("/srv/meta", "/srv/blocks", func(host, token string) process {
			start := " --join meta1:7430 --token " + token
			if token == "" {
				start = " --bootstrap"
			}
			role := map[byte]string{'m': "metaserver --dir /srv/meta", 'b': "blockserver --data /srv/blocks", 'g': "s3"}[host[0]]
			return process{host: host, args: strings.Fields(role + " --listen " + host + start)}
		})
		return d
	},
	"minio": func(t *testing.T) *deployment {
		d := newDeployment(t, "host1")
		d.s3 = "http://" + d.first.Address + ":9000"
		// Compose sets the variables like this if their file is missing.
		d.first.Env = append(d.first.Env, "MINIO_ROOT_USER=", "MINIO_ROOT_PASSWORD=")
		expect(t, d.first.RefusedRole("minio", "server", "data"), "set but empty")
		root := []string{"MINIO_ROOT_USER=root", "MINIO_ROOT_PASSWORD=" + d.newSecret()}
		d.runServers("data/_ashlar", process{host: "host1", args: strings.Fields("minio server data"), env: root})
		return d
	},
	"systemd-server": func(t *testing.T) *deployment {
		d := newDeployment(t, "host1")
		d.s3 = "https://" + d.first.Address + ":7480"
		d.runServers("/var/lib/ashlar/data", readUnit(t, "host1", "server", "LISTEN=host1"))
		return d
	},
	"systemd-roles": func(t *testing.T) *deployment {
		d := newDeployment(t, roleHosts...)
		d.s3 = "https://" + d.machines["gate"].Address + ":7480"
		d.runRoles("/var/lib/ashlar-meta/data", "/srv/ashlar/disk1/blocks", func(host, token string) process {
			settings := []string{"LISTEN=" + host, "JOIN=meta1:7430", "TOKEN=" + token}
			switch {
			case token == "":
				return readUnit(t, host, "metaserver", "LISTEN="+host, "BOOTSTRAP=true")
			case strings.HasPrefix(host, "meta"):
				return readUnit(t, host, "metaserver", settings...)
			case strings.HasPrefix(host, "block"):
				return readUnit(t, host, "blockserver", append(settings, "DATA=/srv/ashlar/disk1/blocks")...)
			}
			return readUnit(t, host, "s3", settings...)
		})
		return d
	},
	"compose-one-machine": func(t *testing.T) *deployment { return runCompose(t, "one-machine.yaml", "ashlar") },
	"compose-three-machines": func(t *testing.T) *deployment {
		return runCompose(t, "three-machines.yaml", "ashlar1", "ashlar2", "ashlar3")
	},
	"compose-separate-roles": func(t *testing.T) *deployment {
		d := newDeployment(t, roleHosts...)
		d.s3, d.printsSecrets = "http://"+d.machines["gate"].Address+":7480", true
		d.runRoles("/data/meta", "/data/blocks", func(host, token string) process {
			all := readCompose(t, "separate-roles.yaml", fmt.Sprint("BOOTSTRAP=", token == ""), "META_TOKEN="+token, "BLOCK_TOKEN="+token, "GATEWAY_TOKEN="+token)
			service := strings.NewReplacer("gate", "s3", "block4", "block3").Replace(host)
			p := all[slices.IndexFunc(all, func(p process) bool { return p.host == service })]
			if at := slices.Index(p.args, "block3"); at >= 0 {
				p.args[at] = host
			}
			p.host = host
			return p
		})
		return d
	},
	"chart": func(t *testing.T) *deployment {
		pods := []string{"store-ashlar-0", "store-ashlar-1", "store-ashlar-2"}
		all, secrets := readChart(t, pods...)
		d := newDeployment(t, pods...)
		d.s3, d.secrets = "http://"+d.first.Address+":7480", secrets
		d.runServers("/disk0", all...)
		return d
	},
}

func runCompose(t *testing.T, file string, services ...string) *deployment {
	d := newDeployment(t, services...)
	d.s3 = "http://" + d.first.Address + ":7480"
	variables := []string{"ASHLAR_SERVER_ACCESS_KEY=admin", "ASHLAR_SERVER_SECRET_KEY=" + d.newSecret(), "ASHLAR_SERVER_CLUSTER_SECRET=" + d.newSecret()}
	d.runServers("/data", readCompose(t, file, variables...)...)
	return d
}
