// Package monitor collects the facts about a server for package diagnosis, be it `ashlar server` or a single role.
//
// Each server keeps a [Record] of its last start in a memory folder, below the configuration folder of its user. One
// inspection turns a record and a look at the folders into facts. [ReadRecords] reads those of every kind of server.
// `ashlar doctor` finds them with [ListServers], [FindServer] and [InspectRoles], and inspects the servers that it cannot ask.
// Without a record, it has the settings of the shipped units, or the folders that the user has named. A running server has
// a [Monitor], which adds what its roles know and what the cluster says, logs the causes of its trouble, and asks whether
// it may stop.
//
// Invariants, by name:
//   - Only looks: nothing here changes a role or any content, creates a file in a server's folders, or keeps a starting
//     server from them.
//   - A record is an aid: it has no secret, and a server starts even if it cannot write one. This release and the
//     previous one read each other's records, and the responses of each other's control sockets.
//   - Lets disks sleep: while the leader finds a server well, none of its working disks is written to, unless a command
//     asks for that.
//   - Needs no quorum and no disk: it responds when the cluster is down, and gives up on a disk that hangs. But a process
//     that has touched such a disk cannot end until that responds.
package monitor

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These are the commands of package control that call [Monitor.Facts] at `ashlar server`, and [Monitor.Report] at any
// server.
const (
	PathFacts  = "/facts"
	PathReport = "/role-report"
)

// Server is a server that runs: `ashlar server`, or a single role.
type Server interface {
	// ReadState touches no disk.
	ReadState() State
	// FindGroup returns the status of a local metaserver, preferably one that knows a leader; nil if none is known.
	FindGroup() *replica.Status
}

// State is what a server knows of itself at one moment.
type State struct {
	Record Record
	// Began is when its roles were started, or zero.
	Began time.Time
	// IsReady means that the roles have started.
	IsReady bool
	// Client is its connection to the cluster. A server that keeps none has Login, which may wait for a disk. Both are nil
	// until it can ask.
	Client *client.Client
	Login  func() client.Config
	// ReadBlockserver is set if the single role is a blockserver. It may wait for a disk.
	ReadBlockserver func() *pb.BlockserverStatus

	// The rest is set only for `ashlar server`. Roles has an entry for the id of each disk in the record of Disks.
	Disks *disks.Set
	Roles map[string]Roles
	// Metaservers has the client addresses of all metaservers that the machine knows.
	Metaservers []string
	// IsSettingUp means that the start is still creating a cluster, or doing a recovery that the operator has asked for.
	IsSettingUp bool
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

// Monitor watches one running server. It is safe for concurrent use.
type Monitor struct {
	server Server
	log    *slog.Logger
	// guards has a guard for each disk that was looked at, and for the memory folder.
	guards *hung.Guards
	// connecting guards State.Login, and checking State.ReadBlockserver.
	connecting, checking hung.Guard
	setAside             aside.Meter
	// lastHang is when a disk was last found to hang, or nil.
	lastHang atomic.Pointer[time.Time]
	// last is for the metrics, and isRefreshing is set while a scrape has it renewed.
	last         atomic.Pointer[lastDiagnosis]
	isRefreshing atomic.Bool
}

// New returns the monitor of a server, which may use the same guards for its own looks at its folders.
func New(server Server, guards *hung.Guards, log *slog.Logger) *Monitor {
	return &Monitor{server: server, guards: guards, log: log}
}

// Facts describes the server for `ashlar doctor`. With probe, it writes to each disk. That wakes a disk that sleeps,
// and takes up to disks.SurveyTimeout.
func (m *Monitor) Facts(ctx context.Context, probe bool) diagnosis.Machine {
	facts := m.describe(ctx, probe)
	if probe {
		facts.SetAside = m.setAside.FindAll(facts.ListWorkingFolders())
	}
	return facts
}

// Report is Facts with a probe, and with what the server reads with its own certificate.
func (m *Monitor) Report(ctx context.Context) Report {
	var got reading
	var asking sync.WaitGroup
	asking.Go(func() { got = m.read(ctx, true) })
	facts := m.Facts(ctx, true)
	asking.Wait()
	return newReport(addReading(facts, got).Machine, got)
}

// Collect returns all that the server can find out by itself, and the findings of the cluster as far as it may read them.
func (m *Monitor) Collect(ctx context.Context) (diagnosis.Facts, []*pb.Finding) {
	got := m.read(ctx, true)
	return m.collectAfter(ctx, got), got.Value.GetFindings()
}

// collectAfter needs the cluster's response first, because it wakes no disk while the leader finds the server well.
func (m *Monitor) collectAfter(ctx context.Context, got reading) diagnosis.Facts {
	isLed := diagnosis.Facts{Status: got.Status, IsCurrent: got.IsCurrent}.IsFromLeader()
	facts := addReading(m.describe(ctx, !isLed), got)
	// Unlike `ashlar server`, a single role does not notice by itself that its calls to a disk stall.
	member, node := facts.FindOwnServer()
	hasNodeTrouble := node != nil && (!node.GetReachable() || node.GetSlow())
	isMissed := member.GetSilent() || hasNodeTrouble
	if facts.Role != "" && isLed && isMissed && !slices.ContainsFunc(facts.Disks, diagnosis.Disk.IsFaulty) {
		facts = addReading(m.describe(ctx, true), got)
	}
	// With a leader, `ashlar server` probes the machines that are silent, and a gateway compares its clock.
	if !isLed || facts.Role == "" || facts.Role == diagnosis.Gateway {
		facts.ProbeLinks(ctx)
	}
	return facts
}

// read asks the metaservers with the server's own certificate.
func (m *Monitor) read(ctx context.Context, withFindings bool) (got reading) {
	switch s := m.server.ReadState(); {
	case s.Client != nil:
		got = readCluster(ctx, s.Record.Role, s.Client, withFindings)
	case s.Login != nil:
		got, _ = hung.Call(&m.connecting, readTimeout, func() (reading, error) { return connectAndRead(ctx, s.Record.Role, s.Login(), withFindings), nil })
	}
	return got
}

func addReading(m diagnosis.Machine, got reading) diagnosis.Facts {
	m.IsSelfReported = true
	if got.Err != nil {
		m.ReadError = protocol.AsError(got.Err).Detail
		m.IsRefused = m.Role != "" && protocol.KindOf(got.Err) == protocol.Unauthorized
	}
	return diagnosis.Facts{Machine: m, Status: got.Status, IsCurrent: got.IsCurrent, Transfers: got.Transfers, Paths: got.Paths}
}
