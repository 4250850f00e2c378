package diagnosis

import (
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/advice"
)

// Role is the command of a process that runs a single role. It is "" for `ashlar server`.
type Role string

// These are the roles.
const (
	Metaserver  Role = "metaserver"
	Blockserver Role = "blockserver"
	Gateway     Role = "s3"
)

// tokenRoles has the role of the join token that each command takes.
var tokenRoles = map[Role]string{Metaserver: "meta", Blockserver: "block", Gateway: "gateway"}

// Process has the facts that only a single role has.
type Process struct {
	Role Role
	// Address is where clients reach it.
	Address string
	// IsSelfReported means that the running process has described itself.
	IsSelfReported bool
	// IsStarting means that it runs, and has not served yet. IsFrozen means that its control socket does not respond.
	IsStarting, IsFrozen bool
	// NeedsToken means that its last run has ended for want of a valid join token, and IsRemoved that the cluster has
	// removed it.
	NeedsToken, IsRemoved bool
	// AdminPeers are admin addresses of metaservers.
	AdminPeers []string
	// ReadError says why no metaserver has responded to the running server. IsRefused means that its certificate is the cause.
	ReadError string
	IsRefused bool
	// IsAlone means that it was the only metaserver when it last ran.
	IsAlone bool
	// LaterFolders are the other folders with which a server was started at its address since.
	LaterFolders []string
	// Record is the file that describes its last start, or "".
	Record string
}

func (p Process) command() string { return "`ashlar " + string(p.Role) + "`" }

func (d Disk) nodeNumber() string { return strconv.FormatUint(uint64(d.Node), 10) }

// judgeRole is the whole diagnosis of a single role.
func (j *judge) judgeRole() {
	if j.Role == Gateway && j.IsFromLeader() {
		j.judgeClockOfGateway()
	} else {
		j.judgeClocks()
	}
	j.judgeOwnAddress()
	for _, d := range filter(j.Disks, Disk.IsFaulty) {
		if j.IsRunning || !j.IsRemoved {
			j.addRoleDisk(d)
		}
	}
	j.judgeStoppedRole()
	if j.IsFrozen && len(j.Causes) == 0 {
		j.add(advice.ServerStopped.New(j.subject(), j.command()+" runs on this machine, but its process does not respond",
			advice.RestartServer("look for a lack of memory in the kernel's log, and restart the server")))
	}
	if j.IsRefused && len(j.Causes) == 0 {
		steps := append([]advice.Step{advice.StopServer("stop the server")}, j.joinAgain()...)
		j.add(advice.TokenNeeded.New(j.subject(), "the cluster refuses the certificate of "+j.command(), steps...), j.ReadError)
	}
	j.judgeInboundOfRole()
	if len(j.Causes) > 0 {
		for _, d := range j.Disks {
			j.explainDisk(d)
		}
	}
	j.judgeLinksOfRole()
	j.judgeWaitingRole()
}

func (j *judge) addRoleDisk(d Disk) {
	kind, what := faults[d.Fault].kind, "the disk of "+j.command()+" at "+d.Path+" "+faults[d.Fault].what
	var steps []advice.Step
	switch {
	case d.IsUnnamed:
		what = "disk " + d.ID + " of " + j.command() + " is in none of its folders"
		steps = []advice.Step{advice.Read("mount it, add its folder to --data, and restart the server")}
	case d.IsSurplus && d.mayBeLost():
		what += "; it is not among the disks of the node"
		steps = []advice.Step{insertRoleDisk(d), advice.RestartServer("or leave its folder out of --data, and restart the server").Else()}
	case d.Fault == DamagedMetadata:
		what = "the metadata in " + d.Path + " is damaged"
		kind, steps = j.repairMetaserver()
	case d.Fault == DamagedFile:
		steps = []advice.Step{advice.Read("keep the folder, because it may hold the last copy of some data").See("docs/recover/disk.md")}
	default:
		steps = j.mendRoleDisk(d)
	}
	isNeedless := func(s advice.Step) bool { return s.Action == advice.ActionInsertDisk && d.HasEmptyDisk }
	steps = append(steps, slices.DeleteFunc(j.replaceRoleDisk(d), isNeedless)...)
	// The folders of a trial are deleted with their whole cluster.
	isClusterGone := j.Status == nil && !j.hasOpenLink()
	if d.Fault == Missing && !j.IsRunning && isClusterGone && j.Place.Unit == nil && j.Record != "" {
		steps = append(steps, j.deleteRecord())
	}
	name := d.Path
	if d.IsUnnamed {
		name = d.ID
	}
	j.add(kind.New(j.subject()+" disk "+name, what, steps...), d.Error)
}

// mendRoleDisk returns the steps that bring a disk back with its data. The folder may be below the mount point.
func (j *judge) mendRoleDisk(d Disk) []advice.Step {
	disk := "the disk of " + d.Path
	var step advice.Step
	switch d.Fault {
	case Hidden:
		return []advice.Step{advice.Read("run `ashlar doctor` as root, or as the server's user")}
	case Denied:
		chown := advice.RunProgram("as root, give the folder to the server's user", "chown", "-R", j.User, d.Path)
		if d.IsUnused {
			chown = advice.RunProgram("as root, give the folder to the server's user", "chown", j.User, d.Path)
		}
		return []advice.Step{chown, advice.RestartServer("restart the server")}
	case Missing:
		step = advice.CheckDisk("mount "+disk+", and see that the server's settings name that folder", d.Path)
	case Hung:
		step = advice.CheckDisk("check the cable, the power and the kernel's log; "+d.Path+" is used again when it responds", d.Path)
	case Full:
		step = advice.FreeSpace("remove files of other programs from "+disk+", or enlarge it; delete none of Ashlar's", d.Path)
	case ReadOnly:
		step = advice.CheckDisk("unmount "+disk+", check its file system, and mount it writable", d.Path)
	default:
		step = advice.CheckDisk("check the cable and the kernel's log; then unmount "+disk+", check its file system, and mount it again", d.Path)
	}
	// A server lets go of a disk only if it has another one.
	isLast := !slices.ContainsFunc(j.Disks, func(other Disk) bool { return !other.IsFaulty() })
	mustUnmount := d.Fault == ReadOnly || d.Fault == Failing
	switch {
	case !j.IsRunning:
		return []advice.Step{step, advice.StartServer("start the server, unless it runs")}
	case isLast && mustUnmount:
		return []advice.Step{advice.StopServer("stop the server"), step, advice.StartServer("start the server")}
	}
	return []advice.Step{step}
}

func (d Disk) mayBeLost() bool { return d.mayBeDead() || d.Fault == ReadOnly || d.Fault == DamagedFile }

func insertRoleDisk(d Disk) advice.Step {
	return advice.InsertDisk("keep the old disk, and mount an empty one for "+d.Path+" that the server's user owns", d.Path)
}

func (j *judge) hasOpenLink() bool {
	return slices.ContainsFunc(j.Links, func(l Link) bool { return l.State == Open })
}

// replaceRoleDisk returns the alternative to mendRoleDisk. It is offered only while the cluster can do without the disk.
func (j *judge) replaceRoleDisk(d Disk) []advice.Step {
	// Without its disk, a server may have no certificate with which to ask.
	mayHaveLeader := j.Status == nil && j.hasOpenLink()
	mayBeAccepted := j.IsFromLeader() || mayHaveLeader
	if !d.mayBeLost() || d.IsSurplus || !mayBeAccepted {
		return nil
	}
	const ifLost = "if the disk is lost for good, "
	const forget = ifLost + "continue without it; this is refused if any object needs it"
	insert := insertRoleDisk(d)
	hasOther := slices.ContainsFunc(j.Disks, func(other Disk) bool { return !other.IsFaulty() })
	switch {
	case j.IsAlone:
		return nil
	case j.Role == Metaserver:
		// The token comes first: without a leader it is refused, while the old disk may still be needed for the quorum.
		join := j.joinAgain()
		token, start := join[0].Else(), join[1]
		token.Text = ifLost + token.Text
		return []advice.Step{token, advice.StopServer("stop the server, if it runs"), insert, start}
	case j.countUnreadable() > 0:
		return []advice.Step{advice.Read("it may hold the last copy of some data, so do not erase it").See("docs/recover/disk.md").Else()}
	case hasOther && !j.IsRunning:
		return []advice.Step{advice.StartServer(ifLost + "start the server without it, and run `ashlar doctor` again").Else()}
	case hasOther && d.IsUnnamed:
		return []advice.Step{advice.Run(forget, "disk", "forget", d.nodeNumber(), d.ID).Else()}
	case hasOther:
		return []advice.Step{advice.Run(forget, "disk", "forget", d.Path).Else(), insert}
	case d.Node == 0:
		return nil
	}
	stop := advice.StopServer(ifLost + "stop the server, if it runs").Else()
	remove := advice.Run("continue without this blockserver; this is refused if any object needs it", "disk", "forget", "--node", d.nodeNumber())
	return slices.Concat([]advice.Step{stop, remove, insert}, j.joinAgain())
}

// repairMetaserver returns the finding and the steps for damaged metadata.
func (j *judge) repairMetaserver() (*advice.Kind, []advice.Step) {
	if j.IsAlone && !j.hasLeader() {
		restore := advice.Read("no other metaserver has it, so keep the folder, and restore the newest backup from the blockservers")
		return advice.NeedsRebuild, []advice.Step{restore.See("docs/recover/restore.md")}
	}
	const how = "it fetches the metadata from the other metaservers, as soon as they have a leader"
	steps := []advice.Step{advice.StartServer("start the server; " + how)}
	if j.IsRunning {
		steps = []advice.Step{advice.Wait("wait; " + how)}
	}
	if !j.hasLeader() {
		steps = append(steps,
			advice.Read("if too few are left for a leader, keep the folder, and run `ashlar doctor` beside an intact one").Else(),
			advice.Read("if none is intact, restore the newest backup from the blockservers").See("docs/recover/restore.md").Else())
	}
	return advice.FilesDamaged, steps
}

// joinAgain returns the steps that start the server with a new join token.
func (j *judge) joinAgain() []advice.Step {
	where := "--token, and a metaserver's admin address in --join"
	if unit := j.Place.Unit; unit != nil && unit.EnvironmentFile != "" {
		where = unit.Variable("--token") + ", and a metaserver's admin address in " + unit.Variable("--join") + ", both in " + unit.EnvironmentFile
	}
	return []advice.Step{
		advice.Run("with an operator's login, create a join token", "token", "create", "--role", tokenRoles[j.Role]),
		advice.StartServer("start the server with that token in " + where),
	}
}

func (j *judge) judgeStoppedRole() {
	if j.IsRunning {
		return
	}
	if len(j.Causes) > 0 {
		// Their steps start the server. Its error may have yet another cause.
		first := j.Causes[0]
		if j.LastError != "" && !slices.Contains(first.Evidence, j.LastError) {
			first.Evidence = append(first.Evidence, "the last run has ended with: "+j.LastError)
		}
		return
	}
	what := j.command() + " does not run on this machine"
	kind, steps := advice.ServerStopped, []advice.Step{advice.StartServer("start the server")}
	switch {
	case j.IsClone:
		kind, what = advice.ServerIsClone, j.command()+" does not start, because a second server has run on a copy of its folders"
		steps = []advice.Step{advice.Read("keep only one of the two; if this one is the clone, leave it stopped").See("docs/recover/machine.md")}
	case j.IsRemoved:
		what = j.command() + " does not start, because the cluster has removed it"
		if j.Role == Metaserver {
			what += ", or its folder is an older copy"
		}
		steps = append([]advice.Step{j.setFoldersAside()}, j.joinAgain()...)
	case len(j.LaterFolders) > 0:
		former := strings.Join(pathsOf(j.Disks), ", ")
		what = j.command() + " has its data in " + former + ", but was last started on " + strings.Join(j.LaterFolders, ", ")
		steps = []advice.Step{advice.RestartServer("if that was a mistake, correct the server's settings, and start it on " + former)}
		steps[0].Path = j.Disks[0].Path
	case j.NeedsToken:
		kind, what = advice.TokenNeeded, j.command()+" does not start, because it has no join token that the cluster accepts"
		steps = j.joinAgain()
		j.hasFailedStart = true
	case j.LastError != "":
		what += "; it has ended with an error"
		steps = []advice.Step{j.startAfterError()}
	}
	// Only the cluster can say that one of its members is gone for good.
	isNeeded := j.IsMember() && !j.IsRemoved
	if j.Record != "" && !isNeeded {
		steps = append(steps, j.deleteRecord())
	}
	j.add(kind.New(j.subject(), what, steps...), j.LastError)
}

// setFoldersAside returns the step before a removed server joins again. It uses a name that package aside finds.
func (j *judge) setFoldersAside() advice.Step {
	if j.Role != Metaserver || len(j.Disks) != 1 || j.Disks[0].Member == "" {
		return advice.Read("to use this machine again, keep the old folders elsewhere, and begin on empty ones")
	}
	d := j.Disks[0]
	return advice.RunProgram("to use this machine again, set the old folder aside; if it is a mount point, move its files elsewhere instead",
		"mv", d.Path, d.Path+".removed-"+d.Member)
}

func (j *judge) deleteRecord() advice.Step {
	return advice.RunProgram("if this machine no longer needs that server, delete the record of its last start", "rm", j.Record).Else()
}

// IsMember reports whether a single role has been a metaserver or a blockserver of a cluster.
func (m Machine) IsMember() bool {
	return slices.ContainsFunc(m.Disks, func(d Disk) bool { return d.Member != "" || d.Node != 0 })
}

// judgeWaitingRole has no subject, because all servers of a cluster may wait for the same reason.
func (j *judge) judgeWaitingRole() {
	// A metaserver that responds without a leader says more in the cluster's findings.
	lacksLeader := j.Status != nil && !j.hasLeader()
	isWaiting := j.IsStarting || j.Status == nil
	if lacksLeader || len(j.Causes) > 0 || !j.IsSelfReported || !isWaiting {
		return
	}
	what := j.command() + " runs on this machine, but no metaserver serves it"
	evidence := j.ReadError
	if j.IsStarting {
		what = j.command() + " runs on this machine, but has not finished its start"
	}
	if j.IsStarting && j.LastError != "" {
		evidence = "the last run has ended with: " + j.LastError
	}
	j.add(advice.ServerWaits.New("", what,
		advice.Wait("wait if it has just started; its log says what it waits for"),
		advice.RestartServer("if this lasts, restart the server").Else()), evidence)
}
