package machine

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
)

// Monitor returns the monitor that diagnoses this machine.
func (m *Machine) Monitor() *monitor.Monitor { return m.monitor }

// ReadState implements monitor.Server.
func (m *Machine) ReadState() monitor.State {
	r := m.disks.Record()
	isConnected := isClosed(m.connected)
	isAskedToRecover := m.cfg.Restore.From != "" || len(m.cfg.Lost) > 0
	isRecovering := isAskedToRecover && !isConnected
	state := monitor.State{
		Record: m.record, Began: m.opened, Disks: m.disks, Metaservers: m.addresses().Client, Roles: map[string]monitor.Roles{},
		IsSettingUp: r.Cluster.IsZero() || isRecovering, IsReady: isClosed(m.ready), ServesOnlyReads: m.servesOnlyReads(),
	}
	if isConnected {
		state.Client = m.client
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	state.HasTrouble = len(m.troubles) > 0
	for _, e := range r.Disks {
		d := m.disks.Find(e.ID)
		_, hasMetaserver := m.metas[d]
		state.Roles[e.ID] = monitor.Roles{
			RunsBlockserver: m.blocks[d] != nil, HasMetaserver: hasMetaserver, IsReadOnly: m.readOnly[part{disk: e.ID}], Trouble: m.troubleOf(e.ID),
		}
	}
	return state
}

// FindGroup implements monitor.Server.
func (m *Machine) FindGroup() (group *replica.Status) {
	for _, d := range m.disks.All() {
		m.mu.Lock()
		s := m.metas[d]
		m.mu.Unlock()
		if s == nil {
			continue
		}
		// Status takes locks that the metaserver holds during I/O.
		status, err := hung.Call(&d.Checks, disks.Timeout, func() (replica.Status, error) { return s.Status(), nil })
		if err != nil {
			continue
		}
		if status.LeaderID != "" {
			return &status
		}
		group = cmp.Or(group, &status)
	}
	return group
}

func (c *Config) newStart() monitor.Start {
	s := monitor.Start{Listen: c.Listen, Advertise: cmp.Or(c.Advertise, c.Listen), BasePort: c.BasePort, Place: c.Place, KeyIDs: c.KeyIDs}
	for _, dir := range c.Disks {
		s.Folders = append(s.Folders, dir.Path)
	}
	s.Folders = monitor.MakeAbsolute(append(s.Folders, c.MetadataDirs...))
	return s
}

// Recall returns the record of the server that c starts.
func (c *Config) Recall() monitor.Record { return c.newStart().RecallServer(c.Memory) }

// InspectFailed describes the server after its start or its run has failed with cause. Call it after Machine.Close.
func (c *Config) InspectFailed(ctx context.Context, cause error) diagnosis.Machine {
	return c.newStart().InspectFailed(ctx, c.Memory, cause)
}
