package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/mutants"
	"github.com/ashlar/ashlar/integration/wait"
)

// Machine runs at most one server, and commands beside it.
type Machine struct {
	// Dir is the working folder of all processes. Env is their environment.
	Dir string
	Env []string
	// Address is where other machines reach this one.
	Address string
	// Quiet is for a test that prints the logs itself.
	Quiet bool

	t      *testing.T
	binary string
	enter  []string
	// starts counts the servers so far. ended is closed when the last one has ended.
	starts int
	server *exec.Cmd
	ended  chan struct{}
}

// Started is what a server prints when it serves.
type Started struct {
	Endpoint  string   `json:"endpoint"`
	Console   string   `json:"console"`
	Websites  string   `json:"websites"`
	Cluster   string   `json:"cluster"`
	Machine   string   `json:"machine"`
	Disks     []string `json:"disks"`
	Endpoints []string `json:"endpoints"`
	AccessKey string   `json:"access_key"`
	SecretKey string   `json:"secret_key"`
	Token     string   `json:"token"`
}

// Key returns the first key, if this start has printed it.
func (s Started) Key() s3.OneKey { return s3.OneKey{ID: s.AccessKey, Secret: s.SecretKey} }

// NewMachine returns a machine with the usual ports on host. If host is nil, the machine is on
// loopback, with ports that are free. The end of the test kills its server, and prints the logs
// if the test has failed.
func NewMachine(t *testing.T, binary string, host *machines.Machine) *Machine {
	t.Helper()
	cluster.SkipRaced(t)
	m := &Machine{t: t, binary: binary, Dir: t.TempDir(), Address: "127.0.0.1"}
	m.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + filepath.Join(m.Dir, "home"), "TMPDIR=" + m.Dir, "GORACE=" + os.Getenv("GORACE")}
	if function := os.Getenv(mutants.Variable); function != "" {
		m.Env = append(m.Env, mutants.Variable+"="+function)
	}
	if host != nil {
		m.Address, m.enter = host.Address, host.EnterCommand()
	} else {
		m.Env = append(m.Env, "ASHLAR_SERVER_BASE_PORT="+strconv.Itoa(cluster.ReserveBasePort(t)))
	}
	t.Cleanup(func() {
		m.Kill()
		for start := 1; start <= m.starts && t.Failed() && !m.Quiet; start++ {
			log := m.read(start, "log")
			t.Logf("%s, start %d:\n%s", m.Address, start, log[max(0, len(log)-16<<10):])
		}
	})
	return m
}

// SetBinary installs another binary, for the next start and for commands.
func (m *Machine) SetBinary(path string) { m.binary = path }

// Command returns an `ashlar` command that runs as the user of the server.
func (m *Machine) Command(args ...string) *exec.Cmd {
	words := slices.Concat(m.enter, []string{m.binary}, args)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = m.Dir, m.Env
	cluster.EndWithTest(cmd)
	return cmd
}

func (m *Machine) file(start int, kind string) string {
	return filepath.Join(m.Dir, "start"+strconv.Itoa(start)+"."+kind)
}

func (m *Machine) read(start int, kind string) string {
	text, _ := os.ReadFile(m.file(start, kind))
	return string(text)
}

// Log returns what the last server has written to standard error.
func (m *Machine) Log() string { return m.read(m.starts, "log") }

// Output returns what the last server has written to standard output.
func (m *Machine) Output() string { return m.read(m.starts, "out") }

// Launch starts `ashlar server -o json` with these arguments, and does not wait.
func (m *Machine) Launch(args ...string) {
	m.t.Helper()
	m.LaunchRole("server", slices.Concat([]string{"-o", "json"}, args)...)
}

// LaunchRole starts a command such as `ashlar metaserver` as the server of the machine, and does not wait.
func (m *Machine) LaunchRole(role string, args ...string) {
	m.t.Helper()
	if m.IsRunning() {
		m.t.Fatal("the machine runs a server already")
	}
	m.starts++
	out, errOut := os.Create(m.file(m.starts, "out"))
	log, errLog := os.Create(m.file(m.starts, "log"))
	cmd := m.Command(slices.Concat([]string{role}, args)...)
	cmd.Stdout, cmd.Stderr = out, log
	if err := errors.Join(errOut, errLog, cmd.Start(), out.Close(), log.Close()); err != nil {
		m.t.Fatal(err)
	}
	ended := make(chan struct{})
	m.server, m.ended = cmd, ended
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
}

// IsRunning reports whether the last server has not ended.
func (m *Machine) IsRunning() bool {
	select {
	case <-m.ended:
		return false
	default:
		return m.server != nil
	}
}

// Await waits until the server serves.
func (m *Machine) Await() (s Started) {
	m.t.Helper()
	wait.Until(m.t, "the server serves", func() bool { return strings.HasSuffix(m.Output(), "\n") || !m.IsRunning() })
	if err := json.Unmarshal([]byte(m.Output()), &s); err != nil || s.Endpoint == "" {
		m.t.Fatalf("the server has printed %q: %v", m.Output(), err)
	}
	return s
}

// Start is Launch and Await.
func (m *Machine) Start(args ...string) Started {
	m.t.Helper()
	m.Launch(args...)
	return m.Await()
}

// Refused starts a server that must end with an error, and returns the error's text.
func (m *Machine) Refused(args ...string) string {
	m.t.Helper()
	return m.RefusedRole("server", args...)
}

// RefusedRole is Refused for a command such as `ashlar minio`.
func (m *Machine) RefusedRole(role string, args ...string) string {
	m.t.Helper()
	m.LaunchRole(role, args...)
	wait.Until(m.t, "the server ends", func() bool { return m.Output() != "" || !m.IsRunning() })
	if m.IsRunning() || m.server.ProcessState.Success() {
		m.t.Fatalf("%q was not refused: %s", args, m.Output())
	}
	_, text, _ := strings.Cut("\n"+m.Log(), "\nashlar: ")
	return text
}

// Stop ends the server with SIGTERM. It must exit with 0.
func (m *Machine) Stop() {
	m.t.Helper()
	_ = m.server.Process.Signal(syscall.SIGTERM)
	wait.Until(m.t, "the server stops", func() bool { return !m.IsRunning() })
	if !m.server.ProcessState.Success() {
		m.t.Fatalf("the server has ended with %v", m.server.ProcessState)
	}
}

// Kill ends the server at once, if it runs.
func (m *Machine) Kill() {
	if m.IsRunning() {
		_ = m.server.Process.Kill()
		<-m.ended
	}
}

// PID returns the process id of the last server.
func (m *Machine) PID() int { return m.server.Process.Pid }

// Try runs an `ashlar` command as the user of the server, and returns its standard output.
func (m *Machine) Try(args ...string) (string, error) {
	cmd, complaints := m.Command(args...), &bytes.Buffer{}
	cmd.Stderr = complaints
	out, err := cmd.Output()
	if err != nil {
		err = errors.Join(err, errors.New(complaints.String()))
	}
	return string(out), err
}

// Run is Try for a command that must succeed.
func (m *Machine) Run(args ...string) string {
	m.t.Helper()
	out, err := m.Try(args...)
	if err != nil {
		m.t.Fatalf("ashlar %q: %v\n%s", args, err, out)
	}
	return out
}

// JoinWords returns the arguments --join and --token with which another machine joins the cluster of m.
func (m *Machine) JoinWords() []string {
	m.t.Helper()
	return ParseJoinLine(m.Run("token", "create", "--machine"))
}

// ParseJoinLine returns the arguments --join and --token for the line that `ashlar token create --machine` prints.
func ParseJoinLine(line string) []string {
	words := strings.Fields(line)
	if slices.Contains(words, "--token") { // as releases before 0.10 print it
		return words[len(words)-4:]
	}
	return []string{"--join", words[len(words)-1], "--token", strings.TrimPrefix(words[0], "ASHLAR_SERVER_TOKEN=")}
}

// AwaitSuccess repeats a command until it succeeds, and returns its output.
func (m *Machine) AwaitSuccess(args ...string) (out string) {
	m.t.Helper()
	var err error
	if !wait.For(func() bool { out, err = m.Try(args...); return err == nil }) {
		m.t.Fatalf("ashlar %q: %v\n%s", args, err, out)
	}
	return out
}

// DiskID returns the id of the disk in a folder, which may be relative to Dir.
func (m *Machine) DiskID(dir string) string {
	m.t.Helper()
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(m.Dir, dir)
	}
	var marker struct{ Disk string }
	text, err := os.ReadFile(filepath.Join(dir, "ashlar-server.json"))
	if err := errors.Join(err, json.Unmarshal(text, &marker)); err != nil {
		m.t.Fatal(err)
	}
	return marker.Disk
}

// S3 returns a client for the gateway of a server that runs on this machine.
func (m *Machine) S3(s Started, key s3.OneKey) *s3test.Client {
	m.t.Helper()
	transport := &http.Transport{}
	m.t.Cleanup(transport.CloseIdleConnections)
	if strings.HasPrefix(s.Endpoint, "https:") {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(m.Run("certificate", "ca")))
	}
	return &s3test.Client{Endpoint: s.Endpoint, Key: key, HTTP: &http.Client{Transport: transport}}
}
