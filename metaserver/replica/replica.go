package replica

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/health/metadamage"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/replica/logstore"
	"github.com/ashlar/ashlar/metaserver/replica/snapshots"
	"github.com/ashlar/ashlar/metaserver/replica/succession"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
)

// Replica is one member of the Raft group. It is safe for concurrent use.
type Replica struct {
	cfg     Config
	id      string
	cluster atomic.Pointer[protocol.ID]

	logs      *logstore.Store
	snapshots *snapshots.Store
	folder    *folder
	states    *states
	progress  *progress
	committed committed
	layer     *link.Layer
	checking  sync.Map                   // the idle connections of CheckAnswers, by member; layer closes them
	port      atomic.Pointer[link.Layer] // the same as layer, for callers that may come before it is set
	engine    engine
	batcher   *batcher
	lead      *leadership
	// rounds prove the reads of a leader, and roundsAsFollower those of a follower.
	rounds, roundsAsFollower *rounds

	reads     atomic.Int64
	watcher   watcher
	followers followers
	places    places
	replayed  replayCache
	offer     offer
	// fixedServers is the configuration of a read-only replica.
	fixedServers []raft.Server
	leftOut      leftOut

	// failure is the reason why the replica no longer responds. ended is closed
	// together with it, and at the end of Close.
	failure atomic.Pointer[error]
	closing atomic.Bool
	// joined is set when everything above is initialized.
	joined  atomic.Bool
	ended   chan struct{}
	endOnce sync.Once
	died    sync.Once
}

// Open starts a replica on its folder, creating the folder if needed. The replica rejoins the Raft group recorded in
// the folder; without one, it waits for Bootstrap or for a leader. If the folder has damage that its table cannot replace,
// the error is Corrupt and names the file. For a copy of a live member's folder, it is a *link.Duplicate.
func Open(cfg Config) (*Replica, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	r := &Replica{cfg: cfg, progress: &progress{}, ended: make(chan struct{})}
	if err := r.openDisk(); err != nil {
		return nil, errors.Join(err, r.closeDisk(nil), cfg.Listener.Close())
	}
	r.watcher.peers.checks = prober.New(context.Background(), succession.CheckEvery*cfg.Pace, idleCheckEvery*cfg.Pace)
	cfg.elector.countPort(r.id, 1)
	if err := r.startPortAndRaft(); err != nil {
		defer cfg.elector.countPort(r.id, -1)
		return nil, errors.Join(err, r.layer.Close(), r.closeDisk(nil))
	}
	return r, nil
}

// openDisk opens the parts of the folder and checks that they belong together. The first
// start makes them in this order: log, state, CURRENT. So a folder has lost a part if it
// has CURRENT and no log, or entries in the log and no CURRENT.
func (r *Replica) openDisk() (err error) {
	if r.cfg.ReadOnly {
		return r.openDiskReadOnly()
	}
	r.folder = newFolder(r.cfg, r.fail)
	if err := durablefile.MakeDir(r.cfg.Dir); err != nil {
		return err
	}
	current, err := r.folder.currentName()
	if err != nil {
		return err
	}
	if err := r.cfg.checkVotesKept(current); err != nil {
		return err
	}
	r.logs, err = logstore.Open(logstore.Config{
		Path: filepath.Join(r.cfg.Dir, logFile), Segments: filepath.Join(r.cfg.Dir, logFolder), UseSegments: r.cfg.LogInSegments, Key: r.cfg.Key,
		NoSync: r.cfg.noSync, Logger: r.cfg.Logger, OnFatal: r.fail, MakeRoom: ballastIn(r.cfg.Dir).remove,
		Checksums: r.cfg.Checksums, AllowDamage: true, Excuse: r.excuseDamage,
	})
	if err != nil {
		return err
	}
	r.snapshots, err = snapshots.Open(snapshots.Config{
		Dir: filepath.Join(r.cfg.Dir, snapFolder), Key: r.cfg.Key, Cluster: r.Cluster, Covered: r.logs.SetSnapshot, Now: r.cfg.Now,
		AllowDamage: true, Check: r.checkCheckpoint, CheckTables: r.checkTables,
	})
	if err != nil {
		return err
	}
	if current == "" {
		if err := r.createState(); err != nil {
			return err
		}
	}
	if err := r.chooseIdentity(); err != nil {
		return err
	}
	g, err := r.openState()
	if err != nil {
		return err
	}
	r.states = newStates(g, r.giveWayAfterRead)
	index, _ := g.machine.Applied()
	r.progress.publish(index, g.machine)
	return r.folder.removeUnused()
}

// createState makes the state at the first start. At a later start, a missing state is an
// error.
func (r *Replica) createState() error {
	if r.hasHistory() || r.logs.Term() > 0 {
		return metadamage.New(metadamage.Table, r.folder.dir, errors.New("the folder has a Raft log or a snapshot, but no metadata table"))
	}
	return errors.Join(r.folder.createFirst(), durablefile.SyncDir(r.cfg.Dir))
}

func (r *Replica) hasHistory() bool {
	last, _ := r.logs.LastIndex()
	_, hasSnapshot := r.snapshots.Newest()
	_, damage := r.snapshots.Damage()
	return last > 0 || hasSnapshot || damage != nil
}

// chooseIdentity sets this member's cluster and id: those in the folder, those of the
// configuration, or a new id.
func (r *Replica) chooseIdentity() error {
	cluster, id, err := r.logs.Identity()
	if err != nil {
		return err
	}
	switch path := filepath.Join(r.cfg.Dir, logFile); {
	case r.cfg.HasJoined && !r.hasHistory():
		return metadamage.New(metadamage.Log, path, errors.New("it belongs to a formed cluster, but its log is empty: it was lost"))
	case id == "" && r.hasHistory():
		return metadamage.New(metadamage.Vote, path, errors.New("the file does not name its member"))
	case r.cfg.ID != "":
		r.id = r.cfg.ID
	case id != "":
		r.id = id
	default:
		r.id = securerandom.ID().String()
	}
	r.committed.self = r.id
	if err := r.logs.EnsureIdentity(r.cfg.Cluster, r.id); err != nil {
		return err
	}
	if cluster.IsZero() {
		cluster = r.cfg.Cluster
	}
	r.cluster.Store(&cluster)
	return nil
}

// openState opens the current state, or that of the newest snapshot if it is newer
// (folder.go).
func (r *Replica) openState() (*generation, error) {
	name, err := r.folder.currentName()
	if err != nil {
		return nil, err
	}
	g, err := r.folder.openState(name)
	if err != nil {
		return nil, err
	}
	if err := r.repairFromTable(g); err != nil {
		return nil, errors.Join(err, g.close())
	}
	e, err := r.collectEvidence(g)
	if err != nil {
		return nil, errors.Join(err, g.close())
	}
	restore, err := checkHistory(e)
	err = metadamage.New(metadamage.History, r.cfg.Dir, err)
	if err == nil && restore {
		r.cfg.Logger.Info("the state is older than the newest snapshot, which takes its place", "applied", e.applied, "snapshot", e.snapshot.ID)
		err = g.table.Close()
		if err == nil {
			g, err = r.folder.installSnapshot(e.snapshot)
			err = metadamage.Classify(metadamage.Snapshot, e.snapshot.CheckpointDir(), err)
		}
	}
	if err == nil && e.hasSnapshot {
		_, err = clearForeignLog(r.logs, e.snapshot.Index, e.snapshot.Term)
	}
	if err == nil {
		err = r.learnConfigurations(e.snapshot.Index, e.applied)
	}
	if last := r.committed.newest(); err == nil {
		err = r.logs.SetCommitted(logstore.Committed{Index: last.index, Configuration: raft.EncodeConfiguration(raft.Configuration{Servers: last.servers})})
	}
	if err != nil {
		return nil, errors.Join(err, g.close())
	}
	return g, nil
}

func (r *Replica) collectEvidence(g *generation) (e evidence, err error) {
	e.first, _ = r.logs.FirstIndex()
	e.last, _ = r.logs.LastIndex()
	e.applied, e.appliedTerm = g.machine.Applied()
	if e.snapshot, e.hasSnapshot = r.snapshots.Newest(); e.hasSnapshot {
		if e.snapshot.Cluster != r.Cluster() {
			return e, protocol.Errorf(protocol.WrongCluster, "snapshot %s is of cluster %s", e.snapshot.ID, e.snapshot.Cluster)
		}
		r.logs.SetSnapshot(e.snapshot.Index, e.snapshot.Term)
		r.committed.learn(e.snapshot.ConfigurationIndex, e.snapshot.Configuration().Servers)
	}
	if c := g.machine.Cluster(); !c.IsZero() && c != r.Cluster() {
		return e, protocol.Errorf(protocol.WrongCluster, "the state is of cluster %s, the log of %s", c, r.Cluster())
	}
	if e.applied > e.snapshot.Index {
		e.logTerm = r.termOf(e.applied)
	}
	return e, nil
}

// learnConfigurations reads, at startup, the Raft configurations between the newest snapshot and the last applied
// entry. Having been applied, they are known to be committed.
func (r *Replica) learnConfigurations(snapshot, applied uint64) error {
	for i := snapshot + 1; i <= applied; i++ {
		var l raft.Log
		if err := r.logs.GetLog(i, &l); err != nil {
			return err
		}
		if l.Type == raft.LogConfiguration {
			r.committed.learn(l.Index, raft.DecodeConfiguration(l.Data).Servers)
		}
	}
	return nil
}

// startPortAndRaft starts the port, raft, and everything that depends on them.
func (r *Replica) startPortAndRaft() (err error) {
	guard := newProcessGuard(r)
	defer close(guard.started)
	r.layer = link.New(link.Config{
		Listener: r.cfg.Listener, Advertise: r.cfg.Advertise, ID: r.id, Cluster: r.Cluster, Guard: guard,
		Places: r.AddressesOf, Removed: r.isRemovedForSure, Term: r.termAnswer, Mark: r.ownMark, Trust: r.cfg.Trust, Refused: r.cfg.Refused, Dial: r.cfg.dial,
		Leader: r.leaderAnswer, Ports: r.portsOf, Yields: r.yieldsElection,
		HandshakeTimeout: r.cfg.DialTimeout, Silence: r.cfg.DialTimeout,
		MaxConnections: MaxConnections, MaxCall: MaxCall, MaxInstall: math.MaxInt64, Kept: r.describeKept, Logger: r.cfg.Logger,
	})
	r.port.Store(r.layer)
	if err := r.checkHealthy(); err != nil {
		return err
	}
	if err := r.refuseDuplicate(); err != nil {
		return err
	}
	if r.cfg.ReadOnly {
		r.layer.Mute()
	}
	r.engine.notify = make(chan bool, 16)
	r.chooseFirstTimeouts()
	if err := r.startRaft(); err != nil {
		return err
	}
	r.lead = &leadership{
		raft: r.raftNode, notify: r.engine.notify, ended: r.ended, poll: r.cfg.Pace / checksPerPace,
		watch: r.watch, interval: r.checkInterval, onWedged: r.replaceWedgedRaft,
	}
	if r.cfg.ReadOnly {
		r.lead.watch, r.lead.interval = r.watchPeers, nil
	}
	r.lead.start()
	r.rounds = r.newRounds(r.layer.DialTerm, r.requestAsLeader)
	r.roundsAsFollower = r.newRounds(r.layer.DialLeader, r.requestAsFollower)
	r.batcher = newBatcher(func(entry []byte) raft.ApplyFuture {
		return endWith(r.raftNode().ApplyLog(raft.Log{Data: entry}, 0), r.ended)
	}, r.cfg.inFlight)
	go r.batcher.run()
	r.joined.Store(true)
	if r.cfg.ReadOnly {
		return nil
	}
	r.cfg.elector.add(r)
	if servers := r.watcher.formerGroup; servers != nil {
		go r.watchFormerAddress(servers)
	}
	return nil
}

// termAnswer returns this member's response to a leader that confirms its leadership (rounds.go). The term in the log
// store is never below raft's own, and is durable before this member votes in it.
func (r *Replica) termAnswer() link.TermAnswer {
	last, _ := r.logs.LastIndex()
	applied, _ := r.progress.read()
	return link.TermAnswer{Term: r.logs.Term(), LastLog: last, Applied: applied}
}

// ID returns this member's id.
func (r *Replica) ID() string { return r.id }

// Version returns the latest metadata version that this replica has applied.
func (r *Replica) Version() protocol.Version {
	_, v := r.progress.read()
	return v
}

// Cluster returns the id of this replica's cluster; zero if it has none.
func (r *Replica) Cluster() protocol.ID {
	if c := r.cluster.Load(); c != nil {
		return *c
	}
	return protocol.ID{}
}

// SetCluster durably sets the cluster of a replica that has none. Before that, the raft
// port talks to nobody. If the replica has another cluster already, the error is
// WrongCluster.
func (r *Replica) SetCluster(cluster protocol.ID) error {
	if cluster.IsZero() {
		return protocol.Errorf(protocol.InvalidArgument, "the cluster id must not be zero")
	}
	if err := r.logs.EnsureIdentity(cluster, r.id); err != nil {
		return err
	}
	r.cluster.Store(&cluster)
	return nil
}

// Bootstrap makes this replica the only voter of a new cluster and proposes the cluster's
// first entry. It can be repeated with the same cluster, even after a crash at any point.
// If the replica belongs to a running cluster, nothing changes.
func (r *Replica) Bootstrap(ctx context.Context, cluster protocol.ID, settings *record.Settings) error {
	if err := r.SetCluster(cluster); err != nil {
		return err
	}
	self := raft.Server{ID: raft.ServerID(r.id), Address: raft.ServerAddress(r.cfg.Advertise)}
	end := r.logs.BeginBootstrap()
	err := endWith(r.raftNode().BootstrapCluster(raft.Configuration{Servers: []raft.Server{self}}), r.ended).Error()
	end()
	if err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return protocol.Errorf(protocol.Unavailable, "bootstrap: %w", err)
	}
	for {
		lead, moved := r.lead.current()
		if _, v := r.progress.read(); !v.IsZero() {
			return nil
		}
		if lead.Leader {
			return r.proposeBootstrap(ctx, cluster, settings)
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return protocol.Errorf(protocol.Unavailable, "bootstrap: no leadership yet: %w", ctx.Err())
		case <-r.ended:
			return r.checkServing()
		}
	}
}

func (r *Replica) proposeBootstrap(ctx context.Context, cluster protocol.ID, settings *record.Settings) error {
	body := &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{Cluster: cluster[:], Settings: settings}}
	result, err := r.Propose(ctx, &record.Command{Body: body})
	if err != nil {
		return err
	}
	if result.GetKind() != 0 {
		return protocol.Errorf(protocol.Kind(result.GetKind()), "bootstrap: %s", result.GetDetail())
	}
	return nil
}

// Leadership returns a channel with the changes of leadership. A slow reader gets only the
// newest one, so it must compare terms. Close closes the channel.
func (r *Replica) Leadership() <-chan Leadership { return r.lead.out }

// Snapshot takes a snapshot now. It does nothing if there is no new entry since the last
// one, or since the start.
func (r *Replica) Snapshot() error {
	if err := r.checkServing(); err != nil {
		return err
	}
	err := endWith(r.raftNode().Snapshot(), r.ended).Error()
	switch {
	case err == nil, errors.Is(err, raft.ErrNothingNewToSnapshot):
		return nil
	default:
		return protocol.Errorf(protocol.Unavailable, "snapshot: %w", err)
	}
}
