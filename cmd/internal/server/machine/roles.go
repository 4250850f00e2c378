package machine

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/client/s3/adoption"
	"github.com/ashlar/ashlar/cmd/internal/recovery/backup"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	roleBlock, roleMeta = "blockserver", "metaserver"
	// checkEvery is the pause between two checks of a disk.
	checkEvery = 2 * time.Second
	// firstRestart and lastRestart bound the backoff before a failed role is restarted.
	firstRestart, lastRestart = 5 * time.Second, 5 * time.Minute
	// lastRestartIfFull is shorter, because space may be freed at any time. So may a quorum return for damaged metadata.
	lastRestartIfFull = 15 * time.Second
	// closeTimeout bounds the stop of one server.
	closeTimeout = 5 * time.Second
)

// keepRunning runs a blockserver or metaserver on a disk until ctx is done or run returns nil. It restarts the server
// after a failure, because the disk may have free space again or have been remounted.
func (m *Machine) keepRunning(ctx context.Context, d *disks.Disk, role string, run func(context.Context, *disks.Disk) error) {
	for pause := firstRestart; ; pause = min(2*pause, lastRestart) {
		began := time.Now()
		err := d.Use(func() error {
			err := m.runOrServeReads(ctx, d, role, run)
			for errors.Is(err, errRenamed) {
				err = m.runOrServeReads(ctx, d, role, run)
			}
			if err != nil && ctx.Err() == nil {
				d.NoteFailure()
			}
			return err
		})
		// The removal of an unencrypted disk's node is expected, not a failure; releasePlainDisks reports it.
		if ctx.Err() != nil || d.IsReplaced() || m.disks.IsOutdated(d) && role == roleBlock && protocol.KindOf(err) == protocol.Removed {
			return
		}
		if role == roleBlock && protocol.KindOf(err) == protocol.Removed && m.mayRenewNode(d) {
			if err = m.renewNode(d); err == nil {
				continue
			}
		}
		if !isClosed(m.ready) && isConfigurationError(err) || errors.Is(err, metaserver.ErrCopy) {
			m.fail(err)
			return
		}
		if role == roleBlock && protocol.KindOf(err) == protocol.Removed {
			err = protocol.Errorf(protocol.Removed, "%s. %s", protocol.AsError(err).Detail, disks.HealAdvice(d.Path))
		}
		m.recountOtherVoters(ctx)
		m.noteTrouble(part{d.ID, role}, err)
		if time.Since(began) > lastRestart {
			pause = firstRestart
		} else if protocol.KindOf(err) == protocol.Full || errors.Is(err, syscall.ENOSPC) || metadamage.Of(err) != nil {
			pause = min(pause, lastRestartIfFull)
		}
		if err == nil || protocol.KindOf(err) == protocol.Removed || !awaitRestart(ctx, d, pause) {
			return
		}
	}
}

// awaitRestart waits for pause, or until the disk is back from being unmounted or read-only. It returns false if ctx is
// done.
func awaitRestart(ctx context.Context, d *disks.Disk, pause time.Duration) bool {
	wasAway := false
	for end := time.Now().Add(pause); time.Now().Before(end); {
		if !d.IsWritable() {
			wasAway = true
		} else if wasAway {
			break
		}
		if !sleep.For(ctx, min(checkEvery, time.Until(end))) {
			return false
		}
	}
	return true
}

// isConfigurationError reports whether err is about the command line or a port, and not about one disk.
func isConfigurationError(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.InvalidArgument, protocol.WrongCluster, protocol.Unsupported:
		return true
	}
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "listen"
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// watch returns when a server or its disk has failed, or ctx is done. It calls check now and
// then, and when ready is closed.
func watch(ctx context.Context, d *disks.Disk, wait func() error, ready <-chan struct{}, check func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- wait() }()
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-ended:
			return err
		case <-ready:
			ready = nil
		case <-time.After(sleep.UntilTick(checkEvery)):
		}
		if err := d.FindFailure(d.Check); err != nil {
			return err
		}
		if err := check(); err != nil {
			return err
		}
	}
}

func (m *Machine) closeServer(d *disks.Disk, role string, close func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if err := close(ctx); err != nil {
		m.log.Warn("a "+role+" has not stopped cleanly; its next start recovers as after a crash", "disk", d.ID, "error", err)
	}
}

var errOtherCA = errors.New("the blockserver's certificate is from a CA that the cluster no longer uses")

func (m *Machine) keepBlockserver(d *disks.Disk) {
	m.rolesOf(d).blockserver.start(&m.blockservers, func(ctx context.Context) { m.keepRunning(ctx, d, roleBlock, m.runBlockserver) })
}

func (m *Machine) runBlockserver(ctx context.Context, d *disks.Disk) error {
	err := m.runBlockserverOnce(ctx, d)
	if errors.Is(err, errOtherCA) {
		err = m.runBlockserverOnce(ctx, d)
	}
	return err
}

// hasOtherCA reports whether the machine's client certificate is newer than that of d's blockserver, and from a
// different CA. A restore without the recovery key creates a new CA.
func (m *Machine) hasOtherCA(d *disks.Disk) bool {
	_, login := m.disks.FindLogin()
	own, err := hung.Call(&d.Reads, disks.Timeout, func() (join.Saved, error) {
		return join.Load(filepath.Join(d.File(disks.BlocksFolder), join.FileName))
	})
	return err == nil && login.Authority != own.Authority && login.From.After(own.From)
}

func (m *Machine) runBlockserverOnce(ctx context.Context, d *disks.Disk) error {
	name, isRegisteredAgain := m.Name(), m.registersAgain.Load()
	s, err := m.startBlockserver(ctx, d)
	if err != nil {
		return err
	}
	defer m.closeServer(d, roleBlock, s.Close)
	m.setBlockserver(d, s)
	defer m.setBlockserver(d, nil)
	m.tellBlockservers()
	return watch(ctx, d, s.Wait, s.Ready(), func() error {
		if m.runsReadOnly(d, roleBlock) {
			m.noteTrouble(part{d.ID, roleBlock}, nil)
			return nil
		}
		if name != m.Name() || isRegisteredAgain != m.registersAgain.Load() {
			return errRenamed
		}
		if s.Node() == 0 && m.hasOtherCA(d) {
			return errOtherCA
		}
		if err := d.FindFailure(s.DiskFailure); err != nil || s.Node() == 0 {
			return err
		}
		m.rolesOf(d).hadNode.Store(true)
		m.noteTrouble(part{d.ID, roleBlock}, nil)
		return m.disks.Update(func(r *disks.Record) { r.Entry(d.ID).Node = uint32(s.Node()) })
	})
}

func (m *Machine) setBlockserver(d *disks.Disk, s *blockserver.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.blocks[d] = s
}

// gatewayMetrics returns Config.GatewayMetrics if d has the first running blockserver, and else nil. That blockserver
// serves the gateway's metrics, which thus have TLS, and need no port or scrape target of their own.
func (m *Machine) gatewayMetrics(d *disks.Disk) prometheus.Gatherer {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.disks.All()
	if first := slices.IndexFunc(all, func(d *disks.Disk) bool { return m.blocks[d] != nil && !d.Hangs() }); first < 0 || all[first] != d {
		return nil
	}
	return m.cfg.GatewayMetrics
}

// tellBlockservers gives the blockservers the addresses of the metaservers. The only metaserver that a blockserver
// knows may have moved, or be on the disk that fails next.
func (m *Machine) tellBlockservers() {
	all := m.addresses()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.blocks {
		if s != nil {
			s.AddMetaservers(all)
		}
	}
}

// startBlockserver gives the server a join token only if it cannot use its certificate: it has
// none yet, the machine has another address now, or the cluster another CA.
func (m *Machine) startBlockserver(ctx context.Context, d *disks.Disk) (*blockserver.Server, error) {
	e, dir := m.disks.Entry(d), d.File(disks.BlocksFolder)
	if _, err := os.Stat(dir); e.Node != 0 && err != nil {
		return nil, protocol.Errorf(protocol.Disk, "the blocks of node %d are gone: %w", e.Node, err)
	}
	start := func(token string) (*blockserver.Server, error) {
		return blockserver.Start(ctx, blockserver.Config{
			Listen: m.cfg.listenAddress(ports.Block(e.Slot)), Advertise: m.cfg.address(ports.Block(e.Slot)),
			Zone: m.disks.Record().Zone(), Machine: m.Name(),
			Join: m.adminAddresses(), Token: token, Direct: &m.local, Keys: m.disks.RoleKeys(d), OuterFolder: d.Encryption, DisksAreEncrypted: m.cfg.DisksAreEncrypted,
			// Metadata disks have no blockserver, so the first data disk's blockserver reports on their behalf that it
			// may host a metaserver.
			NoMetaserver:  m.disks.UsesMetadataDisks() && slices.Index(m.disks.DataDisks(), d) != 0,
			ReadOnly:      m.runsReadOnly(d, roleBlock),
			MayLackBlocks: d.IsLiveCopy.Load(),
			Data:          []store.Dir{{Path: dir, Capacity: d.Capacity, Watcher: &d.Watcher}},
			MaxMemory:     m.cfg.NodeMemory,
			SharedMemory:  m.cfg.BlockMemory,
			NeedsAllSpace: m.cfg.NeedsAllSpace,
			LendsReserve:  m.cfg.LendsReserve,
			IsStopping:    m.cfg.IsStopping,
			Logger:        m.roleLogger(d), OtherMetrics: func() prometheus.Gatherer { return m.gatewayMetrics(d) },
		})
	}
	if _, err := join.Load(filepath.Join(dir, join.FileName)); err == nil && !m.hasOtherCA(d) {
		if s, err := start(""); protocol.KindOf(err) != protocol.InvalidArgument {
			return s, err
		}
	}
	token, err := m.awaitToken(ctx, trust.Block)
	if err != nil {
		return nil, err
	}
	return start(token)
}

// foundCluster starts the first metaserver of a new cluster.
func (m *Machine) foundCluster(ctx context.Context) error {
	// A first start may have failed on a disk that cannot hold metadata.
	if err := m.moveMetaservers(ctx); err != nil {
		return err
	}
	d := m.disks.FindMetaFolder()
	if d == nil {
		if err := m.refuseWiped(ctx); err != nil {
			return err
		}
		d = m.disks.ChooseForFirstMetaserver()
	}
	if err := m.disks.AssignMetaNumber(d); err != nil {
		return err
	}
	s, err := m.startMetaserver(ctx, d, func(cfg *metaserver.Config) { cfg.Bootstrap, cfg.Join = true, nil })
	if err != nil {
		return err
	}
	// Record the cluster id only now that the metaserver has created the cluster.
	err = m.disks.Update(func(r *disks.Record) {
		r.Cluster, r.OwesKey, r.OwesInvitation, r.IsFilling = s.Cluster(), true, !hostport.IsLoopback(r.Host), false
	})
	m.keepMetaserver(d, s)
	return err
}

// startMetaservers runs the metaservers that the disks have.
func (m *Machine) startMetaservers(ctx context.Context) error {
	present := slices.DeleteFunc(slices.Clone(m.disks.All()), func(d *disks.Disk) bool { return !m.disks.HoldsMetaserver(d) })
	err := m.disks.Update(func(r *disks.Record) {
		for _, d := range m.disks.All() {
			// A metaserver whose folder was deleted stays in the machine record, because the Raft quorum may still
			// depend on its vote.
			if e := r.Entry(d.ID); !slices.Contains(present, d) && e.Meta.ID == "" {
				e.Meta = disks.MetaEntry{}
			}
		}
	})
	for _, d := range present {
		err = errors.Join(err, m.disks.AssignMetaNumber(d))
	}
	if err != nil {
		return err
	}
	for _, d := range present {
		if d != m.recovery.Source && !m.hasMetaserver(d) {
			m.keepMetaserver(d, nil)
		}
	}
	return m.recoverMetadata(ctx)
}

func (m *Machine) hasMetaserver(d *disks.Disk) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, has := m.metas[d]
	return has
}

// keepMetaserver supervises the metaserver of a disk until it is retired. s is nil unless it runs already.
func (m *Machine) keepMetaserver(d *disks.Disk, s *metaserver.Server) {
	m.setMetaserver(d, s)
	m.rolesOf(d).metaserver.start(&m.metaservers, func(ctx context.Context) {
		m.keepRunning(ctx, d, roleMeta, func(ctx context.Context, d *disks.Disk) error {
			running := s
			s = nil
			return m.runOrRebuildMetaserver(ctx, d, running)
		})
		if s != nil {
			m.closeServer(d, roleMeta, s.Close)
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.metas, d)
	})
}

func (m *Machine) setMetaserver(d *disks.Disk, s *metaserver.Server) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.metas[d] = s
}

func (m *Machine) runMetaserver(ctx context.Context, d *disks.Disk, s *metaserver.Server) (err error) {
	name, damage := m.Name(), d.RefuseDamagedTable()
	if s == nil {
		if damage != nil {
			return damage
		}
		s, err = m.startMember(ctx, d)
	}
	var held protocol.Version
	if err == nil {
		m.setMetaserver(d, s)
		m.tellBlockservers()
		err = watch(ctx, d, s.Wait, s.Ready(), func() error {
			m.noteTrouble(part{d.ID, roleMeta}, nil)
			if name != m.Name() {
				return errRenamed
			}
			return nil
		})
		if errors.Is(err, metaserver.ErrRemoved) {
			held = s.Status().Version
		}
		m.setMetaserver(d, nil)
		m.closeServer(d, roleMeta, s.Close)
	}
	if !errors.Is(err, metaserver.ErrRemoved) {
		return err
	}
	server, present := m.disks.Entry(d).Meta.ID, m.awaitVersion(ctx)
	if ctx.Err() != nil {
		return nil
	}
	if err := m.disks.Update(func(r *disks.Record) { r.Entry(d.ID).Meta = disks.MetaEntry{} }); err != nil {
		return err
	}
	if err := clearMetaFolder(d, server, held, present, m.log); err != nil {
		return err
	}
	return m.leaveIfRemoved(ctx)
}

// startMember starts a metaserver of a cluster that exists. It needs a join token until it has the CA.
func (m *Machine) startMember(ctx context.Context, d *disks.Disk) (*metaserver.Server, error) {
	var token string
	if _, err := m.disks.MetaFolderOf(d).IssueAdmin(); errors.Is(err, fs.ErrNotExist) {
		if token, err = m.awaitToken(ctx, trust.Meta); err != nil {
			return nil, err
		}
	}
	return m.startMetaserver(ctx, d, func(cfg *metaserver.Config) { cfg.Token = token })
}

func (m *Machine) startMetaserver(ctx context.Context, d *disks.Disk, adjust func(*metaserver.Config)) (*metaserver.Server, error) {
	n, log := m.disks.Entry(d).Meta.Number-1, m.roleLogger(d)
	cfg := metaserver.Config{
		Dir: d.File(disks.MetaFolder), Machine: m.Name(), Join: m.adminAddresses(), Keys: m.disks.RoleKeys(d), DisksAreEncrypted: m.cfg.DisksAreEncrypted,
		ClientListen: m.cfg.listenAddress(ports.Client + n), ClientAdvertise: m.cfg.address(ports.Client + n), Pairs: m.local.Pairs(),
		RaftListen: m.cfg.listenAddress(ports.Raft + n), RaftAdvertise: m.cfg.address(ports.Raft + n),
		AdminListen: m.cfg.listenAddress(ports.Admin + n), AdminAdvertise: m.cfg.address(ports.Admin + n),
		MinIOAccess: m.cfg.MinIOAccess, NoMinIOAccess: m.cfg.NoMinIOAccess,
		OwnAuthority: true, RequireKeys: true, AutoRedundancy: true, AutoQuorum: true, BlockSize: protocol.NewClusterBlockSize,
		CertificateLifetime: m.cfg.CertificateLifetime, BackupEvery: m.cfg.BackupEvery, Replica: m.replica, Logger: log,
	}
	cfg.IsStopping = m.cfg.IsStopping
	cfg.SharedDisk = func() *pb.SharedDisk { return m.describeSharedDisk(d) }
	cfg.Beside = func(ctx context.Context, s *metaserver.Server) { RunBeside(ctx, s, m.cfg.BackupEvery, log) }
	cfg.Replica.ReadOnly = m.runsReadOnly(d, roleMeta)
	cfg.Replica.LendsReserve = m.cfg.LendsReserve
	record := m.disks.Record()
	for _, e := range slices.Concat(record.Disks, record.Lost) {
		cfg.Replica.Siblings = append(cfg.Replica.Siblings, e.Meta.ID)
	}
	cfg.Replica.BeginsTogether = len(record.Disks) > 1 && len(m.cfg.Join) == 0 && len(m.cfg.Peers) == 0
	adjust(&cfg)
	s, err := metaserver.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	if cluster := m.disks.Record().Cluster; !cluster.IsZero() && cluster != s.Cluster() {
		err = refuse("%s is a metaserver of cluster %s, and its disk belongs to cluster %s; move that folder away", cfg.Dir, s.Cluster(), cluster)
	} else {
		err = m.disks.Update(func(r *disks.Record) { r.Entry(d.ID).Meta.ID = s.ID() })
	}
	if err != nil {
		m.closeServer(d, roleMeta, s.Close)
		return nil, err
	}
	return s, nil
}

// RunBeside runs what every metaserver needs beside it, until ctx is done: the adoption of old buckets, and the backups
// unless backupEvery is 0.
func RunBeside(ctx context.Context, s *metaserver.Server, backupEvery time.Duration, log *slog.Logger) {
	var beside sync.WaitGroup
	defer beside.Wait()
	if backupEvery > 0 {
		beside.Go(func() { backup.Run(ctx, s, backupEvery, log) })
	}
	adoption.Run(ctx, s, log)
}
