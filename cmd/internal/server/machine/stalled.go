package machine

import (
	"slices"

	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/protocol/pb"
)

// noteResponse records whether a disk hangs. That never stops the machine, because the disk may respond again.
func (m *Machine) noteResponse(d *disks.Disk) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := part{disk: d.ID}
	switch hangs := d.Hangs() && !d.IsReplaced(); {
	case hangs && m.troubles[p] == nil:
		m.troubles[p] = disks.NewHungError(d.Path)
		m.log.Error("a disk hangs; it is used again when it responds", "disk", d.ID, "error", m.troubles[p])
	case !hangs && m.troubles[p] != nil:
		delete(m.troubles, p)
		m.log.Info("a disk responds again", "disk", d.ID, "folder", d.Path)
	}
}

func (m *Machine) isFailing(d *disks.Disk) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.troubleOf(d.ID) != nil
}

// probeSilentDisks covers the disks that only a metaserver uses.
func (m *Machine) probeSilentDisks(members []*pb.MetaMember) {
	for _, d := range m.disks.All() {
		id := m.disks.Entry(d).Meta.ID
		if slices.ContainsFunc(members, func(x *pb.MetaMember) bool { return x.GetId() == id && (x.GetSilent() || x.GetAway()) }) {
			d.Suspect()
		}
	}
}
