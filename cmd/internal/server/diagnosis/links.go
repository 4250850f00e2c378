package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// maxClockOffset is the offset from which a clock counts as a cause. The leader reports smaller ones.
	maxClockOffset = time.Hour
	// maxGatewayClockOffset leaves clients a part of the 15 minutes that S3 signatures allow.
	maxGatewayClockOffset = 10 * time.Minute
	// noticeTime is how long the leader may take to notice a server that has started.
	noticeTime = 20 * time.Second
)

// mayBeDead includes unknown names, because the name of a container ends with it.
func (l Link) mayBeDead() bool {
	return slices.Contains([]LinkState{PartlyOpen, Refused, Silent, UnknownName, Foreign}, l.State)
}

func (j *judge) hasOpenLink() bool {
	return slices.ContainsFunc(j.Links, func(l Link) bool { return l.State == Open })
}

func (j *judge) judgeClocks() {
	const step = "set the clock of %s, and synchronize it with NTP; the servers then continue by themselves"
	// The leader compares the clocks of its own servers, but not those of gateways.
	isUnchecked := j.Role == Gateway && j.IsFromLeader()
	limit := maxClockOffset
	if isUnchecked {
		limit = maxGatewayClockOffset
	}
	timed := filter(j.Links, func(l Link) bool { return l.HasClock })
	off := filter(timed, func(l Link) bool { return l.Ahead.Abs() > limit })
	evidence := describeClocks(off)
	addHere := func(effect string) {
		j.explainServer()
		here := advice.SetClock(fmt.Sprintf(step, "this machine"))
		j.add(advice.ClockWrong.New(j.subject(), "the clock of this machine is wrong, so "+effect, here), evidence...)
	}
	isOutvoted := len(off) > 1 && len(off) == len(timed)
	isWrongHere := j.IsClockBehind || isOutvoted
	switch {
	case isUnchecked:
		if len(off) > len(timed)/2 {
			addHere("the gateway refuses requests that were signed 15 minutes from its time")
		}
	case isWrongHere && !j.IsCurrent:
		addHere("certificates are not valid here")
	default:
		for i, l := range off {
			steps := []advice.Step{advice.SetClock(fmt.Sprintf(step, l.Machine)).On(l.Machine)}
			if len(timed) == 1 {
				steps = append(steps, advice.SetClock("if that one is right, set the clock of this machine").Else())
			}
			j.explainMachine(l.Machine)
			j.add(advice.ClockWrong.New(machineSubject(l.Machine), evidence[i], steps...))
		}
	}
}

func describeClocks(links []Link) (lines []string) {
	for _, l := range links {
		way := "ahead of"
		if l.Ahead < 0 {
			way = "behind"
		}
		lines = append(lines, fmt.Sprintf("the clock of %s is %s %s this machine's", l.Machine, text.Age(l.Ahead.Abs().Round(time.Minute)), way))
	}
	return lines
}

func (j *judge) judgeLinks() {
	for _, l := range j.Links {
		if l.State == Blocked || l.State == NoDNS {
			j.addLink(l)
		}
	}
	gone := filter(j.Links, func(l Link) bool {
		// A single role needs only one of the metaservers on a host.
		isEnough := l.State == PartlyOpen && j.isSingleRole()
		return l.mayBeDead() && !isEnough
	})
	// Nothing is given up while there is another cause, whose end may bring the quorum back.
	isOnlyCause := len(j.Causes) == 0 && j.IsRunning
	switch {
	case len(gone) == 0:
	case !j.hasLeader() && j.IsRunning && j.findFormerHost() != "":
		j.addMoved(gone)
	case isOnlyCause && j.takesQuorum(j.listSilentMembers(gone)):
		j.addLostMachines(filter(gone, func(l Link) bool { return len(j.listSilentMembers([]Link{l})) > 0 }))
	case isOnlyCause && j.Status == nil && j.lacksMetadata() && len(gone) == len(j.Links):
		j.addNoMetaserver(j.reviveAny(gone))
	default:
		for _, l := range gone {
			// The cluster's findings name the roles that are silent.
			if l.State != PartlyOpen {
				j.addLink(l)
			}
		}
	}
}

// describe returns the finding of a link, and the steps that bring it back.
func (l Link) describe() (kind *advice.Kind, what string, steps []advice.Step) {
	name, host := l.Machine, hostport.Host(l.Address)
	start := advice.StartServer("start the server on " + name + "; if it fails, `ashlar doctor` there says why").On(name)
	dns := advice.FixDNS("make "+host+" resolve to that machine, in DNS or /etc/hosts", l.Address)
	switch l.State {
	case Blocked:
		return advice.LinkBlocked, name + " is up, but connections from this machine to " + l.Address + " get no response", []advice.Step{openFirewall(l.Address)}
	case NoDNS:
		return advice.NameUnresolved, "DNS does not respond when asked for " + host, []advice.Step{dns}
	case UnknownName:
		return advice.NameUnresolved, "DNS does not know " + host, []advice.Step{dns, start.Else()}
	case Foreign:
		return advice.AddressChanged, "the address of " + name + " now leads to another cluster", []advice.Step{dns, start.Else()}
	case PartlyOpen:
		return advice.ServerStopped, "the server on " + name + " runs without some of its disks", []advice.Step{
			advice.Show("on "+name+", find the cause, and try the harmless steps there", "doctor").On(name),
		}
	case Refused:
		return advice.ServerStopped, name + " is up, but nothing listens at " + l.Address, []advice.Step{start}
	}
	return advice.MachineUnreachable, name + " does not respond at any port", []advice.Step{
		advice.StartServer("switch " + name + " on, and start its server").On(name),
	}
}

// checkNetwork is for a firewall that looks like a stopped server or machine.
func checkNetwork(l Link) advice.Step {
	return advice.OpenLink("if the server runs there, check the network and the firewalls on the way to "+l.Address, l.Address).Else()
}

func (j *judge) addLink(l Link) {
	kind, what, steps := l.describe()
	if l.State == Refused || l.State == Silent {
		steps = append(steps, checkNetwork(l))
	}
	if j.Status == nil && j.isSingleRole() && !j.hasOpenLink() {
		steps = append(steps, advice.Read("if the metaservers have moved or were all replaced, restart this server with the admin address of a present one in --join").Else())
	}
	// See listTargets.
	isReachedByLeader := j.isSingleRole() && j.IsFromLeader()
	switch {
	case isReachedByLeader && l.State == Refused:
		return // The leader is about to notice.
	case isReachedByLeader && l.State == Silent:
		kind, what = advice.LinkBlocked, "the leader reaches "+l.Machine+", but connections from this machine to "+l.Address+" get no response"
		steps = []advice.Step{openFirewall(l.Address)}
	case isReachedByLeader:
	case j.countUnreadable() > 0:
		what += "; " + text.Count(j.countUnreadable(), "block") + " cannot be read"
	case l.mayBeDead() && l.State != Refused && j.IsFromLeader() && j.askRemove(l.Machine).Action == verdict.Remove:
		steps = append(steps, advice.Run("if the machine is lost for good, continue without it; this is refused if any object needs it",
			"node", "remove", "--machine", l.Machine).Else())
	}
	if !isReachedByLeader {
		j.explainMachine(l.Machine)
	}
	j.add(kind.New(machineSubject(l.Machine), what, steps...), l.Error)
}

// reviveAny returns an alternative for each machine, and the evidence.
func (j *judge) reviveAny(gone []Link) (steps []advice.Step, evidence []string) {
	for _, l := range gone {
		_, what, more := l.describe()
		steps = appendAlternative(steps, more...)
		evidence = append(evidence, what+": "+l.Error)
		j.explainMachine(l.Machine)
	}
	return append(steps, checkNetwork(gone[0])), evidence
}

// listSilentMembers returns the voters on these machines that do not respond.
func (j *judge) listSilentMembers(links []Link) (ids []string) {
	for _, m := range j.Status.GetMembers() {
		isThere := func(l Link) bool { return l.Machine == j.nameMachineOf(m) && (l.State != PartlyOpen || m.GetSilent()) }
		if m.GetVoter() && slices.ContainsFunc(links, isThere) {
			ids = append(ids, m.GetId())
		}
	}
	return ids
}

// hasRunningVoter reports whether a machine that lacks some of its voters still runs another one.
func (j *judge) hasRunningVoter(l Link) bool {
	return l.State == PartlyOpen && slices.ContainsFunc(j.Status.GetMembers(), func(m *pb.MetaMember) bool {
		return j.nameMachineOf(m) == l.Machine && m.GetVoter() && !m.GetSilent()
	})
}

func (j *judge) addLostMachines(gone []Link) {
	// Such a machine may serve reads, and can recover with a smaller loss than this one.
	if at := slices.IndexFunc(gone, j.hasRunningVoter); at >= 0 && !j.isSingleRole() {
		kind, what, steps := gone[at].describe()
		j.explainMachine(gone[at].Machine)
		j.add(kind.New(machineSubject(gone[at].Machine), what+"; the metadata has no quorum without them, so the store takes no writes", steps...), gone[at].Error)
		return
	}
	var names []string
	for _, l := range gone {
		names = append(names, l.Machine)
	}
	slices.Sort(names)
	steps, evidence := j.reviveAny(gone)
	switch {
	case j.Role == Metaserver:
		steps = append(steps, recoverFromSurvivor()...)
	case j.askRemove(names...).Action == verdict.BeginGroup:
		steps = append(steps, continueWithout([]string{"node", "remove", "--machine", strings.Join(names, ",")})...)
	default:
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

// findFormerHost returns the host under which the cluster knows this machine, if that is not its host any more.
func (j *judge) findFormerHost() string {
	known := j.FormerHost
	for _, n := range j.nodes() {
		if slices.ContainsFunc(j.Disks, func(d Disk) bool { return d.Node == n.GetNode() && !d.IsFaulty() }) {
			known = hostport.Host(n.GetAddress())
		}
	}
	// The ports of a single role may be at different hosts.
	if known == j.Host || j.isSingleRole() {
		return ""
	}
	return known
}

// addMoved does not need the new addresses of the others: they tell theirs when they call this machine.
func (j *judge) addMoved(gone []Link) {
	_, evidence := j.reviveAny(gone)
	var steps []advice.Step
	for _, l := range gone {
		steps = append(steps, advice.RestartServer("restart the server on "+l.Machine+" with --join "+j.Host+", and with its own new address in --listen",
			"--join", j.Host).On(l.Machine))
	}
	if !slices.ContainsFunc(j.Disks, Disk.hasWorkingMetadata) {
		steps = []advice.Step{advice.Read("restart this server with the new address of a machine that has a metaserver in --join")}
	}
	steps = append(steps, advice.Read("if they have not moved, check that they run; if this machine is a clone, stop it").See("docs/recover/quorum.md").Else())
	what := fmt.Sprintf("this machine has moved from %s to %s, and does not find the others at their former addresses", j.findFormerHost(), j.Host)
	j.add(advice.AddressChanged.New(j.subject(), what, steps...), evidence...)
}

// judgeInbound finds a firewall in front of this machine: its roles work and reach the leader, which reaches none of them.
func (j *judge) judgeInbound() {
	isOnlySuspect := len(j.Causes) == 0 && !j.isLeaderCutOff() && len(j.Peers) > 0
	isHeard := j.IsRunning && j.Uptime >= noticeTime && j.IsFromLeader()
	if !isOnlySuspect || !isHeard {
		return
	}
	var address string
	var silent advice.SilentServer
	switch m, n := j.FindOwnServer(); {
	case slices.ContainsFunc(filter(j.nodes(), j.hasNode), (*pb.BlockNode).GetReachable):
		return
	case n != nil:
		address, silent = n.GetAddress(), n
	case m.GetSilent():
		address, silent = m.GetRaftAddress(), m
	default:
		return
	}
	host := hostport.Host(address)
	hasMoved := host != j.Host && !j.isSingleRole()
	if hasMoved || !advice.IsUnanswered(advice.SilenceOf(silent)) {
		return
	}
	why, _, _ := strings.Cut(silent.GetWhySilent(), "; ")
	j.explainServer()
	j.add(advice.LinkBlocked.New(j.subject(), j.command()+" and its disks work, but the leader cannot connect to "+address,
		mendSilence(advice.SilenceOf(silent), address),
		advice.FixDNS("if no firewall is in the way, check that "+host+" leads to this machine on the others", address).Else()), why)
}
