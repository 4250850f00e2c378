package machine

import (
	"cmp"
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/installation"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/protocol"
)

// PathFacts is the command of package control that calls [Machine.Facts].
const PathFacts = "/facts"

// Facts describes the running machine for a diagnosis. With probe, it writes to each disk. That wakes a disk that
// sleeps, and takes up to SurveyTimeout.
func (m *Machine) Facts(_ context.Context, probe bool) (diagnosis.Machine, error) {
	r := m.disks.Record()
	facts := installation.Describe(r, m.cfg.newStart())
	facts.IsRunning, facts.Uptime, facts.FormerHost = true, time.Since(m.opened), m.disks.FormerHost()
	facts.Peers = installation.ListPeers(m.addresses().Client, r.Host, m.cfg.BasePort)
	facts.ServesReads = m.servesOnlyReads()
	issued := make([]time.Time, len(facts.Disks))
	var looking sync.WaitGroup
	for i := range facts.Disks {
		looking.Go(func() { issued[i] = m.describeDisk(&facts.Disks[i], probe) })
	}
	if group := m.findGroup(); group != nil {
		facts.Voters, facts.KnowsLeader = disks.ListVoters(group.Members), group.LeaderID != ""
	}
	looking.Wait()
	facts.IsClockBehind = slices.ContainsFunc(issued, time.Now().Before)
	return facts, nil
}

// describeDisk fills in the state of a disk, and returns when its login was issued.
func (m *Machine) describeDisk(out *diagnosis.Disk, probe bool) (issued time.Time) {
	d := m.disks.Find(out.ID)
	guard, _ := m.probes.LoadOrStore(out.ID, new(hung.Guard))
	m.mu.Lock()
	trouble := m.troubleOf(out.ID)
	_, out.HasMetadata = m.metas[d]
	hasRoles := out.HasMetadata == (out.Member != "") && (m.blocks[d] != nil || out.MetadataOnly && out.HasMetadata)
	isWell := hasRoles && trouble == nil && !m.readOnly[part{disk: out.ID}]
	m.mu.Unlock()
	if disks.IsHung(trouble) || d != nil && d.Stalled() > disks.SurveyTimeout {
		out.SetError(disks.NewHungError(out.Path))
		return issued
	}
	// Its roles check it anyway. Files that are read only now and then leave the page cache, and would wake the disk.
	if isWell && !probe {
		return issued
	}
	path, id := out.Path, out.ID
	// A disk that hangs at the start may have its marker in the page cache.
	seen, err := hung.Call(guard.(*hung.Guard), disks.SurveyTimeout, func() (installation.Sight, error) { return installation.LookAt(path, id, probe || d == nil) })
	switch {
	case disks.IsHung(err):
		err = disks.NewHungError(path)
	case err == nil && d == nil:
		err = protocol.Errorf(protocol.Disk, "%w for the server: %s is not among its folders, or its log says why that is not used", diagnosis.ErrMissing, path)
	}
	out.HasMetadata = out.HasMetadata || seen.HasMetadata
	// The error of a role may only be a consequence of the disk's.
	out.SetError(cmp.Or(err, trouble))
	return seen.Login.From
}

func (c *Config) newStart() installation.Start {
	s := installation.Start{Listen: c.Listen, Advertise: cmp.Or(c.Advertise, c.Listen), BasePort: c.BasePort, UID: os.Geteuid(), GID: os.Getegid(), Place: c.Place}
	for _, dir := range c.Disks {
		s.Folders = append(s.Folders, dir.Path)
	}
	s.Folders = installation.MakeAbsolute(append(s.Folders, c.MetadataDirs...))
	return s
}

// Installation returns the server that c starts.
func (c *Config) Installation() *installation.Installation {
	return installation.OfStart(c.newStart(), c.Memory)
}

// InspectFailed describes the server after its start or its run has failed with cause. Call it after Machine.Close.
func (c *Config) InspectFailed(ctx context.Context, cause error) diagnosis.Machine {
	return installation.InspectFailed(ctx, c.newStart(), c.Memory, cause)
}
