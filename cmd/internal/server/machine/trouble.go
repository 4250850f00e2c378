package machine

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol"
)

// noteTrouble records the error of a disk or role; nil clears it. The machine stops when no working disk is left,
// unless one awaits its repair.
func (m *Machine) noteTrouble(p part, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	hadTrouble := m.troubles[p] != nil
	if err == nil {
		delete(m.troubles, p)
		if hadTrouble && p.role != "" {
			m.log.Info("a "+p.role+" works again", "disk", p.disk)
		}
		return
	}
	m.troubles[p] = err
	if !hadTrouble {
		m.log.Error("a "+p.role+" has stopped", "disk", p.disk, "error", err)
	}
	works := func(d *disks.Disk) bool {
		_, hasMetaserver := m.metas[d]
		metaserverWorks := hasMetaserver && m.troubles[part{d.ID, roleMeta}] == nil
		blockserverWorks := !d.MetadataOnly && !d.IsReplaced() && m.troubles[part{d.ID, roleBlock}] == nil
		return metaserverWorks || blockserverWorks || m.awaitsRepair(d.ID)
	}
	// Beside a quorum of other machines, the only disk can be replaced without a restart. A removed machine ends, unless
	// it has peers: then a restart would undo the removal (rejoin.go).
	mayWait := protocol.KindOf(err) != protocol.Removed || len(m.cfg.Peers) > 0
	awaitsDisk := m.others.haveQuorum && mayWait
	if !awaitsDisk && !slices.ContainsFunc(m.disks.All(), works) {
		m.fail(protocol.Errorf(protocol.Disk, "no disk of this machine works: %s", protocol.AsError(err).Detail))
	}
}

// troubleOf returns the error of a failed disk, or nil if the disk works. The caller holds m.mu.
func (m *Machine) troubleOf(id string) error {
	return cmp.Or(m.troubles[part{disk: id}], m.troubles[part{id, roleBlock}], m.troubles[part{id, roleMeta}])
}
