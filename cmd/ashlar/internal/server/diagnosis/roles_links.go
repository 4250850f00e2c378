package diagnosis

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// listTargetsOfRole returns the servers that a single role needs. With a leader, it leaves out those that the leader
// does not reach either, because the cluster's findings name them.
func (f Facts) listTargetsOfRole() (all []*target) {
	find := func(address string) *target {
		name := f.nameMachineAt(address)
		at := slices.IndexFunc(all, func(t *target) bool { return t.machine == name })
		if at < 0 {
			at = len(all)
			all = append(all, &target{machine: name})
		}
		all[at].addresses = append(all[at].addresses, address)
		return all[at]
	}
	if f.Status == nil {
		for _, address := range f.Peers {
			find(address)
		}
		// A response at another port tells a firewall from a machine that is off.
		for _, address := range f.AdminPeers {
			if f.nameMachineAt(address) != address && !slices.Contains(f.Peers, address) {
				find(address)
			}
		}
		return all
	}
	for _, m := range f.Status.GetMembers() {
		isReported := f.IsFromLeader() && m.GetSilent()
		if isReported || f.isOwnMember(m) || m.GetClientAddress() == "" {
			continue
		}
		t := find(m.GetClientAddress())
		t.needsClock = f.Role == Gateway
		if f.Role != Gateway {
			t.addresses = append(t.addresses, m.GetAdminAddress())
		}
		if f.Role == Metaserver && !f.IsFromLeader() {
			t.raftAddresses = append(t.raftAddresses, m.GetRaftAddress())
		}
	}
	return all
}

// nameMachineAt returns the host of an address. Another server on this machine is named by its address instead, so that
// its steps do not get the commands of this one.
func (f Facts) nameMachineAt(address string) string {
	host := hostport.Host(address)
	if hostport.IsLoopback(host) || slices.Contains(f.Place.Hosts, host) {
		return address
	}
	return host
}

func (f Facts) isOwnMember(m *pb.MetaMember) bool {
	return slices.ContainsFunc(f.Disks, func(d Disk) bool { return d.Member == m.GetId() })
}

// FindOwnServer returns what the status says of a single role. At most one of the results is not nil.
func (f Facts) FindOwnServer() (*pb.MetaMember, *pb.BlockNode) {
	for _, m := range filter(f.Status.GetMembers(), f.isOwnMember) {
		return m, nil
	}
	for _, n := range f.nodes() {
		if slices.ContainsFunc(f.Disks, func(d Disk) bool { return d.Node == n.GetNode() }) {
			return nil, n
		}
	}
	return nil, nil
}

// judgeClockOfGateway compares this clock with those of the metaservers. The leader does that only for its own servers.
func (j *judge) judgeClockOfGateway() {
	timed := filter(j.Links, func(l Link) bool { return l.HasClock })
	off := filter(timed, func(l Link) bool { return l.Ahead.Abs() > maxGatewayClockOffset })
	if len(off) <= len(timed)/2 {
		return
	}
	j.add(advice.ClockWrong.New(j.subject(), "the clock of this machine is wrong, and the gateway refuses requests that were signed 15 minutes from its time",
		advice.SetClock("set the clock of this machine, and synchronize it with NTP")), describeClocks(off)...)
}

// judgeInboundOfRole finds a firewall in front of this machine: the server and its disks work, and it reaches the
// leader, which does not reach it.
func (j *judge) judgeInboundOfRole() {
	if len(j.Causes) > 0 || j.isLeaderCutOff() || !j.IsRunning || j.Uptime < noticeTime || !j.IsFromLeader() {
		return
	}
	var address, why string
	switch m, n := j.FindOwnServer(); {
	case m.GetSilent():
		address, why = m.GetRaftAddress(), m.GetWhySilent()
	case n != nil && !n.GetReachable():
		address, why = n.GetAddress(), n.GetWhySilent()
	}
	if address == "" || !advice.BlamesNetwork(why) {
		return
	}
	why, _, _ = strings.Cut(why, "; ")
	j.add(advice.LinkBlocked.New(j.subject(), j.command()+" and its disks work, but the leader cannot connect to "+address,
		openLinkTo(address),
		advice.FixDNS("if no firewall is in the way, see that "+hostport.Host(address)+" leads to this machine on the others", address).Else()), why)
}

func (j *judge) judgeLinksOfRole() {
	broken := filter(j.Links, func(l Link) bool { return l.State != Open && l.State != PartlyOpen })
	gone := filter(broken, Link.mayBeDead)
	// Nothing is given up while there is another cause, whose end may bring the quorum back.
	isOnlyCause := len(j.Causes) == 0 && j.IsRunning && len(gone) == len(broken)
	if isOnlyCause && len(gone) > 0 && j.takesQuorum(j.listMembersBehind(gone)) {
		j.addLostMetaservers(gone)
		return
	}
	for _, l := range broken {
		kind, what, steps := l.describe()
		switch {
		case j.IsFromLeader() && l.State == Refused:
			continue // The leader is about to notice.
		case j.IsFromLeader() && l.State == Silent:
			kind, what = advice.LinkBlocked, "the leader reaches "+l.Machine+", but connections from this machine to "+l.Address+" get no response"
			steps = []advice.Step{openLinkTo(l.Address)}
		case l.State == Refused || l.State == Silent:
			steps = append(steps, checkNetwork(l))
		}
		j.add(kind.New(machineSubject(l.Machine), what, steps...), l.Error)
	}
}

// listMembersBehind returns the ids of the other metaservers at the ends of these links.
func (j *judge) listMembersBehind(links []Link) (ids []string) {
	for _, m := range j.Status.GetMembers() {
		name := j.nameMachineAt(m.GetClientAddress())
		if !j.isOwnMember(m) && slices.ContainsFunc(links, func(l Link) bool { return l.Machine == name }) {
			ids = append(ids, m.GetId())
		}
	}
	return ids
}

func (j *judge) addLostMetaservers(gone []Link) {
	var names []string
	for _, l := range gone {
		names = append(names, l.Machine)
	}
	for _, id := range j.listMembersBehind(gone) {
		j.explainDisk(Disk{Member: id})
	}
	slices.Sort(names)
	steps, evidence := j.reviveAny(gone)
	if j.Role == Metaserver {
		steps = append(steps, recoverFromSurvivor()...)
	} else {
		steps = append(steps, advice.Read("if they are lost for good, run `ashlar doctor` on a machine that has a metaserver").Else())
	}
	j.add(advice.QuorumLost.New("", noQuorumWithout+strings.Join(names, " and "), steps...), evidence...)
}

// recoverFromSurvivor returns the last resort of a separate metaserver after a lost quorum.
func recoverFromSurvivor() []advice.Step {
	const flag = "--recover-from-survivor"
	return []advice.Step{
		advice.RestartServer("only if they are lost for good, stop this metaserver, and start it with "+flag+
			"; if anything could be lost, this says what, and changes nothing", flag).Else(),
		advice.RestartServer("if it reports a loss, accept that, on one machine only; leave both flags out at the next start", flag, "--accept-loss").
			Losing().See("docs/recover/quorum.md"),
	}
}
