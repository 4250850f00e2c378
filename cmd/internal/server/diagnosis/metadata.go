package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/protocol/pb"
)

// lacksMetadata reports whether this `ashlar server` belongs to a cluster, and can read no metaserver's folder.
func (j *judge) lacksMetadata() bool {
	hasMetadata := slices.ContainsFunc(j.Disks, func(d Disk) bool { return d.HasMetadata && !d.mayBeDead() })
	return !j.isSingleRole() && !j.Cluster.IsZero() && j.exists() && !hasMetadata
}

// listDamage returns the evidence that the metadata needs `ashlar rebuild`.
func (j *judge) listDamage() []string {
	if j.isSingleRole() {
		return nil // That command takes only the folders of `ashlar server`.
	}
	evidence := slices.Clone(j.Damage)
	if why := j.Status.GetNotServing(); why != "" && j.exists() && len(j.Peers) == 0 {
		evidence = append(evidence, why)
	}
	if len(evidence) > 0 || !j.acceptsRebuild(nil) {
		return evidence
	}
	for _, d := range filter(j.Disks, Disk.hasDamagedMetadata) {
		if d.Error == "" {
			d.Error = j.nameDisk(d) + " has lost its folder meta"
		}
		evidence = append(evidence, d.Error)
	}
	return evidence
}

func (j *judge) needsRebuild() bool { return len(j.listDamage()) > 0 }

func (j *judge) judgeMetadata() {
	if !j.needsRebuild() || slices.ContainsFunc(j.Causes, advice.MetadataMissing.Is) {
		return
	}
	var steps []advice.Step
	for _, d := range filter(j.Disks, func(d Disk) bool { return d.LacksSpace }) {
		steps = append(steps, advice.FreeSpace("if you can, free space for a copy of the metadata on "+d.Path+"; delete none of Ashlar's files", d.Path))
	}
	steps = append(steps, j.rebuild()...)
	// A disk that does not work now may have newer metadata.
	if !slices.ContainsFunc(j.Disks, func(d Disk) bool { return d.IsFaulty() && !d.isDamaged() && !d.mayBeDead() }) {
		steps = appendAlternative(steps, j.rebuildWithLoss("if it reports a loss, and no other disk or newer backup can be brought back, accept that")...)
	}
	j.add(advice.NeedsRebuild.New(j.subject(), "the store is down, because its metadata is damaged or out of date; the disks keep their blocks", steps...),
		j.listDamage()...)
}

const restoreFromBlocks = "restore the newest backup from the blockservers"

// fetchMetadata returns the steps for damaged metadata that other metaservers have too.
func (j *judge) fetchMetadata() []advice.Step {
	const how = "it fetches the metadata from the other metaservers, as soon as they have a leader"
	steps := []advice.Step{advice.StartServer("start the server; " + how)}
	if j.IsRunning {
		steps = []advice.Step{advice.Wait("wait; " + how)}
	}
	// A single role cannot see whether the others are intact.
	if j.isSingleRole() && !j.hasLeader() {
		steps = append(steps,
			advice.Read("if too few are left for a leader, keep the folder, and run `ashlar doctor` on the machine of an intact metaserver").Else(),
			advice.Read("if none is intact, "+restoreFromBlocks).See("docs/recover/restore.md").Else())
	}
	return steps
}

func (j *judge) rebuildArguments() []string {
	args := []string{"rebuild"}
	for _, d := range j.Disks {
		if !d.IsUnnamed {
			args = append(args, "--data", d.Path)
		}
	}
	return args
}

// rebuild returns the steps of a repair that loses nothing. It always stops the server, which a supervisor may restart.
func (j *judge) rebuild() []advice.Step {
	return []advice.Step{
		advice.StopServer("stop the server, if it runs"),
		advice.RunOnFolders("repair the files; if anything would be lost, this says what, and changes nothing", j.rebuildArguments()...),
		advice.StartServer("start the server"),
	}
}

func (j *judge) rebuildWithLoss(text string) []advice.Step {
	return []advice.Step{
		advice.RunOnFolders(text, append(j.rebuildArguments(), "--accept-loss")...).Losing(),
		advice.StartServer("start the server"),
	}
}

// addMissingMetadata is for a single machine whose data disks have outlived all its metaservers.
func (j *judge) addMissingMetadata(dead []Disk) {
	steps, evidence := j.mendAnyDisk(dead)
	if j.acceptsRebuild(dead) {
		steps = append(steps, j.rebuildFromBackup(dead)...)
	} else {
		steps = append(steps, advice.Read("only if the metadata is lost for good, restore the newest backup").See("docs/recover/restore.md").Else())
	}
	j.add(advice.MetadataMissing.New(j.subject(), "the store is down, because all metadata is on "+strings.Join(pathsOf(dead), " and "), steps...), evidence...)
}

func (j *judge) rebuildFromBackup(dead []Disk) []advice.Step {
	steps := slices.Concat(
		[]advice.Step{advice.StopServer("only if the metadata is lost for good, stop the server").Else()},
		insertDisks(dead),
		[]advice.Step{advice.RunOnFolders("see what the newest backup on the data disks lacks; with a recovery key, add --recovery-key-file here and below", j.rebuildArguments()...)},
		[]advice.Step{advice.StartServer("if nothing is lost, start the server")},
	)
	return appendAlternative(steps, j.rebuildWithLoss("if it reports a loss, accept that, and restore the backup")...)
}

// addNoMetaserver is for a cluster of several machines in which no metaserver is left, as far as this one can see.
func (j *judge) addNoMetaserver(steps []advice.Step, evidence []string) {
	hosts := []string{j.Host}
	for _, address := range j.Peers {
		if host := hostport.Host(address); !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	steps = appendAlternative(steps, advice.Run("if no machine has a folder meta any more, leave the servers running, and fetch the newest backup from their blocks",
		"rebuild", "found", "--blockservers", strings.Join(hosts, ","), "--base-port", fmt.Sprint(j.BasePort)).See("docs/recover/restore.md"))
	j.add(advice.MetadataMissing.New(j.subject(), "this machine has no metadata, and reaches no metaserver", steps...), evidence...)
}

// isLeftBehind reports whether a silent member has a successor on its machine, and no node is at its host any more.
func (f Facts) isLeftBehind(m *pb.MetaMember) bool {
	host := hostport.Host(m.GetClientAddress())
	isSuccessor := func(other *pb.MetaMember) bool {
		return other.GetMachine() == m.GetMachine() && !other.GetSilent() && !other.GetVoter() && hostport.Host(other.GetClientAddress()) != host
	}
	isMissed := f.IsFromLeader() && m.GetSilent() && m.GetMachine() != ""
	return !f.isSingleRole() && isMissed && slices.ContainsFunc(f.Status.GetMembers(), isSuccessor) &&
		!slices.ContainsFunc(f.nodes(), func(n *pb.BlockNode) bool { return hostport.Host(n.GetAddress()) == host })
}

func (j *judge) judgeLeftBehind() {
	for _, m := range filter(j.Status.GetMembers(), j.isLeftBehind) {
		j.explain("metaserver "+m.GetId(), Disk{Member: m.GetId()})
		j.add(advice.MetaserverLeftBehind.New("metaserver "+m.GetId(),
			fmt.Sprintf("%s runs a new metaserver, but its former one is still a member; that one last ran at %s, perhaps in a clone", m.GetMachine(), m.GetClientAddress()),
			advice.Run("remove the former member, so that the new one gets its vote", "member", "remove", m.GetId())))
	}
}
