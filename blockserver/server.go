package blockserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/blockserver/internal/pieces"
	"github.com/ashlar/ashlar/blockserver/orders"
	"github.com/ashlar/ashlar/blockserver/scrub"
	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
	"github.com/ashlar/ashlar/internal/disk/hung"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

// Server is a running blockserver. All methods are safe for concurrent use.
type Server struct {
	cfg     Config
	store   *store.Store
	rpc     *rpc.Server
	ln      net.Listener
	memory  *memory
	metrics *metrics
	// local serves clients in the same process. It is this node's entry in Config.Direct.
	local *directNode
	// hasRootKey records for each data folder whether the root key for encryption at rest is stored on the same disk.
	hasRootKey map[string]bool
	// devices has the disk of each data folder, and fileSystems its file system (package device).
	devices, fileSystems map[string]uint64
	// refused counts the clients that were refused.
	refused trust.Refusals
	// orders carries out the leader's orders. peers is the client that calls other servers.
	orders *orders.Worker
	peers  *rpc.Client
	scrub  *scrub.Scrub
	// users measures the load of client block requests. Background work ordered by the leader, and the scrub, are
	// throttled while it is high.
	users *yield.Gate
	// degradedReads fetches or reconstructs the erasure-coded blocks that clients ask this node for while their own node is down.
	degradedReads *pieces.Fetcher
	leftOut       leftOut

	// touches is a semaphore for touch requests, which ask the node to acknowledge blocks that it already stores. slots
	// is a semaphore for the blocks that they verify at the same time.
	touches, slots chan struct{}
	backlogs       map[string]*backlog

	// member is the current registration; nil if there is none. superseded wakes
	// keepRegistered when the registration has ended.
	member     atomic.Pointer[membership]
	superseded chan struct{}
	ready      chan struct{}
	opened     sync.Once
	// hasCaughtUp is set once the leader has said that the node has the copies that it has missed (ready.go).
	hasCaughtUp atomic.Bool
	// start is the random incarnation id in the latest RegisterRequest.
	start atomic.Pointer[[]byte]
	// newest is the highest metadata version that a metaserver has reported. asking is a lock: its holder is asking the
	// metaservers for a newer version.
	newest atomic.Pointer[protocol.Version]
	// best is the index of the metaserver that has confirmed a version last, and isBestFar says that it took long.
	best      atomic.Int32
	isBestFar atomic.Bool
	asking    chan struct{}
	// responded is the metaserver that has responded to askLeader last, and leaderLatency how long that took.
	responded     atomic.Pointer[string]
	leaderLatency atomic.Int64
	// keys verify passes (access tokens) and authenticate write acknowledgements; nil until the metaservers have
	// responded to a request for them.
	keys atomic.Pointer[passKeys]
	// revokedMarks identifies the last certificate revocation list received from each metaserver, by its address.
	revokedMarks sync.Map
	// known has the addresses of the metaservers. joined is set by Start if the node has its
	// certificate from the cluster. doubted wakes keepCertificate when a metaserver has refused a request.
	known   atomic.Pointer[join.Servers]
	joined  bool
	doubted chan struct{}
	// certifying keeps a renewal for the old key from overwriting the certificate for a new one.
	certifying sync.Mutex
	// certificateGuards has a guard for each certificate file.
	certificateGuards hung.Guards
	// moved wakes keepCertificate when the list of metaservers has changed.
	moved chan struct{}
	// conditional has a channel, used as a lock, for each block that a request with If-Match or If-None-Match is
	// storing.
	conditional sync.Map
	// recoveryKeys passes the cluster's public recovery key from noteRecoveryKey to the goroutine that updates the
	// disks' key slots.
	recoveryKeys chan []byte
	// drainsChanged wakes keepDraining.
	drainsChanged chan struct{}

	relays *relay.Paths
	links  *prober.Reporter
	// life is canceled when Close stops waiting for running operations.
	life context.Context
	end  context.CancelFunc
	// Every request holds a read lock on work while it may use the store.
	work sync.RWMutex

	background sync.WaitGroup
	closing    sync.Once
	failed     chan error
	closed     chan struct{}
	closeErr   error
	// cut is the error of Close if it has aborted requests. lost is any other error of Close.
	cut, lost error
}

// Start opens the store and the port, and returns when the server can respond to reads. The
// node registers in the background. ctx is not used after Start has returned. The error is
// InvalidArgument for a Config that cannot work, Unavailable if the port cannot be opened,
// or one of store.Open.
func Start(ctx context.Context, cfg Config) (*Server, error) {
	if err := durablefile.CheckServerSystem(); err != nil {
		return nil, err
	}
	if err := cfg.check(); err != nil {
		return nil, err
	}
	ln, err := cfg.listen()
	if err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg, ln: ln, memory: newMemory(cfg.MaxMemory, cfg.SharedMemory),
		touches: make(chan struct{}, maxTouches), slots: make(chan struct{}, touchSlots), backlogs: newBacklogs(),
		asking: make(chan struct{}, 1), superseded: make(chan struct{}, 1), doubted: make(chan struct{}, 1), moved: make(chan struct{}, 1),
		ready: make(chan struct{}), failed: make(chan error, 2), closed: make(chan struct{}), recoveryKeys: make(chan []byte, 1),
		drainsChanged: make(chan struct{}, 1),
	}
	s.known.Store(&join.Servers{Client: cfg.Metaservers})
	disks := store.Config{
		Dirs: cfg.Data, Format: cfg.Format, RefuseEmpty: cfg.RefuseEmpty, ReadOnly: cfg.ReadOnly, Marks: cfg.Marks, Keys: cfg.Keys, Logger: cfg.Logger,
		NeedsAllSpace: cfg.NeedsAllSpace, LendsReserve: cfg.LendsReserve,
	}
	var issued *join.File
	disks.Admit = func(identity protocol.ID) (err error) {
		issued, err = s.joinAsNew(ctx, identity)
		return err
	}
	if cfg.folders != nil {
		disks.OpenFolder = cfg.folders.Open
	}
	if s.store, err = store.Open(disks); err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	s.logRotation()
	err = s.refuseUnusedRootKey()
	if err == nil {
		err = s.openJoined(ctx, issued)
	}
	if err == nil {
		err = s.cfg.trust.CheckID(s.store.Identity().String())
	}
	if err != nil {
		return nil, errors.Join(err, s.store.Close(), ln.Close())
	}
	cfg = s.cfg
	s.hasRootKey = map[string]bool{}
	s.devices, s.fileSystems = map[string]uint64{}, map[string]uint64{}
	for _, d := range s.store.Disks() {
		s.devices[d.Path], s.fileSystems[d.Path] = device.Of(d.Path), device.FileSystemOf(d.Path)
		s.hasRootKey[d.Path] = cfg.Keys.Root.IsOnDiskOf(d.Path)
	}
	s.life, s.end = context.WithCancel(context.WithoutCancel(ctx))
	s.users = yield.NewGate(len(s.store.Disks()))
	s.metrics = newMetrics(s)
	s.rpc = rpc.NewServer(rpc.ServerConfig{
		Name: "blockserver", Cluster: s.store.Cluster, Logger: cfg.Logger, MaxBody: protocol.MaxStoredSize,
		Concurrency: cmp.Or(cfg.MaxRequests, DefaultMaxRequests), MaxConnsPerAddress: cfg.MaxConnsPerAddress,
		ReadTimeout: cfg.ReadTimeout, WriteTimeout: cfg.WriteTimeout, IdleTimeout: cfg.IdleTimeout,
		Trust: cfg.trust, Roles: Roles, Refused: &s.refused,
	})
	s.relays = relay.NewPaths(s.findRelays, cfg.Logger)
	context.AfterFunc(s.life, s.relays.Close)
	s.peers = rpc.NewClient(rpc.ClientConfig{
		Cluster: s.store.Cluster(), Generation: s.ownGeneration, MaxAnswer: protocol.MaxStoredSize, Trust: cfg.trust, Servers: trust.Block | trust.Meta,
		Relays: s.relays,
	})
	s.links = prober.NewReporter(s.life, s.relays, cfg.trust)
	// Use one worker per disk for the leader's orders, but few enough that a quarter of the memory is left for clients
	// even if each worker holds a block of the largest size.
	workers := min(len(cfg.Data), int(cfg.MaxMemory*3/4/protocol.MaxBlockSize))
	s.orders = orders.New(orders.Config{
		Workers: workers, Store: s.store, Users: s.users, Client: s.peers,
		Pieces: s.newFetcher(cfg.MaxMemory/ordersShare, cfg.SharedMemory.orders, orderIdleTimeout), Charge: s.charge, Logger: cfg.Logger,
	})
	s.degradedReads = s.newFetcher(cfg.MaxMemory/readsShare, cfg.SharedMemory.reads, readIdleTimeout)
	s.scrub = scrub.New(scrub.Config{Store: s.store, Users: s.users, Within: cfg.ScrubWithin, Report: s.reportBadCopy, Logger: cfg.Logger})
	s.addRoutes()
	s.local = &directNode{s: s}
	cfg.Direct.Add(cfg.Advertise, s.local)
	s.background.Go(s.serve)
	if cfg.ReadOnly {
		s.background.Go(s.keepKeys)
		return s, nil
	}
	s.eraseRemovedDisks()
	s.background.Go(s.keepRegistered)
	s.background.Go(s.keepDraining)
	s.background.Go(s.awaitCatchUp)
	s.background.Go(s.watchRegistration)
	s.background.Go(func() { s.scrub.Run(s.life) })
	s.background.Go(s.probeDisks)
	if cfg.Beside != nil {
		s.background.Go(func() { cfg.Beside(s.life, s) })
	}
	if s.joined {
		s.background.Go(s.keepCertificate)
		s.background.Go(s.followMetaservers)
	}
	if cfg.trust != nil {
		s.background.Go(s.keepKeys)
		s.background.Go(s.keepRecoverySlots)
	}
	return s, nil
}

func (s *Server) serve() {
	if err := s.rpc.Serve(s.ln); err != nil {
		s.reportFailure(protocol.Errorf(protocol.Unavailable, "serve on %s: %w", s.ln.Addr(), err))
	}
}

// keepRegistered registers the node. It registers the node again when the registration was
// superseded, or when a disk has failed while another one works. The pause before each
// attempt grows. Otherwise two processes with the same identity would replace each other's
// registration all the time.
func (s *Server) keepRegistered() {
	for starts := 1; ; starts++ {
		if err := s.register(s.life); err != nil {
			if protocol.KindOf(err) != protocol.Canceled {
				s.cfg.Logger.Error("refused", "error", err)
				s.reportFailure(err)
			}
			return
		}
		if !s.waitForNewStart() {
			return
		}
		s.store.EndRegistration()
		s.store.RetireFailedDisks()
		if !registerBackoff.Wait(s.life, starts-1) {
			return
		}
	}
}

// waitForNewStart waits until the node has to register again, and returns true then. It
// returns false if the server closes.
func (s *Server) waitForNewStart() bool {
	for {
		select {
		case <-s.superseded:
			return true
		case <-s.life.Done():
			return false
		case <-s.store.DiskFailures():
		}
		if m := s.member.Load(); m != nil && s.store.CanRetireDisks() && s.member.CompareAndSwap(m, nil) {
			s.cfg.Logger.Warn("a disk failed; registering again without it, so that its blocks are copied elsewhere", "node", m.node)
			return true
		}
	}
}

// reportFailure makes Wait and Run return err.
func (s *Server) reportFailure(err error) {
	select {
	case s.failed <- err:
	default:
	}
}

// Addr returns the address that the server listens on, host:port.
func (s *Server) Addr() string { return s.ln.Addr().String() }

// Node returns the node's number; 0 if it is not registered.
func (s *Server) Node() protocol.NodeID {
	if m := s.member.Load(); m != nil {
		return m.node
	}
	return 0
}

// Trust returns the source of this node's certificate; nil without TLS.
func (s *Server) Trust() *trust.Source { return s.cfg.trust }

// Identity returns the id that the node has on its disks.
func (s *Server) Identity() protocol.ID { return s.store.Identity() }

// DiskFailure returns why the node has no disk that works; nil if it has one.
func (s *Server) DiskFailure() (last error) {
	for _, d := range s.store.Disks() {
		if last = d.Failure; last == nil {
			break
		}
	}
	return last
}

// Ready returns a channel that is closed when the node is registered for the first time. From then on it may
// acknowledge writes.
func (s *Server) Ready() <-chan struct{} { return s.ready }

// Wait waits until the server was closed, and returns nil, or until it cannot continue, and
// returns the reason. Removed and WrongCluster mean that the metaservers have refused the
// node's identity. After an error, the caller still has to call Close.
func (s *Server) Wait() error {
	select {
	case err := <-s.failed:
		s.failed <- err
		return err
	case <-s.closed:
		return nil
	}
}

// Close accepts no more requests, and waits for those over HTTP until ctx is done. It aborts the others, waits for the
// disks, and closes the store. It returns ctx's error if it has aborted any request. Later calls wait for the first
// one.
func (s *Server) Close(ctx context.Context) error {
	s.closing.Do(func() {
		s.closeErr = s.close(ctx)
		close(s.closed)
	})
	<-s.closed
	return s.closeErr
}

func (s *Server) close(ctx context.Context) error {
	s.cfg.Direct.Remove(s.cfg.Advertise, s.local)
	s.cut = s.rpc.Shutdown(ctx)
	s.end()
	s.peers.Close()
	s.background.Wait()
	s.work.Lock()
	defer s.work.Unlock()
	s.orders.Close()
	s.lost = s.store.Close()
	return errors.Join(s.cut, s.lost)
}

// addRoutes registers the handler of every path.
func (s *Server) addRoutes() {
	raw := func(path, name string, fn func(*fasthttp.RequestCtx) error) {
		s.rpc.HandleRaw(path, func(ctx *fasthttp.RequestCtx) error { return s.runMeasured(name, func() error { return fn(ctx) }) })
	}
	s.rpc.HandleRaw(protocol.PathBlocks+"/", s.serveBlock)
	s.rpc.HandleExpect(protocol.PathBlocks+"/", s.checkExpect)
	raw(protocol.PathBlocks, "post", s.postBlock)
	s.rpc.HandleExpect(protocol.PathBlocks, func(ctx *fasthttp.RequestCtx) error {
		_, err := s.checkPost(ctx)
		return err
	})
	raw(protocol.PathInventory, "inventory", s.serveInventory)
	raw(protocol.PathStatus, "status", s.serveStatus)
	raw(protocol.PathMetadata+"/", "metadata", s.serveManifest)
	s.rpc.LimitBody(protocol.PathMetadata+"/", protocol.MaxManifest)
	raw(pathHealth, "healthz", s.healthz)
	raw(pathReady, "readyz", s.readyz)
	raw(pathMetrics, "metrics", s.metrics.serve)
	s.rpc.HandleFailureReports()
	rpc.Handle(s.rpc, protocol.PathTouch, func(ctx context.Context, q *pb.TouchRequest) (response *pb.TouchAnswer, err error) {
		err = s.runMeasured("touch", func() error {
			response, err = s.touchBlocks(ctx, q)
			return err
		})
		return response, err
	})
	s.rpc.LimitBody(protocol.PathTouch, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathOrders, func(ctx context.Context, q *pb.OrdersRequest) (response *pb.OrdersAnswer, err error) {
		err = s.runMeasured("orders", func() error {
			response, err = s.carryOutOrders(ctx, q)
			return err
		})
		return response, err
	})
	s.rpc.LimitBody(protocol.PathOrders, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathDiskForget, func(ctx context.Context, q *pb.ForgetDiskRequest) (response *pb.ForgetDiskAnswer, err error) {
		return &pb.ForgetDiskAnswer{}, s.ForgetDisk(ctx, q)
	})
	s.rpc.LimitBody(protocol.PathDiskForget, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathNewCertificate, func(ctx context.Context, q *pb.NewCertificateRequest) (*pb.NewCertificateAnswer, error) {
		return &pb.NewCertificateAnswer{}, s.replaceKey(ctx, q.GetJoinToken())
	})
	s.rpc.LimitBody(protocol.PathNewCertificate, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathDiskDrain, func(ctx context.Context, q *pb.DrainDiskRequest) (*pb.DrainDiskAnswer, error) {
		return &pb.DrainDiskAnswer{}, s.runMeasured("drain", func() error { return s.drainDisk(ctx, q) })
	})
	s.rpc.LimitBody(protocol.PathDiskDrain, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathScrub, func(_ context.Context, q *pb.ScrubRequest) (response *pb.ScrubAnswer, err error) {
		err = s.runMeasured("scrub", func() error { return s.changeScrub(q) })
		return &pb.ScrubAnswer{}, err
	})
	s.rpc.LimitBody(protocol.PathScrub, protocol.MaxMetaRequest)
	rpc.Handle(s.rpc, protocol.PathFirstLock, s.noteFirstLock)
	s.rpc.LimitBody(protocol.PathFirstLock, protocol.MaxMetaRequest)
}

// carryOutOrders handles POST /v1/orders, which only the leader sends. NotRegistered means that the node has not
// registered yet, or that the leader knows a later incarnation. Then the node registers again.
func (s *Server) carryOutOrders(ctx context.Context, q *pb.OrdersRequest) (*pb.OrdersAnswer, error) {
	m, err := s.requireRegistration()
	if err != nil {
		return nil, err
	}
	if q.GetNode() != 0 && q.GetNode() != uint32(m.node) {
		return nil, protocol.Errorf(protocol.OrderRefused, "these orders are for node %d; this is node %s", q.GetNode(), m.node)
	}
	if err := s.confirmOrders(ctx, m, q); err != nil {
		return nil, err
	}
	if q.GetIncarnation() > uint64(m.incarnation) || q.GetGeneration() > m.version.Generation {
		// The request may come from a leader that a restore of the cluster has superseded. So check the leader's
		// fencing token before dropping the registration.
		if err := s.orders.AdmitLeader(ctx, q); err != nil {
			return nil, err
		}
		return nil, s.endRegistration(m,
			fmt.Sprintf("the node was admitted as incarnation %d in generation %d, and the leader is in generation %d and knows incarnation %d",
				m.incarnation, m.version.Generation, q.GetGeneration(), q.GetIncarnation()))
	}
	s.notePieces(ctx, q)
	response, err := s.orders.CarryOut(ctx, q)
	if err == nil {
		response.Node, response.Incarnation = uint32(m.node), uint64(m.incarnation)
	}
	return response, err
}

// charge reserves n bytes of the memory limit on the node's own account, for example for a block that it fetches from
// another node.
func (s *Server) charge(n int) (discharge func(), err error) {
	if err := s.memory.charge(rpc.Sender{}, n); err != nil {
		return nil, err
	}
	return func() { s.memory.discharge(rpc.Sender{}, n) }, nil
}

// serveBlock handles all methods of a block's path.
func (s *Server) serveBlock(ctx *fasthttp.RequestCtx) error {
	if !wantsOwnFile(ctx) { // Requests from other nodes are not client load.
		s.users.NoteRequest()
	}
	name, fn := "other", func(ctx *fasthttp.RequestCtx, _ protocol.Hash) error { return checkMethod(ctx, "GET, HEAD, PUT") }
	switch string(ctx.Method()) {
	case fasthttp.MethodGet:
		name, fn = "get", s.getBlock
	case fasthttp.MethodHead:
		name, fn = "head", s.headBlock
	case fasthttp.MethodPut:
		name, fn = "put", s.putBlock
	}
	return s.runMeasured(name, func() error {
		h, err := parseBlockPath(rpc.Target(ctx))
		if err != nil {
			return err
		}
		return fn(ctx, h)
	})
}

// checkExpect checks the headers of a request whose client waits for "100 Continue" before
// it sends the block.
func (s *Server) checkExpect(ctx *fasthttp.RequestCtx) error {
	if !ctx.IsPut() {
		return checkMethod(ctx, "GET, HEAD, PUT")
	}
	return s.runMeasured("expect", func() error {
		h, err := parseBlockPath(rpc.Target(ctx))
		if err == nil {
			_, err = s.checkPut(ctx, h)
		}
		return err
	})
}

// runMeasured runs a request's handler and counts the request. The store cannot be closed
// meanwhile.
func (s *Server) runMeasured(name string, fn func() error) (err error) {
	if !s.work.TryRLock() {
		return protocol.Errorf(protocol.Unavailable, "the server is closing; retry on another one, or after its restart")
	}
	defer s.work.RUnlock()
	if err := s.backlogs[name].enter(); err != nil {
		return err
	}
	defer s.backlogs[name].leave()
	begun := time.Now()
	// The metrics record this error if fn panics.
	err = protocol.Errorf(protocol.Internal, "the request handler panicked; see the log of the blockserver, and report this bug")
	defer func() {
		if s.metrics.observe(name, begun, err); errors.Is(err, errSending) {
			err = nil
		}
	}()
	err = fn()
	return err
}
