package diagnosis

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxRoundTrip is the timeout of Raft's heartbeats and of the leader's pings. Clients and gateways have no such limit.
const maxRoundTrip = time.Second

func openFirewall(address string) advice.Step {
	return advice.OpenLink("allow TCP to "+address+" and the cluster's other ports in the firewalls of both machines", address)
}

func matchMTU(address string) advice.Step {
	return advice.OpenLink("give the machines, switch ports and tunnels on the way to "+address+" the same MTU", address)
}

// mendSilence returns the step for what the leader has observed of a server.
func mendSilence(reason pb.Link_Reason, address string) advice.Step {
	if reason == pb.Link_STALLED {
		return matchMTU(address)
	}
	return openFirewall(address)
}

// explainPath returns the steps and the evidence for a request to a machine that has failed.
func (j *judge) explainPath(address, machine string) (steps []advice.Step, evidence string) {
	path := j.Paths[address]
	const look = "look for the cause on "
	lookThere := advice.Show(look+machine, "doctor").On(machine)
	lookThereNext := advice.Show("if the link works, "+look+machine, "doctor").On(machine).Else()
	checkLink := advice.OpenLink("if there is none, check the network on the way to "+address, address).Else()
	switch path.State {
	case pathcheck.Unanswered:
		return []advice.Step{openFirewall(address), lookThereNext}, "connections to " + address + " get no response"
	case pathcheck.LosesLargePackets:
		return []advice.Step{matchMTU(address), lookThereNext}, "small packets pass to " + address + ", and large ones do not"
	case pathcheck.Refused:
		evidence = "connections to " + address + " are refused"
	case pathcheck.Mute:
		evidence = address + " accepts connections, but does not respond even to a small request"
	case pathcheck.Works:
		evidence = "large packets pass to " + address + ", with a round trip of " + formatRoundTrip(path.RoundTrip)
	}
	return []advice.Step{lookThere, checkLink}, evidence
}

func formatRoundTrip(d time.Duration) string { return fmt.Sprint(max(d.Milliseconds(), 1), " ms") }

// isMissedByLeader reports whether the leader cannot use this server.
func (f Facts) isMissedByLeader() bool {
	member, node := f.FindOwnServer()
	isNodeSilent := node != nil && !node.GetReachable()
	return f.IsFromLeader() && (member.GetSilent() || isNodeSilent)
}

// measureLeader adds the link to a leader that misses this server, if the distance explains that.
func (f *Facts) measureLeader(ctx context.Context) {
	leader := f.findLeader()
	link := Link{Machine: f.nameMachineOf(leader), Address: leader.GetClientAddress()}
	isProbed := slices.ContainsFunc(f.Links, func(l Link) bool { return l.Machine == link.Machine })
	if isProbed || hostport.Host(link.Address) == f.Host {
		return
	}
	link.RoundTrip, _ = pathcheck.MeasureRoundTrip(ctx, link.Address)
	if link.RoundTrip >= maxRoundTrip {
		f.Links = append(f.Links, link)
	}
}

// judgeLatency finds the machines that are too far away. Their timeouts look like many other faults.
func (j *judge) judgeLatency() {
	isServed := j.isSingleRole() && j.IsFromLeader() && !j.isMissedByLeader()
	if j.isClient() || j.Role == Gateway || isServed {
		return
	}
	for _, l := range filter(j.Links, func(l Link) bool { return l.RoundTrip >= maxRoundTrip }) {
		what := "a round trip to " + l.Machine + " takes " + formatRoundTrip(l.RoundTrip) + ", and servers need less than " + formatRoundTrip(maxRoundTrip)
		j.explainMachine(l.Machine)
		for _, n := range j.nodes() { // A separate blockserver names no machine.
			if hostport.Host(n.GetAddress()) == hostport.Host(l.Address) {
				j.explain(machineSubject(l.Machine), Disk{Node: n.GetNode()})
			}
		}
		if j.isMissedByLeader() {
			j.explainServer()
		}
		j.add(advice.LatencyTooHigh.New(machineSubject(l.Machine), what,
			advice.OpenLink("find a shorter route to "+l.Address+", or relieve the link if it is saturated", l.Address)))
	}
}
