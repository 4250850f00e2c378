package diagnosis

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/internal/verdict"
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
	DamagedMetadata: {advice.FilesDamaged, "has damaged metadata; its blocks are not affected"},
}

func (d Disk) name() string {
	if d.ID == "" {
		return "the disk at " + d.Path
	}
	return "disk " + d.ID + " (" + d.Path + ")"
}

func (d Disk) describe() string { return d.name() + " " + faults[d.Fault].what }

func (j *judge) judgeDisks() {
	faulty := filter(j.Disks, Disk.IsFaulty)
	for _, d := range faulty {
		j.explainDisk(d)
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
	what := d.describe()
	switch hasVote := j.takesQuorum([]string{d.Member}); {
	case hasVote && j.ServesReads:
		what += "; the metadata has no quorum without it, so the store serves only reads"
	case hasVote:
		what += "; the metadata has no quorum without it, so the store is down"
	case j.countUnreadable() > 0:
		what += "; " + text.Count(j.countUnreadable(), "block") + " cannot be read"
	}
	steps := slices.Concat(j.mendDisk(d), j.replaceDisk(d))
	j.add(faults[d.Fault].kind.New(j.subject()+" disk "+d.Path, what, steps...), d.Error)
}

// mendDisk returns the steps that bring a disk back with its data.
func (j *judge) mendDisk(d Disk) []advice.Step {
	if d.IsUnnamed {
		return []advice.Step{advice.Read("mount it, and name its folder beside the others")}
	}
	if d.HasSuccessor && j.IsRunning && j.hasLeader() && j.countUnreadable() == 0 {
		return []advice.Step{advice.Wait("an empty disk has taken its place; it leaves the cluster by itself when its blocks are rebuilt")}
	}
	var step advice.Step
	switch d.Fault {
	case Missing:
		step = advice.CheckDisk("mount the disk at "+d.Path+", and see that the server's settings name that folder", d.Path)
	case Hung:
		step = advice.CheckDisk("check the cable, the power and the kernel's log; "+d.Path+" is used again when it responds", d.Path)
	case ReadOnly:
		how := "unmount " + d.Path + ", check its file system, and mount it writable"
		if j.IsRunning && j.staysOpenForReads(d) {
			return []advice.Step{
				advice.StopServer("copy your data off while the store serves reads; then stop the server"),
				advice.CheckDisk(how, d.Path), advice.StartServer("start the server"),
			}
		}
		if j.IsRunning {
			how += "; that needs no restart"
		}
		step = advice.CheckDisk(how, d.Path)
	case Full:
		step = advice.FreeSpace("remove files of other programs from the disk at "+d.Path+", or enlarge it; delete none of Ashlar's", d.Path)
	case Denied:
		chown := advice.RunProgram("as root, give the folder to the server's user", "chown", "-R", j.User, d.Path)
		return []advice.Step{chown, advice.RestartServer("restart the server")}
	case Hidden:
		return []advice.Step{advice.Read("run `ashlar doctor` as root, or as the server's user")}
	case DamagedFile:
		return j.rebuild()
	case DamagedMetadata:
		step = advice.Wait("the server rebuilds this metaserver by itself, as soon as the others have a quorum")
	default:
		step = advice.CheckDisk("check the cable and the kernel's log; then unmount "+d.Path+", check its file system, and mount it again", d.Path)
	}
	if j.isStopped() {
		return []advice.Step{step, advice.StartServer("start the server, unless it runs")}
	}
	return []advice.Step{step}
}

// staysOpenForReads reports whether a read-only disk cannot be unmounted, because no other disk or machine does its work.
func (j *judge) staysOpenForReads(d Disk) bool {
	hasLastBlocks := !d.MetadataOnly && !j.hasOtherDataDisk(filter(j.Disks, Disk.IsFaulty))
	hasLastMetadata := d.HasMetadata && !slices.ContainsFunc(j.Disks, Disk.hasWorkingMetadata)
	othersServe := len(j.Peers) > 0 && !j.takesQuorum(membersOf(j.Disks)) && j.countUnreadable() == 0
	return (hasLastBlocks || hasLastMetadata) && !othersServe
}

// replaceDisk returns the alternative to mendDisk.
func (j *judge) replaceDisk(d Disk) []advice.Step {
	const ifLost = "if the disk is lost for good, "
	if !d.mayBeDead() && d.Fault != ReadOnly && d.Fault != DamagedFile {
		return nil
	}
	forget := ifLost + "continue without it; this is refused if any object needs it"
	insert := insertDisks([]Disk{d})
	switch v := j.askForget(d); {
	case j.mayHoldLastCopy(d):
		return []advice.Step{advice.Read("it may hold the last copy of some data, so do not erase it; if it is failing, " +
			"clone it to a new disk, for example with ddrescue, and mount that").See("docs/recover/disk.md").Else()}
	case j.isStopped() && j.hasDataDiskBeside(d):
		return []advice.Step{advice.StartServer(ifLost + "start the server without it, and run `ashlar doctor` again").Else()}
	case j.isStopped() && j.IsFromLeader():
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
	return j.hasOtherDataDisk(filter(j.Disks, func(other Disk) bool {
		lacksBlocks := other.IsFaulty() && !other.isDamaged()
		return lacksBlocks || other.Path == d.Path
	}))
}

// mendAnyDisk returns an alternative for each disk, and the evidence.
func (j *judge) mendAnyDisk(disks []Disk) (steps []advice.Step, evidence []string) {
	for _, d := range disks {
		steps = appendAlternative(steps, j.mendDisk(d)...)
		evidence = append(evidence, d.describe()+": "+d.Error)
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

func insertDisks(disks []Disk) (steps []advice.Step) {
	for _, d := range disks {
		if !d.HasEmptyDisk {
			steps = append(steps, advice.InsertDisk("mount an empty disk at "+d.Path+", unless one has taken its place already, and keep the old one", d.Path))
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
