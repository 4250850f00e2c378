package machine

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"golang.org/x/sync/singleflight"

	"github.com/ashlar/ashlar/blockserver"
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/internal/server/ports"
	"github.com/ashlar/ashlar/cmd/internal/server/recovery"
	"github.com/ashlar/ashlar/internal/block/inprocess"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/text/namelist"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	// firstPause and lastPause bound the backoff between attempts of a request to the cluster.
	firstPause, lastPause = 20 * time.Millisecond, time.Second
	// askTimeout is the timeout for one attempt of a request to the cluster.
	askTimeout = 10 * time.Second
	// remindEvery is the pause between two log lines about the same wait.
	remindEvery = 30 * time.Second
	// quietWait is how long a wait is normal, and not logged.
	quietWait = 5 * time.Second
	// idleCommitEvery is how often an idle leader tells its followers what is committed. Raft's
	// default would be a third of the CPU time of an idle machine.
	idleCommitEvery = 200 * time.Millisecond
)

// Machine is the disks of one machine, and the servers on them. It is safe for concurrent use.
type Machine struct {
	// These fields are constant after Open, except that recovery.Source is updated if its metaserver moves to another
	// disk.
	cfg      Config
	log      *slog.Logger
	opened   time.Time
	recovery recovery.Plan
	replica  replica.Config
	// ignoredRestore is the file of a restore that is meant for another peer, or "".
	ignoredRestore string

	disks *disks.Set
	// roles has the *diskRoles of each disk.
	roles sync.Map
	// monitor is set at the end of Open.
	monitor *monitor.Monitor
	record  monitor.Record

	// givingUp is held during GiveUp, changing while disks or their roles are added or taken away, and removing while
	// lost servers are removed from the cluster. They are locked in this order. Disks are added and released only under changing.
	givingUp, changing, removing sync.Mutex
	// keptByLock is a node of the predecessor that only object lock keeps in the cluster, or 0. changing guards it.
	keptByLock uint32
	// registersAgain is set once, if the blockservers have registered before the migration, and so without the machine's name.
	registersAgain atomic.Bool
	// rejoined is recovery.Site.Rejoined.
	rejoined atomic.Pointer[protocol.Version]
	// givesUpMachines is set while GiveUp removes machines.
	givesUpMachines atomic.Bool
	// supervising is closed when the start has handed all roles to their supervisors.
	supervising chan struct{}

	// maintenance lets concurrent health checks share their requests to the leader.
	maintenance singleflight.Group

	blockToken sharedToken
	// local lists the running servers, so that the machine's client can call them in-process.
	local inprocess.Table

	mu sync.Mutex
	// servers are the addresses of the metaservers, as far as they are known.
	servers join.Servers
	// keyClients has the certificates of the clients that OpenClientWithKey has opened, while those exist.
	keyClients []weak.Pointer[trust.Source]
	// metas has the disks whose metaserver is supervised. The value is nil while it does not run.
	metas  map[*disks.Disk]*metaserver.Server
	blocks map[*disks.Disk]*blockserver.Server
	// troubles holds the current error of each failed disk or server.
	troubles map[part]error
	// readOnly has the disks that were read-only at their last check, and the servers that run read-only (readonly.go).
	readOnly map[part]bool
	// others and otherHosts are from the last status of the cluster.
	others     otherMachines
	otherHosts []string
	// filling is from the last round of reconciliation.
	filling filling

	// client is set before connected is closed. ready is closed when the roles have started.
	client           *client.Client
	connected, ready chan struct{}
	// steady is true between the end of startup and the beginning of shutdown. While it is false, routine log lines are
	// demoted to debug level (quiet.go).
	steady atomic.Bool
	// fail ends Run with an error. It is set by Run.
	fail context.CancelCauseFunc
	// Metaservers stop after the blockservers, which need them to complete their requests.
	metaservers, blockservers crew
	// watching has the goroutines that end with the context of Run.
	watching sync.WaitGroup
}

// part identifies one server (blockserver or metaserver) on a disk, or the whole disk if role is "".
type part struct{ disk, role string }

// crew is a set of goroutines that end together.
type crew struct {
	life    context.Context
	end     context.CancelFunc
	running sync.WaitGroup
}

func (c *crew) stop() {
	c.end()
	c.running.Wait()
}

func newMachine(cfg Config) *Machine {
	m := &Machine{
		cfg: cfg, log: cfg.Logger, opened: time.Now(), replica: replica.OnOneMachine(),
		metas: map[*disks.Disk]*metaserver.Server{}, blocks: map[*disks.Disk]*blockserver.Server{}, troubles: map[part]error{},
		supervising: make(chan struct{}),
		connected:   make(chan struct{}), ready: make(chan struct{}), readOnly: map[part]bool{},
	}
	m.replica.CommitTimeout, m.replica.CacheBytes, m.replica.LogInSegments = idleCommitEvery, cfg.MetadataCache, cfg.LogInSegments
	m.metaservers.life, m.metaservers.end = context.WithCancel(context.Background())
	m.blockservers.life, m.blockservers.end = context.WithCancel(context.Background())
	return m
}

// Close unlocks the disks. Run must have returned.
func (m *Machine) Close() { m.disks.Close() }

// Name returns the name of the machine. It may change (name.go).
func (m *Machine) Name() string { return m.disks.Record().Name }

// Host returns the host that other machines dial; "" on loopback.
func (m *Machine) Host() string {
	if hostport.IsLoopback(m.cfg.Advertise) {
		return ""
	}
	return m.cfg.Advertise
}

// Disks returns the open disks.
func (m *Machine) Disks() *disks.Set { return m.disks }

// IsNew reports whether the machine has neither founded nor joined a cluster yet.
func (m *Machine) IsNew() bool {
	return m.disks.Record().Cluster.IsZero() && m.disks.FindMetaFolder() == nil
}

// Run runs the servers until ctx is done or the machine cannot continue, and then stops them.
func (m *Machine) Run(parent context.Context) error {
	if err := m.checkJoinTargets(parent); err != nil {
		return err
	}
	if id := m.disks.Record().Machine; !id.IsZero() {
		m.record.SaveServer(m.cfg.Memory, id)
	}
	m.disks.WarnOfOtherOwner()
	becomeMember := func() {}
	if len(m.cfg.Peers) > 0 {
		port, err := m.meetPeers(parent)
		if err != nil && parent.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		defer port.Close()
		becomeMember = func() { port.SetMember(m.disks.Record().Cluster, m.invitePeer) }
	}
	ctx, fail := context.WithCancelCause(parent)
	m.fail = fail
	go m.monitor.KeepLogging(ctx) // The stop does not wait for it, because it may wait for a disk.
	m.watching.Go(func() { m.replica.Witness.KeepSaved(ctx) })
	err := m.start(ctx)
	if err == nil {
		becomeMember()
		m.keepUp(ctx)
	}
	fail(err)
	// The stop closes the client, and whoever uses that may cancel parent in turn.
	wasStopped := parent.Err() != nil
	m.steady.Store(false)
	m.stop()
	disks.AwaitAtMost(disks.Timeout, m.replica.Witness.Save)
	if wasStopped {
		return nil
	}
	return context.Cause(ctx)
}

// stop stops the servers. A server cannot stop while its disk hangs, and must not keep the others running: the process
// cannot end then either, and would keep their ports and locks from the next one.
func (m *Machine) stop() {
	m.awaitStop(func() {
		m.watching.Wait()
		if m.client != nil {
			_ = m.client.Close()
		}
	})
	m.awaitStop(m.blockservers.stop)
	m.awaitStop(m.metaservers.stop)
}

func (m *Machine) awaitStop(stop func()) {
	if !disks.AwaitAtMost(closeTimeout+disks.Timeout, stop) {
		m.log.Warn("a server has not stopped in time, because its disk is slow or hangs; its next start recovers as after a crash")
	}
}

func (m *Machine) start(ctx context.Context) error {
	m.loadServers()
	_ = m.disks.SpreadLogin(m.addresses()) // commands need it most when the cluster is down; a new machine has none yet
	var err error
	switch {
	case m.cfg.Restore.From != "":
		err = m.restoreCluster(ctx)
	case !m.disks.Record().Cluster.IsZero():
	case len(m.cfg.Join) > 0 && m.IsNew():
		err = m.joinCluster(ctx)
	case m.ignoredRestore != "":
		err = refuse("--restore-from %s: there is no such file, and no peer belongs to a cluster; start without the flag to create a new one", m.ignoredRestore)
	default:
		if !m.cfg.Format {
			m.record.MarkDisplaced(m.cfg.Memory, m.disks.Record().Machine)
		}
		err = m.foundCluster(ctx)
	}
	if err != nil {
		return err
	}
	m.monitor.WarnOfDisplacedStores()
	// The blockservers start first, because a metadata recovery queries them.
	for _, d := range m.disks.DataDisks() {
		m.keepBlockserver(d)
	}
	if err := m.moveMetaservers(ctx); err != nil {
		return err
	}
	if err := m.startMetaservers(ctx); err != nil {
		return err
	}
	if err := m.releaseDisks(m.recovery.Disks); err != nil {
		return err
	}
	close(m.supervising)
	// The quorum that connect waits for may need a late disk.
	m.watching.Go(func() { m.keepDisks(ctx) })
	// Record a completed restore even if connect fails, for example because the process is being stopped.
	err = m.connect(ctx)
	return cmp.Or(err, m.recordRestoreEnd())
}

// AwaitClient waits until the machine has started its roles, and returns its client, which has
// the role admin. Run closes the client.
func (m *Machine) AwaitClient(ctx context.Context) (*client.Client, error) {
	select {
	case <-m.ready:
		return m.client, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// addresses returns where metaservers may be, those of this machine first.
func (m *Machine) addresses() (all join.Servers) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.disks.All() {
		if s := m.metas[d]; s != nil {
			all.Client, all.Admin = append(all.Client, s.ClientAddr()), append(all.Admin, s.AdminAddr())
		} else if n := m.disks.Record().Entry(d.ID).Meta.Number; n > 0 {
			all.Client, all.Admin = append(all.Client, m.cfg.address(ports.Client+n-1)), append(all.Admin, m.cfg.address(ports.Admin+n-1))
		}
	}
	return join.Servers{Client: namelist.Merge(all.Client, m.servers.Client), Admin: namelist.Merge(all.Admin, m.servers.Admin)}
}

// adminAddresses returns the known admin addresses of the metaservers, plus those that Config.Join and Config.Peers suggest.
func (m *Machine) adminAddresses() []string {
	return namelist.Merge(m.addresses().Admin, slices.Concat(m.cfg.joinAddresses()...), m.guessMovedPeers())
}

// retry calls try until it succeeds, fails for a reason that waiting does not fix, or ctx is done.
func (m *Machine) retry(ctx context.Context, what string, try func(context.Context) error) error {
	remind := time.Now().Add(quietWait)
	for pause := firstPause; ; pause = min(pause+pause/2, lastPause) {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		err := try(asking)
		cancel()
		if err == nil || !isPassing(err) {
			return err
		}
		if time.Now().After(remind) && ctx.Err() == nil {
			remind = time.Now().Add(remindEvery)
			m.log.Warn("waits for "+what, "error", err)
		}
		if !sleep.For(ctx, pause) {
			return ctx.Err()
		}
	}
}

func isPassing(err error) bool {
	switch protocol.KindOf(err) {
	case protocol.Unavailable, protocol.NotLeader, protocol.Busy, protocol.Canceled, protocol.UnknownOutcome, protocol.Full:
		return true
	}
	return errors.Is(err, context.DeadlineExceeded)
}
