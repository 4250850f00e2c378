package survival

import (
	"cmp"
	"maps"
	"slices"
)

// loss lists the servers that fail with one disk, machine or zone. The numbers are indexes into the lists of the
// Cluster.
type loss struct {
	name               string
	metaservers, nodes []int
	// disk is the lost disk. A node that has another disk loses copies, but keeps running.
	disk uint64
}

// pick returns a failure scenario in which the metaservers and nodes that match the predicates are lost.
func (c *Cluster) pick(metaserver func(Metaserver) bool, node func(Node) bool) (l loss) {
	for i, m := range c.Metaservers {
		if metaserver(m) {
			l.metaservers = append(l.metaservers, i)
		}
	}
	for i, n := range c.Nodes {
		if node(n) {
			l.nodes = append(l.nodes, i)
		}
	}
	return l
}

func (c *Cluster) hosts() (hosts []string) {
	for _, m := range c.Metaservers {
		hosts = append(hosts, m.Host)
	}
	for _, n := range c.Nodes {
		hosts = append(hosts, n.Host)
	}
	return distinct(hosts)
}

func distinct[T cmp.Ordered](list []T) []T {
	slices.Sort(list)
	return slices.Compact(list)
}

func (c *Cluster) machineLosses() (losses []loss) {
	for _, host := range c.hosts() {
		l := c.pick(func(m Metaserver) bool { return m.Host == host }, func(n Node) bool { return n.Host == host })
		l.name = cmp.Or(c.nameOf(host), host)
		for _, i := range l.metaservers {
			l.name = cmp.Or(c.Metaservers[i].Machine, l.name)
		}
		losses = append(losses, l)
	}
	return losses
}

// nameOf returns the name that the nodes of this host, and no others, have for their machine. It returns "" if there is
// no such name, or the cluster is not run by `ashlar server`.
func (c *Cluster) nameOf(host string) string {
	at := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.Host == host })
	if at < 0 || !slices.ContainsFunc(c.Metaservers, func(m Metaserver) bool { return m.Machine != "" }) ||
		slices.ContainsFunc(c.Nodes, func(n Node) bool { return (n.Host == host) != (n.machine() == c.Nodes[at].machine()) }) {
		return ""
	}
	return c.Nodes[at].machine()
}

func (n Node) hasUnknownDisk() bool { return len(n.Disks) == 0 || slices.Contains(n.Disks, 0) }

// diskLosses returns a failure scenario for each known disk, and one for each machine whose disks are unknown.
// Containers with different host names can share a disk.
func (c *Cluster) diskLosses() (losses []loss) {
	hostsOf := map[uint64][]string{}
	var disks []uint64
	var covered []string
	note := func(disk uint64, host string) {
		if disk != 0 {
			disks, covered, hostsOf[disk] = append(disks, disk), append(covered, host), append(hostsOf[disk], host)
		}
	}
	for _, m := range c.Metaservers {
		note(m.Disk, m.Host)
	}
	for _, n := range c.Nodes {
		for _, disk := range n.Disks {
			note(disk, n.Host)
		}
	}
	for _, disk := range distinct(disks) {
		hosts := hostsOf[disk]
		l := c.pick(func(m Metaserver) bool { return m.Disk == disk || m.Disk == 0 && slices.Contains(hosts, m.Host) },
			func(n Node) bool {
				return slices.Contains(n.Disks, disk) || n.hasUnknownDisk() && slices.Contains(hosts, n.Host)
			})
		l.disk = disk
		losses = append(losses, l)
	}
	covered = distinct(covered)
	for _, host := range c.hosts() {
		if _, found := slices.BinarySearch(covered, host); !found {
			losses = append(losses, c.pick(func(m Metaserver) bool { return m.Host == host }, func(n Node) bool { return n.Host == host }))
		}
	}
	return losses
}

// zoneLosses returns a loss for each zone, but only if some zone spans several machines. If the zone of a voter is
// unknown, so is the outcome: it then returns the host of that voter, and no losses.
func (c *Cluster) zoneLosses() (losses []loss, unplaced string) {
	hostsOf := map[string][]string{}
	for _, n := range c.Nodes {
		hostsOf[n.Zone] = append(hostsOf[n.Zone], n.Host)
	}
	for _, m := range c.Metaservers {
		if m.Zone != "" {
			hostsOf[m.Zone] = append(hostsOf[m.Zone], m.Host)
		}
	}
	zones := slices.Sorted(maps.Keys(hostsOf))
	isWide := func(zone string) bool { return len(distinct(slices.Clone(hostsOf[zone]))) > 1 }
	if len(zones) < 2 || zones[0] == "" || !slices.ContainsFunc(zones, isWide) {
		return nil, ""
	}
	// A metaserver is lost with its machine, also if it names another zone than the other servers there.
	isIn := func(m Metaserver, zone string) bool { return slices.Contains(hostsOf[zone], m.Host) }
	for _, m := range c.Metaservers {
		if !m.Voter || slices.ContainsFunc(zones, func(zone string) bool { return isIn(m, zone) }) {
			continue
		}
		if m.Machine != "" { // Its nodes are joining or drained, and no flag would help.
			return nil, ""
		}
		return nil, m.Host
	}
	for _, zone := range zones {
		losses = append(losses, c.pick(func(m Metaserver) bool { return isIn(m, zone) }, func(n Node) bool { return n.Zone == zone }))
	}
	return losses, ""
}
