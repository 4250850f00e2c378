package diagnosis

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A step that gives something up or rebuilds it is advised only if package verdict accepts it. A diagnosis neither
// counts objects nor looks for backups. It assumes that they are no obstacle, and the command checks that.

// askForget returns the verdict of `ashlar disk forget --accept-loss` at a running `ashlar server`. Its risks say
// whether it needs that flag.
func (j *judge) askForget(disks ...Disk) verdict.Verdict {
	if !j.IsRunning || j.isSingleRole() {
		return verdict.Verdict{Action: verdict.Refuse}
	}
	return verdict.Judge(j.describeForVerdict(), verdict.Request{Purpose: verdict.ToGiveUp, Disks: pathsOf(disks), AcceptLoss: true})
}

// askRemove is askForget for `ashlar node remove --machine`.
func (j *judge) askRemove(machines ...string) verdict.Verdict {
	if j.isSingleRole() {
		return verdict.Verdict{Action: verdict.Refuse}
	}
	f := j.describeForVerdict()
	nodeResponds := func(n *pb.BlockNode) bool {
		return slices.Contains(machines, topology.MachineOf(n)) && n.GetReachable()
	}
	memberResponds := func(m *pb.MetaMember) bool { return slices.Contains(machines, m.GetMachine()) && !m.GetSilent() }
	responds := slices.ContainsFunc(j.nodes(), nodeResponds) || slices.ContainsFunc(j.Status.GetMembers(), memberResponds)
	f.IsNamedAlive = j.IsFromLeader() && responds
	return verdict.Judge(f, verdict.Request{Purpose: verdict.ToGiveUp, Machines: machines, AcceptLoss: true})
}

// acceptsRebuild reports whether `ashlar rebuild` replaces the metadata, once empty disks are in the place of replaced.
func (j *judge) acceptsRebuild(replaced []Disk) bool {
	f := j.describeForVerdict()
	for i, d := range j.Disks {
		if slices.Contains(replaced, d) {
			f.Disks[i].State = verdict.Replaced
		}
	}
	// The command reads the voters from the logs. A diagnosis that lacks them can tell only on a single machine without
	// other metadata, where every metaserver normally votes.
	if len(f.Voters) == 0 {
		mayServe := func(d Disk) bool { return d.HasMetadata && !d.hasDamagedMetadata() && !slices.Contains(replaced, d) }
		if len(j.Peers) > 0 || slices.ContainsFunc(j.Disks, mayServe) {
			return false
		}
		for _, d := range f.Disks {
			if d.Meta != nil && d.State != verdict.Replaced {
				f.Voters = append(f.Voters, d.Meta.ID)
			}
		}
	}
	return verdict.Judge(f, verdict.Request{Purpose: verdict.ToRebuild}).Action == verdict.DraftRebuild
}

// mayHoldLastCopy reports whether there is a sign that blocks or metadata are on no other disk than d.
func (j *judge) mayHoldLastCopy(d Disk) bool {
	isLastHere := !j.hasDataDiskBeside(d) || j.lacksMetadata()
	isLast := isLastHere && len(j.Peers) == 0
	mayBeNeeded := j.countUnreadable() > 0 && !d.MetadataOnly
	return isLast || mayBeNeeded
}

// takesQuorum reports whether there is no leader, and the voters have no majority without these members.
func (j *judge) takesQuorum(gone []string) bool {
	return !j.hasLeader() && j.describeForVerdict().LacksQuorumWithout(gone...)
}

// describeForVerdict names each disk by its path, because its id may be unknown.
func (j *judge) describeForVerdict() verdict.Facts {
	f := verdict.Facts{
		Peers: len(j.Peers), Voters: j.Voters, HasLeader: j.hasLeader(), Cost: &verdict.Cost{}, Backup: &verdict.Backup{},
	}
	for _, m := range j.Status.GetMembers() {
		f.Members = append(f.Members, verdict.Member{ID: m.GetId(), Machine: m.GetMachine()})
		if len(j.Voters) == 0 && m.GetVoter() {
			f.Voters = append(f.Voters, m.GetId())
		}
	}
	for _, d := range j.Disks {
		f.Disks = append(f.Disks, d.describeForVerdict())
	}
	return f
}

func (d Disk) describeForVerdict() verdict.Disk {
	out := verdict.Disk{ID: d.Path, State: verdict.Failed, IsMetadataOnly: d.MetadataOnly}
	if !d.IsFaulty() || d.Fault == DamagedMetadata {
		out.State = verdict.Works
	}
	id := cmp.Or(d.Member, d.Path)
	switch {
	case d.hasDamagedMetadata():
		out.Meta = &verdict.Metaserver{ID: id, State: verdict.Damaged}
	case d.hasWorkingMetadata():
		out.Meta = &verdict.Metaserver{ID: id, State: verdict.Intact}
	case d.Member != "" || d.HasMetadata:
		out.Meta = &verdict.Metaserver{ID: id, State: verdict.Unread}
	}
	return out
}

func (d Disk) hasDamagedMetadata() bool {
	hasLostFolder := d.Member != "" && !d.HasMetadata && !d.IsFaulty()
	return d.Fault == DamagedMetadata || hasLostFolder
}
