//go:build scenarios

package secure_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
)

// site has the machines that the pages of the manual name, and types commands on them. Each machine has a network
// and a tree of files of its own, and the users of the services. Commands are changed only to fit that: addresses,
// absolute paths, and user names.
type site struct {
	t *testing.T
	// ctx ends when a server ends that should run.
	ctx  context.Context
	fail context.CancelCauseFunc
	dir  string

	network *machines.Network
	// machines are the networks, by the address on the pages.
	machines map[string]*machines.Machine
	hosts    map[string]*host
	// settings are in the environment of each command that is typed.
	settings []string
	// words has the values of placeholders such as TOKEN.
	words map[string]string
	// recoveryKey is typed when a server asks for it.
	recoveryKey string
}

// host is host1 to host9, or a machine of clients, such as "you".
type host struct {
	name, root string
	// address is the one on the pages; clients have none.
	address string
	// user is that of its server.
	user   string
	disks  map[string]*machines.Disk
	server *server
}

type server struct {
	cmd    *exec.Cmd
	mayEnd atomic.Bool
	ended  chan struct{}
	// isAwaited is set until awaitServices has seen the server ready.
	isAwaited bool
}

const (
	metaDisk = "/var/lib/ashlar-meta"
	metaDir  = metaDisk + "/data"
	diskSize = 256 << 20
)

// userIDs stand for the users that the package adds.
var userIDs = map[string]int{"ashlar-meta": 61001, "ashlar-block": 61002}

func newSite(t *testing.T) *site {
	t.Helper()
	tier.Need(t, tier.Full)
	tier.NeedProgram(t, "curl")
	t.Parallel() // these tests mostly wait
	s := &site{t: t, machines: map[string]*machines.Machine{}, hosts: map[string]*host{}, words: map[string]string{}}
	s.ctx, s.fail = context.WithCancelCause(begin(t))
	s.dir, s.network = t.TempDir(), newNetwork(t)
	// The users of the services must reach their files.
	s.check(errors.Join(os.Chmod(filepath.Dir(s.dir), 0o755), os.Chmod(s.dir, 0o755), os.Chmod(filepath.Dir(binary), 0o755)))
	t.Cleanup(s.close)
	return s
}

func (s *site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) close() {
	if s.t.Failed() {
		s.t.Log(context.Cause(s.ctx))
	}
	for _, h := range s.hosts {
		s.kill(h.name)
		if log := s.log(h.name); s.t.Failed() && log != "" {
			s.t.Logf("%s:\n%s", h.name, log[max(0, len(log)-2000):])
		}
		for _, d := range h.disks {
			if err := d.Discard(); err != nil {
				s.t.Error(err)
			}
		}
	}
}

// host returns a host, and makes it if it is new. host4 to host6 are for blockservers.
func (s *site) host(name string) *host {
	s.t.Helper()
	if s.hosts[name] != nil {
		return s.hosts[name]
	}
	h := &host{name: name, root: filepath.Join(s.dir, name), disks: map[string]*machines.Disk{}}
	s.hosts[name] = h
	for _, dir := range []string{"home", "etc/systemd/system", "usr/local/bin", "tmp"} {
		s.check(os.MkdirAll(filepath.Join(h.root, dir), 0o755))
	}
	s.check(errors.Join(os.Chmod(h.root+"/home", 0o777), os.Chmod(h.root+"/tmp", 0o777)))
	if number, ok := strings.CutPrefix(name, "host"); ok {
		h.address, h.user = "10.0.0."+number, "ashlar-meta"
		if strings.Contains("456", number) {
			h.user = "ashlar-block"
		}
	}
	return h
}

// mount mounts a new disk, as mkfs leaves it. The disk that was there is gone.
func (s *site) mount(name, at string) {
	s.t.Helper()
	h := s.host(name)
	s.unmount(name, at)
	s.check(os.MkdirAll(h.root+at, 0o755))
	d, err := machines.NewDisk(h.root+at, diskSize)
	s.check(err)
	h.disks[at] = d
	s.check(errors.Join(os.Chmod(d.Dir, 0o755), os.Mkdir(d.Dir+"/lost+found", 0o700)))
}

func (s *site) unmount(name, at string) {
	s.t.Helper()
	if h := s.host(name); h.disks[at] != nil {
		s.check(h.disks[at].Discard())
		delete(h.disks, at)
	}
}

func (s *site) machine(address string) *machines.Machine {
	s.t.Helper()
	if s.machines[address] == nil {
		m, err := s.network.Add(address)
		s.check(err)
		s.machines[address] = m
	}
	return s.machines[address]
}

var (
	pageAddress = regexp.MustCompile(`\b10\.0\.\d\.\d+\b`)
	pagePath    = regexp.MustCompile(`(^|[\s=,])(/(?:srv|mnt|var/lib|etc|usr/local)/)`)
	pageUser    = regexp.MustCompile(`(chown|-u) ashlar-(meta|block)\b`)
	serverStart = regexp.MustCompile(`^(runuser -u \S+ -- )?ashlar (server|metaserver|blockserver) `)
)

// at replaces the addresses of the pages by those of the machines.
func (s *site) at(text string) string {
	return pageAddress.ReplaceAllStringFunc(text, func(address string) string { return s.machine(address).Address })
}

// localize fits the text of a page to a host.
func (s *site) localize(h *host, text string) string {
	for word, value := range s.words {
		text = regexp.MustCompile(`(?m)([ =/,])`+regexp.QuoteMeta(word)+`([ ;,:]|$)`).ReplaceAllString(text, "${1}"+value+"${2}")
	}
	text = pageUser.ReplaceAllStringFunc(text, func(found string) string {
		before, user, _ := strings.Cut(found, " ")
		return before + " " + strconv.Itoa(userIDs[user])
	})
	return pagePath.ReplaceAllString(s.at(text), "${1}"+h.root+"${2}")
}

// shell stands in for the programs that need a real system.
const shell = `journalctl() { cat "$HOME/../log"; }
runuser() { exec setpriv --reuid "$2" --regid "$2" --clear-groups --pdeathsig KILL "${@:4}"; }
`

// command prepares a script. An empty user means root.
func (s *site) command(h *host, user, script string) *exec.Cmd {
	var line []string
	if h.address != "" {
		line = s.machine(h.address).EnterCommand()
	}
	home := h.root + "/home"
	if user != "" {
		id := strconv.Itoa(userIDs[user])
		line = append(line, "setpriv", "--reuid", id, "--regid", id, "--clear-groups", "--pdeathsig", "KILL")
		home = h.root + "/no-home"
	}
	line = append(line, "bash", "-o", "pipefail", "-ec", shell+s.localize(h, script))
	cmd := exec.CommandContext(s.ctx, line[0], line[1:]...)
	cmd.Dir, cmd.WaitDelay = h.root+"/home", time.Second
	path := strings.Join([]string{h.root + "/usr/local/bin", filepath.Dir(binary), os.Getenv("PATH")}, ":")
	cmd.Env = append([]string{"HOME=" + home, "TMPDIR=" + h.root + "/tmp", "PATH=" + path}, s.settings...)
	cluster.EndWithTest(cmd)
	return cmd
}

// try runs a script to its end. The prompt is a host and $, or # for root.
func (s *site) try(prompt, script string) (string, error) {
	h, user := s.parsePrompt(prompt)
	cmd := s.command(h, user, script)
	if strings.HasPrefix(script, "ashlar service ") {
		cmd = s.setUpService(h, script)
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *site) parsePrompt(prompt string) (h *host, user string) {
	if h = s.host(prompt[:len(prompt)-1]); strings.HasSuffix(prompt, "$") {
		user = h.user
	}
	return h, user
}

// must types a command that must succeed, and returns its output. A server keeps running.
func (s *site) must(prompt, command string) string {
	s.t.Helper()
	h, user := s.parsePrompt(prompt)
	switch {
	case strings.HasPrefix(command, "ASHLAR_SERVER_TOKEN="):
		s.serve(h, s.command(h, user, "exec env "+command))
		return ""
	case strings.HasPrefix(command, "systemctl "):
		s.systemctl(h, strings.Fields(command)[1:])
		return ""
	case strings.HasPrefix(command, "ashlar service "):
		s.start(h, &server{cmd: s.setUpService(h, command), isAwaited: strings.HasPrefix(command, "ashlar service metaserver")})
		return ""
	case serverStart.MatchString(command):
		if !strings.HasPrefix(command, "runuser") {
			command = "exec " + command
		}
		s.serve(h, s.command(h, user, command))
		return ""
	}
	out, err := s.try(prompt, command)
	if err != nil {
		s.t.Fatalf("%s %s: %v: %s", prompt, command, err, out[max(0, len(out)-2000):])
	}
	if strings.Contains(command, "ashlar token create") {
		s.words["TOKEN"] = joinToken.FindString(out)
	}
	if found := recoveryKey.FindStringSubmatch(out); found != nil {
		s.recoveryKey = found[1]
	}
	return out
}

// serve starts the only server of a host. It must keep running.
func (s *site) serve(h *host, cmd *exec.Cmd) {
	s.t.Helper()
	s.start(h, &server{cmd: cmd})
}

// serveUnsure starts a server that may end by itself.
func (s *site) serveUnsure(h *host, cmd *exec.Cmd) {
	s.t.Helper()
	running := &server{cmd: cmd}
	running.mayEnd.Store(true)
	s.start(h, running)
}

func (s *site) start(h *host, running *server) {
	s.t.Helper()
	cmd := running.cmd
	if h.server != nil {
		s.t.Fatalf("%s runs a server already", h.name)
	}
	log, err := os.OpenFile(h.root+"/log", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	s.check(err)
	defer func() { _ = log.Close() }()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(s.recoveryKey+"\n"), log, log
	s.check(cmd.Start())
	h.server, running.ended = running, make(chan struct{})
	go func() {
		defer close(running.ended)
		if err := cmd.Wait(); !running.mayEnd.Load() {
			s.fail(fmt.Errorf("the server on %s has ended: %w", h.name, err))
		}
	}()
}

// log returns the output of the last server of a host.
func (s *site) log(name string) string {
	text, _ := os.ReadFile(s.host(name).root + "/log")
	return string(text)
}

// kill ends servers without a warning, and stop lets them finish.
func (s *site) kill(names ...string) { s.signal(syscall.SIGKILL, names) }
func (s *site) stop(names ...string) { s.signal(syscall.SIGTERM, names) }

func (s *site) signal(signal syscall.Signal, names []string) {
	for _, name := range names {
		if running := s.host(name).server; running != nil {
			running.mayEnd.Store(true)
			_ = running.cmd.Process.Signal(signal)
		}
	}
	for _, name := range names {
		if h := s.host(name); h.server != nil {
			<-h.server.ended
			h.server = nil
		}
	}
}

// systemctl starts or stops a service as its unit says: with its user, settings and state directory.
func (s *site) systemctl(h *host, args []string) {
	s.t.Helper()
	if args[0] == "stop" || args[0] == "restart" {
		s.stop(h.name)
	}
	if args[0] != "stop" {
		s.serve(h, s.service(h, args[len(args)-1]))
	}
}

// forOneStart has the flags that `ashlar service` does not store.
var forOneStart = []string{
	"bootstrap", "token", "format", "restore-from", "restore-generation", "recovery-key-file", "recover-from-survivor", "accept-loss",
}

// setUpService stands in for a line of `ashlar service`, which needs systemd. Package dist runs the real one.
// It stops the server, stores the flags, and returns the command for the next start.
func (s *site) setUpService(h *host, line string) *exec.Cmd {
	s.t.Helper()
	words := strings.Fields(strings.ReplaceAll(line, "\\\n", ""))
	role, values := words[2], map[string][]string{}
	var once []string
	for _, flag := range strings.Split(" "+strings.Join(words[3:], " "), " --")[1:] {
		if name, value, _ := strings.Cut(flag, " "); slices.Contains(forOneStart, name) {
			once = append(once, "--"+flag)
		} else {
			values[name] = append(values[name], cmp.Or(value, "true"))
		}
	}
	for _, dir := range values["data"] {
		s.must(h.name+"#", "chown ashlar-block "+filepath.Dir(dir))
	}
	// Of two lines for a variable, the later one counts.
	file, err := os.OpenFile(h.root+"/etc/ashlar/"+role+".env", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	s.check(err)
	for name, list := range values {
		variable := strings.ToUpper(strings.ReplaceAll("ashlar-"+role+"-"+name, "-", "_"))
		_, err := file.WriteString(s.localize(h, variable+"="+strings.Join(list, ",")+"\n"))
		s.check(err)
	}
	s.check(file.Close())
	s.stop(h.name)
	return s.service(h, "ashlar-"+role, once...)
}

// awaitServices waits for the metaservers that `ashlar service` would have waited for. The stand-in cannot do that
// itself, because several lines may need each other for a quorum.
func (s *site) awaitServices() {
	s.t.Helper()
	for _, h := range s.hosts {
		if h.server != nil && h.server.isAwaited {
			h.server.isAwaited = false
			s.must("you$", "until curl -fs --insecure https://"+h.address+":7430/readyz; do sleep 0.2; done")
		}
	}
}

func (s *site) service(h *host, name string, flags ...string) *exec.Cmd {
	s.t.Helper()
	unit, err := os.ReadFile(h.root + "/etc/systemd/system/" + name + ".service")
	s.check(err)
	value := func(key string) string {
		found := regexp.MustCompile(`(?m)^` + key + `=(.*)$`).FindSubmatch(unit)
		if found == nil {
			s.t.Fatalf("%s has no %s", name, key)
		}
		return string(found[1])
	}
	state, id := h.root+"/var/lib/"+value("StateDirectory"), userIDs[value("User")]
	s.check(errors.Join(os.MkdirAll(state, 0o755), os.Chown(state, id, id)))
	settings, err := os.ReadFile(h.root + value("EnvironmentFile"))
	s.check(err)
	cmd := s.command(h, value("User"), "umask "+value("UMask")+"; exec "+value("ExecStart")+" "+strings.Join(flags, " "))
	cmd.Env = append(cmd.Env, strings.Fields(string(settings))...)
	return cmd
}
