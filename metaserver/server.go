package metaserver

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Server is a running metaserver.
type Server struct {
	cfg      Config
	identity identity // changed only by finishForming and raiseFormat
	// announcedLevel is identity.Format, for other goroutines.
	announcedLevel atomic.Uint32
	// authority is the cluster's own CA; nil if it has none. making is locked while a CA is created.
	authority *credentials.Keeper
	making    sync.Mutex
	// joins is locked for reading while a metaserver joins, and for writing while encryption is being required.
	joins    sync.RWMutex
	ports    ports
	registry *prometheus.Registry
	// refused counts the clients that each port has refused.
	refused struct{ client, raft, admin trust.Refusals }

	replica    *replica.Replica
	client     *rpc.Server
	adminHTTP  *http.Server
	pinger     *rpc.Client
	relays     *relay.Paths
	nodes      nodes
	admin      *admin.Client
	api        *api.API
	dispatcher *dispatch.Dispatcher
	leading    atomic.Bool
	met        atomic.Uint32 // the highest generation that a blockserver had met at the start
	repairs    repairs
	service    atomic.Pointer[service]
	secrets    *credentials.Secrets
	asked      bool // used only by finishForming: a generation may have been started

	ready     chan struct{}
	readyOnce sync.Once
	// joined wakes arrangeVoters.
	joined     chan struct{}
	duplicates chan *link.Duplicate

	// connecting has the addresses for which connectForNextPing is under way.
	connecting sync.Map

	// stop ends life, and with it the background work. background waits for that.
	life       context.Context
	stop       context.CancelFunc
	background sync.WaitGroup

	failOnce sync.Once
	failed   chan struct{}
	fatal    error // set before failed is closed

	closing   atomic.Bool
	closeOnce sync.Once
	closed    chan struct{}
	closeErr  error // set before closed is closed
}

// Start opens the ports and the replica, and begins to serve. If Join is set and the folder
// is empty, it waits until a member has reported the id of the cluster. ctx bounds only the
// start. Errors are *protocol.Error if the cause is the configuration or the folder.
func Start(ctx context.Context, cfg Config) (*Server, error) {
	if err := durablefile.CheckServerSystem(); err != nil {
		return nil, err
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := cfg.unlock(ctx); err != nil {
		return nil, cfg.markOwnFiles(err, protocol.Corrupt)
	}
	if err := refuseKnownCopy(cfg.Dir); err != nil {
		return nil, err
	}
	if err := refuseSecondCluster(ctx, cfg); err != nil {
		return nil, err
	}
	p, err := listen(ctx, cfg)
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg, ports: p, registry: prometheus.NewRegistry(),
		ready: make(chan struct{}), failed: make(chan struct{}), closed: make(chan struct{}), joined: make(chan struct{}, 1),
		duplicates: make(chan *link.Duplicate, maxDuplicates),
	}
	if err = s.identify(ctx); err == nil {
		err = s.openReplica(ctx)
	}
	if err != nil {
		p.close()
		return nil, err
	}
	if err := s.raiseFormat(featurelevel.Floor); err != nil {
		cfg.Logger.Warn("the store cannot be migrated until this folder is writable", "error", err)
	}
	s.wire()
	s.nodes.replacesLeader.Store(cfg.ReplaceRunningCluster && s.isRestoring())
	s.startBackground()
	cfg.Logger.Info("metaserver runs", "cluster", s.identity.Cluster, "server", s.identity.Server,
		"client", p.client.advertise, "raft", p.raft.advertise, "admin", p.admin.advertise)
	return s, nil
}

// identify finds out which server and cluster this is, and opens the certificate.
func (s *Server) identify(ctx context.Context) (err error) {
	if s.cfg.restored, err = s.cfg.openSecrets(ctx); err != nil {
		return err
	}
	if s.authority, err = s.findAuthority(ctx); err != nil {
		return s.cfg.markOwnFiles(err, protocol.Corrupt)
	}
	if s.cfg.RequireKeys && (s.cfg.trust == nil && s.authority == nil || s.cfg.Insecure) {
		return protocol.Errorf(protocol.InvalidArgument, "--require-keys needs TLS, and no --insecure: a client without TLS cannot authenticate with a key")
	}
	if err := s.checkEncryptionHasTLS(); err != nil {
		return err
	}
	// Load the TLS certificate early, because a server that recovers its cluster contacts the other servers before it
	// has its new identity.
	_, unused := loadIdentity(s.cfg.Dir)
	if s.authority != nil && unused == nil {
		if err := s.openOwnTrust(); err != nil {
			return err
		}
	}
	if err := s.cfg.trust.CheckServer(trust.Meta, s.ports.client.advertise, s.ports.raft.advertise, s.ports.admin.advertise); err != nil {
		return err
	}
	if err := s.refuseRestoreOfRunning(ctx); err != nil {
		return err
	}
	if s.identity, err = loadOrCreateIdentity(ctx, s.cfg, s.ports); err != nil {
		return err
	}
	if err := s.openCreatedKey(); err != nil {
		return err
	}
	if s.authority != nil && s.cfg.trust == nil {
		if err := s.openOwnTrust(); err != nil {
			return err
		}
	}
	if s.beginsWithKeys() {
		s.cfg.RequireKeys = true
	}
	s.secrets = &credentials.Secrets{Folder: s.cfg.secretsFolder(), Server: s.ID(), TLS: s.cfg.trust != nil, Logger: s.cfg.Logger}
	if err := credentials.SaveSecretsKey(s.cfg.secretsFolder(), s.cfg.restored, s.authority != nil); err != nil {
		return err
	}
	return s.cfg.trust.CheckID(s.ID())
}

func (s *Server) openReplica(ctx context.Context) error {
	s.announcedLevel.Store(s.identity.Format)
	s.repairs.load(s.cfg.Dir)
	rc := s.cfg.Replica
	rc.Dir = filepath.Join(s.cfg.Dir, replicaFolder)
	rc.Listener = s.ports.raft.Listener
	rc.Advertise = s.ports.raft.advertise
	rc.Cluster = s.identity.Cluster
	rc.ID = s.identity.Server.String()
	rc.Logger = s.cfg.Logger
	rc.OnFatal = func(err error) { s.fail(s.markIfCopy(err)) }
	rc.OnRepair = s.noteRepair
	rc.HasJoined = s.identity.Formed
	rc.Checksums = func() bool { return s.announcedLevel.Load() >= checksumLevel }
	rc.OnDuplicate = s.queueDuplicate
	rc.Now = s.cfg.now
	rc.Refused = &s.refused.raft
	rc.OnRemoved = s.failAsRemoved
	var err error
	switch {
	case rc.ReadOnly && (!s.identity.Formed || s.identity.Generation > 0):
		err = protocol.Errorf(protocol.Disk, "%s is read-only, and its metaserver has not finished joining or recovering; copy the disk to a writable one", s.cfg.Dir)
	case rc.ReadOnly:
	case s.identity.Generation > 0:
		err = adoptSuccessor(s.cfg.Dir)
	case s.isRestoring():
		err = s.restore(rc)
	default:
		// Free the disk space left by an earlier recovery attempt that the operator did not accept.
		err = os.RemoveAll(filepath.Join(s.cfg.Dir, successorFolder))
	}
	if err == nil {
		err = s.refuseRollingMigration(ctx, rc)
	}
	if err != nil {
		return errors.Join(err, rc.Listener.Close())
	}
	r, err := replica.Open(rc)
	if err != nil {
		// These kinds mean that the identity file and the log name different members or clusters.
		return s.markIfCopy(s.cfg.markOwnFiles(err, protocol.WrongCluster, protocol.InvalidArgument))
	}
	if err := cmp.Or(s.cfg.refusePlainState(r), s.cfg.refuseInsecureState(r)); err != nil {
		return errors.Join(err, r.Close(context.Background()), s.discardRestored())
	}
	if err := s.updateKeyFiles(); err != nil {
		return errors.Join(err, r.Close(context.Background()))
	}
	s.replica = r
	return nil
}

// startBackground starts everything that runs in the background.
func (s *Server) startBackground() {
	ctx, stop := context.WithCancel(context.Background())
	s.life, s.stop = ctx, stop
	open := func() {
		if s.cfg.trust != nil {
			s.learnRevoked(ctx) // before anybody can connect
			s.background.Go(func() { s.watchRevoked(ctx) })
		}
		s.background.Go(func() {
			s.failIfSupersededAtStart(ctx)
			s.failUnlessClosing("client", s.client.Serve(s.ports.client))
		})
		s.background.Go(func() {
			s.failUnlessClosing("admin", s.adminHTTP.Serve(connlimit.Listen(s.cfg.trust.Listen(s.ports.admin, &s.refused.admin))))
		})
		s.background.Go(func() { s.watchLeadership(ctx) })
		s.background.Go(func() { s.watchContacts(ctx) })
		s.background.Go(func() { s.noteDuplicates(ctx) })
		s.background.Go(func() { s.watchClientPort(ctx) })
		s.background.Go(func() { s.rememberNames(ctx) })
		s.background.Go(func() { s.bindOldKeys(ctx) })
		s.background.Go(func() { s.maintainKeys(ctx) })
		s.background.Go(func() { s.api.RecordFindings(ctx) })
		if s.cfg.Replica.Witness != nil {
			s.background.Go(func() { s.watchService(ctx) })
		}
	}
	if s.authority != nil && !s.cfg.Replica.ReadOnly {
		s.background.Go(func() { s.authority.Renew(ctx) })
		s.background.Go(func() { s.authority.Follow(ctx) })
	}
	closed := s.isRestoring() || s.foundsEncrypted()
	begins := !s.identity.Formed && (s.identity.Bootstrap || s.identity.Restored)
	if !closed {
		open()
	}
	s.background.Go(func() {
		if err := s.finishForming(ctx); err != nil {
			if ctx.Err() == nil {
				s.fail(err)
			}
			return
		}
		if closed {
			open()
		}
		if begins && s.authority != nil && s.cfg.Invite != nil {
			s.background.Go(func() { s.invite(ctx) })
		}
		if !s.cfg.Replica.ReadOnly {
			s.announce(ctx)
		}
	})
	if s.cfg.encrypts() {
		s.background.Go(func() { s.keepRecoverySlot(ctx) })
	}
	if s.cfg.Beside != nil {
		s.background.Go(func() { s.cfg.Beside(ctx, s) })
	}
}

// watchLeadership does the leader's work as long as this server leads.
func (s *Server) watchLeadership(ctx context.Context) {
	stop := func() {}
	defer func() {
		stop()
		s.leading.Store(false)
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case l, open := <-s.replica.Leadership():
			if !open {
				return
			}
			stop()
			s.leading.Store(l.Leader)
			stop = func() {}
			if l.Leader {
				s.cfg.Logger.Info("leads", "term", l.Term)
				stop = s.startDispatch(ctx, l.Term)
			}
		}
	}
}

// startDispatch starts the dispatcher. stop ends it and waits for its end.
func (s *Server) startDispatch(ctx context.Context, term uint64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var done sync.WaitGroup
	done.Go(func() { s.dispatcher.Run(ctx, term) })
	done.Go(func() { s.arrangeVoters(ctx) })
	done.Go(func() { s.keepMirror(ctx) })
	if s.authority != nil {
		done.Go(func() { s.authority.Lead(ctx) })
	}
	return func() {
		cancel()
		done.Wait()
	}
}

// ClientAddr returns the address of the client port that others use.
func (s *Server) ClientAddr() string { return s.ports.client.advertise }

// RaftAddr returns the address of the Raft port that others use.
func (s *Server) RaftAddr() string { return s.ports.raft.advertise }

// AdminAddr returns the address of the admin port that others use.
func (s *Server) AdminAddr() string { return s.ports.admin.advertise }

// Trust returns the source of this server's certificate; nil without TLS.
func (s *Server) Trust() *trust.Source { return s.cfg.trust }

// Cluster returns the cluster's id.
func (s *Server) Cluster() protocol.ID { return s.identity.Cluster }

// ID returns this server's id in the group.
func (s *Server) ID() string { return s.identity.Server.String() }

// Ready returns a channel that is closed when this server has its role in the group, the log has
// its addresses, and a leader is known.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// IsLeader reports whether this server leads and has applied all entries of earlier
// leaders.
func (s *Server) IsLeader() bool { return s.leading.Load() }

// Status returns the status of the replica and its group.
func (s *Server) Status() replica.Status { return s.replica.Status() }
