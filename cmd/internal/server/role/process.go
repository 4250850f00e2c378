package role

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/ashlar/ashlar/blockserver/durable"
	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/notify"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Config describes one run of a single role.
type Config struct {
	monitor.Start
	// Memory is the folder in which the servers of this user keep their records, or "".
	Memory   string
	Notifier *notify.Notifier
	Logger   *slog.Logger
}

// Process is one run of a single role.
type Process struct {
	cfg     Config
	control control.Server
	// server is nil until the role serves, and while it is opened again.
	server  atomic.Pointer[running]
	monitor *monitor.Monitor
	// announcement is made by `ashlar service`.
	announcement monitor.Announcement
	// folders has a guard for each folder, and saving guards the record.
	folders hung.Guards
	saving  hung.Guard

	mu     sync.Mutex
	record monitor.Record
	// lock is that of the record; nil if this process keeps none.
	lock io.Closer
	// lastStatus is the latest one from a leader.
	lastStatus *pb.ClusterStatus
}

// Open records the start, and opens the control socket. The server runs without them if that fails.
func Open(cfg Config) *Process {
	p := &Process{cfg: cfg, record: monitor.NewRecord(cfg.Start)}
	p.monitor = monitor.New(p, &p.folders, cfg.Logger)
	control.Handle(&p.control, monitor.PathReport, p.report)
	p.monitor.HandleStop(&p.control, &p.announcement)
	control.Handle(&p.control, notify.PathTest, func(ctx context.Context, _ struct{}) ([]notify.Result, error) {
		return cfg.Notifier.Test(ctx, p.snapshot().Describe().Name), nil
	})
	// If another process has the record, this one is about to be refused its folder or its port.
	if err := p.saving.Do(disks.SurveyTimeout, p.claimRecord); err != nil && !durable.IsLocked(err) {
		cfg.Logger.Warn("`ashlar doctor` and `ashlar notify test` cannot reach this server; make the home folder of this user writable", "error", err)
	}
	for _, dir := range cfg.Folders {
		disks.AwaitAtMost(disks.SurveyTimeout, func() { disks.AwaitTurn(dir)() })
	}
	return p
}

// claimRecord replaces the records of this server's former runs.
func (p *Process) claimRecord() error {
	if p.cfg.Memory == "" {
		return errors.New("this user has no home folder")
	}
	file := p.cfg.NameRecord(p.cfg.Memory)
	lock, err := lockRecord(file)
	if err != nil {
		return err
	}
	former, obsolete := p.cfg.FindFormerRuns(p.cfg.Memory)
	p.mu.Lock()
	p.lock, p.record.File = lock, file
	p.record.Membership, p.record.Error = former.Membership, former.Error
	p.mu.Unlock()
	if err := p.snapshot().Save(); err != nil {
		return err
	}
	// They go last, so that a crash does not lose the remembered mounts.
	for _, old := range obsolete {
		_ = os.Remove(old) // the next start tries again
	}
	return p.control.Listen(file)
}

func lockRecord(file string) (io.Closer, error) {
	if err := durablefile.MakeDir(filepath.Dir(file)); err != nil {
		return nil, err
	}
	root, err := durable.OpenReal(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	defer root.Close()
	return root.Lock("." + filepath.Base(file) + ".lock")
}

// Control returns the control socket, to which a role may add commands.
func (p *Process) Control() *control.Server { return &p.control }

// IsStopping is for the Config of the role.
func (p *Process) IsStopping() bool { return p.announcement.IsMade() }

func (p *Process) snapshot() monitor.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

// update changes the record, and saves it.
func (p *Process) update(change func(*monitor.Record)) {
	p.mu.Lock()
	change(&p.record)
	isKept := p.lock != nil
	p.mu.Unlock()
	if isKept {
		_ = p.saving.Do(disks.Timeout, func() error { return p.snapshot().Save() }) // only advice depends on it
	}
}

// remember keeps the addresses of the metaservers, for a diagnosis in which none of them responds.
func (p *Process) remember(facts diagnosis.Facts) {
	if !facts.IsFromLeader() {
		return
	}
	p.mu.Lock()
	p.lastStatus = facts.Status
	p.mu.Unlock()
	if p.cfg.Role == diagnosis.Metaserver {
		return // It has its own list.
	}
	var peers []string
	for _, m := range facts.Status.GetMembers() {
		peers = append(peers, m.GetClientAddress())
	}
	p.rememberPeers(peers)
}

func (p *Process) rememberPeers(peers []string) {
	peers = slices.DeleteFunc(peers, func(address string) bool { return address == "" })
	if !slices.Equal(peers, p.snapshot().Peers) {
		p.update(func(r *monitor.Record) { r.Peers = peers })
	}
}

// Close records the end of the run. If cause is an error, it returns what `ashlar doctor` would say about the folders,
// and tells the receivers.
func (p *Process) Close(ctx context.Context, cause error) (found []*pb.Finding) {
	p.update(func(r *monitor.Record) { r.Ending = monitor.DescribeEnding(cause) })
	isForgotten := cause == nil && p.cfg.Role == diagnosis.Gateway && p.cfg.Place.Unit == nil
	if cause != nil {
		m := p.snapshot().InspectEnded(ctx, &p.folders)
		// If another process runs on the folders, the error says all.
		isForgotten = m.IsRunning
		if !m.IsRunning {
			found = diagnosis.Diagnose(diagnosis.Facts{Machine: m}).Complete(m.Place).Causes
			p.cfg.Notifier.ReportExit(ctx, m.Name, found, nil)
		}
		// Steps for a mistyped folder would complete the mistake.
		member, isFound := p.findMember()
		isStranger := !m.IsMember() || m.IsRemoved
		if isFound && isStranger && !m.IsRunning {
			disks.AwaitAtMost(disks.Timeout, func() { member.NoteRefused(p.cfg.Folders, cause) })
			found, isForgotten = nil, true
		}
	}
	disks.AwaitAtMost(disks.Timeout, func() { p.release(isForgotten) })
	return found
}

func (p *Process) release(removesRecord bool) {
	p.control.Close()
	p.mu.Lock()
	lock, file := p.lock, p.record.File
	p.lock = nil
	p.mu.Unlock()
	if lock == nil {
		return
	}
	if removesRecord {
		_ = os.Remove(file) // `ashlar doctor` says how to delete it
	}
	_ = lock.Close()
}

// RefuseRoot refuses a start by root on a folder of the shipped unit's user, who could not read the new files.
func RefuseRoot(r monitor.Start) error {
	if os.Geteuid() != 0 || r.Place.Unit != nil {
		return nil
	}
	unit, _ := advice.ReadRoleUnit(os.DirFS("/"), string(r.Role))
	account, err := user.Lookup(unit.User)
	if err != nil || account.Uid == "0" {
		return nil
	}
	for _, dir := range r.Folders {
		info, err := hung.Call(new(hung.Guard), disks.Timeout, func() (fs.FileInfo, error) {
			if info, err := os.Stat(dir); err == nil {
				return info, nil
			}
			return os.Stat(filepath.Dir(dir))
		})
		if err == nil && strconv.Itoa(disks.OwnerOf(info).UID) == account.Uid {
			return protocol.Errorf(protocol.InvalidArgument,
				"%s belongs to the user %s, who could not read what root writes there; give the same flags to `ashlar service %s`", dir, unit.User, r.Role)
		}
	}
	return nil
}
