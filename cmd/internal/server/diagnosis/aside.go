package diagnosis

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/aside"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol/pb"
)

var asideContents = map[aside.Kind]string{
	aside.Blocks:       "the blocks of a removed node",
	aside.DamagedFiles: "damaged files that a repair has replaced",
	aside.Metadata:     "the metadata of a metaserver that the cluster has continued without",
	aside.Store:        "a former store",
}

// ListWorkingFolders returns the folders in which to look for what was set aside. Full disks are among them.
func (m Machine) ListWorkingFolders() []string {
	return pathsOf(filter(m.Disks, func(d Disk) bool { return !d.mayBeDead() && !d.IsUnnamed }))
}

// JudgeSetAside returns one finding for each item that was set aside.
func (f Facts) JudgeSetAside() (found []*pb.Finding) {
	for _, item := range f.SetAside {
		size := text.Size(item.Size.Bytes)
		if item.Size.IsPartial {
			size = "at least " + size
		}
		what := text.SafeName(item.Path) + " has " + asideContents[item.Kind] + ", and takes " + size
		finding := advice.FilesSetAside.New(f.subject()+" folder "+item.Path, what, f.adviseOnSetAside(item)...)
		if f.lacksSpace() {
			finding.Severity = pb.Finding_WARNING
		}
		found = append(found, finding)
	}
	return found
}

// adviseOnSetAside prints the command that deletes an item only if the leader has just shown that nothing needs it.
func (f Facts) adviseOnSetAside(item aside.Item) []advice.Step {
	keepUntil := func(condition string) []advice.Step {
		return []advice.Step{advice.Read("keep it until " + condition + "; `ashlar doctor` then says whether it is safe to delete")}
	}
	isSilent := (*pb.MetaMember).GetSilent
	// The leader counts the copies of such a node as readable, although its disk may lack them.
	isUnproven := func(n *pb.BlockNode) bool {
		isConfirmed := n.GetAnswered() && !n.GetSuspect()
		return n.GetReachable() && !isConfirmed
	}
	isCounted := !f.Status.GetAtRiskAtMost() && !slices.ContainsFunc(f.Status.GetNodes(), isUnproven)
	hasUnreadable := f.Status.GetUnreadableBlocks()+f.Status.GetLostBlocks() > 0
	// The missing copies may be waiting for the space that the item takes.
	awaitsCopies := f.Status.GetAtRiskBlocks() > 0 && !f.lacksSpace()
	switch {
	case item.Kind == aside.Metadata, item.Kind == aside.Store:
		return []advice.Step{advice.Read("it may have objects that this store lacks; it is safe to delete once you have checked that you miss none")}
	case !f.IsFromLeader(), f.Status.GetNotServing() != "":
		return keepUntil("the cluster serves again")
	case f.Status.GetPausedClasses() != 0:
		return keepUntil("you have checked your objects, and resumed the paused background work")
	case hasUnreadable && item.Kind == aside.Blocks:
		return []advice.Step{advice.Run("keep it, and copy from it the blocks that cannot be read", "heal", "--from-disk", item.Path)}
	case hasUnreadable, awaitsCopies && item.Kind == aside.Blocks:
		return keepUntil("all blocks have their copies")
	case item.Kind == aside.Blocks && !isCounted:
		return keepUntil("the leader has confirmed the copies on all nodes")
	case item.Kind == aside.DamagedFiles && slices.ContainsFunc(f.Status.GetMembers(), isSilent):
		return keepUntil("all metaservers respond")
	}
	return []advice.Step{advice.RunProgram("it is safe to delete, because the cluster has its metadata and can read every block", "rm", "-r", "--", item.Path)}
}

// lacksSpace reports whether a disk of this machine is full.
func (f Facts) lacksSpace() bool {
	return slices.ContainsFunc(f.Disks, func(d Disk) bool {
		isFullNode := func(n *pb.BlockNode) bool { return n.GetNode() == d.Node && (n.GetFull() || n.GetFullDisks() > 0) }
		return d.Fault == Full || slices.ContainsFunc(f.Status.GetNodes(), isFullNode)
	})
}
