package machine

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/server/peers"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// peerConfig returns the settings of the peer port. Advertise must be set.
func (c *Config) peerConfig() (cfg peers.Config, err error) {
	cfg = peers.Config{Secret: c.ClusterSecret, Logger: c.Logger}
	all := make([]string, 1+len(c.Peers))
	for i, named := range slices.Concat([]string{c.Advertise}, c.Peers) {
		if all[i], err = peers.Address(named, c.BasePort+ports.Peer); err != nil {
			return cfg, refuse("--peers: %s", protocol.AsError(err).Detail)
		}
	}
	cfg.Self, cfg.Peers = all[0], all[1:]
	if hostport.IsLoopback(c.Advertise) && slices.ContainsFunc(cfg.Peers, func(peer string) bool { return !hostport.IsLoopback(peer) }) {
		return cfg, refuse("--peers needs --listen, the name of this machine as the list has it")
	}
	return cfg, cfg.Check()
}

const (
	onlyPeerRisk   = "--peers names only one other machine, which could create a second cluster if it lost its disks"
	onlyPeerAdvice = "add this machine to --peers on all machines (with Helm, set replicas), and restart it"
)

// isUnknownToOnlyPeer reports whether Peers is one other machine, as after `kubectl scale` from one pod. With empty
// disks, that machine would ask no other before it bootstraps a cluster.
func (c *Config) isUnknownToOnlyPeer() bool {
	if len(c.Peers) != 1 {
		return false
	}
	cfg, _ := c.peerConfig() // Open has checked it
	return !slices.Contains(cfg.Peers, cfg.Self)
}

// meetPeers opens the peer port. On a new machine it waits until the peers have decided, and sets Config.Join and
// Config.Token unless this machine is to bootstrap the cluster. The caller closes the port if there is no error. A
// majority of empty peers is not enough to bootstrap: an unreachable peer may have the data.
func (m *Machine) meetPeers(ctx context.Context) (*peers.Port, error) {
	cfg, err := m.cfg.peerConfig()
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", m.cfg.listenAddress(ports.Peer))
	if err != nil {
		return nil, err
	}
	port, err := peers.Start(listener, cfg)
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	if m.cfg.isUnknownToOnlyPeer() {
		m.log.Warn(onlyPeerRisk + "; " + onlyPeerAdvice)
	}
	if !m.IsNew() || len(m.cfg.Join) > 0 {
		return port, nil
	}
	if !slices.Contains(cfg.Peers, cfg.Self) {
		m.log.Info("this machine is not in --peers, so it can only join their cluster", "machine", cfg.Self)
	}
	invitation, err := port.Find(ctx)
	if err != nil {
		port.Close()
		return nil, err
	}
	if invitation != nil {
		m.cfg.Join, m.cfg.Token = invitation.Admin, invitation.Token
	}
	return port, nil
}

// invitePeer creates a single-use join token for a machine that has proved that it knows the cluster secret.
func (m *Machine) invitePeer(ctx context.Context) (peers.Invitation, error) {
	// The new machine may have the name of a lost one, which would then seem to respond.
	busy := protocol.Errorf(protocol.Busy, "it is removing lost machines first")
	if m.isRemovingMachines() {
		return peers.Invitation{}, busy
	}
	login, _ := m.disks.FindLogin()
	token, leader, err := m.createToken(ctx, login, trust.Admin, 1, ownTokenTime)
	if err == nil && m.isRemovingMachines() { // it may have waited for the quorum that the removal brings
		return peers.Invitation{}, busy
	}
	return peers.Invitation{Admin: namelist.Merge([]string{leader}, m.addresses().Admin), Token: token}, err
}

// isRemovingMachines reports whether machines that a command or Config.Lost has named have yet to leave the cluster.
func (m *Machine) isRemovingMachines() bool {
	done := m.disks.Record().LostMachines
	return m.givesUpMachines.Load() || slices.ContainsFunc(m.recovery.Machines, func(name string) bool { return !slices.Contains(done, name) })
}

// guessMovedPeers returns the admin addresses that the other peers can have, if this machine knows metaservers only on
// other hosts. Then all machines may have new names, as when their disks were restored elsewhere.
func (m *Machine) guessMovedPeers() (all []string) {
	if len(m.cfg.Peers) == 0 {
		return nil
	}
	cfg, _ := m.cfg.peerConfig() // Open has checked it
	var known []string
	for _, address := range m.addresses().Admin {
		if host := hostport.Host(address); host != m.cfg.Advertise {
			known = append(known, strings.ToLower(host))
		}
	}
	for _, peer := range cfg.Peers {
		host, port := ports.SplitAddress(peer)
		if len(known) == 0 || slices.Contains(known, host) {
			return nil
		}
		for slot := 0; slot < ports.MaxMetaservers && peer != cfg.Self; slot++ {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(port-ports.Peer+ports.Admin+slot)))
		}
	}
	return all
}

// ignoreRestoreOfPeer drops Config.Restore unless its file is on this machine. All peers may have the same command line,
// and only one of them may restore.
func (m *Machine) ignoreRestoreOfPeer() {
	from := m.cfg.Restore.From
	if len(m.cfg.Peers) == 0 || from == "" {
		return
	}
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("--restore-from is ignored, because its file is not on this machine; the peer that has it restores the cluster", "file", from)
		m.cfg.Restore, m.ignoredRestore = Restore{}, from
	}
}
