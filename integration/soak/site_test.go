package soak

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/state"
)

// host is a machine, and the line that starts its server.
type host struct {
	*server.Machine
	name         string
	disks, flags []string
	started      server.Started
}

func (h *host) start(more ...string) {
	// Coding and garbage collection wait for a backup of the metadata.
	h.started = h.Start(slices.Concat(h.disks, []string{"--listen", h.Address, "--zone", h.name, "--backup-every", "15s", "--cache", "32MiB"}, h.flags, more)...)
}

// commandLimit ends a command that waits for the cluster, so that a soak always ends.
const commandLimit = 10 * time.Minute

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
}

func startSite(t *testing.T) *site {
	if *released == "" {
		*released = cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	}
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	s := &site{t: t, network: network}
	for i := range 3 {
		s.hosts = append(s.hosts, s.newHost(fmt.Sprint("host", i+1), "old1", "old2"))
	}
	// The founder sets the feature level.
	founder := s.hosts[2]
	founder.SetBinary(*released)
	founder.start()
	s.key = founder.started.Key()
	for _, h := range s.hosts[:2] {
		h.start(founder.JoinWords()...)
	}
	s.awaitVoters()
	s.hosts[0].Run("cluster", "recovery-key")

	s.second = s.startAlone("second", "disk1", "disk2")
	return s
}

func (s *site) newHost(name string, disks ...string) *host {
	m, err := s.network.Add(name)
	must(s.t, err)
	return &host{Machine: server.NewMachine(s.t, ashlar, m), name: name, disks: disks}
}

// startAlone starts an encrypted store of one machine.
func (s *site) startAlone(name string, disks ...string) *host {
	h := s.newHost(name, disks...)
	h.addRootKey()
	h.start()
	h.Run("cluster", "recovery-key")
	return h
}

func (s *site) awaitVoters() {
	var text string
	if !wait.For(func() bool {
		var status struct {
			Metaservers []struct {
				Role    string
				Answers bool
			}
		}
		text, _ = s.hosts[0].Try("status", "-o", "json")
		_ = json.Unmarshal([]byte(text), &status)
		voters := 0
		for _, m := range status.Metaservers {
			if m.Answers && (m.Role == "leader" || m.Role == "voter") {
				voters++
			}
		}
		return voters == len(s.hosts)
	}) {
		s.t.Errorf("not all machines vote:\n%s", text)
	}
}

func (s *site) makeLeader(h *host) {
	var err error
	if !wait.For(func() bool {
		_, err = s.hosts[0].Try("member", "transfer", s.findMember(h))
		return err == nil
	}) {
		s.t.Errorf("%s does not become the leader: %v", h.name, err)
	}
}

// findMember returns the address of the metaserver of h, whose port depends on its disk.
func (s *site) findMember(h *host) string {
	text, _ := s.hosts[0].Try("member", "list")
	return regexp.MustCompile(regexp.QuoteMeta(h.Address) + `:\d+`).FindString(text)
}

// upgrade restarts each machine with the current binary, a root key and new disks.
func (s *site) upgrade() {
	for _, h := range s.hosts {
		h.Stop()
		h.SetBinary(ashlar)
		h.addRootKey()
		h.disks = append(h.disks, "disk1", "disk2")
		h.start()
		s.awaitVoters()
	}
}

func (s *site) encrypt() {
	wait.Until(s.t, "today's feature level", func() bool {
		_, _ = s.hosts[0].Try("cluster", "upgrade", "finalize") // It is refused until all servers respond.
		text, _ := s.hosts[0].Try("status", "-o", "json")
		return strings.Contains(strings.ReplaceAll(text, " ", ""), fmt.Sprint(`"feature_level":`, state.FeatureLevel))
	})
	if !s.hosts[0].runOrReport(s.t, "cluster", "encrypt") {
		s.t.FailNow()
	}
	for _, h := range s.hosts {
		h.Stop()
		for _, old := range h.disks[:2] {
			must(s.t, os.RemoveAll(filepath.Join(h.Dir, old)))
		}
		h.disks = h.disks[2:]
		h.start()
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
	if !wait.For(func() bool {
		text, _ := s.hosts[0].Try("status", "-o", "json")
		return strings.Contains(strings.ReplaceAll(text, " ", ""), `"at_risk_blocks":0,`)
	}) {
		s.t.Error("blocks stay at risk after the disk was replaced")
	}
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
