package machine

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A machine that joins with empty disks, under its former name and address, finds its predecessor in the cluster. The
// leader rebuilds the predecessor's copies at once (package health). No operator has said that the old disks are gone,
// so their nodes are removed only when the blocks have been rebuilt without them, and the log checks that none needs them.
// The same goes for a single disk that release 0.6 has marked with HasSuccessor.

// refuseDoubtfulReplacement refuses to join in the place of a machine if the empty folders are probably a mistake.
func (m *Machine) refuseDoubtfulReplacement(ctx context.Context) error {
	doubt := m.explainDoubtfulFolders()
	if doubt == "" {
		return nil
	}
	var former string
	err := m.retry(ctx, "the cluster", func(ctx context.Context) (err error) {
		former, err = m.askForPredecessor(ctx)
		return err
	})
	if err != nil || former == "" {
		return err
	}
	// Otherwise these markers would stop a later start at which only some of the disks are mounted.
	m.disks.Unmark()
	var token string
	if len(m.cfg.Peers) == 0 {
		token = ". This start has used its token, so empty folders need a new one from `ashlar token create --machine`"
	}
	return refuse("the cluster has the machine %s at this address, and empty folders would replace it. %s. "+
		"If its disks are lost, run `ashlar node remove --machine %s` on another machine, or start once with --format%s",
		former, doubt, advice.Join(former), token)
}

// explainDoubtfulFolders says why the folders of a new machine may not be the ones that were meant; "" if nothing
// suggests that.
func (m *Machine) explainDoubtfulFolders() string {
	if m.cfg.Format {
		return ""
	}
	if stores := m.cfg.newStart().FindDisplaced(m.cfg.Memory); len(stores) > 0 {
		return "This machine was started with " + strings.Join(stores[0].Folders, " ") + " before; check the names of the folders"
	}
	// Kubernetes starts a pod only when its volumes are mounted, and local volumes are often ordinary folders.
	if _, isPod := os.LookupEnv("KUBERNETES_SERVICE_HOST"); isPod {
		return ""
	}
	for _, f := range m.disks.Named() {
		if f.Mount != "/" && f.Source.MayLackDisk() {
			return fmt.Sprintf("%s shows the folder %s, which is no disk of its own; mount the disks, and start again", f.Mount, f.Source)
		}
	}
	return ""
}

// askForPredecessor returns the name of the machine whose nodes have this machine's ports; "" if there is none.
func (m *Machine) askForPredecessor(ctx context.Context) (string, error) {
	c, err := m.openClient(ctx)
	if err != nil {
		return "", err
	}
	defer c.Close()
	status, err := c.Status(ctx)
	for _, n := range status.GetNodes() {
		if n.GetState() != pb.NodeState_NODE_STATE_REMOVED && m.hasAddress(n.GetAddress(), disks.Max, ports.Block) {
			return topology.MachineOf(n), nil
		}
	}
	return "", err
}

// resumeFilling restores IsFilling, which a record of release 0.5 lacks. The caller holds m.changing.
func (m *Machine) resumeFilling(status *pb.ClusterStatus) error {
	r := m.disks.Record()
	isFormer := func(n *pb.BlockNode) bool {
		isOlder := !slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return !e.MetadataOnly && e.Node <= n.GetNode() })
		return isOlder && m.isHere(n) && n.GetNode() != m.keptByLock
	}
	if r.IsFilling || m.isAlone(status) || !slices.ContainsFunc(status.GetNodes(), isFormer) {
		return nil
	}
	return m.disks.Update(func(r *disks.Record) { r.IsFilling = true })
}

// retirePredecessor takes the next step in removing the predecessor. The machine's own roles must have started, and the
// caller holds m.changing.
func (m *Machine) retirePredecessor(ctx context.Context, status *pb.ClusterStatus) (err error) {
	for _, e := range m.listSucceeded() {
		if e.Node == 0 { // releaseRemoved waits for the removal of a node
			return m.releaseDisks([]string{e.ID})
		}
	}
	nodes, members := m.findPredecessor(status)
	switch {
	case len(members) > 0:
		_, err = admin.New(m.client).RemoveMember(ctx, members[0], false)
	case len(nodes) > 0:
		err = m.removeIfRebuilt(ctx, status, nodes)
	}
	if protocol.KindOf(err) == protocol.PreconditionFailed {
		return nil // the cluster still needs it
	}
	return err
}

// removeIfRebuilt removes one of the predecessor's nodes, if the other nodes have all copies that they can take.
func (m *Machine) removeIfRebuilt(ctx context.Context, status *pb.ClusterStatus, nodes []uint32) error {
	// Blocks are always at risk while clients write, or while the dead nodes raise an automatic replication factor.
	if status.GetAtRiskBlocks()+status.GetUnreadableBlocks() > 0 {
		if p, err := m.readProgress(ctx); err != nil || !p.isRebuiltWithout(nodes) {
			return err
		}
	}
	// The cluster cannot tell the predecessor's login from this machine's, because both have the same name.
	err := admin.New(m.client).RemoveWith(ctx, &pb.NodeRemoveRequest{Node: nodes[0], EndsLogins: new(true)})
	// A successor that is the third node has raised the automatic replication factor. Only a metaserver may lower it.
	if protocol.KindOf(err) == protocol.Locked && m.keptByLock != nodes[0] {
		if _, err = m.Swap(ctx, giveup.Swap{Node: nodes[0], EndsLogins: new(true)}); err == nil {
			m.log.Warn("the replication factor or the write quorum is back at its former value, which went past object lock; the audit log has it")
		}
	}
	if protocol.KindOf(err) == protocol.Locked {
		if m.keptByLock != nodes[0] {
			m.log.Warn("the blocks of a former disk are rebuilt, but object lock keeps its node; run `ashlar node remove` on the machine of a metaserver",
				"node", nodes[0], "reason", err)
		}
		m.keptByLock = nodes[0]
		return nil
	}
	if err == nil {
		m.log.Info("a node of this machine's former disks has left the cluster, because all its blocks are rebuilt", "node", nodes[0])
	}
	return err
}

// listSucceeded returns the missing disks that have a successor.
func (m *Machine) listSucceeded() []disks.Entry {
	return slices.DeleteFunc(m.disks.Record().Disks, func(e disks.Entry) bool { return !e.HasSuccessor || m.disks.Find(e.ID) != nil })
}

// findPredecessor returns the silent servers of disks with a successor, and those that have this machine's name and
// ports, and are older than all its disks. A newer node may be on a disk that the record does not list, because it was
// read from an outdated disk.
func (m *Machine) findPredecessor(status *pb.ClusterStatus) (nodes []uint32, members []string) {
	r, succeeded := m.disks.Record(), m.listSucceeded()
	all := slices.DeleteFunc(slices.Clone(status.GetNodes()), func(n *pb.BlockNode) bool {
		return n.GetState() == pb.NodeState_NODE_STATE_REMOVED || !m.isHere(n)
	})
	present := slices.DeleteFunc(r.Disks, func(e disks.Entry) bool { return disks.FindEntry(succeeded, e.ID) != nil })
	var own []uint32
	for _, e := range present {
		isUp := func(n *pb.BlockNode) bool { return n.GetNode() == e.Node && n.GetState() == pb.NodeState_NODE_STATE_UP }
		switch {
		case e.MetadataOnly || e.Replaced:
		case !slices.ContainsFunc(all, isUp):
			return nil, nil
		default:
			own = append(own, e.Node)
		}
	}
	for _, n := range all {
		isOlder := len(own) > 0 && n.GetNode() < slices.Min(own) && m.hasAddress(n.GetAddress(), disks.Max, ports.Block)
		if !n.GetReachable() && (isOlder || slices.ContainsFunc(succeeded, func(e disks.Entry) bool { return e.Node == n.GetNode() })) {
			nodes = append(nodes, n.GetNode())
		}
	}
	for _, member := range status.GetMembers() {
		isOwn := slices.ContainsFunc(present, func(e disks.Entry) bool { return e.Meta.ID == member.GetId() })
		if len(nodes) > 0 && member.GetSilent() && !isOwn && m.isMemberHere(member) {
			members = append(members, member.GetId())
		}
	}
	return nodes, members
}

// hasAddress reports whether address is that of one of count ports of this machine.
func (m *Machine) hasAddress(address string, count int, port func(int) int) bool {
	for i := range count {
		if address == m.cfg.address(port(i)) {
			return true
		}
	}
	return false
}
