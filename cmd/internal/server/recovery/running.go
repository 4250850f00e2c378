package recovery

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/recovery/giveup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/protocol"
)

// Running is a request to a running server whose cluster has no leader.
type Running struct {
	verdict.Request
	// Metaservers describes those that run on writable disks, and those that have stopped with damaged files.
	Metaservers map[*disks.Disk]*verdict.Metaserver
	// Backup is the newest on the remaining nodes that respond, and Silent has the others. FindSource needs neither.
	Backup protocol.Manifest
	Silent []uint32
}

// DescribeLost names the disks and machines of a request in a sentence.
func (s Site) DescribeLost(q verdict.Request) string {
	named := s.listNamed(q)
	if len(named)+len(q.Machines) == 0 {
		return "a disk that was forgotten before"
	}
	return strings.Join(namelist.Merge([]string{disks.Describe(named)}, q.Machines), " and ")
}

// FindSource returns the disk whose metaserver would begin a new group. It refuses what it can while that one runs.
func (s Site) FindSource(r Running) (*disks.Disk, error) {
	f := verdict.Facts{Disks: s.describeDisks(func(d *disks.Disk) *verdict.Metaserver { return r.Metaservers[d] })}
	v := verdict.Judge(f, r.Request)
	// Only the table tells which voters the named machines have.
	lacksMembers := v.Reason == verdict.QuorumIsPossible && len(r.Machines) > 0
	if v.Reason != verdict.Uncounted && !lacksMembers {
		return nil, s.explainToCommand(v, r.Request)
	}
	return s.Disks.Find(v.Source), nil
}

// CheckNewGroup returns the cost of a new group from source, if the verdict accepts that. The metaserver on source must
// be stopped: the last entries of a log without a leader are not applied, so only the folder shows what is kept.
func (s Site) CheckNewGroup(r Running, source *disks.Disk) (giveup.Result, error) {
	f := verdict.Facts{Backup: &verdict.Backup{Version: r.Backup.Version}}
	f.Disks = s.describeDisks(func(d *disks.Disk) *verdict.Metaserver {
		switch m := r.Metaservers[d]; {
		case d == source:
			return s.readMetaserver(d, true)
		case m != nil:
			return &verdict.Metaserver{ID: m.ID, State: verdict.Unread} // it still runs, so it cannot be the source
		}
		return nil
	})
	c, err := s.inspectCost(source, r.Request, func(cost) []uint32 { return r.Silent })
	if err != nil {
		return giveup.Result{}, err
	}
	result := giveup.NewResult(s.DescribeLost(r.Request), c.nodes, c.Count)
	result.Cost = s.describeDamage(s.DescribeLost(r.Request), c)
	err = giveup.CheckNames(r.Machines, slices.Concat(c.machines, c.former))
	if err != nil {
		return result, err
	}
	f.Cost, f.Members = c.ForVerdict(), c.listMembers()
	version := c.noteVersion(f, source.ID)
	switch v := verdict.Judge(f, r.Request); {
	case v.Action == verdict.BeginGroup:
		return result, nil
	case v.Reason == verdict.BackupIsNewer:
		return result, refuseNewerBackup(version, r.Backup)
	case v.Reason == verdict.NeedsConsent:
		return result, giveup.Refuse(result.Cost + s.describeRisks(v.Risks, r.Request, c))
	default:
		return result, s.explainToCommand(v, r.Request)
	}
}

// explainToCommand returns the error for a verdict that does not depend on the cost.
func (s Site) explainToCommand(v verdict.Verdict, q verdict.Request) error {
	const nameAll = "name all that are lost, and use `ashlar server --lost` to name both disks and machines; `ashlar doctor` shows them"
	switch v.Reason {
	case verdict.QuorumIsPossible:
		return protocol.Errorf(protocol.Unavailable,
			"nothing was done: the cluster has no leader, although a majority of its voters is left without %s. Bring those back, or %s", s.DescribeLost(q), nameAll)
	case verdict.AwaitsDisk:
		return protocol.Errorf(protocol.PreconditionFailed,
			"nothing was done: another failed disk of this machine has a vote, and may have newer metadata. Bring it back, or %s", nameAll)
	case verdict.SourceIsDamaged:
		return s.refuseDamagedSource("Run `ashlar doctor`")
	}
	return protocol.Errorf(protocol.PreconditionFailed,
		"nothing was done: the cluster has no leader, and no other disk of this machine has the metadata; `ashlar doctor` shows the next step")
}
