package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Diagnosis is a list of causes, in the order in which to attend to them.
type Diagnosis struct {
	Causes []*pb.Finding
	// Others are findings of the machine that cause nothing.
	Others []*pb.Finding
	// Move is that of the machine, while it is under way.
	Move *movestatus.Status
	// Hosts are the names of the machine.
	Hosts []string
	// explained has the subjects of the cluster's findings that follow from the causes, each with the key of its cause.
	explained map[string]string
	// doubtsOutage means that the blockservers serve this machine, whatever the leader says.
	doubtsOutage bool
	// hasFailedStart means that the server's last command line would fail again.
	hasFailedStart bool
}

type judge struct {
	Facts
	Diagnosis
	// blamed is like explained, with the subject that the cause probably has.
	blamed map[string]string
}

// Diagnose returns the causes that the facts show. Their commands are not yet completed for a place.
func Diagnose(f Facts) Diagnosis {
	j := &judge{Facts: f, Diagnosis: Diagnosis{Hosts: f.Place.Hosts, explained: map[string]string{}}, blamed: map[string]string{}}
	if f.Move != nil && f.Move.State != movestatus.Ended {
		j.Diagnosis.Move = f.Move
	}
	if !f.isClient() || f.Status == nil {
		j.judgeMachine()
	}
	j.judgeService()
	if len(j.Causes) == 0 {
		return j.Diagnosis
	}
	for subject, blamed := range j.blamed {
		at := slices.IndexFunc(j.Causes, func(cause *pb.Finding) bool { return cause.GetSubject() == blamed })
		j.explained[subject] = advice.KeyOf(j.Causes[max(at, 0)])
	}
	if j.showsOutage() {
		for _, cause := range j.Causes {
			cause.Severity = pb.Finding_CRITICAL
		}
	}
	return j.Diagnosis
}

func (j *judge) showsOutage() bool {
	switch {
	case j.isClient(), j.doubtsOutage:
		return false
	case !j.hasLeader(), j.countUnreadable() > 0:
		return true
	case !j.IsFromLeader() && j.IsSelfReported:
		return true // A command that misses the leader proves less, because the server has other connections.
	}
	return j.exists() && !slices.ContainsFunc(j.Disks, j.worksOrHasPeers)
}

// judgeMachine looks at the server from the inside out, because a cause near it explains the trouble further away.
func (j *judge) judgeMachine() {
	// An `ashlar server` that can read none of its disks does not know its peers.
	knowsPeers := len(j.Peers) > 0 || j.isSingleRole()
	for _, m := range j.Status.GetMembers() {
		if !knowsPeers && m.GetMachine() != j.Name {
			j.Peers = append(slices.Clip(j.Peers), m.GetClientAddress())
		}
	}
	j.judgeClocks()
	j.judgeOwnAddress()
	j.judgeDisks()
	j.judgeMetadata()
	j.judgeProcess()
	j.judgeLatency()
	j.judgeInbound()
	j.judgeLinks()
	j.judgeLeftBehind()
	j.judgeWaiting()
}

func (j *judge) worksOrHasPeers(d Disk) bool { return !d.IsFaulty() || len(j.Peers) > 0 }

func (j *judge) add(f *pb.Finding, evidence ...string) {
	f.Evidence = filter(evidence, func(line string) bool { return line != "" })
	j.Causes = append(j.Causes, f)
}

// subject tells apart the single roles that share a machine.
func (m Machine) subject() string {
	if !m.isSingleRole() {
		return machineSubject(cmp.Or(m.Name, "of this client"))
	}
	return strings.TrimSpace(machineSubject(m.Name) + " " + string(m.Role) + " " + m.Address)
}

func (m Machine) subjectOf(d Disk) string { return m.subject() + " disk " + cmp.Or(d.Path, d.ID) }

func machineSubject(name string) string { return "machine " + name }

// countUnreadable counts the blocks that have copies, but none that responds.
func (j *judge) countUnreadable() uint64 {
	return j.Status.GetUnreadableBlocks() - min(j.Status.GetLostBlocks(), j.Status.GetUnreadableBlocks())
}

// explain says that the cause with this subject is why the servers of d are in trouble.
func (j *judge) explain(subject string, d Disk) {
	j.blamed[fmt.Sprint("node ", d.Node)], j.blamed["metaserver "+d.Member] = subject, subject
}

// explainServer says that a cause of the whole server is why its roles are in trouble.
func (j *judge) explainServer() {
	for _, d := range j.Disks {
		j.explain(j.subject(), d)
	}
	if !j.isSingleRole() {
		j.explainMachine(j.Name)
	}
}

func (j *judge) explainMachine(name string) {
	for _, m := range j.Status.GetMembers() {
		if j.nameMachineOf(m) == name {
			j.explain(machineSubject(name), Disk{Member: m.GetId()})
		}
	}
	for _, n := range j.nodes() {
		if topology.MachineOf(n) == name {
			j.explain(machineSubject(name), Disk{Node: n.GetNode()})
		}
	}
}

// Add appends the causes of another server on the same machine.
func (d *Diagnosis) Add(other Diagnosis) {
	if d.explained == nil {
		d.explained = map[string]string{}
	}
	maps.Copy(d.explained, other.explained)
	d.Others, d.Hosts = append(d.Others, other.Others...), append(d.Hosts, other.Hosts...)
	d.doubtsOutage = d.doubtsOutage || other.doubtsOutage
	if other.Move != nil {
		d.Move = other.Move
	}
	for _, f := range other.Causes {
		if d.findByKey(advice.KeyOf(f)) == nil {
			d.Causes = append(d.Causes, f)
		}
	}
}

// Complete makes the commands work at a place.
func (d Diagnosis) Complete(at advice.Place) Diagnosis {
	if d.hasFailedStart {
		at.ServerArgs = nil
	}
	d.Causes = slices.Clone(d.Causes)
	for i, f := range d.Causes {
		d.Causes[i] = at.Complete(f)
	}
	return d
}
