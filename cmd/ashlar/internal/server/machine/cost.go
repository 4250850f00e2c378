package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/damage"
	"github.com/ashlar/ashlar/internal/pbversion"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// leaderTimeout is how long startup with --lost looks for a leader before falling back to the local metadata.
const leaderTimeout = 3 * time.Second

// costPage is how many rows of a stopped metaserver are read at a time.
const costPage = 10_000

// cost describes the effect of giving up disks and machines.
type cost struct {
	damage.Count
	// machines has the names of the cluster's machines, and former those of removed nodes.
	machines, former []string
	// nodes would be removed, and members are the metaservers of the lost machines.
	nodes   []uint32
	members []string
	// live is a node that would be removed as lost, although it responds to a leader.
	live *pb.BlockNode
	// version is that of the stopped metaserver from which the cost was read.
	version protocol.Version
}

// mayCostData reports whether Config.Lost names anything whose cost must be counted. Before a restore there is no
// metadata to query, and `ashlar rebuild` has already reported the loss.
func (m *Machine) mayCostData() bool {
	hasNode := func(id string) bool { return disks.FindEntry(m.disks.Record().Disks, id).Node != 0 }
	return len(m.recovery.machines) > 0 || m.cfg.Restore.From == "" && slices.ContainsFunc(m.recovery.disks, hasNode)
}

// findRelevantCost is like findCost, and ignores the names that are no lost machines.
func (m *Machine) findRelevantCost() (c cost, err error) {
	for m.mayCostData() {
		c, err = m.findCost()
		names := slices.Clone(m.recovery.machines)
		for _, name := range names {
			switch isKnown := slices.Contains(slices.Concat(c.machines, c.former), name); {
			case !isKnown && disks.IsID(name):
				m.ignoreLost(name, "it names no disk of this machine, which has "+disks.Describe(m.disks.Record().Disks))
			case c.live != nil && c.live.GetZone() == name && !m.cfg.ReplaceRunningCluster:
				m.ignoreLost(name, "the cluster has a leader, and that machine responds")
			}
		}
		if len(names) == len(m.recovery.machines) {
			break
		}
	}
	return c, err
}

// checkCost refuses machines in Config.Lost that the cluster does not know, and a loss that the operator has not
// accepted. It runs before anything is changed. err says why c is unknown, and voters is the number of the metadata's
// voters.
func (m *Machine) checkCost(c cost, err error, voters int) error {
	r := m.recovery
	if !m.mayCostData() {
		return nil
	}
	what, command := "Giving up "+strings.Join(slices.Concat(r.disks, r.machines), " and "), m.lostCommand(r.disks, r.machines, true)
	switch {
	case c.live != nil && !m.cfg.ReplaceRunningCluster:
		return errNotLost(c.live)
	case err != nil && m.cfg.AcceptLoss:
		m.log.Warn("the data that --lost would lose cannot be counted; `ashlar scrub damaged` lists it afterwards", "error", err)
		return nil
	case err != nil:
		return refuse("nothing was done: the data that --lost would lose cannot be counted, because %s. Start the machines that have the metadata; or continue without the count:\n\n  %s\n",
			protocol.AsError(err).Detail, command)
	}
	for _, name := range r.machines {
		if !slices.Contains(c.machines, name) && !slices.Contains(c.former, name) {
			return refuse("nothing was done: --lost %s names no disk of this machine, and no other machine. This machine has %s. The other machines are: %s",
				protocol.Quote(name), disks.Describe(m.disks.Record().Disks), m.listOthers(c.machines, nil))
		}
	}
	text := c.Cost(what)
	if m.cfg.AcceptLoss {
		m.logCost(text)
		return nil
	}
	if c.Damaged.Total() == 0 && !r.mayLoseChanges(voters) {
		return nil
	}
	text += m.describeRisk(r, c, voters)
	if c.Damaged.Total() > 0 {
		text += "\n\nKeep the old disks, if you have them: `ashlar heal` recovers objects from them, from a second site, or from the original files."
	}
	if r.survivor != nil && r.mayLoseChanges(voters) {
		text += "\n\nA backup on the blockservers may be newer than this metadata, and --lost does not look for one. " +
			"To have that checked, start without --lost, and run `ashlar doctor`."
	}
	return refuse("nothing was done; it needs --accept-loss.\n\n%s\n\nTo continue:\n\n  %s\n", text, command)
}

func (m *Machine) logCost(text string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			m.log.Warn(line)
		}
	}
}

// describeRisk returns paragraphs on what the count of damaged objects leaves out.
func (m *Machine) describeRisk(r recovery, c cost, voters int) (text string) {
	if others := m.listOthers(c.machines, r.machines); others != noMachine {
		text += "\n\nThis relies on the disks of " + others + "."
	}
	if r.mayLoseChanges(voters) {
		text += "\n\nIf the metadata has lost its quorum, the last changes may be lost too."
	}
	return text
}

const noMachine = "none"

// listOthers lists the names in machines, except this machine's and those in gone.
func (m *Machine) listOthers(machines, gone []string) string {
	others := slices.DeleteFunc(slices.Clone(machines), func(name string) bool { return name == m.Name() || slices.Contains(gone, name) })
	if len(others) == 0 {
		return noMachine
	}
	return strings.Join(others, ", ")
}

// findCost determines what data is lost by removing the disks and machines in Config.Lost. It asks the leader, because
// the local metadata is stale if the cluster has kept running without this machine. Without a leader, it reads the
// local metadata from which a recovery would start.
func (m *Machine) findCost() (cost, error) {
	c, err := m.askCost(context.Background())
	if err == nil {
		return c, nil
	}
	d, _ := m.findSurvivor()
	if d == nil {
		return c, fmt.Errorf("no disk here has metadata, and no leader responds (%w)", err)
	}
	return m.inspectCost(m.recovery, d)
}

// inspectCost reads the cost from the stopped metaserver on d.
func (m *Machine) inspectCost(lost recovery, d *disks.Disk) (c cost, err error) {
	err = m.disks.MetaFolderOf(d).Inspect(func(r state.Reader) (err error) {
		c, err = m.readCost(lost, r)
		return err
	})
	return c, err
}

func (m *Machine) askCost(ctx context.Context) (c cost, err error) {
	m.loadServers()
	if len(m.otherMetaservers()) == 0 {
		return c, protocol.Errorf(protocol.Unavailable, "this machine knows no metaserver of another one")
	}
	finding, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	cluster, err := m.openClientAs(finding, m.cfg.Client)
	if err != nil {
		return c, err
	}
	defer cluster.Close()
	status, err := cluster.Status(finding)
	if err != nil {
		return c, err
	}
	for m.hasUnprobedNode(status) && sleep.For(finding, probeInterval) {
		if later, err := cluster.Status(finding); err == nil {
			status = later
		}
	}
	all, err := admin.New(cluster).Nodes(ctx, false, true)
	if err != nil {
		return c, err
	}
	c.noteMachines(status, all)
	if gone := m.listLostNodes(m.recovery, status); len(gone) > 0 {
		c.live = m.findLiveNode(status, gone)
		if c.live != nil && !m.cfg.ReplaceRunningCluster {
			return c, nil
		}
		// This machine's blockservers have not started yet, so an unreachable block does not indicate a loss.
		c.Count, err = damage.CountAll(damage.Objects(ctx, cluster, damage.Query{Without: gone}))
	}
	return c, err
}

func (m *Machine) readCost(lost recovery, r state.Reader) (c cost, err error) {
	status, err := state.Status(r)
	if err != nil {
		return c, err
	}
	all, err := state.NodeInfos(r, true)
	if err != nil {
		return c, err
	}
	c.noteMachines(status, all)
	for _, member := range status.GetMembers() {
		if slices.Contains(lost.machines, member.GetMachine()) {
			c.members = append(c.members, member.GetId())
		}
	}
	c.version = pbversion.From(status.GetVersion())
	c.nodes = m.listLostNodes(lost, status)
	if len(c.nodes) > 0 {
		var outage state.Outage
		for _, node := range lost.silent {
			outage.Note(node, false, false)
		}
		c.Count, err = damage.CountAll(damage.Pages(func(after []byte) (*pb.DamagedAnswer, error) {
			return state.FindDamage(r, &pb.DamagedRequest{After: after, Without: c.nodes}, outage, costPage)
		}).Objects())
	}
	return c, err
}

// noteMachines records the names of the cluster's machines, including removed ones: an earlier startup with --lost may
// have crashed after removing their nodes.
func (c *cost) noteMachines(status *pb.ClusterStatus, nodes []*pb.NodeInfo) {
	for _, n := range nodes {
		if n.GetNode().GetState() == pb.NodeState_NODE_STATE_REMOVED {
			c.former = append(c.former, n.GetNode().GetZone())
		} else {
			c.machines = append(c.machines, n.GetNode().GetZone())
		}
	}
	for _, member := range status.GetMembers() {
		c.machines = append(c.machines, member.GetMachine())
	}
	slices.Sort(c.machines)
	c.machines = slices.DeleteFunc(slices.Compact(c.machines), func(name string) bool { return name == "" })
}

// listLostNodes returns the nodes of lost disks and machines, which would be removed from the cluster.
func (m *Machine) listLostNodes(lost recovery, status *pb.ClusterStatus) (nodes []uint32) {
	r := m.disks.Record()
	for _, e := range slices.Concat(r.Lost, r.Disks) {
		if disks.FindEntry(r.Lost, e.ID) != nil || slices.Contains(lost.disks, e.ID) {
			nodes = append(nodes, m.nodesOf(status, e)...)
		}
	}
	for _, name := range lost.machines {
		for _, n := range nodesIn(status, name) {
			nodes = append(nodes, n.GetNode())
		}
	}
	return nodes
}

// probeInterval is the time between two checks whether a new leader has heard from the nodes.
const probeInterval = 100 * time.Millisecond

// hasUnprobedNode reports whether the leader is too new to know if the machines named by --lost respond.
func (m *Machine) hasUnprobedNode(status *pb.ClusterStatus) bool {
	return slices.ContainsFunc(m.recovery.machines, func(name string) bool {
		return slices.ContainsFunc(nodesIn(status, name), func(n *pb.BlockNode) bool { return n.GetReachable() && !n.GetAnswered() })
	})
}
