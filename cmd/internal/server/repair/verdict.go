package repair

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/topology"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol/pb"
)

// DescribeMetaserver returns what an examination has found, as facts for a verdict.
func DescribeMetaserver(c metaserver.Condition) *verdict.Metaserver {
	m := &verdict.Metaserver{
		ID: c.ID, State: verdict.Intact, Voters: disks.ListVoters(c.Members), MayBeUndone: c.MayBeUndone,
		Position: verdict.Position{Version: c.Version, Term: c.Term, Index: c.Index}, HasLogEnd: c.HasLogEnd, HasCA: c.HasCA,
	}
	switch {
	case c.IsRecovering:
		m.State = verdict.Recovering
	case hasDamagedTable(c):
		m.State = verdict.DamagedTable
	case c.Damage != nil:
		m.State = verdict.Damaged
	}
	return m
}

func hasDamagedTable(c metaserver.Condition) bool {
	found := metadamage.Of(c.Damage)
	return found != nil && found.Part == metadamage.Table
}

// collectFacts turns the examination of the machine with record r into facts for a verdict.
func (x *examined) collectFacts(r disks.Record) verdict.Facts {
	f := verdict.Facts{Peers: len(x.others), Seen: x.seen}
	for _, c := range x.metas {
		m := DescribeMetaserver(c.Condition)
		m.LacksFolder = !c.disk.HasMetaFolder()
		f.Disks = append(f.Disks, verdict.Disk{ID: c.disk.ID, State: verdict.Works, IsMetadataOnly: c.disk.MetadataOnly, Meta: m})
	}
	for _, e := range x.missing {
		state := verdict.Failed
		if disks.FindEntry(x.replaced, e.ID) != nil {
			state = verdict.Replaced
		}
		f.Disks = append(f.Disks, DescribeDisk(e, state))
	}
	// An older table may list nodes that have left since.
	newest := f.FindNewest()
	for i, c := range x.metas {
		if f.Disks[i].Meta == newest {
			f.HasOtherNodes = hasOtherNodes(c.Condition, r)
		}
	}
	return f
}

// DescribeDisk returns what the machine record says about a disk, as facts for a verdict.
func DescribeDisk(e disks.Entry, state verdict.DiskState) verdict.Disk {
	d := verdict.Disk{ID: e.ID, State: state, IsMetadataOnly: e.MetadataOnly}
	if e.Meta != (disks.MetaEntry{}) {
		d.Meta = &verdict.Metaserver{ID: e.Meta.ID}
	}
	return d
}

func hasOtherNodes(c metaserver.Condition, r disks.Record) bool {
	for i, n := range c.Nodes {
		isRecorded := slices.ContainsFunc(slices.Concat(r.Disks, r.Lost), func(e disks.Entry) bool { return int(e.Node) == i+1 })
		isHere := isRecorded || topology.MachineOf(n) == r.Name
		if !isHere && n.GetState() != pb.NodeState_NODE_STATE_REMOVED {
			return true
		}
	}
	return false
}

// judge asks for a verdict. Without one for every folder, nothing is rebuilt.
func (x *examined) judge(q verdict.Request) verdict.Verdict {
	if x.obstacle != nil {
		return verdict.Verdict{Action: verdict.GoOn}
	}
	return verdict.Judge(x.facts, q)
}

func (x *examined) needsRebuild() bool {
	return x.judge(verdict.Request{Purpose: verdict.ToRebuild}).Action == verdict.DraftRebuild
}

// findRisks returns what a rebuild loses with this draft.
func (x *examined) findRisks(draft verdict.Draft) verdict.Risks {
	f := x.facts
	f.Draft = &draft
	return verdict.Judge(f, verdict.Request{Purpose: verdict.ToRebuild}).Risks
}
