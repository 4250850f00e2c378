package monitor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// describe adds what the running roles know to a look at their folders. With probe, it writes to each disk.
func (m *Monitor) describe(ctx context.Context, probe bool) diagnosis.Machine {
	s := m.server.ReadState()
	var group *replica.Status
	var others []diagnosis.OtherStore
	var asking sync.WaitGroup
	asking.Go(func() { group = m.server.FindGroup() })
	if s.Disks != nil {
		s.Record.machine.Record = s.Disks.Record()
		asking.Go(func() { others = m.findOtherStores(s.Disks) })
	}
	var status *pb.BlockserverStatus
	if s.ReadBlockserver != nil {
		// If this waits for a disk that hangs, a probe finds that.
		status, _ = hung.Call(&m.checking, time.Second, func() (*pb.BlockserverStatus, error) { return s.ReadBlockserver(), nil })
	}
	how := look{guards: m.guards, depths: map[int]depth{}}
	for i, d := range s.Record.Describe().Disks {
		how.depths[i] = s.chooseDepth(d, status, probe)
	}
	facts := s.Record.inspect(ctx, how)
	asking.Wait()

	facts.IsRunning, facts.IsStarting, facts.OtherStores = true, facts.Role != "" && !s.IsReady, others
	if facts.IsStarting {
		s.Record.examineMetaserver(&facts, false)
	}
	if group != nil {
		facts.Voters, facts.KnowsLeader = disks.ListVoters(group.Members), group.LeaderID != ""
	}
	if s.Disks != nil {
		s.addRoles(&facts)
	}
	addFailures(&facts, status)
	facts.Uptime = m.measureUptime(s.Began, facts.Disks)
	return facts
}

// measureUptime begins anew after a disk has hung, because the leader needs time to notice that the server is back.
// Until then its silence is no sign of a firewall.
func (m *Monitor) measureUptime(began time.Time, all []diagnosis.Disk) time.Duration {
	now := time.Now()
	if slices.ContainsFunc(all, func(d diagnosis.Disk) bool { return d.Fault == diagnosis.Hung }) {
		m.lastHang.Store(&now)
	}
	if began.IsZero() {
		return 0
	}
	return min(now.Sub(began), now.Sub(*cmp.Or(m.lastHang.Load(), &began)))
}

func (s State) chooseDepth(d diagnosis.Disk, status *pb.BlockserverStatus, probe bool) depth {
	hasFailed := slices.ContainsFunc(status.GetDisks(), func(own *pb.DiskStatus) bool {
		return own.GetFailure() != "" && MakeAbsolute([]string{own.GetPath()})[0] == d.Path
	})
	switch {
	case s.isHung(d):
		return skips
	case probe, hasFailed:
		return writes
	case s.Roles[d.ID].areWell(d):
		return skips // Its roles check it anyway. Files that are read only now and then leave the page cache, and would wake it.
	case s.isUnused(d):
		return writes // One that has hung at the start may have its marker in the page cache.
	}
	return reads
}

func (s State) isUnused(d diagnosis.Disk) bool { return s.Disks != nil && s.Disks.Find(d.ID) == nil }

func (s State) isHung(d diagnosis.Disk) bool {
	if s.Disks == nil {
		return false
	}
	open := s.Disks.Find(d.ID)
	isStalled := open != nil && open.Stalled() > disks.SurveyTimeout
	return isStalled || disks.IsHung(s.Roles[d.ID].Trouble)
}

// areWell reports whether d runs the roles that the record gives it, without trouble.
func (r Roles) areWell(d diagnosis.Disk) bool {
	if r.Trouble != nil || r.IsReadOnly {
		return false
	}
	needsMetaserver := d.Member != ""
	if d.MetadataOnly {
		return needsMetaserver && r.HasMetaserver
	}
	return r.RunsBlockserver && r.HasMetaserver == needsMetaserver
}

// addRoles adds what only the running `ashlar server` knows.
func (s State) addRoles(m *diagnosis.Machine) {
	m.FormerHost, m.Peers, m.ServesReads = s.Disks.FormerHost(), s.Record.listPeers(s.Metaservers), s.ServesOnlyReads
	for i := range m.Disks {
		d := &m.Disks[i]
		d.HasMetadata = d.HasMetadata || s.Roles[d.ID].HasMetaserver
		switch {
		case s.isHung(*d):
			d.SetError(disks.NewHungError(d.Path))
		case d.IsFaulty():
			// The error of a role may only be a consequence of the disk's.
		case s.isUnused(*d):
			d.SetError(protocol.Errorf(protocol.Disk, "%w for the server: %s is not among its folders, or its log says why that is not used", diagnosis.ErrMissing, d.Path))
		default:
			d.SetError(s.Roles[d.ID].Trouble)
		}
	}
}

// addFailures adds the faults that only the running blockserver knows.
func addFailures(m *diagnosis.Machine, status *pb.BlockserverStatus) {
	// A folder whose disk is gone does not show which one that is.
	hasUnknownDisk := slices.ContainsFunc(m.Disks, func(d diagnosis.Disk) bool { return d.ID == "" && d.IsFaulty() })
	for _, own := range status.GetDisks() {
		var id protocol.ID
		copy(id[:], own.GetDisk())
		at := slices.IndexFunc(m.Disks, func(d diagnosis.Disk) bool { return d.ID == id.String() })
		switch {
		case own.GetFailure() == "":
		case at >= 0 && !m.Disks[at].IsFaulty():
			m.Disks[at].Fault, m.Disks[at].Error = diagnosis.Failing, own.GetFailure()
		case at < 0 && !hasUnknownDisk:
			m.Disks = append(m.Disks, diagnosis.Disk{ID: id.String(), Node: status.GetNode(), IsUnnamed: true, Fault: diagnosis.Missing, Error: own.GetFailure()})
		}
	}
}
