package machine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// adviseEvery is the interval between health checks, and repeatEvery the interval between log lines with the same
	// advice.
	adviseEvery, repeatEvery = time.Second, time.Minute
	// leaderlessLooks is how many consecutive checks must find no leader before the log suggests a recovery.
	leaderlessLooks = 10
)

// noteTrouble records the error of a disk or role; nil clears it. The machine stops when no working disk is left,
// unless one awaits its repair.
func (m *Machine) noteTrouble(p part, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before := m.troubles[p]
	if err == nil {
		if delete(m.troubles, p); before != nil && p.role != "" {
			m.log.Info("a "+p.role+" works again", "disk", p.disk)
		}
		return
	}
	if m.troubles[p] = err; before == nil {
		m.log.Error("a "+p.role+" has stopped", "disk", p.disk, "error", err)
	}
	works := func(d *disk) bool {
		if m.awaitsRepair(d.id) {
			return true
		}
		_, hasMeta := m.metas[d]
		return !d.metadataOnly && m.troubles[part{d.id, roleBlock}] == nil && !d.isReplaced.Load() || hasMeta && m.troubles[part{d.id, roleMeta}] == nil
	}
	if !slices.ContainsFunc(m.disks.all(), works) {
		m.fail(protocol.Errorf(protocol.Disk, "no disk of this machine works: %s", protocol.AsError(err).Detail))
	}
}

// troubleOf returns the error of a failed disk, or nil if the disk works. The caller holds m.mu.
func (m *Machine) troubleOf(id string) error {
	return cmp.Or(m.troubles[part{disk: id}], m.troubles[part{id, roleBlock}], m.troubles[part{id, roleMeta}])
}

// advice is a log message for the operator, with the command that it suggests.
type advice struct{ text, command string }

// keepAdvising logs what an operator can do about failed disks and a lost quorum, until ctx is done.
func (m *Machine) keepAdvising(ctx context.Context) {
	var last advice
	var said time.Time
	for leaderless := 0; sleep.For(ctx, adviseEvery); {
		broken, group := m.findTrouble(leaderless >= leaderlessLooks), m.findGroup()
		if leaderless++; group == nil || group.LeaderID != "" {
			leaderless = 0
		}
		var voters, silent []string
		if group != nil {
			voters = votersOf(group.Members)
		}
		if leaderless >= leaderlessLooks {
			silent = m.findSilentMachines(ctx)
		}
		now := m.advise(broken, voters, silent)
		if now.text != "" && (now != last || time.Since(said) > repeatEvery) {
			said = time.Now()
			m.log.Error(now.text, "command", now.command)
		}
		last = now
	}
}

// findTrouble returns the failed disks. Without a leader, a metaserver whose directory is gone cannot be replaced,
// so its disk then counts as failed too.
func (m *Machine) findTrouble(isLeaderless bool) (broken []entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.record.Disks {
		lacksMeta := e.Meta.ID != "" && slices.ContainsFunc(m.disks.all(), func(d *disk) bool {
			_, has := m.metas[d]
			return d.id == e.ID && !has
		})
		if (m.troubleOf(e.ID) != nil || isLeaderless && lacksMeta) && !slices.Contains(m.recovery.disks, e.ID) {
			broken = append(broken, e)
		}
	}
	return broken
}

// findGroup returns the status of a local metaserver, preferably one that knows a leader; nil if none runs.
func (m *Machine) findGroup() (group *replica.Status) {
	for _, d := range m.disks.all() {
		m.mu.Lock()
		s := m.metas[d]
		m.mu.Unlock()
		if s == nil {
			continue
		}
		// Status takes locks that the metaserver holds during I/O.
		status, err := hung.Call(&d.checks, diskTimeout, func() (replica.Status, error) { return s.Status(), nil })
		if err == nil && status.LeaderID != "" {
			return &status
		} else if err == nil && group == nil {
			group = &status
		}
	}
	return group
}

// findSilentMachines returns the other machines whose voters do not respond.
func (m *Machine) findSilentMachines(ctx context.Context) (names []string) {
	if !isClosed(m.connected) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	list, _ := admin.New(m.client).Members(ctx, true) // the next look tries again
	for _, member := range list.GetMembers() {
		if member.GetVoter() && member.GetSilent() && member.GetMachine() != m.Name() {
			names = union(names, []string{member.GetMachine()})
		}
	}
	return names
}

func (m *Machine) advise(broken []entry, voters, silentMachines []string) advice {
	const how = "stop this server, and start it with this command"
	switch {
	case takesQuorum(broken, voters) && m.servesOnlyReads():
		return advice{
			fmt.Sprintf("the store serves only reads, because the metadata has no quorum without %s. If it is only unmounted or left out, mount it and name it. If it is lost permanently, %s; that brings writes back%s",
				describeDisks(broken), how, describeLoss(len(voters))),
			m.lostCommand(idsOf(broken), nil, false),
		}
	case takesQuorum(broken, voters) && len(voters) == 2:
		// The remaining voter has not proved that it is current, or it would serve reads.
		return advice{
			fmt.Sprintf("the store is down, because the metadata has no quorum without %s. If it is only unmounted or left out, mount it and name it. "+
				"If it is lost permanently, %s; that brings the store back%s, unless the remaining disk is an older copy",
				describeDisks(broken), how, describeLoss(len(voters))),
			m.lostCommand(idsOf(broken), nil, false),
		}
	case takesQuorum(broken, voters):
		return advice{
			fmt.Sprintf("the store is down, because the metadata has no quorum without %s. If it is lost permanently, %s; that brings the store back%s",
				describeDisks(broken), how, describeLoss(len(voters))),
			m.lostCommand(idsOf(broken), nil, len(voters) > 2),
		}
	case len(silentMachines) > 0:
		return advice{
			fmt.Sprintf("the store is down, because the metadata has no quorum without the machines %v. Start them. Only if they are lost permanently, %s. That damages all objects that need their disks. %s",
				silentMachines, how, previewAdvice),
			m.lostCommand(idsOf(broken), silentMachines, true),
		}
	case len(voters) == 0 && len(metadataDisks(broken, nil)) > 0 && len(m.otherMetaservers()) == 0:
		return advice{
			fmt.Sprintf("the store is down, because its metadata is on %s. If it is lost permanently, %s, which prints the steps of a restore",
				describeDisks(metadataDisks(broken, nil)), how),
			m.lostCommand(idsOf(broken), nil, false),
		}
	case len(broken) > 0 && m.allAwaitRepair(broken):
		return advice{
			fmt.Sprintf("this machine runs without %s, which has turned read-only. Unmount it, check its file system, and mount it again; that needs no restart. "+
				"If it is lost permanently, mount a new disk in its place, if you have one; then %s", describeDisks(broken), how),
			m.lostCommand(idsOf(broken), nil, false),
		}
	case len(broken) > 0:
		return advice{
			fmt.Sprintf("this machine runs without %s. If it is lost permanently, mount a new disk in its place, if you have one; then %s",
				describeDisks(broken), how),
			m.lostCommand(idsOf(broken), nil, false),
		}
	}
	return advice{}
}

// healAdvice returns the advice for a disk that was declared lost and has reappeared.
func healAdvice(path string) string {
	return "If objects are damaged, first run `ashlar heal --from-disk " + path + "`"
}

func votersOf(members []replica.Member) (ids []string) {
	for _, member := range members {
		if member.Voter {
			ids = append(ids, member.ID)
		}
	}
	return ids
}
