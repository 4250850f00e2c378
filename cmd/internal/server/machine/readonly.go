package machine

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/health/readonly"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol/pb"
)

// openWitness lets this machine's metaservers serve reads without a leader (docs/internals/reads.md).
func (m *Machine) openWitness() {
	m.replica.Witness = readonly.OpenWitness(m.disks.WitnessFile(), m.describeMember)
}

// warnOfVolatileWitness tells the operator of two disks, while both work, that a restart would lose the witness.
func (m *Machine) warnOfVolatileWitness() {
	voting := slices.DeleteFunc(m.disks.Record().Disks, func(e disks.Entry) bool { return e.MetadataOnly != m.disks.UsesMetadataDisks() })
	if len(voting) != 2 || len(m.cfg.Join)+len(m.cfg.Peers)+len(m.otherMetaservers()) > 0 {
		return
	}
	if m.disks.WitnessFile() == "" || disks.IsVolatile(m.cfg.Memory) && !disks.IsVolatile(m.disks.All()[0].Path) {
		m.log.Warn("if one of the two disks fails, reads go on only until this server restarts, because it has no persistent configuration folder "+
			"outside the disks; set XDG_CONFIG_HOME to one, in a container to a third volume", "folder", m.cfg.Memory)
	}
}

func (m *Machine) describeMember(id string) (isLocal bool, fault string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.disks.Record().Disks {
		if e.Meta.ID != id {
			continue
		}
		if m.troubleOf(e.ID) != nil {
			fault = "disk " + e.ID + " has failed or is missing"
		}
		return true, fault
	}
	return false, ""
}

// servesOnlyReads reports whether a metaserver of this machine refuses writes, and serves reads.
func (m *Machine) servesOnlyReads() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.metas {
		if s != nil && s.WhyReadOnly() != nil {
			return true
		}
	}
	return false
}

// otherMachines says what the rest of the cluster can serve without this machine.
type otherMachines struct{ haveVoters, haveQuorum, haveBlocks bool }

func (o otherMachines) serve(role string) bool {
	return o.haveQuorum && (role == roleMeta || o.haveBlocks)
}

func (m *Machine) noteOtherMachines(status *pb.ClusterStatus) {
	leader := slices.IndexFunc(status.GetMembers(), (*pb.MetaMember).GetLeader)
	hasLeader := leader >= 0
	// A follower that has just heard of a leader still shows its own, older version.
	if hasLeader && status.GetMembers()[leader].GetId() == status.GetAnsweredBy() {
		m.rejoined.CompareAndSwap(nil, new(pbversion.From(status.GetVersion())))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	here, elsewhere := 0, 0
	for _, member := range status.GetMembers() {
		switch {
		case !member.GetVoter():
		case member.GetMachine() == m.disks.Record().Name:
			here++
		default:
			elsewhere++
		}
	}
	m.others.haveVoters = elsewhere > 0
	m.others.haveQuorum = elsewhere > here
	// Only a leader counts unreadable blocks. Its count includes those that only a read-only disk has.
	switch {
	case !hasLeader:
		m.others.haveBlocks = false
	case status.GetUnreadableBlocks() <= status.GetLostBlocks():
		m.others.haveBlocks = true
	case !status.GetAtRiskAtMost():
		m.others.haveBlocks = false
	}
}

// recountOtherVoters asks again if the last status showed a minority of the voters elsewhere. Votes move in steps, so
// the others may have a quorum by now, and then this machine need not stop.
func (m *Machine) recountOtherVoters(ctx context.Context) {
	m.mu.Lock()
	others := m.others
	m.mu.Unlock()
	if !others.haveVoters || others.haveQuorum {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	if status, err := m.readLeaderStatus(ctx); err == nil {
		m.noteOtherMachines(status)
	}
}

// awaitsRepair reports whether a disk was last seen read-only, in a cluster that has a quorum without this machine. The
// caller holds m.mu.
func (m *Machine) awaitsRepair(id string) bool {
	return m.others.haveQuorum && m.readOnly[part{disk: id}]
}

func (m *Machine) adviseOnReadOnlyRole() string {
	if len(m.otherMetaservers()) > 0 {
		return "It is closed as soon as the other machines serve everything without it. " +
			"If `ashlar status` shows that they do not, copy your data off before you stop this server"
	}
	return "Copy your data off now, for example with `ashlar cp -r`. Then stop this server, and check the file system"
}

// needsReadOnly reports whether a role must run read-only on d, because no other disk or machine does its work. Otherwise
// a read-only disk counts as failed, and stays closed, so that it can be unmounted.
func (m *Machine) needsReadOnly(d *disks.Disk, role string) bool {
	isReadOnly := readonly.IsFile(d.File(disks.LockFile))
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readOnly[part{disk: d.ID}] = isReadOnly
	return isReadOnly && !m.others.serve(role) && !slices.ContainsFunc(m.disks.Record().Disks, func(e disks.Entry) bool {
		hasRole := role == roleBlock && !e.MetadataOnly || role == roleMeta && e.Meta.Number != 0
		return e.ID != d.ID && hasRole && m.troubleOf(e.ID) == nil && !m.readOnly[part{disk: e.ID}]
	})
}

func (m *Machine) runsReadOnly(d *disks.Disk, role string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.readOnly[part{d.ID, role}]
}

func (m *Machine) setReadOnly(d *disks.Disk, role string, isReadOnly bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.readOnly[part{d.ID, role}] = isReadOnly
}

// runOrServeReads calls run, and calls it again at once whenever needsReadOnly changes.
func (m *Machine) runOrServeReads(ctx context.Context, d *disks.Disk, role string, run func(context.Context, *disks.Disk) error) error {
	defer m.setReadOnly(d, role, false)
	for {
		isReadOnly := m.needsReadOnly(d, role)
		m.setReadOnly(d, role, isReadOnly)
		if isReadOnly {
			m.log.Error("a disk is read-only, so its "+role+" can serve only reads. "+m.adviseOnReadOnlyRole(), "disk", d.ID, "folder", d.Path)
		}
		attempt, restart := context.WithCancel(ctx)
		// Nobody waits for this goroutine, because the disk may hang.
		go func() {
			for sleep.ToTick(attempt, checkEvery) {
				if m.needsReadOnly(d, role) != isReadOnly {
					restart()
				}
			}
		}()
		err := run(attempt, d)
		hasChanged := attempt.Err() != nil || err != nil && m.needsReadOnly(d, role) != isReadOnly
		restart()
		if ctx.Err() != nil || !hasChanged {
			return err
		}
		if err := d.Check(); err != nil {
			return err
		}
	}
}
