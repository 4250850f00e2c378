package machine

import (
	"slices"
	"time"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/protocol/pb"
)

// hungAfter is when a disk without a response counts as failed. It is longer than a disk takes to spin up.
const hungAfter = 20 * time.Second

// noteResponse records whether a disk hangs. That never stops the machine, because the disk may respond again.
func (m *Machine) noteResponse(d *disk) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := part{disk: d.id}
	switch hangs := d.stalled() > hungAfter && !d.isReplaced.Load(); {
	case hangs && m.troubles[p] == nil:
		m.troubles[p] = errHung(d.path)
		m.log.Error("a disk hangs; it is used again when it responds", "disk", d.id, "error", m.troubles[p])
	case !hangs && m.troubles[p] != nil:
		delete(m.troubles, p)
		m.log.Info("a disk responds again", "disk", d.id, "folder", d.path)
	}
}

// AllDisksHang reports whether no data disk of this machine responds. It does no I/O.
func (m *Machine) AllDisksHang() bool {
	disks := m.dataDisks()
	return len(disks) > 0 && !slices.ContainsFunc(disks, func(d *disk) bool { return d.stalled() <= hungAfter })
}

// refreshMarker writes the machine record to a working disk that has missed a change.
func (m *Machine) refreshMarker(d *disk) {
	if !m.saving.TryLock() { // its holder may wait for the only disk
		return
	}
	defer m.saving.Unlock()
	m.mu.Lock()
	isDue := d.revision.Load() < m.record.Revision && m.troubleOf(d.id) == nil
	m.mu.Unlock()
	if isDue && !d.isReplaced.Load() {
		r := m.snapshot()
		_ = d.write(diskTimeout, func() error { return d.writeMarker(r) }) // the next round tries again
	}
}

// probe makes refreshMarker write to the disk. The page cache may serve all reads of a disk that hangs, but periodic
// writes would keep an idle one from spinning down. So a disk is probed only if one of its roles stalls.
func (d *disk) probe() { d.revision.Store(0) }

func (d *disk) probeIfStalled(s *blockserver.Server) {
	if slices.ContainsFunc(s.Status().GetDisks(), func(one *pb.DiskStatus) bool { return int64(one.GetSlowMs()) > hungAfter.Milliseconds() }) {
		d.probe()
	}
}

func (m *Machine) probeSilentDisks(members []*pb.MetaMember) {
	for _, d := range m.disks.all() {
		id := m.entry(d).Meta.ID
		if slices.ContainsFunc(members, func(x *pb.MetaMember) bool { return x.GetId() == id && (x.GetSilent() || x.GetAway()) }) {
			d.probe()
		}
	}
}
