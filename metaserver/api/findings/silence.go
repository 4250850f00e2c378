package findings

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

// silentServer is a blockserver or a metaserver that does not respond.
type silentServer struct {
	name, subject, address string
	// machine is empty unless `ashlar server` runs it. path is the folder of its disk, if that is known.
	machine, path string
	// code chooses the steps. why is only quoted.
	code        pb.Link_Reason
	why         string
	sinceUnixMs int64
	// replacement applies if it does not return.
	replacement steps
}

func (j *judge) describeSilentNode(n *pb.NodeInfo) silentServer {
	b := n.GetNode()
	return silentServer{
		name: names([]*pb.NodeInfo{n}), subject: nodeSubject(b), address: b.GetAddress(), machine: j.machineOf(b), path: j.DiskPaths[b.GetNode()],
		code: advice.SilenceOf(b), why: b.GetWhySilent(), sinceUnixMs: b.GetSilentSinceUnixMs(), replacement: j.replaceNode(n),
	}
}

func (j *judge) describeSilentMember(m *pb.MetaMember) silentServer {
	return silentServer{
		name: "metaserver " + shortID(m.GetId()), subject: memberSubject(m), address: m.GetRaftAddress(), machine: m.GetMachine(),
		code: advice.SilenceOf(m), why: m.GetWhySilent(), sinceUnixMs: m.GetSilentSinceUnixMs(), replacement: j.replaceMember(m),
	}
}

// machineOf returns the name of the machine whose `ashlar server` runs b, or "".
func (j *judge) machineOf(b *pb.BlockNode) string {
	if !j.isRunByServer() {
		return ""
	}
	return topology.MachineOf(b)
}

func (j *judge) hostOf(b *pb.BlockNode) string {
	return cmp.Or(j.machineOf(b), hostport.Host(b.GetAddress()))
}

// findRunningMachines returns the machines of which some server responds, if only to report its failed disk.
func (j *judge) findRunningMachines() map[string]bool {
	running := map[string]bool{}
	for _, m := range j.Status.GetMembers() {
		if !m.GetSilent() {
			running[m.GetMachine()] = true
		}
	}
	for _, n := range j.nodes {
		if b := n.GetNode(); b.GetReachable() || advice.SilenceOf(b) == pb.Link_NO_DISK {
			running[j.machineOf(b)] = true
		}
	}
	delete(running, "")
	return running
}

// hasResponded reports whether the reason comes from a response, and not from the network.
func (s silentServer) hasResponded() bool { return !advice.IsUnanswered(s.code) }

// describeSilence returns the predicate of the finding's sentence, and its evidence.
func (j *judge) describeSilence(s silentServer) (what string, evidence []string) {
	what = "does not respond"
	if s.sinceUnixMs != 0 {
		what = "has not responded for " + text.Age(j.Now.Sub(time.UnixMilli(s.sinceUnixMs)))
	}
	why, _, _ := strings.Cut(s.why, "; ")
	switch {
	case s.code == pb.Link_REPLACED:
		return what + ": another server has taken its address, as after a start on a wrong or empty folder", []string{why}
	case s.code == pb.Link_NO_COPIES:
		return strings.TrimPrefix(why, "it "), nil
	case s.code == pb.Link_LATE:
		what = "responds too slowly to be used"
	case s.hasResponded():
		return what + ": " + why, nil
	case s.code == pb.Link_STALLED:
		what = "cannot be used, because its link loses large packets"
	}
	if why != "" {
		evidence = append(evidence, "from metaserver "+shortID(j.Status.GetAnsweredBy())+" to "+s.address+": "+why)
	}
	if j.running[s.machine] {
		evidence = append(evidence, "other servers of machine "+s.machine+" respond")
	}
	return what, evidence
}

// remedy has the steps for the likely cause of a silence, for the other possible one, and for a server that does
// not return.
type remedy struct{ likely, possible, replacement steps }

func (r remedy) all() steps { return either(r.likely, r.possible, r.replacement) }

// merge adds the steps of other. Those for the disks of one machine are often the same.
func (r *remedy) merge(other remedy) {
	add := func(to, from steps) steps {
		for _, s := range from {
			if len(to) < maxNamed && !slices.ContainsFunc(to, func(have advice.Step) bool { return have.Text == s.Text }) {
				to = append(to, s)
			}
		}
		return to
	}
	*r = remedy{add(r.likely, other.likely), add(r.possible, other.possible), add(r.replacement, other.replacement)}
}

func (j *judge) chooseRemedy(s silentServer) remedy {
	host := cmp.Or(s.machine, hostport.Host(s.address))
	start, target := "start "+s.name+" again", s.address
	if s.machine != "" && !j.running[s.machine] {
		start, target = "check that `ashlar server` runs on "+host, hostport.Host(s.address)
	}
	disk := "mount or reconnect " + cmp.Or(s.path, "the disk of "+s.name) + " on " + host + ", and check that it is writable"
	link := "check that the network and the firewall let the other servers reach " + target
	r := remedy{replacement: s.replacement}
	switch {
	case s.code == pb.Link_NO_DISK:
		r.likely = steps{advice.CheckDisk(disk, s.path).On(host)}
	case s.code == pb.Link_REPLACED:
		folder := cmp.Or(s.path, "its former folder")
		r.likely = steps{advice.Read("on " + host + ", see that " + folder + " is mounted and spelled correctly in the server's settings, and restart it").On(host)}
	case s.code == pb.Link_LATE:
		r.likely, r.replacement = steps{checkLoad(host)}, nil
	case s.hasResponded():
		why, next, _ := strings.Cut(s.why, "; ")
		r.likely = steps{advice.Read(s.name + ": " + why + "; " + cmp.Or(next, "its log says more")).On(host)}
		r.replacement = nil // It runs, and has its disk.
	case s.code == pb.Link_STALLED:
		r.likely, r.replacement = steps{matchMTU(host, s.address)}, nil
	case s.code == pb.Link_UNRESOLVED:
		r.likely = steps{resolveName(s.address)}
		// The name of a container exists only while it runs.
		r.possible = steps{advice.StartServer("if it is stopped or has a new name, " + start).On(host)}
	case j.running[s.machine] && s.code == pb.Link_TIMEOUT:
		// Only that machine can tell a blocked port from a disk that hangs.
		r.likely = steps{advice.OpenLink(link, s.address).On(host)}
		r.possible, r.replacement = steps{advice.Show("if they do, look for a disk that hangs, on "+host, "doctor").On(host)}, nil
	case j.running[s.machine]:
		r.likely = steps{advice.CheckDisk(disk, s.path).On(host)}
		r.possible = steps{advice.OpenLink("if the disk works, "+link, s.address).On(host)}
	default:
		r.likely = steps{advice.StartServer(start).On(host)}
		r.possible = steps{advice.OpenLink("if it runs, "+link, s.address).On(host)}
	}
	return r
}

func checkLoad(host string) advice.Step {
	return advice.Read("look at the CPU load of " + host + ", and at the bandwidth, the load and the packet loss of its links").On(host)
}

func matchMTU(host, address string) advice.Step {
	mtu := "give " + host + " and its switch port the same MTU as the other machines, and check its link for packet loss"
	return advice.OpenLink(mtu, address).On(host)
}

func resolveName(address string) advice.Step {
	return advice.FixDNS("make the name "+hostport.Host(address)+" resolve on all machines", address)
}

// reviveNodes returns the remedy for several blockservers.
func (j *judge) reviveNodes(silent []*pb.NodeInfo) (r remedy) {
	for _, n := range silent {
		r.merge(j.chooseRemedy(j.describeSilentNode(n)))
	}
	return r
}

func (j *judge) reviveVoters() (r remedy) {
	for _, m := range j.Status.GetMembers() {
		if m.GetVoter() && m.GetSilent() {
			r.merge(j.reviveMember(m))
		}
	}
	return r
}

func (j *judge) reviveMember(m *pb.MetaMember) remedy {
	r := j.chooseRemedy(j.describeSilentMember(m))
	_, isFull := j.WithoutRoom[m.GetId()]
	// A metaserver whose disk hangs does not respond either, and a restart would hang too.
	code := advice.SilenceOf(m)
	mayHang := code == pb.Link_OTHER || code == pb.Link_TIMEOUT
	switch host := hostOfMember(m); {
	case isFull:
		r.likely = append(steps{freeMetadataSpace(m)}, r.likely...)
	case mayHang && m.GetMachine() == "":
		look := advice.Show("if "+host+" is up, find the cause there: a disk that hangs, a stopped server or a firewall", "doctor").On(host)
		r.likely, r.possible = steps{look}, either(r.likely, r.possible)
	}
	return r
}
