package partial

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	driveSize = 2 << 30
	// restartPause is RestartSec of the systemd unit.
	restartPause = 2 * time.Second
	// commandTimeout ends a command that waits for the cluster.
	commandTimeout = 20 * time.Second
)

var firstKey = s3.OneKey{ID: "partial", Secret: "the-secret-of-the-partial-faults"}

// hostPrefixes has the names of the hosts without their numbers.
var hostPrefixes = map[program]string{allRoles: "host", metaserver: "meta", blockserver: "block", gateway: "gateway", noServer: "workstation"}

// Host is a machine of a Site.
type Host struct {
	*server.Machine
	// Name is, with machines.Domain, its name in DNS.
	Name      string
	Port      *machines.Machine
	Drives    []*machines.Drive
	SSD       *machines.Drive
	Resolvers []*machines.Resolver
	// S3 is nil unless the host has a gateway.
	S3 *s3test.Client
	// Binary and Args are used at the next start.
	Binary string
	Args   []string
	// Exits has the last line of each server that has ended by itself.
	Exits []string

	t       *testing.T
	program program
	// system is the disk with the mount points of a container's drives, or nil.
	system *machines.Disk
	// exited is when the end of the server was noticed; zero while it runs.
	exited      time.Time
	isOn        bool
	earlierLogs string
	outcomes    outcomes
	newDrive    func(dir string, size int64) (*machines.Drive, error)
}

// addHost adds a machine that is switched off, and has no command line yet.
func (s *Site) addHost(p program, binary string) (*Host, error) {
	name := fmt.Sprint(hostPrefixes[p], len(s.listHosts(p))+1)
	port, err := s.Network.Add(name)
	if err != nil {
		return nil, err
	}
	h := &Host{Machine: server.NewMachine(s.t, binary, port), Name: name, Port: port, Binary: binary, t: s.t, program: p}
	s.Hosts = append(s.Hosts, h)
	h.Quiet = true
	h.newDrive = s.cfg.NewDrive
	if h.newDrive == nil {
		h.newDrive = machines.NewDrive
	}
	h.outcomes.of = map[Operation][]outcome{}
	// Released programs have only Go's resolver.
	h.Env = append(h.Env, "GODEBUG=netdns=go")
	h.Env = append(h.Env, s.cfg.Env...)
	if p == allRoles || p == gateway {
		client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}, Timeout: requestTimeout}
		h.S3 = &s3test.Client{Endpoint: "http://" + net.JoinHostPort(h.Address, s3Port), Key: firstKey, HTTP: client}
		s.addDoctor(h, h)
		for _, workstation := range s.listHosts(noServer) {
			s.addDoctor(workstation, h)
		}
	}
	if p == allRoles || p == metaserver {
		s.watchMetaserver(net.JoinHostPort(name+machines.Domain, metaPort))
	}
	if err := h.mountDrives(s.cfg.Layout); err != nil {
		return nil, err
	}
	h.Resolvers, err = s.Network.StartResolvers(port)
	return h, err
}

func (h *Host) adminAddress() string { return net.JoinHostPort(h.Name+machines.Domain, adminPort) }

// setFlags changes the command line of the next start. A flag that it has already gets the new value.
func (h *Host) setFlags(words ...string) {
	for i, word := range words[:max(0, len(words)-1)] {
		if at := slices.Index(h.Args, word); at >= 0 && strings.HasPrefix(word, "--") && !strings.HasPrefix(words[i+1], "--") {
			h.Args = slices.Delete(h.Args, at, at+2)
		}
	}
	h.Args = append(h.Args, words...)
}

// shutDown stops the server as systemd does: with SIGTERM, and if that does not help, with SIGKILL.
func (h *Host) shutDown() {
	if h.IsRunning() {
		_ = syscall.Kill(h.PID(), syscall.SIGTERM)
		begun := time.Now()
		wait.For(func() bool { return !h.IsRunning() || time.Since(begun) > commandTimeout })
	}
	if h.IsRunning() {
		// A process cannot end while it waits for a disk. The kernel would reset the disk in the end.
		for _, d := range h.listDrives() {
			_ = d.Resume()
		}
	}
	h.SwitchOff()
}

// SwitchOn starts the server, and does not wait.
func (h *Host) SwitchOn() {
	h.earlierLogs += h.Log() + "(the server is started)\n"
	h.isOn, h.exited = true, time.Time{}
	h.SetBinary(h.Binary)
	h.attachVolumes()
	if h.program == allRoles {
		h.Launch(h.Args...)
	} else {
		h.LaunchRole(string(h.program), h.Args...)
	}
}

// SwitchOff kills the server. That waits as long as one of its drives hangs.
func (h *Host) SwitchOff() {
	h.isOn = false
	h.Kill()
	h.detachVolumes()
}

// Logs returns the logs of all starts.
func (h *Host) Logs() string { return h.earlierLogs + h.Log() }

func (h *Host) restartIfEnded() {
	switch {
	case !h.isOn || h.IsRunning():
	case h.exited.IsZero():
		h.exited = time.Now()
		log := strings.TrimSpace(h.Log())
		h.Exits = append(h.Exits, log[strings.LastIndexByte(log, '\n')+1:])
	case time.Since(h.exited) >= restartPause:
		h.SwitchOn()
	}
}

func (h *Host) checkStarted() error {
	if h.program == metaserver || h.program == blockserver {
		return h.checkListening()
	}
	if !strings.HasSuffix(h.Output(), "\n") {
		return fmt.Errorf("%s has not printed its addresses", h.Name)
	}
	return nil
}

func (h *Host) checkListening() error {
	port := map[program]string{metaserver: metaPort, blockserver: blockPort}[h.program]
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(h.Address, port), requestTimeout)
	if err != nil {
		return fmt.Errorf("%s does not listen: %w", h.Name, err)
	}
	return conn.Close()
}

// Ask is Try with a timeout.
func (h *Host) Ask(args ...string) (string, error) {
	defer h.lendVolumes()()
	var out, complaints bytes.Buffer
	cmd := h.Command(args...)
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Start(); err != nil {
		return "", err
	}
	defer time.AfterFunc(commandTimeout, func() { _ = cmd.Process.Kill() }).Stop()
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("ashlar %q on %s: %w: %s", args, h.Name, err, &complaints)
	}
	return out.String(), nil
}

func (h *Host) close() (err error) {
	for _, d := range h.listDrives() {
		err = errors.Join(err, d.Resume())
	}
	h.SwitchOff()
	if h.S3 != nil {
		h.S3.HTTP.CloseIdleConnections()
	}
	for _, d := range h.listDrives() {
		err = errors.Join(err, d.Close())
	}
	if h.isContainer() {
		err = errors.Join(err, h.system.Discard())
	}
	for _, r := range h.Resolvers {
		err = errors.Join(err, r.Close())
	}
	return err
}
