package machine

import (
	"context"
	"errors"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Two machines with one name would count as one. So only the first machine of a zone is named after it, and the others
// get the names that they would have without --zone. Machines that join at the same moment can still choose one name,
// and releases before 0.9 gave it to the whole zone. The machine with the oldest node then keeps it.

// errRenamed ends a role that must start again to tell the cluster the machine's name.
var errRenamed = errors.New("the machine has another name")

// takeZone applies Config.Zone to the record. A member of a cluster keeps its name until it knows that the new one is free.
func takeZone(r *disks.Record, zone string) {
	switch {
	case zone == "" || zone == r.Zone():
	case r.Cluster.IsZero():
		r.SetNames(zone, zone)
	default:
		r.WantsZoneAsName = r.WantsZoneAsName || r.Name == r.Zone()
		r.SetNames(r.Name, zone)
	}
}

// chooseNames returns the name and the zone of a machine that joins. One that was wiped takes its old name again.
func (m *Machine) chooseNames(ctx context.Context) (name, zone string, err error) {
	c, err := m.openClient(ctx)
	if err != nil {
		return "", "", err
	}
	defer c.Close()
	status, err := c.Status(ctx)
	if err != nil {
		return "", "", err
	}
	name, zone = m.chooseNamesIn(status)
	return name, zone, nil
}

func (m *Machine) chooseNamesIn(status *pb.ClusterStatus) (name, zone string) {
	r := m.disks.Record()
	name, zone = r.Name, r.Zone()
	for _, n := range status.GetNodes() {
		// The predecessor may have got its name at another address.
		inheritsZone := m.cfg.Zone == "" && len(m.cfg.Peers) > 0
		if n.GetZone() != "" && m.hasPortOf(n) && (inheritsZone || n.GetZone() == m.cfg.Zone) {
			name, zone = topology.MachineOf(n), n.GetZone()
		}
	}
	isElsewhere := func(n *pb.BlockNode) bool {
		if m.cfg.Zone != "" {
			return !m.hasPortOf(n)
		}
		return hostport.IsLoopback(m.cfg.Advertise) || hostport.Host(n.GetAddress()) != m.cfg.Advertise
	}
	switch {
	case !slices.ContainsFunc(nodesIn(status, name), isElsewhere):
		return name, zone
	case m.cfg.Zone != "":
		return m.findFreeName(status), zone
	}
	name = addSuffix(name, r.Machine)
	return name, name
}

func (m *Machine) hasPortOf(n *pb.BlockNode) bool {
	return m.hasAddress(n.GetAddress(), disks.Max, ports.Block)
}

// findFreeName returns a name for a machine whose present one is taken.
func (m *Machine) findFreeName(status *pb.ClusterStatus) string {
	name := m.cfg.defaultName()
	if len(nodesIn(status, name)) == 0 {
		return name
	}
	return addSuffix(name, m.disks.Record().Machine)
}

func addSuffix(name string, machine protocol.ID) string {
	suffix := "-" + machine.String()[:4]
	return name[:min(len(name), protocol.MaxZoneLength-len(suffix))] + suffix
}

// followName keeps the machine's name unique, and known to the cluster. It reports whether the name has changed. The
// roles then restart by themselves. The caller holds m.changing.
func (m *Machine) followName(status *pb.ClusterStatus) (isRenamed bool, err error) {
	r := m.disks.Record()
	isOwn := func(n *pb.BlockNode) bool {
		isRecorded := slices.ContainsFunc(r.Disks, func(e disks.Entry) bool { return e.Node == n.GetNode() })
		return isRecorded || m.hasPortOf(n) || m.cfg.BasePort == 0
	}
	// A silent node with this name may be on a former disk of this machine. The nodes are sorted by age.
	namesakes := slices.DeleteFunc(nodesIn(status, r.Name), func(n *pb.BlockNode) bool {
		responds := n.GetReachable() && n.GetAnswered()
		return !responds && !isOwn(n)
	})
	lacksName := func(n *pb.BlockNode) bool { return isOwn(n) && n.GetReachable() && n.GetMachine() == "" }
	name := r.Name
	switch {
	case r.WantsZoneAsName:
		if !slices.ContainsFunc(nodesIn(status, r.Zone()), func(n *pb.BlockNode) bool { return !isOwn(n) }) {
			name = r.Zone()
		}
	case len(namesakes) > 0 && !isOwn(namesakes[0]):
		name = m.findFreeName(status)
	case r.Name == r.Zone():
	case featurelevel.NeedsMigration(status.GetFeatureLevel()): // The state would drop the name again.
	case slices.ContainsFunc(status.GetNodes(), lacksName):
		m.registersAgain.Store(true)
	}
	err = m.disks.Update(func(r *disks.Record) {
		r.SetNames(name, r.Zone())
		r.WantsZoneAsName = false
	})
	if err != nil || name == r.Name {
		return false, err
	}
	m.log.Info("this machine has a new name; the first machine of a zone is named after it", "name", name, "former_name", r.Name, "zone", r.Zone())
	return true, nil
}

// runsUnderFormerName reports whether a role has yet to restart with the machine's name.
func (m *Machine) runsUnderFormerName(status *pb.ClusterStatus) bool {
	r := m.disks.Record()
	isFormer := func(name string) bool { return name != "" && name != r.Name }
	return slices.ContainsFunc(r.Disks, func(e disks.Entry) bool {
		isFormerNode := func(n *pb.BlockNode) bool { return m.isNodeOf(e, n) && n.GetReachable() && isFormer(n.GetMachine()) }
		isFormerMember := func(member *pb.MetaMember) bool {
			return member.GetId() == e.Meta.ID && !member.GetSilent() && isFormer(member.GetMachine())
		}
		return slices.ContainsFunc(status.GetNodes(), isFormerNode) || slices.ContainsFunc(status.GetMembers(), isFormerMember)
	})
}
