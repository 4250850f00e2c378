package findings

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/hostport"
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
	join := advice.Join(slices.Concat([]string{"ashlar", "metaserver"}, advice.AccessFlags(j.Status.GetAccessRules()), []string{"--join"})...)
	switch needed := voters/2 + 1; {
	case responding != needed:
	case responding < voters:
		j.add(advice.NoSpareMetaserver, "", j.reviveVoters().all(), what, responding, voters, needed)
	case j.countMachines() >= spareMachines:
		next := advice.Read("start another one with `" + join + "`")
		if j.isRunByServer() {
			next = advice.Wait("`ashlar server` adds voters on three machines by itself; if this lasts, its log says why")
		}
		j.add(advice.NoSpareMetaserver, "", steps{next}, what, responding, voters, needed)
	case !j.isRunByServer():
		next := advice.Read("with three machines, run one on each: `" + join + "`")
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

func hostOfMember(m *pb.MetaMember) string {
	return cmp.Or(m.GetMachine(), hostport.Host(m.GetClientAddress()))
}

func freeMetadataSpace(m *pb.MetaMember) advice.Step {
	return advice.FreeSpace("free space on the disk of metaserver "+shortID(m.GetId())+", or move its folder to a larger one; then it catches up", "").On(hostOfMember(m))
}
