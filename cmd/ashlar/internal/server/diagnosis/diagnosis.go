package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Diagnosis is a list of causes, in the order in which to attend to them.
type Diagnosis struct {
	Causes []*pb.Finding
	// Others are findings of the machine that cause nothing.
	Others []*pb.Finding
	// explained has the subjects of the cluster's findings that follow from the causes.
	explained []string
}

type judge struct {
	Facts
	Diagnosis
}

// Diagnose returns the causes that the facts show. Their commands are not yet completed for a place.
func Diagnose(f Facts) Diagnosis {
	j := &judge{Facts: f}
	if f.Role == "" {
		j.judgeMachine()
	} else {
		j.judgeRole()
	}
	if !j.IsFromLeader() || j.countUnreadable() > 0 || !slices.ContainsFunc(j.Disks, j.worksOrHasPeers) && j.exists() {
		for _, cause := range j.Causes {
			cause.Severity = pb.Finding_CRITICAL
		}
	}
	return j.Diagnosis
}

// judgeMachine is the whole diagnosis of `ashlar server`, and of a machine without a server.
func (j *judge) judgeMachine() {
	// A machine that can read none of its disks does not know its peers.
	knowsPeers := len(j.Peers) > 0
	for _, m := range j.Status.GetMembers() {
		if !knowsPeers && m.GetMachine() != j.Name {
			j.Peers = append(slices.Clip(j.Peers), m.GetClientAddress())
		}
	}
	j.judgeClocks()
	j.judgeOwnAddress()
	j.judgeDisks()
	j.judgeMetadata()
	j.judgeStoppedServer()
	j.judgeLinks()
	j.judgeLeftBehind()
	if len(j.Causes) == 0 && j.IsRunning && j.Status == nil {
		j.add(advice.ServerWaits.New(j.subject(), "`ashlar server` runs on this machine and its disks work, but no metaserver responds",
			advice.Wait("wait if it has just started; its log says what it waits for"),
			advice.RestartServer("if this lasts, restart the server").Else()))
	}
}

func (j *judge) worksOrHasPeers(d Disk) bool { return !d.IsFaulty() || len(j.Peers) > 0 }

func (j *judge) add(f *pb.Finding, evidence ...string) {
	f.Evidence = filter(evidence, func(line string) bool { return line != "" })
	j.Causes = append(j.Causes, f)
}

// subject tells apart the single roles that share a machine.
func (m Machine) subject() string {
	if m.Role == "" {
		return machineSubject(m.Name)
	}
	return strings.TrimSpace(machineSubject(m.Name) + " " + string(m.Role) + " " + m.Address)
}

func machineSubject(name string) string { return "machine " + name }

// countUnreadable counts the blocks that have copies, but none that responds.
func (j *judge) countUnreadable() uint64 {
	return j.Status.GetUnreadableBlocks() - min(j.Status.GetLostBlocks(), j.Status.GetUnreadableBlocks())
}

func (j *judge) explainDisk(d Disk) {
	j.explained = append(j.explained, fmt.Sprint("node ", d.Node), "metaserver "+d.Member)
}

func (j *judge) explainMachine(name string) {
	for _, m := range j.Status.GetMembers() {
		if m.GetMachine() == name {
			j.explainDisk(Disk{Member: m.GetId()})
		}
	}
	for _, n := range j.nodes() {
		if n.GetZone() == name {
			j.explainDisk(Disk{Node: n.GetNode()})
		}
	}
}

// Add appends the causes of another server on the same machine.
func (d *Diagnosis) Add(other Diagnosis) {
	d.explained = append(d.explained, other.explained...)
	d.Others = append(d.Others, other.Others...)
	for _, f := range other.Causes {
		if !slices.ContainsFunc(d.Causes, func(g *pb.Finding) bool { return g.GetCode() == f.GetCode() && g.GetSubject() == f.GetSubject() }) {
			d.Causes = append(d.Causes, f)
		}
	}
}

// Complete makes the commands work at a place.
func (d Diagnosis) Complete(at advice.Place) Diagnosis {
	d.Causes = slices.Clone(d.Causes)
	for i, f := range d.Causes {
		d.Causes[i] = at.Complete(f)
	}
	return d
}

// Merge returns the causes with the cluster's findings, the worst first. A symptom of a cause stays, because scripts
// look for its code. But it loses its steps, which had to guess the cause.
func (d Diagnosis) Merge(cluster []*pb.Finding) []*pb.Finding {
	all := slices.Clone(d.Causes)
	for _, f := range cluster {
		if kind := d.findSymptom(f, cluster); kind != nil {
			short := kind.New(f.GetSubject(), f.GetWhat(), advice.Wait("this ends with its cause, which is listed first"))
			short.Severity = f.GetSeverity()
			f = short
		}
		all = append(all, f)
	}
	if len(d.Causes) > 0 && slices.ContainsFunc(cluster, func(f *pb.Finding) bool { return stopsWrites(f) != nil }) {
		d.Causes[0].Severity = pb.Finding_CRITICAL
	}
	advice.Sort(all)
	return all
}

func stopsWrites(f *pb.Finding) *advice.Kind {
	return findKind(f, advice.NoLeader, advice.OnlyReads, advice.NoWriteQuorum)
}

// findSymptom returns the kind of f if a cause explains it, and otherwise nil.
func (d Diagnosis) findSymptom(f *pb.Finding, cluster []*pb.Finding) *advice.Kind {
	isExplainedVoter := func(g *pb.Finding) bool {
		return advice.MetaserverSilent.Is(g) && slices.Contains(d.explained, g.GetSubject())
	}
	switch {
	case len(d.Causes) == 0:
		return nil
	case advice.NoSpareMetaserver.Is(f) && slices.ContainsFunc(cluster, isExplainedVoter):
		return advice.NoSpareMetaserver
	case slices.Contains(d.explained, f.GetSubject()):
		return findKind(f, advice.BlockserverSilent, advice.MetaserverSilent, advice.DiskFailed)
	case advice.NotServing.Is(f) && slices.ContainsFunc(d.Causes, advice.NeedsRebuild.Is):
		return advice.NotServing
	}
	return findKind(f, advice.NoLeader, advice.OnlyReads)
}

func findKind(f *pb.Finding, kinds ...*advice.Kind) *advice.Kind {
	for _, kind := range kinds {
		if kind.Is(f) {
			return kind
		}
	}
	return nil
}
