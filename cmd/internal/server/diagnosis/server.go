package diagnosis

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

const lastRunEnded = "the last run has ended with: "

// tokenRoles has the role of the join token that each command takes.
var tokenRoles = map[Role]string{Metaserver: "meta", Blockserver: "block", Gateway: "gateway"}

func (j *judge) judgeOwnAddress() {
	// A server whose start waits for a disk has not recorded its present address yet.
	if j.ListenError == "" || slices.ContainsFunc(j.Disks, func(d Disk) bool { return d.Fault == Hung }) {
		return
	}
	kind := advice.NameUnresolved
	restore := advice.FixDNS("make "+j.Host+" resolve to this machine's address, in DNS or /etc/hosts", j.Host)
	if net.ParseIP(j.Host) != nil {
		kind = advice.AddressChanged
		restore = advice.OpenLink("bring the network up, with the address "+j.Host, j.Host)
	}
	move := advice.Read("if the machine was renamed or has moved, start the server with its new name or address in --listen")
	if j.OwnAddress != "" {
		listen := j.OwnAddress
		if _, port, err := net.SplitHostPort(j.Address); err == nil && j.Role != Metaserver {
			listen = net.JoinHostPort(listen, port)
		}
		move = advice.RestartServer("if the machine was renamed or has moved, start the server with --listen "+listen, "--listen", listen)
	}
	j.add(kind.New(j.subject(), "the server cannot listen at "+j.Host, restore, advice.StartServer("start the server"), move.Else()), j.ListenError)
}

// judgeProcess finds a server that does not run, does not respond, or is refused by its cluster.
func (j *judge) judgeProcess() {
	switch {
	case j.isStopped():
		j.addStopped()
	case j.IsUnlisted() && !j.IsStarting:
		j.add(advice.ServerStopped.New(j.subject(), j.command()+" still runs on this machine, but its node is no longer in the cluster",
			advice.StopServer("if the node was removed, stop the server for good"),
			advice.Wait("if the metadata was just restored, wait until the node has registered again").Else()))
	case len(j.Causes) > 0:
		return
	case j.IsFrozen:
		j.add(advice.ServerStopped.New(j.subject(), j.command()+" runs on this machine, but its process does not respond",
			advice.RestartServer("look for a lack of memory in the kernel's log, and restart the server")))
	case j.IsRefused:
		steps := append([]advice.Step{advice.StopServer("stop the server")}, j.joinAgain()...)
		j.add(advice.TokenNeeded.New(j.subject(), "the cluster refuses the certificate of "+j.command(), steps...), j.ReadError)
	default:
		return
	}
	j.explainServer()
}

func (j *judge) addStopped() {
	what := j.command() + " does not run on this machine"
	kind, steps := advice.ServerStopped, []advice.Step{advice.StartServer("start the server")}
	// The steps for an address, a disk or the metadata start the server. Those for a clock do not.
	obstacle := first(j.Causes, func(f *pb.Finding) bool { return !advice.ClockWrong.Is(f) })
	// A wrong clock makes a valid certificate look expired.
	needsToken := j.NeedsToken && len(j.Causes) == 0
	switch {
	case j.IsClone:
		kind, what = advice.ServerIsClone, j.command()+" does not start, because a second server has run on a copy of its disks"
		steps = j.chooseOriginal()
	case obstacle != nil:
		// The error may have yet another cause.
		if j.LastError != "" && !j.needsRebuild() && !slices.Contains(obstacle.Evidence, j.LastError) {
			obstacle.Evidence = append(obstacle.Evidence, lastRunEnded+j.LastError)
		}
		return
	case j.IsRemoved:
		what = j.command() + " does not start, because the cluster has removed it"
		if j.Role == Metaserver {
			what += ", or its folder is an older copy"
		}
		steps = append(j.setFoldersAside(), j.joinAgain()...)
	case len(j.RefusedFolders) > 0:
		former := strings.Join(pathsOf(j.Disks), ", ")
		what = j.command() + " has its data in " + former + ", but was last started on " + strings.Join(j.RefusedFolders, ", ")
		steps = []advice.Step{advice.RestartServer("if that was a mistake, correct the server's settings, and start it on " + former)}
		steps[0].Path = j.Disks[0].Path
	case needsToken:
		kind, what = advice.TokenNeeded, j.command()+" does not start, because it has no join token that the cluster accepts"
		steps = j.joinAgain()
		j.hasFailedStart = true
	case j.LastError != "":
		what += "; it has ended with an error"
		steps = []advice.Step{advice.StartServer("remove the cause of that error, which may be in the server's command line or settings, and start the server")}
		j.hasFailedStart = true
	}
	// Only the cluster can say that one of its members is gone for good.
	isNeeded := j.IsMember() && !j.IsRemoved && !j.IsUnlisted()
	if j.Record != "" && !isNeeded {
		steps = append(steps, j.deleteRecord())
	}
	j.add(kind.New(j.subject(), what, steps...), j.LastError)
}

// chooseOriginal leaves the choice to a person: whichever of the two starts second is refused, also the original.
func (j *judge) chooseOriginal() []advice.Step {
	steps := []advice.Step{advice.Read("keep only one of the two; if this one is the clone, leave it stopped").See("docs/recover/machine.md")}
	if j.isSingleRole() || !j.IsFromLeader() || len(j.Peers) == 0 {
		return steps
	}
	steps = append(steps, advice.Read("if it is the original, switch the clone off for good, and check that the other machines still have a leader").Else())
	for _, d := range filter(j.Disks, Disk.hasWorkingMetadata) {
		folder := filepath.Join(d.Path, "meta")
		steps = append(steps, advice.RunProgram("set this machine's outdated metadata aside", "mv", folder, folder+".cloned-"+d.Member))
	}
	return append(steps, advice.StartServer("start the server, which fetches the metadata from the others"))
}

// joinAgain returns the steps that start the server with a new join token.
func (j *judge) joinAgain() []advice.Step {
	where := "--token, and a metaserver's admin address in --join"
	var flags []string
	switch unit := j.Place.Unit; {
	case unit.Role() != "":
		where, flags = "place of TOKEN", []string{"--token", "TOKEN"}
		if others := j.listAdminAddresses(); len(others) > 0 {
			flags = append(flags, "--join", strings.Join(others, ","))
		} else {
			where += ", and add a metaserver's admin address in --join"
		}
	case unit != nil && unit.EnvironmentFile != "":
		where = unit.Variable("--token") + ", and a metaserver's admin address in " + unit.Variable("--join") + ", both in " + unit.EnvironmentFile
	}
	return []advice.Step{
		advice.Run("with an operator's login, create a join token", "token", "create", "--role", tokenRoles[j.Role]),
		advice.StartServer("start the server with that token in "+where, flags...),
	}
}

// listAdminAddresses returns those of the metaservers on other machines, as far as they are known.
func (j *judge) listAdminAddresses() (addresses []string) {
	for _, m := range j.Status.GetMembers() {
		addresses = append(addresses, m.GetAdminAddress())
	}
	if len(addresses) == 0 {
		addresses = j.AdminPeers
	}
	return filter(addresses, func(address string) bool {
		return j.Role != Metaserver || hostport.Host(address) != hostport.Host(j.Address)
	})
}

// IsUnlisted reports whether the leader lacks the node of this blockserver, which may learn of a removal only at its next start.
func (f Facts) IsUnlisted() bool {
	_, node := f.FindOwnServer()
	isOwnLeader := f.IsFromLeader() && string(f.Status.GetCluster()) == string(f.Cluster[:])
	return f.Role == Blockserver && f.IsMember() && isOwnLeader && node == nil
}

// setFoldersAside returns the steps before a removed server joins again. Package aside finds a metaserver's new name.
func (j *judge) setFoldersAside() (steps []advice.Step) {
	for _, d := range filter(j.Disks, func(d Disk) bool { return d.Fault != Missing }) {
		steps = append(steps, advice.RunProgram("to use this machine again, set the old folder aside; if it is a mount point, move its files elsewhere instead",
			"mv", d.Path, d.Path+".removed-"+cmp.Or(d.Member, fmt.Sprint("node-", d.Node))))
	}
	return steps
}

func (j *judge) deleteRecord() advice.Step {
	return advice.RunProgram("if this machine no longer needs that server, delete the record of its last start", "rm", j.Record).Else()
}

// judgeWaiting finds a server that runs, and has no other cause for not serving.
func (j *judge) judgeWaiting() {
	// A metaserver that responds without a leader says more in the cluster's findings.
	lacksLeader := j.Status != nil && !j.hasLeader()
	isWaiting := j.IsStarting || j.Status == nil
	// A single role has its own certificate, so only it knows whether it is served.
	isKnown := j.IsSelfReported || !j.isSingleRole()
	if len(j.Causes) > 0 || !j.IsRunning || !isKnown || !isWaiting || lacksLeader {
		return
	}
	subject, what, evidence := j.subject(), "no metaserver serves it", j.ReadError
	if j.isSingleRole() {
		subject = "" // All the servers of a large cluster may wait for the same reason.
	}
	if j.IsStarting {
		what = "has not finished its start"
	}
	if j.IsStarting && j.LastError != "" {
		evidence = lastRunEnded + j.LastError
	}
	j.add(advice.ServerWaits.New(subject, j.command()+" runs on this machine, but "+what,
		advice.Wait("wait if it has just started; its log says what it waits for"),
		advice.RestartServer("if this lasts, restart the server").Else()), evidence)
}
