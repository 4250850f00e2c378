package machine

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/recovery"
	"github.com/ashlar/ashlar/internal/cluster/livecluster"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Giving up disks and machines takes three steps, at a start (Config.Lost) as in a running machine (giveup.go). Each
// can be repeated after a crash.
//
//  1. If the lost disks and machines were needed for the quorum, one metaserver of this machine starts a new Raft
//     group. It refuses if that may lose data, unless the operator accepts the loss.
//  2. The machine record marks the disks as lost. Until then, a disk that reappears is used again.
//  3. Their nodes and metaservers are removed from the cluster. The automatic replication
//     factor and quorum then follow the disks that are left.

// site describes this machine to package recovery, which decides what may be given up.
func (m *Machine) site() recovery.Site {
	return recovery.Site{Disks: m.disks, Witness: m.replica.Witness, Address: m.cfg.address, Rejoined: m.rejoined.Load()}
}

// planRecovery reads Config.Lost. It refuses to start if the operator has not accepted the data loss.
func (m *Machine) planRecovery() (err error) {
	m.recovery, err = recovery.PlanStart(context.Background(), recovery.Start{
		Site: m.site(), AcceptLoss: m.cfg.AcceptLoss, ReplaceRunning: m.cfg.ReplaceRunningCluster, Command: m.cfg.Command,
		MayJoin: len(m.cfg.Join)+len(m.cfg.Peers) > 0, Peers: len(m.otherMetaservers()) + len(m.cfg.Join),
		FormerAddresses: m.formerAdminAddresses(), Connect: m.connectToOthers,
	})
	return err
}

// connectToOthers opens a client before this machine's own metaservers run.
func (m *Machine) connectToOthers(ctx context.Context) (*client.Client, error) {
	m.loadServers()
	if len(m.otherMetaservers()) == 0 {
		return nil, protocol.Errorf(protocol.Unavailable, "this machine knows no metaserver of another one")
	}
	return m.openClientAs(ctx, m.cfg.Client)
}

// otherMetaservers returns the client addresses of other machines' metaservers, as saved with this machine's client
// certificate.
func (m *Machine) otherMetaservers() []string {
	_, saved := m.disks.FindLogin()
	others := saved.Servers.Client
	for n := range ports.MaxMetaNumber {
		own := net.JoinHostPort(m.disks.FormerHost(), strconv.Itoa(m.cfg.BasePort+ports.Client+n))
		others = slices.DeleteFunc(others, func(address string) bool { return address == own })
	}
	return others
}

// recoverMetadata starts the metaserver chosen for the quorum recovery. It forms a new Raft group unless the old one
// still works.
func (m *Machine) recoverMetadata(ctx context.Context) error {
	d := m.recovery.Source
	if d == nil {
		return nil
	}
	err := m.beginGroup(ctx, m.recovery)
	if protocol.KindOf(err) != protocol.PreconditionFailed || errors.Is(err, metaserver.ErrCopy) || errors.Is(err, livecluster.ErrHasLeader) {
		return err
	}
	m.log.Info("the metadata needs no recovery", "reason", err)
	m.keepMetaserver(d, nil)
	return nil
}

// beginGroup starts the metaserver of r.Source as the only member of a new Raft group.
func (m *Machine) beginGroup(ctx context.Context, r recovery.Plan) error {
	// Wait for the blockservers: the recovery would treat one that is not listening yet as lost, and garbage collection
	// would pause.
	starting, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	_ = m.retry(starting, "the blockservers", func(context.Context) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, d := range m.disks.All() {
			if m.disks.Record().Entry(d.ID).Node != 0 && m.blocks[d] == nil && m.troubleOf(d.ID) == nil && !slices.Contains(r.Disks, d.ID) {
				return protocol.Errorf(protocol.Unavailable, "the blockserver of %s has not started", d.Path)
			}
		}
		return nil
	})
	s, err := m.startMetaserver(ctx, r.Source, func(cfg *metaserver.Config) {
		cfg.RecoverFromSurvivor, cfg.RecoverAgain, cfg.AcceptLoss = true, true, r.AcceptLoss
		cfg.ReplaceRunningCluster = r.ReplaceRunning
	})
	if err == nil {
		m.keepMetaserver(r.Source, s)
	}
	return err
}

// removeLost removes the nodes and metaservers of lost disks and machines from the cluster.
func (m *Machine) removeLost(ctx context.Context, status *pb.ClusterStatus) error {
	m.removing.Lock()
	defer m.removing.Unlock()
	if err := m.removeLostDisks(ctx, status); err != nil {
		return err
	}
	for _, name := range m.recovery.Machines {
		if slices.Contains(m.disks.Record().LostMachines, name) {
			continue
		}
		if err := m.removeMachine(ctx, status, name); err != nil {
			return err
		}
		if err := m.disks.Update(func(r *disks.Record) { r.LostMachines = append(r.LostMachines, name) }); err != nil {
			return err
		}
	}
	return nil
}

func (m *Machine) removeLostDisks(ctx context.Context, status *pb.ClusterStatus) error {
	for _, e := range m.disks.Record().Lost {
		if e.Node == 0 && e.Meta == (disks.MetaEntry{}) {
			continue
		}
		nodes := m.site().ListNodes(status, e)
		loss := giveup.Loss{Nodes: nodes, KeepsLogins: true}
		if n := m.site().FindLiveNode(status, nodes); n != nil {
			// Do not retry: a retry would remove the node as soon as its machine reboots.
			m.log.Error("the node of a lost disk is not removed, because it responds on another machine; `ashlar node drain` retires it",
				"disk", e.ID, "node", e.Node, "address", n.GetAddress())
		} else if err := m.remove(ctx, status, loss, func(member *pb.MetaMember) bool { return member.GetId() == e.Meta.ID }); err != nil {
			return err
		} else {
			m.log.Info("a lost disk has left the cluster", "disk", e.ID, "node", e.Node)
		}
		if err := m.disks.Update(func(r *disks.Record) {
			disks.FindEntry(r.Lost, e.ID).Node, disks.FindEntry(r.Lost, e.ID).Meta = 0, disks.MetaEntry{}
		}); err != nil {
			return err
		}
	}
	return nil
}

func (m *Machine) isNodeOf(e disks.Entry, n *pb.BlockNode) bool { return m.site().IsNodeOf(e, n) }

func (m *Machine) removeMachine(ctx context.Context, status *pb.ClusterStatus, name string) error {
	var nodes []uint32
	for _, n := range nodesIn(status, name) {
		if n.GetReachable() && n.GetAnswered() {
			m.log.Warn("a lost machine keeps its nodes, because it responds; to retire it, drain its nodes", "machine", name)
			return nil
		}
		if n.GetReachable() {
			return protocol.Errorf(protocol.Unavailable, "the leader does not know yet whether node %d responds", n.GetNode())
		}
		nodes = append(nodes, n.GetNode())
	}
	if len(nodes) > 0 {
		m.log.Info("a lost machine leaves the cluster", "machine", name, "nodes", nodes)
	}
	return m.remove(ctx, status, giveup.Loss{Nodes: nodes}, func(member *pb.MetaMember) bool { return giveup.MachineOf(member) == name })
}

func (m *Machine) remove(ctx context.Context, status *pb.ClusterStatus, loss giveup.Loss, isLost func(*pb.MetaMember) bool) error {
	for _, member := range status.GetMembers() {
		if isLost(member) {
			loss.Members = append(loss.Members, member.GetId())
		}
	}
	return loss.Remove(ctx, m.client, m.removeInBreakGlassMode)
}

// removeInBreakGlassMode removes a lost node although object lock forbids it. Break-glass mode requires access to a
// metaserver's folder, so on a machine without a metaserver it returns the original error, refused.
func (m *Machine) removeInBreakGlassMode(ctx context.Context, node uint32, refused error) error {
	own, err := m.openAsMetaserver(ctx)
	if own == nil {
		return errors.Join(refused, err)
	}
	defer own.Close()
	c := admin.New(own)
	m.log.Warn("the cluster has object lock, so a lost node is removed in break-glass mode (last-resort); the audit log has it", "node", node)
	// The leader turns the mode on for this one change, unless it has no TLS.
	if err := c.Remove(ctx, node, true); protocol.KindOf(err) != protocol.Locked {
		return err
	}
	if err := c.LastResort(ctx, false); err != nil {
		return errors.Join(refused, err)
	}
	return errors.Join(c.Remove(ctx, node, true), c.LastResort(ctx, true))
}

// Swap applies a plan, or removes a node, with the certificate of this machine's metaserver.
func (m *Machine) Swap(ctx context.Context, q giveup.Swap) (*pb.LayoutApplyAnswer, error) {
	own, err := m.openAsMetaserver(ctx)
	if own == nil {
		return nil, cmp.Or(err, error(protocol.Errorf(protocol.Locked, "this machine has no metaserver")))
	}
	defer own.Close()
	if q.Plan == nil {
		return &pb.LayoutApplyAnswer{}, admin.New(own).RemoveWith(ctx, &pb.NodeRemoveRequest{Node: q.Node, EndsLogins: q.EndsLogins})
	}
	return admin.New(own).Apply(ctx, q.Plan, q.Reason)
}

// openAsMetaserver returns a client with the certificate of this machine's metaserver, or nil if there is none.
func (m *Machine) openAsMetaserver(ctx context.Context) (*client.Client, error) {
	d := m.disks.FindMetaFolder()
	if d == nil {
		return nil, nil
	}
	certificate, err := m.disks.MetaFolderOf(d).Certificate()
	if err != nil {
		return nil, err
	}
	cfg := m.cfg.Client
	cfg.Endpoints, cfg.Cluster, cfg.TLS = m.addresses().Client, m.disks.Record().Cluster, certificate
	return client.Open(ctx, cfg)
}

// nodesIn returns the nodes of a machine that have not been removed.
func nodesIn(status *pb.ClusterStatus, machine string) []*pb.BlockNode {
	return slices.DeleteFunc(slices.Clone(status.GetNodes()), func(n *pb.BlockNode) bool {
		return topology.MachineOf(n) != machine || n.GetState() == pb.NodeState_NODE_STATE_REMOVED
	})
}
