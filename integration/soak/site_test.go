//go:build scenarios && linux

package soak

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
)

// host is a machine, and the line that starts its server.
type host struct {
	*server.Machine
	name         string
	disks, flags []string
	started      server.Started
	port         *machines.Machine
	// inUse keeps a planned restart away from the commands of a user.
	inUse sync.Mutex
}

func (h *host) start(more ...string) {
	// Coding and garbage collection wait for a backup of the metadata.
	h.started = h.Start(slices.Concat(h.disks, []string{"--listen", h.Address, "--zone", h.name, "--backup-every", "15s", "--cache", "32MiB"}, h.flags, more)...)
}

// restart calls change while the server is stopped.
func (h *host) restart(change func()) {
	h.inUse.Lock()
	defer h.inUse.Unlock()
	h.Stop()
	change()
	h.start()
}

const (
	// commandLimit ends a command that waits for the cluster, so that a soak always ends.
	commandLimit = 10 * time.Minute
	// checkPause is the time between two checks of waitFor, which may each start a command.
	checkPause = 500 * time.Millisecond
	// driveSize leaves more free space than the 2 GiB below which AshlarMetadataDiskLow fires.
	driveSize = 6 << 30
)

// encryptedDisks replace the plain disks of each machine after the upgrade.
var encryptedDisks = []string{"disk1", "disk2"}

// runOrReport runs a command whose failure does not end the soak.
func (h *host) runOrReport(t *testing.T, args ...string) (succeeded bool) {
	t.Helper()
	var out strings.Builder
	cmd := h.Command(args...)
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Start()
	if err == nil {
		defer time.AfterFunc(commandLimit, func() { _ = cmd.Process.Kill() }).Stop()
		err = cmd.Wait()
	}
	if err != nil {
		t.Errorf("ashlar %q: %v\n%s", args, err, &out)
	}
	return err == nil
}

func (h *host) addRootKey() {
	h.Run("root-key", "new", "root.key")
	// A key file would have to be on another file system than the disks.
	h.flags = []string{"--root-key-command", "cat root.key"}
}

// site is the cluster of three machines, with its second site.
type site struct {
	t       *testing.T
	network *machines.Network
	hosts   []*host
	second  *host
	key     s3.OneKey
	// recoveryKey opens the backups of the cluster.
	recoveryKey string
	// faulty is the one of hosts whose encrypted disks are drives that can fail.
	faulty  *host
	drives  []*machines.Drive
	checker *partial.Checker
}

func startSite(t *testing.T) *site {
	if *released == "" {
		*released = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	}
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	s := &site{t: t, network: network, checker: partial.NewChecker()}
	for i := range 3 {
		h := s.newHost(fmt.Sprint("host", i+1), "old1", "old2")
		h.SetBinary(*released)
		s.hosts = append(s.hosts, h)
	}
	s.faulty = s.hosts[2]
	s.mountDrives()
	founder := s.hosts[2]
	founder.start()
	s.key = founder.started.Key()
	for _, h := range s.hosts[:2] {
		h.start(founder.JoinWords()...)
	}
	s.awaitVoters()
	s.recoveryKey = recoveryKeyPattern.FindString(s.hosts[0].Run("cluster", "recovery-key"))

	s.second = s.startAlone("second", "disk1", "disk2")
	return s
}

func (s *site) newHost(name string, disks ...string) *host {
	m, err := s.network.Add(name)
	must(s.t, err)
	return &host{Machine: server.NewMachine(s.t, ashlar, m), name: name, disks: disks, port: m}
}

func (s *site) mountDrives() {
	s.t.Cleanup(func() {
		// A process cannot end while it waits for a drive.
		for _, d := range s.drives {
			_ = d.Resume()
		}
		s.faulty.Kill()
		for _, d := range s.drives {
			_ = d.Close()
		}
	})
	for _, name := range encryptedDisks {
		d, err := machines.NewDrive(filepath.Join(s.faulty.Dir, name), driveSize)
		must(s.t, err)
		s.drives = append(s.drives, d)
	}
}

// startAlone starts an encrypted store of one machine.
func (s *site) startAlone(name string, disks ...string) *host {
	h := s.newHost(name, disks...)
	h.addRootKey()
	h.start()
	h.Run("cluster", "recovery-key")
	return h
}

// waitFor waits until check succeeds. If it does not, the soak fails, but goes on.
func (s *site) waitFor(what string, check func() error) (succeeded bool) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), wait.Limit)
	defer cancel()
	for err := check(); err != nil; err = check() {
		if !sleep.For(ctx, checkPause) {
			s.t.Errorf("waited %v for %s: %v", wait.Limit, what, err)
			return false
		}
	}
	return true
}

type status struct {
	partial.Status
	FeatureLevel int `json:"feature_level"`
	Upgrade      struct{ State string }
}

// readStatus returns the zero value if no metaserver responds.
func (s *site) readStatus() (st status) {
	text, _ := s.hosts[0].Try("status", "-o", "json") // The exit code also says whether the cluster is well.
	_ = json.Unmarshal([]byte(text), &st)
	return st
}

func (s *site) awaitVoters() {
	s.waitFor("all machines to vote", func() error {
		st := s.readStatus()
		if _, responding := st.Voters(); responding != len(s.hosts) {
			return fmt.Errorf("the metaservers are %+v", st.Metaservers)
		}
		return nil
	})
}

// awaitRepair waits until all servers work, and the cluster survives the loss of a machine again.
func (s *site) awaitRepair() {
	s.waitFor("the repair", func() error {
		st := s.readStatus()
		switch {
		case st.SurvivesNow == nil:
			return errors.New("no status from a leader")
		case st.AtRisk > 0:
			return fmt.Errorf("%d blocks are at risk", st.AtRisk)
		case st.SurvivesNow.Machine.Data != "kept" || !st.SurvivesNow.Machine.KeepsRunning:
			return fmt.Errorf("the cluster survives only %+v", *st.SurvivesNow)
		}
		return st.CheckServers()
	})
	s.checker.TrustCopies()
}

// startDoctors compares doctor on each machine with the requests to its gateway, until stop is called.
func (s *site) startDoctors() (stop func()) {
	for _, h := range s.hosts {
		s.checker.Add(partial.Doctor{Machine: h.name, Gateway: h.started.Endpoint, Command: func(args ...string) *exec.Cmd {
			// The upgrade changes the binary.
			if !h.inUse.TryLock() {
				return nil
			}
			defer h.inUse.Unlock()
			return h.Command(args...)
		}})
	}
	ctx, cancel := context.WithCancel(s.t.Context())
	var polling sync.WaitGroup
	polling.Go(func() { s.checker.KeepPolling(ctx) })
	return func() {
		cancel()
		polling.Wait()
		s.checker.Close()
		if err := s.checker.Violations(); err != nil {
			s.t.Error(err)
		}
	}
}

func (s *site) makeLeader(h *host) {
	s.waitFor(h.name+" to lead", func() error {
		_, err := s.hosts[0].Try("member", "transfer", s.findMember(h))
		return err
	})
}

// findMember returns the address of the metaserver of h, whose port depends on its disk.
func (s *site) findMember(h *host) string {
	text, _ := s.hosts[0].Try("member", "list")
	return regexp.MustCompile(regexp.QuoteMeta(h.Address) + `:\d+`).FindString(text)
}

// upgrade restarts each machine with the current binary, a root key and new disks. All users meet each mix of releases.
func (s *site) upgrade(u *users) {
	for _, h := range s.hosts {
		h.restart(func() {
			h.SetBinary(ashlar)
			h.addRootKey()
			h.disks = append(h.disks, encryptedDisks...)
		})
		s.awaitVoters()
		u.awaitProgress()
	}
}

// finalize sees that the feature level rises with the command, and not before.
func (s *site) finalize() {
	s.awaitUpgrade("pending", featurelevel.Floor)
	s.hosts[0].AwaitSuccess("cluster", "upgrade", "finalize") // It is refused until all servers respond.
	s.awaitUpgrade("finalized", state.FeatureLevel)
}

func (s *site) awaitUpgrade(want string, level int) {
	goal := fmt.Sprintf("an upgrade that is %s at feature level %d", want, level)
	if !s.waitFor(goal, func() error {
		if st := s.readStatus(); st.Upgrade.State != want || st.FeatureLevel != level {
			return fmt.Errorf("it is %q at level %d", st.Upgrade.State, st.FeatureLevel)
		}
		return nil
	}) {
		s.t.FailNow()
	}
	s.t.Log("status shows", goal)
}

func (s *site) encrypt() {
	if !s.hosts[0].runOrReport(s.t, "cluster", "encrypt") {
		s.t.FailNow()
	}
	for _, h := range s.hosts {
		h.restart(func() {
			for _, old := range h.disks[:2] {
				must(s.t, os.RemoveAll(filepath.Join(h.Dir, old)))
			}
			h.disks = h.disks[2:]
		})
		s.awaitVoters()
	}
}

// loseDisk restarts a machine whose last disk has not come back.
func (s *site) loseDisk(h *host) {
	h.Kill()
	disk := filepath.Join(h.Dir, h.disks[len(h.disks)-1])
	must(s.t, os.RemoveAll(disk))
	must(s.t, os.Mkdir(disk, 0o700))
	h.start()
}

// replaceDisk gives up the lost disk, and waits for the repair: the code 4+2 does not survive a machine on top of a disk.
func (s *site) replaceDisk(h *host) {
	h.AwaitSuccess("disk", "forget", h.disks[len(h.disks)-1])
	s.awaitRepair()
}

// startReplicator runs `ashlar replicate` at the second site, as its service does.
func (s *site) startReplicator() {
	first, second := s.hosts[0], s.second
	first.Run("key", "create", "--name", "second", "--allow", "replicate", "--save", filepath.Join(second.Dir, "first.key"))
	token := strings.TrimSpace(first.Run("token", "create", "--role", "client"))
	second.Run("login", first.Address+":7430", "--role", "client", "--token", token, "--save", "first.pem")
	shortenPeriods(second.Machine)
	cmd := second.Command(append(replicateLine, "--every", "2s")...)
	log, err := os.Create(filepath.Join(second.Dir, "replicate.log"))
	must(s.t, err)
	cmd.Stdout, cmd.Stderr = log, log
	must(s.t, cmd.Start())
	s.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_, _ = cmd.Wait(), log.Close()
	})
}

var replicateLine = []string{"replicate", "--from-login", "first.pem", "--from-key", "first.key", "--include", backups, "--include", documents, "--purge", "--trash", "30s"}
