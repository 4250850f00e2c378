package machine

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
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
	works := func(d *disks.Disk) bool {
		if m.awaitsRepair(d.ID) {
			return true
		}
		_, hasMeta := m.metas[d]
		return !d.MetadataOnly && m.troubles[part{d.ID, roleBlock}] == nil && !d.IsReplaced() || hasMeta && m.troubles[part{d.ID, roleMeta}] == nil
	}
	// Beside a quorum of other machines, the only disk can be replaced without a restart. With peers, a restart would
	// undo a removal (rejoin.go).
	awaitsDisk := m.others.haveQuorum && (protocol.KindOf(err) != protocol.Removed || len(m.cfg.Peers) > 0)
	if !awaitsDisk && !slices.ContainsFunc(m.disks.All(), works) {
		m.fail(protocol.Errorf(protocol.Disk, "no disk of this machine works: %s", protocol.AsError(err).Detail))
	}
}

// troubleOf returns the error of a failed disk, or nil if the disk works. The caller holds m.mu.
func (m *Machine) troubleOf(id string) error {
	return cmp.Or(m.troubles[part{disk: id}], m.troubles[part{id, roleBlock}], m.troubles[part{id, roleMeta}])
}

// findGroup returns the status of a local metaserver, preferably one that knows a leader; nil if none runs.
func (m *Machine) findGroup() (group *replica.Status) {
	for _, d := range m.disks.All() {
		m.mu.Lock()
		s := m.metas[d]
		m.mu.Unlock()
		if s == nil {
			continue
		}
		// Status takes locks that the metaserver holds during I/O.
		status, err := hung.Call(&d.Checks, disks.Timeout, func() (replica.Status, error) { return s.Status(), nil })
		if err == nil && status.LeaderID != "" {
			return &status
		} else if err == nil && group == nil {
			group = &status
		}
	}
	return group
}
