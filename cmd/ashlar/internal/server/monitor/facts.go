package monitor

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/installation"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

// PathFacts is the command of package control that calls [Monitor.Facts].
const PathFacts = "/facts"

// Facts describes the running machine for a diagnosis. With probe, it writes to each disk. That wakes a disk that
// sleeps, and takes up to disks.SurveyTimeout.
func (m *Monitor) Facts(probe bool) diagnosis.Machine {
	r := m.disks.Record()
	state := m.machine.ReadState()
	facts := installation.Describe(r, m.start)
	facts.IsRunning = true
	facts.Uptime = time.Since(m.began)
	facts.FormerHost = m.disks.FormerHost()
	facts.Peers = installation.ListPeers(state.Metaservers, r.Host, m.start.BasePort)
	facts.ServesReads = state.ServesOnlyReads

	issued := make([]time.Time, len(facts.Disks))
	var looking sync.WaitGroup
	for i := range facts.Disks {
		d := &facts.Disks[i]
		looking.Go(func() { issued[i] = m.describeDisk(d, r.Disks[i], state.Roles[d.ID], probe) })
	}
	looking.Go(func() { facts.OtherStores = m.findOtherStores() })
	group := m.machine.FindGroup()
	if group != nil {
		facts.Voters = disks.ListVoters(group.Members)
		facts.KnowsLeader = group.LeaderID != ""
	}
	looking.Wait()
	if probe {
		facts.SetAside = m.setAside.FindAll(facts.ListWorkingFolders())
	}
	facts.IsClockBehind = slices.ContainsFunc(issued, time.Now().Before)
	return facts
}

// describeDisk fills in the state of a disk. It returns when the disk's login was issued, or zero if it has not looked.
func (m *Monitor) describeDisk(out *diagnosis.Disk, e disks.Entry, roles Roles, probe bool) (issued time.Time) {
	path, id := out.Path, out.ID
	d := m.disks.Find(id)
	isInUse := d != nil
	out.HasMetadata = roles.HasMetaserver
	isStalled := isInUse && d.Stalled() > disks.SurveyTimeout
	if isStalled || disks.IsHung(roles.Trouble) {
		out.SetError(disks.NewHungError(path))
		return issued
	}
	// Its roles check it anyway. Files that are read only now and then leave the page cache, and would wake the disk.
	if roles.areWell(out) && !probe {
		return issued
	}
	// An unused disk is always probed: one that has hung at the start may have its marker in the page cache.
	look := func() (installation.Sight, error) { return installation.LookAt(e, probe || !isInUse) }
	seen, err := hung.Call(m.guards.Of(id), disks.SurveyTimeout, look)
	switch {
	case disks.IsHung(err):
		err = disks.NewHungError(path)
	case err == nil && !isInUse:
		err = protocol.Errorf(protocol.Disk, "%w for the server: %s is not among its folders, or its log says why that is not used", diagnosis.ErrMissing, path)
	}
	out.HasMetadata = out.HasMetadata || seen.HasMetadata
	out.HasEmptyDisk = seen.HasEmptyDisk
	// The error of a role may only be a consequence of the disk's.
	out.SetError(cmp.Or(err, roles.Trouble))
	return seen.Login.From
}

// areWell reports whether d runs the roles that the record gives it, without trouble.
func (r Roles) areWell(d *diagnosis.Disk) bool {
	if r.Trouble != nil || r.IsReadOnly {
		return false
	}
	needsMetaserver := d.Member != ""
	if d.MetadataOnly {
		return needsMetaserver && r.HasMetaserver
	}
	return r.RunsBlockserver && r.HasMetaserver == needsMetaserver
}

// WarnOfDisplacedStores logs the stores that were served at this address before this one began.
func (m *Monitor) WarnOfDisplacedStores() {
	for _, store := range m.findOtherStores() {
		if f := store.Judge(); !store.IsNewer {
			m.log.Warn(f.GetWhat(), "code", f.GetCode(), "next", f.GetNext())
		}
	}
}

func (m *Monitor) findOtherStores() []diagnosis.OtherStore {
	memory, id := m.disks.Config().Memory, m.disks.Record().Machine
	find := func() ([]diagnosis.OtherStore, error) { return installation.FindOtherStores(memory, id), nil }
	stores, _ := hung.Call(m.guards.Of(memory), disks.Timeout, find)
	return stores
}
