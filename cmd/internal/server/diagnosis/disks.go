package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/health/verdict"
	"github.com/ashlar/ashlar/internal/text"
)

// faults has the finding of each fault, and the end of its sentence.
var faults = map[Fault]struct {
	kind *advice.Kind
	what string
}{
	Missing:         {advice.DiskMissing, "is missing"},
	Hung:            {advice.DiskHung, "hangs"},
	ReadOnly:        {advice.DiskReadOnly, "is read-only"},
	Failing:         {advice.DiskError, "has failed"},
	Full:            {advice.DiskOutOfSpace, "is full"},
	Denied:          {advice.WrongOwner, "has files that the server may not open"},
	Hidden:          {advice.NoAccess, "cannot be examined by this user"},
	DamagedFile:     {advice.FilesDamaged, "has a damaged file"},
	DamagedMetadata: {advice.FilesDamaged, "has damaged metadata; no block is affected"},
}

func (j *judge) nameDisk(d Disk) string {
	switch {
	case d.Path == "":
		return "disk " + d.ID + " of " + j.command()
	case j.isSingleRole():
		return "the disk of " + j.command() + " at " + d.Path
	case d.ID == "":
		return "the disk at " + d.Path
	}
	return "disk " + d.ID + " (" + d.Path + ")"
}

func (j *judge) describeDisk(d Disk) string { return j.nameDisk(d) + " " + faults[d.Fault].what }

func (j *judge) judgeDisks() {
	if j.IsRemoved && !j.IsRunning {
		return // It begins anew, on empty folders.
	}
	faulty := filter(j.Disks, Disk.IsFaulty)
	for _, d := range faulty {
		j.explain(j.subjectOf(d), d)
	}
	dead := filter(faulty, Disk.mayBeDead)
	// Faults that are easy to mend come first. Mending them may make a replacement safe.
	for _, d := range faulty {
		if !d.mayBeDead() && !(d.isDamaged() && j.needsRebuild()) {
			j.addDisk(d)
		}
	}
	isUnnamed := func(d Disk) bool { return d.IsUnnamed }
	isSimple := len(dead) > 0 && len(dead) == len(faulty) && !slices.ContainsFunc(dead, isUnnamed) && j.hasOtherDataDisk(dead)
	forgetting := j.askForget(dead...)
	switch {
	case isSimple && j.lacksMetadata() && len(j.Peers) == 0:
		j.addMissingMetadata(dead)
	case isSimple && forgetting.Action == verdict.BeginGroup && forgetting.Risks.Has(verdict.MayLoseChanges):
		j.addLostVotingDisks(dead)
	default:
		for _, d := range dead {
			j.addDisk(d)
		}
	}
}

func (j *judge) addDisk(d Disk) {
	kind, what, steps := faults[d.Fault].kind, j.describeDisk(d), slices.Concat(j.mendDisk(d), j.replaceDisk(d))
	switch hasVote := j.takesQuorum([]string{d.Member}); {
	case d.IsSurplus && d.mayBeLost():
		what += "; it is not among the disks of the node"
		steps = []advice.Step{insertDisk(d), advice.RestartServer("or leave its folder out of --data, and restart the server").Else()}
	case d.Fault == DamagedMetadata && j.IsAlone && !j.hasLeader():
		kind = advice.NeedsRebuild
		steps = []advice.Step{advice.Read("no other metaserver has it, so keep the folder, and " + restoreFromBlocks).See("docs/recover/restore.md")}
	case hasVote && j.ServesReads:
		what += "; the metadata has no quorum without it, so the store serves only reads"
	case hasVote:
		what += "; the metadata has no quorum without it, so the store is down"
	case j.countUnreadable() > 0 && j.Role != Metaserver:
		what += "; " + text.Count(j.countUnreadable(), "block") + " cannot be read"
	}
	// The folders of a trial are deleted with their whole cluster.
	isClusterGone := j.Status == nil && !j.hasOpenLink()
	if d.Fault == Missing && !j.IsRunning && isClusterGone && j.Place.Unit == nil && j.Record != "" {
		steps = append(steps, j.deleteRecord())
	}
	j.add(kind.New(j.subjectOf(d), what, steps...), d.Error)
}

// mendDisk returns the steps that bring a disk back with its data.
func (j *judge) mendDisk(d Disk) []advice.Step {
	disk := "the disk at " + d.Path
	if j.isSingleRole() {
		disk = "the disk of " + d.Path // Its folder is usually below the mount point.
	}
	var step advice.Step
	switch {
	case d.IsUnnamed && j.isSingleRole():
		return []advice.Step{advice.Read("it is in none of the server's folders; mount it, add its folder to --data, and restart the server")}
	case d.IsUnnamed:
		return []advice.Step{advice.Read("mount it, and name its folder beside the others")}
	case d.HasSuccessor && j.IsRunning && j.hasLeader() && j.countUnreadable() == 0:
		return []advice.Step{advice.Wait("an empty disk has taken its place; it leaves the cluster by itself when its blocks are rebuilt")}
	case d.Fault == Denied:
		chown := []string{"chown", "-R", j.User, d.Path}
		if d.IsUnused {
			chown = []string{"chown", j.User, d.Path}
		}
		return []advice.Step{advice.RunProgram("as root, give the folder to the server's user", chown...), advice.RestartServer("restart the server")}
	case d.Fault == Hidden:
		return []advice.Step{advice.Read("run `ashlar doctor` as root, or as the server's user")}
	case d.Fault == DamagedFile && j.isSingleRole():
		return []advice.Step{advice.Read("keep the folder, because it may hold the last copy of some data").See("docs/recover/disk.md")}
	case d.Fault == DamagedFile:
		return j.rebuild()
	case d.Fault == DamagedMetadata:
		return j.fetchMetadata()
	case d.Fault == Missing:
		step = advice.CheckDisk("mount "+disk+", and check that the server's settings name that folder", d.Path)
	case d.Fault == Hung:
		step = advice.CheckDisk("check the cable, the power and the kernel's log; "+d.Path+" is used again when it responds", d.Path)
	case d.Fault == Full:
		step = advice.FreeSpace("remove files of other programs from "+disk+", or enlarge it; delete none of Ashlar's", d.Path)
	case d.Fault == ReadOnly:
		step = advice.CheckDisk("unmount "+disk+", check its file system, and mount it writable", d.Path)
	default:
		step = advice.CheckDisk("check the cable and the kernel's log; then unmount "+disk+", check its file system, and mount it again", d.Path)
	}
	switch stop := j.stopToUnmount(d); {
	case !j.IsRunning:
		return []advice.Step{step, advice.StartServer("start the server, unless it runs")}
	case stop != "":
		return []advice.Step{advice.StopServer(stop), step, advice.StartServer("start the server")}
	case d.Fault == ReadOnly:
		step.Text += "; that needs no restart"
	}
	return []advice.Step{step}
}

// stopToUnmount returns the text of the step that stops the server, if that keeps d open although it must be unmounted.
func (j *judge) stopToUnmount(d Disk) string {
	faulty := filter(j.Disks, Disk.IsFaulty)
	if j.isSingleRole() {
		mustUnmount := d.Fault == ReadOnly || d.Fault == Failing
		if mustUnmount && len(faulty) == len(j.Disks) {
			return "stop the server"
		}
		return ""
	}
	// A read-only disk stays open if no other disk or machine does its work.
	hasLastBlocks := !d.MetadataOnly && !j.hasOtherDataDisk(faulty)
	hasLastMetadata := d.HasMetadata && !slices.ContainsFunc(j.Disks, Disk.hasWorkingMetadata)
	othersServe := len(j.Peers) > 0 && !j.takesQuorum(membersOf(j.Disks)) && j.countUnreadable() == 0
	isLast := hasLastBlocks || hasLastMetadata
	if d.Fault == ReadOnly && isLast && !othersServe {
		return "copy your data off while the store serves reads; then stop the server"
	}
	return ""
}

// replaceDisk returns the alternative to mendDisk.
func (j *judge) replaceDisk(d Disk) []advice.Step {
	// A single role is replaced only through the leader. Without its disk, it may have no certificate with which to ask.
	mayHaveLeader := j.Status == nil && j.hasOpenLink()
	mayBeAccepted := !j.isSingleRole() || j.IsFromLeader() || mayHaveLeader
	if !d.mayBeLost() || d.IsSurplus || j.IsAlone || !mayBeAccepted {
		return nil
	}
	const ifLost, unlessNeeded = "if the disk is lost for good, ", "; this is refused if any object needs it"
	forget := ifLost + "continue without it" + unlessNeeded
	node, insert := fmt.Sprint(d.Node), insertDisks([]Disk{d})
	switch v := j.askForget(d); {
	case j.Role == Metaserver:
		// The token comes first: without a leader it is refused, while the old disk may still be needed for the quorum.
		join := j.joinAgain()
		token := join[0].Else()
		token.Text = ifLost + token.Text
		return slices.Concat([]advice.Step{token, advice.StopServer("stop the server, if it runs")}, insert, join[1:])
	case j.mayHoldLastCopy(d):
		return []advice.Step{advice.Read("it may hold the last copy of some data, so do not erase it; if it is failing, " +
			"clone it to a new disk, for example with ddrescue, and mount that").See("docs/recover/disk.md").Else()}
	case j.isStopped() && j.hasDataDiskBeside(d):
		return []advice.Step{advice.StartServer(ifLost + "start the server without it, and run `ashlar doctor` again").Else()}
	case j.Role == Blockserver && j.hasDataDiskBeside(d):
		if d.IsUnnamed {
			return []advice.Step{advice.Run(forget, "disk", "forget", node, d.ID).Else()}
		}
	case j.Role == Blockserver && d.Node != 0:
		stop := advice.StopServer(ifLost + "stop the server, if it runs").Else()
		remove := advice.Run("continue without this blockserver"+unlessNeeded, "disk", "forget", "--node", node)
		return slices.Concat([]advice.Step{stop, remove}, insert, j.joinAgain())
	case j.isStopped() && j.IsFromLeader() && !j.isSingleRole():
		remove := advice.Run(forget, "node", "remove", "--machine", j.Name).Else()
		join := advice.Show("join the cluster again, with --format and the flags that this prints", "token", "create", "--machine")
		return slices.Concat([]advice.Step{remove}, insert, []advice.Step{join})
	case v.Action == verdict.BeginGroup && !v.Risks.Has(verdict.MayLoseChanges):
		forget = ifLost + "continue from the other voter, with all that was acknowledged"
		if !j.ServesReads {
			forget += ", unless that one is an older copy"
		}
	case v.Action != verdict.Remove:
		return nil
	}
	return append([]advice.Step{advice.Run(forget, "disk", "forget", d.Path).Else()}, insert...)
}

// hasOtherDataDisk reports whether the machine has a disk for blocks apart from these.
func (j *judge) hasOtherDataDisk(these []Disk) bool {
	return slices.ContainsFunc(j.Disks, func(d Disk) bool { return !d.MetadataOnly && !slices.Contains(these, d) })
}

// hasDataDiskBeside reports whether another disk than d can serve its blocks.
func (j *judge) hasDataDiskBeside(d Disk) bool {
	return slices.ContainsFunc(j.Disks, func(other Disk) bool {
		canBeRebuilt := other.isDamaged() && !j.isSingleRole()
		hasBlocks := !other.IsFaulty() || canBeRebuilt
		return hasBlocks && !other.MetadataOnly && other.Path != d.Path
	})
}

// mendAnyDisk returns an alternative for each disk, and the evidence.
func (j *judge) mendAnyDisk(disks []Disk) (steps []advice.Step, evidence []string) {
	for _, d := range disks {
		steps = appendAlternative(steps, j.mendDisk(d)...)
		evidence = append(evidence, j.describeDisk(d)+": "+d.Error)
	}
	return steps, evidence
}

func appendAlternative(steps []advice.Step, more ...advice.Step) []advice.Step {
	at := len(steps)
	steps = append(steps, more...)
	steps[at].Otherwise = at > 0
	return steps
}

func (j *judge) addLostVotingDisks(dead []Disk) {
	steps, evidence := j.mendAnyDisk(dead)
	steps = append(steps, continueWithout(slices.Concat([]string{"disk", "forget"}, pathsOf(dead)))...)
	steps = append(steps, insertDisks(dead)...)
	j.add(advice.QuorumLost.New("", noQuorumWithout+strings.Join(pathsOf(dead), " and "), steps...), evidence...)
}

const noQuorumWithout = "the store is down, because the metadata has no quorum without "

// continueWithout returns the last resort after a lost quorum.
func continueWithout(args []string) []advice.Step {
	return []advice.Step{
		advice.Show("only if they are lost for good, count the objects that need them; this changes nothing", args...).Else(),
		advice.Run("give up those objects and the last changes, and continue from this machine; do this on one machine only",
			append(slices.Clone(args), "--accept-loss")...).Losing().See("docs/recover/quorum.md"),
	}
}

func insertDisk(d Disk) advice.Step {
	return advice.InsertDisk("keep the old disk, and mount an empty one for "+d.Path+" that the server's user owns, unless one has taken its place already", d.Path)
}

func insertDisks(disks []Disk) (steps []advice.Step) {
	for _, d := range disks {
		if !d.HasEmptyDisk {
			steps = append(steps, insertDisk(d))
		}
	}
	return steps
}

func pathsOf(disks []Disk) (paths []string) {
	for _, d := range disks {
		paths = append(paths, d.Path)
	}
	return paths
}

func membersOf(disks []Disk) (ids []string) {
	for _, d := range disks {
		ids = append(ids, d.Member)
	}
	return ids
}
