package monitor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/aside"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// reportTimeout bounds the wait for a running server, which probes its disks and asks the metaservers.
const reportTimeout = readTimeout + 3*time.Second

// inspectFromOutside describes a server that does not have its folders open in this process. IsRunning means that another
// process has.
func (r Record) inspectFromOutside(ctx context.Context, guards *hung.Guards) diagnosis.Machine {
	return r.inspect(ctx, look{guards: guards, isOutside: true, checksLocks: true})
}

// InspectServer describes an `ashlar server` from its folders, for a process other than the server.
func (r Record) InspectServer(ctx context.Context) diagnosis.Machine {
	guards := new(hung.Guards)
	m := r.locate(guards).inspectFromOutside(ctx, guards)
	if !m.IsRunning {
		m.Damage = r.examineServer(ctx, m)
		m.SetAside = new(aside.Meter).FindAll(m.ListWorkingFolders())
	}
	return m
}

// InspectStarting is InspectServer for the server itself, until it has opened its disks.
func (r Record) InspectStarting(ctx context.Context, guards *hung.Guards) diagnosis.Machine {
	m := r.locate(guards).inspect(ctx, look{guards: guards, isOutside: true})
	m.IsRunning = true
	return m
}

// InspectEnded describes the server for its own process, after its run has ended with the error in r. IsRunning then
// means that another process runs on its folders.
func (r Record) InspectEnded(ctx context.Context, guards *hung.Guards) diagnosis.Machine {
	m := r.inspectFromOutside(ctx, guards)
	r.examineMetaserver(&m, false)
	return m
}

// InspectFailed is InspectServer for the server itself, after it has closed its disks. It keeps the error for
// `ashlar doctor`. The result is zero if the folders have no store yet, or another server runs on them.
func (s Start) InspectFailed(ctx context.Context, memory string, cause error) diagnosis.Machine {
	guards := new(hung.Guards)
	r := s.RecallServer(memory).locate(guards)
	r.Ending = DescribeEnding(cause)
	m := r.InspectEnded(ctx, guards)
	if errors.Is(cause, disks.ErrInUse) || m.IsRunning {
		return diagnosis.Machine{}
	}
	id := r.machine.Machine
	if len(recall([]string{memory}, func(known Record) bool { return known.machine.Machine == id })) == 0 {
		id = protocol.ID{}
	}
	r.SaveServer(memory, id)
	if m.Cluster.IsZero() {
		return diagnosis.Machine{}
	}
	return m
}

// InspectRoles describes the single roles of this machine, the metaservers first.
func InspectRoles(ctx context.Context, s Search) []Report {
	records := s.listRecords()
	reports := make([]Report, len(records))
	var asking sync.WaitGroup
	for i, r := range records {
		asking.Go(func() {
			reports[i] = r.report(ctx)
			r.completePlace(&reports[i].Machine)
		})
	}
	asking.Wait()
	// The user of one role sees the settings of the others, but not their folders.
	if visible := slices.DeleteFunc(slices.Clone(reports), Report.isHidden); len(visible) > 0 {
		reports = visible
	}
	order := []diagnosis.Role{diagnosis.Metaserver, diagnosis.Blockserver, diagnosis.Gateway}
	slices.SortStableFunc(reports, func(a, b Report) int {
		return slices.Index(order, a.Machine.Role) - slices.Index(order, b.Machine.Role)
	})
	return reports
}

func (r Report) isHidden() bool {
	return r.IsUnconfirmed && slices.ContainsFunc(r.Machine.Disks, func(d diagnosis.Disk) bool { return d.Fault == diagnosis.Hidden })
}

// report asks the process, or else looks at its folders.
func (r Record) report(ctx context.Context) Report {
	report, err := r.ask(ctx)
	if err == nil {
		return report
	}
	m := r.inspectFromOutside(ctx, new(hung.Guards))
	m.IsFrozen = errors.Is(err, hung.ErrNoResponse)
	m.IsRunning = m.IsRunning || m.IsFrozen || r.isUnrecordedGateway(ctx)
	m.SetAside = new(aside.Meter).FindAll(m.ListWorkingFolders())
	got := r.readFromFolders(ctx, m)
	// This comes last, because an examination that takes too long keeps the folder locked until this process ends.
	if !m.IsRunning {
		r.examineMetaserver(&m, true)
	}
	report = newReport(m, got)
	report.IsUnconfirmed = r.isConfigured && !m.IsMember()
	return report
}

// ask returns hung.ErrNoResponse if the process does not respond. Its socket may be on a disk that hangs.
func (r Record) ask(ctx context.Context) (Report, error) {
	if !r.isListening {
		return Report{}, control.ErrNoServer
	}
	return hung.Call(new(hung.Guard), reportTimeout, func() (report Report, err error) {
		err = control.Call(ctx, r.File, PathReport, struct{}{}, &report)
		return report, err
	})
}

// isUnrecordedGateway reports whether a gateway runs at the address in a unit's settings. A gateway also starts if it
// cannot write its record, and it has no folder to lock.
func (r Record) isUnrecordedGateway(ctx context.Context) bool {
	if r.Role != diagnosis.Gateway || !r.isConfigured {
		return false
	}
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", r.Address)
	return err == nil && conn.Close() == nil
}

// completePlace adds what a record of the server cannot say: that this reader is root, and must not start it as root.
// It also finds the shipped unit by its user.
func (r Record) completePlace(m *diagnosis.Machine) {
	var user disks.Owner
	_, err := fmt.Sscanf(m.User, "%d:%d", &user.UID, &user.GID)
	if err != nil || user.UID == 0 || m.Place.Container != nil {
		return
	}
	m.Place = m.Place.WithOwner(user.UID, user.GID)
	unit, _ := advice.ReadRoleUnit(os.DirFS("/"), string(r.Role))
	if ofUnit := lookUpUser(unit.User); m.Place.Unit == nil && ofUnit != nil && ofUnit.UID == user.UID {
		m.Place.Unit = unit
	}
}

// readFromFolders asks the metaservers with the certificate in a folder. That fails if the folder is encrypted.
func (r Record) readFromFolders(ctx context.Context, m diagnosis.Machine) reading {
	if m.Cluster.IsZero() {
		return reading{}
	}
	r.Cluster = m.Cluster
	if r.Role == diagnosis.Metaserver {
		r.Peers = slices.DeleteFunc(slices.Clone(m.Peers), func(address string) bool { return slices.Contains(r.Join, address) })
	}
	got, _ := hung.Call(new(hung.Guard), readTimeout, func() (reading, error) {
		var files trust.Files
		for _, d := range m.Disks {
			if path := filepath.Join(d.Path, join.FileName); d.Fault != diagnosis.Hung && disks.Exists(path) {
				files = join.Names(path)
			}
		}
		return connectAndRead(ctx, r.Role, r.ConfigureClient(files), true), nil
	})
	return got
}

// ConfigureClient is for a blockserver, or the folder of a stopped single role. It blocks while that disk hangs.
func (r Record) ConfigureClient(files trust.Files) client.Config {
	saved, _ := join.Load(files.Cert) // only a certificate from the cluster's CA comes with addresses
	// The server's own list is the newest. After a move, dead addresses in front of it would use up the time of a reading.
	return client.Config{Endpoints: slices.Concat(saved.Servers.Client, r.Peers, r.Endpoints), Cluster: r.Cluster, TLS: files}
}
