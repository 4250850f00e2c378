// Package monitor diagnoses a running `ashlar server`, and logs the causes of its trouble.
//
// It combines three sources: what the machine knows of its roles, a look at the disks, and the findings of the cluster.
// Package diagnosis judges them. Package installation does the same for a server that does not run.
//
// Invariants, by name:
//   - Only looks: a monitor changes no role and no content, so nothing has to wait for it.
//   - Lets disks sleep: while a leader responds, a disk whose roles work is not touched, unless a command asks for that.
//   - Needs no quorum and no disk: it responds when the cluster is down, and gives up on a disk that hangs.
package monitor

import (
	"context"
	"log/slog"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/installation"
	"github.com/ashlar/ashlar/internal/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Machine is the server that is monitored.
type Machine interface {
	// ReadState does no I/O.
	ReadState() State
	// FindGroup returns the status of a local metaserver, preferably one that knows a leader; nil if none runs.
	FindGroup() *replica.Status
}

// State is what a machine knows of itself at one moment.
type State struct {
	// Client is nil until the machine has connected to its cluster.
	Client *client.Client
	// Metaservers has the client addresses of all metaservers that the machine knows.
	Metaservers []string
	// Roles has an entry for the id of each disk in the record.
	Roles map[string]Roles
	// IsSettingUp means that the start is still creating a cluster, or doing a recovery that the operator has asked for.
	IsSettingUp bool
	// IsReady means that the roles have started.
	IsReady bool
	// HasTrouble means that a disk or a role has failed.
	HasTrouble bool
	// ServesOnlyReads means that a local metaserver refuses writes.
	ServesOnlyReads bool
}

// Roles is the state of the roles of one disk.
type Roles struct {
	// RunsBlockserver means that the blockserver runs now. HasMetaserver is also true between its restarts.
	RunsBlockserver, HasMetaserver bool
	// IsReadOnly means that the disk was read-only at its last check.
	IsReadOnly bool
	// Trouble is the error of the disk, or else of one of its roles.
	Trouble error
}

// Monitor watches one machine. It is safe for concurrent use.
type Monitor struct {
	machine Machine
	disks   *disks.Set
	start   installation.Start
	log     *slog.Logger
	began   time.Time
	// guards has a guard for the id of each disk that was looked at, and for the configuration folder.
	guards   hung.Guards
	setAside aside.Meter
}

// New returns the monitor of a machine that runs on set, and was started at began.
func New(machine Machine, set *disks.Set, start installation.Start, began time.Time) *Monitor {
	return &Monitor{machine: machine, disks: set, start: start, log: set.Config().Logger, began: began}
}

// Findings returns what `ashlar doctor` would print on this machine, with commands for the reader of the server's log.
// It also returns the facts behind them.
func (m *Monitor) Findings(ctx context.Context) (found []*pb.Finding, facts diagnosis.Facts) {
	facts, ofCluster := m.collectFacts(ctx, readFindings)
	for _, f := range diagnosis.Diagnose(facts).Merge(ofCluster) {
		found = append(found, facts.Place.Complete(f))
	}
	return found, facts
}

type findingsReader = func(ctx context.Context, c *client.Client, stale bool) ([]*pb.Finding, error)

func readFindings(ctx context.Context, c *client.Client, stale bool) ([]*pb.Finding, error) {
	answer, err := admin.New(c).Findings(ctx, stale)
	return answer.GetFindings(), err
}

func readNoFindings(context.Context, *client.Client, bool) ([]*pb.Finding, error) { return nil, nil }

// collectFacts asks the cluster first, because the disks need a probe only if no leader responds.
func (m *Monitor) collectFacts(ctx context.Context, read findingsReader) (facts diagnosis.Facts, ofCluster []*pb.Finding) {
	if c := m.machine.ReadState().Client; c != nil {
		r := diagnosis.ReadCluster(ctx, c, read)
		r.ProbeNodes(ctx, c, true)
		facts.Status, facts.IsCurrent, facts.Transfers, ofCluster = r.Status, r.IsCurrent, r.Transfers, r.Value
	}
	facts.Machine = m.Facts(!facts.IsCurrent)
	facts.IsSelfReported = true
	facts.ProbeLinks(ctx)
	return facts, ofCluster
}
