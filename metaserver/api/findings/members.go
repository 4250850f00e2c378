package findings

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/metaserver/api/survival"
	"github.com/ashlar/ashlar/protocol/pb"
)

// spareMachines is how many machines it takes to keep a quorum of metaservers without any one of them.
const spareMachines = 3

// isRunByServer reports whether any machine runs the all-in-one `ashlar server` command. If so, advice to the operator
// refers to that command.
func (j *judge) isRunByServer() bool {
	return slices.ContainsFunc(j.Status.GetMembers(), func(m *pb.MetaMember) bool { return m.GetMachine() != "" })
}

// advise chooses between the advice for single-role servers and the advice for `ashlar server`.
func (j *judge) advise(roles, server string) string {
	if j.isRunByServer() {
		return server
	}
	return roles
}

// nameRoleLine names both ways to start a role, because the leader does not know whether the other machine has a unit.
func nameRoleLine(args string) string {
	return "`ashlar service " + args + "` (without systemd: `ashlar " + args + "`)"
}

// countMachines counts the reachable machines, which are the only ones that can host a new Raft voter.
func (j *judge) countMachines() int {
	hosts := map[string]bool{}
	for _, m := range j.Status.GetMembers() {
		if !m.GetSilent() {
			hosts[survival.HostOf(m.GetClientAddress())] = true
		}
	}
	for _, n := range j.Nodes {
		if n.GetNode().GetReachable() && n.GetNode().GetState() != pb.NodeState_NODE_STATE_REMOVED {
			hosts[survival.HostOf(n.GetNode().GetAddress())] = true
		}
	}
	return len(hosts)
}

// judgeQuorum reports a Raft group that cannot tolerate the loss of a voter. This is treated as a fault only if there
// are enough machines to avoid it.
func (j *judge) judgeQuorum() {
	voters, responding := 0, 0
	for _, m := range j.Status.GetMembers() {
		if m.GetVoter() {
			voters++
			if !m.GetSilent() {
				responding++
			}
		}
	}
	const what = "if one more metaserver fails, nothing can be written: %d of %d respond, and the quorum is %d"
	join := nameRoleLine("metaserver --join")
	switch needed := voters/2 + 1; {
	case responding != needed:
	case responding < voters:
		j.add(advice.NoSpareMetaserver, "", j.reviveVoters().all(), what, responding, voters, needed)
	case j.countMachines() >= spareMachines:
		next := advice.Read("start another one with " + join)
		if j.isRunByServer() {
			next = advice.Wait("`ashlar server` adds voters on three machines by itself; if this lasts, its log says why")
		}
		j.add(advice.NoSpareMetaserver, "", steps{next}, what, responding, voters, needed)
	case !j.isRunByServer():
		next := advice.Read("with three machines, run one on each: " + join)
		f := j.add(advice.NoSpareMetaserver, "", steps{next}, what, responding, voters, needed)
		f.Severity = pb.Finding_NOTE
	}
}

func (j *judge) judgeMembers() {
	for _, m := range j.Status.GetMembers() {
		if !m.GetSilent() {
			continue
		}
		what, evidence := j.describeSilence(j.describeSilentMember(m))
		f := j.add(advice.MetaserverSilent, memberSubject(m), j.reviveMember(m).all(), "metaserver %s (%s) %s", shortID(m.GetId()), m.GetClientAddress(), what)
		f.Evidence = evidence
	}
}

// listMemberLinks returns the links in this state between members that respond.
func (j *judge) listMemberLinks(state pb.Link_State) (bad []badLink) {
	responding := slices.DeleteFunc(slices.Clone(j.Status.GetMembers()), (*pb.MetaMember).GetSilent)
	for _, from := range responding {
		for _, l := range from.GetBadLinks() {
			at := slices.IndexFunc(responding, func(m *pb.MetaMember) bool { return m.GetId() == l.GetMember() })
			if at >= 0 && l.GetState() == state {
				observer, peer := "metaserver "+shortID(from.GetId()), "metaserver "+shortID(l.GetMember())
				bad = append(bad, badLink{l, observer, peer, hostOfMember(from), hostOfMember(responding[at])})
			}
		}
	}
	return bad
}

// judgeMemberLinks reports the broken links between voters, and the voters without which the others then elect nobody.
func (j *judge) judgeMemberLinks() {
	broken := j.listMemberLinks(pb.Link_BROKEN)
	if len(broken) == 0 {
		return
	}
	voters := slices.DeleteFunc(slices.Clone(j.Status.GetMembers()), func(m *pb.MetaMember) bool { return !m.GetVoter() })
	responding := slices.DeleteFunc(slices.Clone(voters), (*pb.MetaMember).GetSilent)
	var needed []string
	for i, m := range responding {
		if others := slices.Delete(slices.Clone(responding), i, i+1); links.CountElectors(others, links.IsBroken) <= len(voters)/2 {
			needed = append(needed, hostOfMember(m))
		}
	}
	what := "metaservers that run cannot connect %s"
	if len(needed) > 0 {
		what += "; the quorum may end if the metaserver on " + strings.Join(slices.Compact(slices.Sorted(slices.Values(needed))), " or ") + " stops"
	}
	j.addLinks(advice.MetaserverUnreachable, broken, what)
}

func hostOfMember(m *pb.MetaMember) string {
	return cmp.Or(m.GetMachine(), hostport.Host(m.GetClientAddress()))
}

func freeMetadataSpace(m *pb.MetaMember) advice.Step {
	return advice.FreeSpace("free space on the disk of metaserver "+shortID(m.GetId())+", or move its folder to a larger one; then it catches up", "").On(hostOfMember(m))
}
