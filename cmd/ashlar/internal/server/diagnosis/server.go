package diagnosis

import (
	"net"
	"path/filepath"
	"slices"

	"github.com/ashlar/ashlar/internal/advice"
)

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

func (j *judge) judgeStoppedServer() {
	if !j.isStopped() {
		return
	}
	j.explainMachine(j.Name)
	const what = "`ashlar server` does not run on this machine"
	switch {
	case j.IsClone:
		j.addClone()
	case slices.ContainsFunc(j.Disks, Disk.IsFaulty), j.needsRebuild(), j.ListenError != "":
		// Their steps start the server. Its error may have yet another cause.
		if first := j.Causes[0]; j.LastError != "" && !j.needsRebuild() {
			first.Evidence = append(first.Evidence, "the last run has ended with: "+j.LastError)
		}
	case j.LastError != "":
		j.add(advice.ServerStopped.New(j.subject(), what+"; it has ended with an error", j.startAfterError()), j.LastError)
	default:
		j.add(advice.ServerStopped.New(j.subject(), what, advice.StartServer("start the server")))
	}
}

// startAfterError returns a step without the last command line, which may be the cause.
func (j *judge) startAfterError() advice.Step {
	j.hasFailedStart = true
	return advice.StartServer("remove the cause of that error, which may be in the server's command line or settings, and start the server")
}

// addClone leaves the choice to a person: whichever of the two starts second is refused, also the original.
func (j *judge) addClone() {
	steps := []advice.Step{advice.Read("if this machine is the clone, leave its server stopped")}
	if j.IsFromLeader() && len(j.Peers) > 0 {
		steps = append(steps, advice.Read("if it is the original, switch the clone off for good, and see that the other machines still have a leader").Else())
		for _, d := range filter(j.Disks, Disk.hasWorkingMetadata) {
			folder := filepath.Join(d.Path, "meta")
			steps = append(steps, advice.RunProgram("set this machine's outdated metadata aside", "mv", folder, folder+".cloned-"+d.Member))
		}
		steps = append(steps, advice.StartServer("start the server, which fetches the metadata from the others"))
	}
	j.add(advice.ServerIsClone.New(j.subject(), "`ashlar server` does not start, because a second server has run on a copy of its disks", steps...), j.LastError)
}
