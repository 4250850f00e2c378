package recovery

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/damage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// costPage is how many rows of a stopped metaserver are read at a time.
const costPage = 10_000

// cost is what the metadata says about a request.
type cost struct {
	giveup.Cost
	status *pb.ClusterStatus
	// nodes would be removed.
	nodes []uint32
	// machines has the names of the cluster's machines. former has those of removed nodes, because an earlier start may
	// have crashed after removing them.
	machines, former []string
}

func (s Site) newCost(q verdict.Request, status *pb.ClusterStatus, all []*pb.NodeInfo) cost {
	c := cost{status: status, nodes: s.ListLostNodes(status, q)}
	for _, n := range all {
		if n.GetNode().GetState() == pb.NodeState_NODE_STATE_REMOVED {
			c.former = append(c.former, topology.MachineOf(n.GetNode()))
		} else {
			c.machines = append(c.machines, topology.MachineOf(n.GetNode()))
		}
	}
	for _, member := range status.GetMembers() {
		c.machines = append(c.machines, giveup.MachineOf(member))
	}
	slices.Sort(c.machines)
	c.machines = slices.DeleteFunc(slices.Compact(c.machines), func(name string) bool { return name == "" })
	return c
}

func (c cost) knowsMachine(name string) bool {
	return slices.Contains(c.machines, name) || slices.Contains(c.former, name)
}

func (c cost) listMembers() (members []verdict.Member) {
	for _, m := range c.status.GetMembers() {
		members = append(members, verdict.Member{ID: m.GetId(), Machine: giveup.MachineOf(m)})
	}
	return members
}

// inspectCost reads the cost from the stopped metaserver on d. findSilent returns the remaining nodes that do not respond.
func (s Site) inspectCost(d *disks.Disk, q verdict.Request, findSilent func(cost) []uint32) (c cost, err error) {
	err = s.Disks.MetaFolderOf(d).Inspect(func(r state.Reader) error {
		status, err := state.Status(r)
		if err != nil {
			return err
		}
		all, err := state.NodeInfos(r, true)
		if err != nil {
			return err
		}
		c = s.newCost(q, status, all)
		c.Count, err = countDamage(r, c.nodes, findSilent(c))
		return err
	})
	return c, err
}

func countDamage(r state.Reader, lost, silent []uint32) (damage.Count, error) {
	if len(lost) == 0 {
		return damage.Count{}, nil
	}
	var outage state.Outage
	for _, node := range silent {
		outage.Note(node, false, false)
	}
	return damage.CountAll(damage.Pages(func(after []byte) (*pb.DamagedAnswer, error) {
		return state.FindDamage(r, &pb.DamagedRequest{After: after, Without: lost}, outage, costPage)
	}).Objects())
}

// noteVersion gives the source the version that the inspection has found, if its log did not tell, and returns it.
func (c cost) noteVersion(f verdict.Facts, source string) protocol.Version {
	at := slices.IndexFunc(f.Disks, func(d verdict.Disk) bool { return d.ID == source })
	m := f.Disks[at].Meta
	m.Version = m.Version.Max(pbversion.From(c.status.GetVersion()))
	return m.Version
}

// describeRisks returns paragraphs on what the count of damaged objects leaves out.
func (s Site) describeRisks(risks verdict.Risks, q verdict.Request, c cost) (text string) {
	if others := s.listOtherMachines(c, q.Machines); len(others) > 0 {
		text += "\n\nThis relies on the disks of " + strings.Join(others, ", ") + "."
	}
	if risks.Has(verdict.MayLoseChanges) {
		text += "\n\n" + s.describeLostChanges(c)
	}
	if risks.Has(verdict.MayBeOlderCopy) {
		text += "\n\nThe metadata that is left may be an older copy, which lacks acknowledged changes. If you have the current disk, mount it."
	}
	if risks.Has(verdict.SkipsBackup) {
		text += "\n\nThe blockservers know a newer backup of the metadata, but those that respond cannot read all of it. What only that backup has is lost."
	}
	return text
}

// describeLostChanges says what the survivor knows. The second machine of a mirror cannot know whether it was cut off,
// because it would have missed the entry that says so.
func (s Site) describeLostChanges(c cost) string {
	switch {
	case !s.isMirror(c):
		return "Without the quorum of the metadata, the last changes may be lost too."
	case s.mayHaveMissedChanges(c):
		return "This machine was restarted or had fallen behind, and the other one may have gone on alone. All changes after " +
			text.Moment(pbversion.From(c.status.GetVersion())) + " would be lost: new objects would be missing, and deleted objects and revoked keys would return."
	}
	return "This machine was in sync when it last heard from the other one. So it has every acknowledged write, unless it was " +
		"cut off, and the other one went on alone. It cannot know that; the last changes would then be lost too."
}

func (s Site) isMirror(c cost) bool {
	return slices.ContainsFunc(c.status.GetMembers(), func(member *pb.MetaMember) bool {
		return member.GetId() == c.status.GetMirror().GetMember() && giveup.MachineOf(member) == s.Disks.Record().Name
	})
}

// mayHaveMissedChanges distrusts a log that says "in sync" until it has caught up with a leader since this process began.
func (s Site) mayHaveMissedChanges(c cost) bool {
	hasCaughtUp := s.Rejoined != nil && !pbversion.From(c.status.GetVersion()).Less(*s.Rejoined)
	return !hasCaughtUp || c.status.GetMirror().GetState() != pb.MirrorState_MIRROR_STATE_IN_SYNC
}

// describeDamage limits the count to what a mirror knows, if that may be less than the store had.
func (s Site) describeDamage(lost string, c cost) string {
	if s.isMirror(c) && s.mayHaveMissedChanges(c) {
		return c.Count.Cost("This machine may lack newer objects, which nobody can count. Among those that it knows, giving up " + lost)
	}
	return c.Count.Cost("Giving up " + lost)
}

// listOtherMachines returns the cluster's machines, except this one and those in gone.
func (s Site) listOtherMachines(c cost, gone []string) []string {
	own := s.Disks.Record().Name
	return slices.DeleteFunc(slices.Clone(c.machines), func(name string) bool { return name == own || slices.Contains(gone, name) })
}

func refuseNewerBackup(own protocol.Version, backup protocol.Manifest) error {
	return protocol.Errorf(protocol.PreconditionFailed,
		"nothing was done: the metadata on this machine is at version %s, and the blockservers have a newer backup, of version %s from %s. "+
			"If no other metaserver can be brought back, restore that with `ashlar rebuild` (docs/recover/quorum.md)",
		own, backup.Version, text.Time(backup.Time.UTC()))
}

// refuseDamagedSource returns the refusal for verdict.SourceIsDamaged.
func (s Site) refuseDamagedSource(next string) error {
	what := "the metadata table that is left is damaged"
	for _, d := range s.Disks.All() {
		if found := d.FindTableDamage(); found != nil {
			what = protocol.AsError(found).Detail
		}
	}
	return refuse("nothing was done: %s, so no new Raft group can begin from it. %s", what, next)
}

func refuse(format string, args ...any) error {
	return protocol.Errorf(protocol.InvalidArgument, format, args...)
}
