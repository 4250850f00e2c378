package metaserver

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/disk/device"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/relay"
	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/metrics"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// firstRequestTimeout allows for the handshakes of TCP and TLS, each of which may take as long as a ping.
const firstRequestTimeout = 3 * dispatch.DefaultPingTimeout

// catchUpTimeout bounds the wait of one readiness check for the leader.
const catchUpTimeout = 3 * time.Second

// maxQuestions bounds the open requests to one server. A diagnosis makes four at once, and a scrape may too. Far away, one
// that had to wait for a connection would time out.
const maxQuestions = 8

// wire creates the API servers and the background work dispatcher on top of the open Raft replica.
func (s *Server) wire() {
	s.registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	s.admin = admin.NewTLSClient(s.identity.Cluster, s.cfg.trust)
	s.relays = relay.NewPaths(func(string) []string { return s.otherMembers() }, s.cfg.Logger)
	s.pinger = rpc.NewClient(rpc.ClientConfig{
		Cluster: s.identity.Cluster, MaxConnsPerHost: maxQuestions, MaxAnswer: 64 << 10,
		Timeout: firstRequestTimeout, Trust: s.cfg.trust, Servers: trust.Block | trust.Meta, Relays: s.relays,
	})
	s.nodes.client = rpc.NewClient(rpc.ClientConfig{
		Cluster: s.Cluster(), Timeout: dispatch.DefaultOrderTimeout, MaxConnsPerHost: 4, MaxAnswer: maxNodeResponse, Trust: s.cfg.trust, Servers: trust.Block,
		Relays: s.relays,
	})
	s.dispatcher = dispatch.New(dispatch.Config{
		Log: s.replica, Ping: s.ping, Probe: s.nodes.probe, Agreed: s.replica.MajorityDigest, Diverged: s.replica.FailWith,
		Members: func() []string { return s.group().Members }, SupportedLevel: s.askSupportedLevel, Nodes: &s.nodes,
		Registry: s.registry, Logger: s.cfg.Logger, Timing: s.cfg.Timing, Now: s.cfg.now,
		TellFirstLock: s.tellFirstLock, OpenToken: s.openToken, MakesBackups: s.cfg.BackupEvery > 0 && s.cfg.Beside != nil,
		Host: hostport.Host(s.replica.Status().RaftAddress),
		IsLogFull: func() bool {
			refused, _ := s.replica.Shortage()
			return refused != ""
		},
	})
	s.client = rpc.NewServer(rpc.ServerConfig{
		Name: "metaserver", Cluster: s.Cluster, Generation: s.generation, Logger: s.cfg.Logger,
		MaxBody: protocol.MaxMetaRequest, Concurrency: s.cfg.Concurrency, MaxConnsPerAddress: s.cfg.ConnsPerAddress,
		Trust: s.cfg.trust, Roles: api.Roles, Refused: &s.refused.client, MayRelay: s.mayRelay, Pairs: s.cfg.Pairs,
		FindKey: func(ctx context.Context, shown rpc.KeyShown) (any, trust.Roles, error) {
			return s.api.FindKey(ctx, shown)
		},
		RefuseRemoved: s.refuseRemovedNode,
	})
	ports := admin.Config{
		Replica: s.replica, Group: s.group, Self: s.ID(), Cluster: s.Cluster, Ready: s.newReadinessCheck(),
		Address: s.ports.admin.advertise, ClientAddress: s.ports.client.advertise,
		TLS: s.cfg.trust != nil, Refused: &s.refused.admin, Logger: s.cfg.Logger, Now: s.cfg.now,
		MakeAuthority: s.makeAuthority, TakeAuthority: s.takeAuthority, HasAuthority: s.cfg.hasAuthority,
		Backup: s.Backup, CheckRecoveryKey: s.secrets.CheckRecoveryKey, BeginJoin: s.beginJoin, Joined: s.wakeVoters, GuardGeneration: s.guardGeneration,
		RefuseNewerBackup: s.refuseNewerBackup,
		NoteJoin:          func(kind, addr string, err error) { s.api.NoteJoin(kind, addr, err) },
	}
	ports.WriteBackupParts = s.writeBackupParts
	var own api.Authority
	if s.authority != nil {
		s.authority.Attach(credentials.Server{
			ID: s.ID(), Address: s.ClientAddr(), Replica: s.replica, Propose: s.proposeCommand, SendAuthority: s.admin.TakeAuthority,
			CreateGatewayKey: func(ctx context.Context, id, name string) error { return s.api.CreateGatewayKey(ctx, id, name) },
		})
		ports.Authority, own = func() admin.Authority { return s.authority.Authority() }, s.authority
		ports.IssueLike, ports.Revive = s.authority.IssueLike, s.authority.Revive
	}
	s.api = api.New(api.Config{
		Authority: own, Joins: &s.joins, HasSent: s.nodes.hasSent, ResolveLinks: s.dispatcher.ResolveLinks, SharedDisk: s.askSharedDisk,
		AskNode: s.askNode,
		Log:     clientLog{s.replica, s}, WhyReadOnly: s.WhyReadOnly, Group: s.group, Self: s.ID(), Observed: s.dispatcher.Observed,
		Ended: s.dispatcher.WakeLoops, AwaitUnreference: s.dispatcher.AwaitUnreference, Work: s.dispatcher, Members: admin.NewMembership(ports),
		ProposeInBreakGlassMode: s.replica.ProposeInBreakGlassMode, ViewAsFollower: s.replica.ViewAsFollower,
		Sealer: s.secrets.Sealer, Open: s.cfg.trust == nil || s.cfg.Insecure, RequireKeys: s.cfg.RequireKeys, MinIOAccess: s.cfg.MinIOAccess,
		WhyBehind: s.whyBehind, Metrics: api.NewMetrics(s.registry), Logger: s.cfg.Logger,
		Now: s.cfg.now, Clock: s.askClock, Release: s.askRelease, Repairs: s.askRepairs, PlanUpgrade: s.dispatcher.PlanUpgrade, BackupEvery: s.cfg.BackupEvery,
		Device: device.Of(s.cfg.Dir), Users: s.dispatcher.Users(), Webhooks: s.dispatcher.Notifier(), BackupFailure: s.dispatcher.Backups().WhyGarbageWaits,
		CountLostBackupBlocks: s.dispatcher.Backups().CountLostBlocks,

		AskMember: s.askMember, IsStopping: s.isStopping,
	})
	s.api.Mount(s.client)
	s.registry.MustRegister(metrics.Collector{
		ID: s.ID(), Replica: s.replica, API: s.api, Client: s.client, Trust: s.cfg.trust, Logger: s.cfg.Logger,
		Refused:  map[string]*trust.Refusals{"client": &s.refused.client, "raft": &s.refused.raft, "admin": &s.refused.admin},
		IsLeader: s.IsLeader, SilentMembers: func() int { return len(s.findSilentMembers()) },
		DescribeNode: func(n *pb.BlockNode) bool {
			seen := s.dispatcher.Observed(protocol.NodeID(n.GetNode()))
			seen.Describe(n)
			return seen.Known
		},
	})
	ports.Gatherer = prometheus.Gatherers{s.registry, metrics.Others{Process: s.cfg.OtherMetrics, Gateways: s.api.ScrapeGateways}}
	ports.FindKey, ports.CreateGatewayKey = s.api.FindKey, s.api.CreateGatewayKey
	s.adminHTTP = &http.Server{
		Handler:           admin.New(ports),
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       15 * time.Second,
		WriteTimeout:      3 * time.Minute, // a profile takes as long as its request says
		IdleTimeout:       time.Minute,
		MaxHeaderBytes:    16 << 10,
		ConnContext:       admin.WithConn,
		ErrorLog:          slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelWarn),
	}
	admin.LimitConns(s.adminHTTP)
}

// group converts the replica's status to an api.Group.
func (s *Server) group() api.Group {
	st := s.replica.Status()
	g := api.Group{Leader: st.LeaderID, Silent: s.findSilentMembers(), BadLinks: s.replica.BadLinks(), Returned: s.replica.Returned()}
	for _, m := range st.Members {
		g.Members = append(g.Members, m.ID)
		if _, isSilent := g.Silent[m.ID]; !isSilent && s.replica.HasLostEntries(m.ID) {
			g.Silent[m.ID] = api.Silence{
				Since: s.cfg.now(), Reason: pb.Link_REJECTED, Why: "it runs on an older copy of its folder; move that away, and let it join again",
			}
		}
		if m.Voter {
			g.Voters = append(g.Voters, m.ID)
		}
	}
	g.Syncs, g.HandedOver = s.replica.Fitness()
	g.Refused, g.WithoutRoom = s.replica.Shortage()
	g.TightRoom, g.CatchingUp = s.replica.TightRoom(), s.replica.CatchingUp()
	led, term := s.replica.LeadershipAge()
	g.Led, g.Term = time.Duration(led)*time.Millisecond, term
	return g
}

func (s *Server) isStopping() bool {
	isAnnounced := s.cfg.IsStopping != nil && s.cfg.IsStopping()
	return isAnnounced || s.closing.Load()
}

// newReadinessCheck adds to whyNotReady that a voter has caught up once, so that the next one may stop.
func (s *Server) newReadinessCheck() func() error {
	var hasCaughtUp atomic.Bool
	return func() error {
		if err := s.whyNotReady(); err != nil || hasCaughtUp.Load() {
			return err
		}
		status := s.replica.Status()
		isVoter := slices.ContainsFunc(status.Members, func(m replica.Member) bool { return m.ID == status.ID && m.Voter })
		if isVoter && status.LeaderID != status.ID {
			ctx, cancel := context.WithTimeout(context.Background(), catchUpTimeout)
			defer cancel()
			view, err := s.replica.ViewAsFollower(ctx)
			if err != nil {
				return protocol.Errorf(protocol.Unavailable, "metaserver %s has not caught up with the leader yet", s.ID())
			}
			_ = view.Close()
		}
		hasCaughtUp.Store(true)
		return nil
	}
}

// whyNotReady returns why this server does not serve; nil if it does.
func (s *Server) whyNotReady() error {
	if s.closing.Load() {
		return protocol.Errorf(protocol.Unavailable, "metaserver %s is closing", s.ID())
	}
	select {
	case <-s.failed:
		return s.fatal
	case <-s.ready:
	default:
		return protocol.Errorf(protocol.Unavailable, "metaserver %s is not yet registered as a member", s.ID())
	}
	if s.replica.Status().LeaderID == "" {
		return protocol.Errorf(protocol.Unavailable, "metaserver %s knows no leader", s.ID())
	}
	return nil
}

// askClock returns the time of another server's wall clock. Every HTTP response has it, exact
// to a second. The response of a metaserver also names its disk.
func (s *Server) askClock(ctx context.Context, role api.Role, addr string) (time.Time, uint64, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	path := protocol.PathStatus
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	if role == api.RoleMetaserver {
		path = protocol.PathMemberList
		body, err := (&pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}).MarshalVT()
		if err != nil {
			return time.Time{}, 0, err
		}
		req.Header.SetMethod(http.MethodPost)
		req.Header.SetContentType(protocol.TypeProtobuf)
		req.SetBody(body)
	}
	if err := s.pinger.Do(ctx, addr, path, req, resp); err != nil {
		return time.Time{}, 0, err
	}
	var list pb.MemberListAnswer
	if role == api.RoleMetaserver {
		if err := list.UnmarshalVT(resp.Body()); err != nil {
			return time.Time{}, 0, err
		}
	}
	now, err := http.ParseTime(string(resp.Header.Peek(fasthttp.HeaderDate)))
	return now, list.GetDevice(), err
}

func (s *Server) askRelease(ctx context.Context, addr string) (string, error) {
	list, err := s.askMember(ctx, addr)
	return list.GetRelease(), err
}

// askMember returns what the metaserver at addr says of itself and its group.
func (s *Server) askMember(ctx context.Context, addr string) (*pb.MemberListAnswer, error) {
	list := &pb.MemberListAnswer{}
	err := s.pinger.Call(ctx, addr, protocol.PathMemberList, &pb.MemberListRequest{Level: pb.Level_LEVEL_STALE}, list)
	return list, err
}

// ping asks a blockserver for its status. That of an old release comes with an error.
func (s *Server) ping(ctx context.Context, addr string) (*pb.BlockserverStatus, error) {
	st, err := s.askNode(ctx, addr)
	if advice.ReasonOf(err) == pb.Link_TIMEOUT {
		s.connectForNextPing(addr)
	}
	if err == nil && st.GetHighestSeen().GetGeneration() > s.generation() {
		s.reportLaterGeneration(ctx, addr, st.GetHighestSeen())
	}
	// Such a node counts as down, so it gets no orders, and clients avoid it. The migration reads its status all the same.
	if err == nil && st.GetSupportedLevel() < featurelevel.Floor {
		err = protocol.Errorf(protocol.PreconditionFailed, "it runs a release before %s; install this release there", featurelevel.FloorRelease)
	}
	return st, err
}

// connectForNextPing leaves an idle connection to addr. On a long link, the handshakes use up the timeout of a ping, which
// then closes its connection, so no ping would ever succeed.
func (s *Server) connectForNextPing(addr string) {
	if _, isUnderWay := s.connecting.LoadOrStore(addr, nil); isUnderWay {
		return
	}
	go func() {
		defer s.connecting.Delete(addr)
		_, _ = askStatus(s.life, s.pinger, addr) // The next ping judges the node.
	}()
}

// askNode asks a blockserver for its status, within the timeout of a ping.
func (s *Server) askNode(ctx context.Context, addr string) (*pb.BlockserverStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, dispatch.DefaultPingTimeout)
	defer cancel()
	return askStatus(ctx, s.pinger, addr)
}

func (s *Server) tellFirstLock(ctx context.Context, addr string, first *pb.Version) error {
	id, end := s.BeginOrder()
	defer end()
	return s.nodes.client.Call(ctx, addr, protocol.PathFirstLock, &pb.FirstLockRequest{First: first, Id: id[:]}, &pb.FirstLockAnswer{})
}

func askStatus(ctx context.Context, c *rpc.Client, addr string) (*pb.BlockserverStatus, error) {
	return askStatusAt(ctx, c, addr, protocol.PathStatus)
}

func askStatusAt(ctx context.Context, c *rpc.Client, addr, target string) (*pb.BlockserverStatus, error) {
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(http.MethodGet)
	req.Header.Set(fasthttp.HeaderAccept, protocol.TypeProtobuf)
	if err := c.Do(ctx, addr, target, req, resp); err != nil {
		return nil, err
	}
	st := &pb.BlockserverStatus{}
	if err := st.UnmarshalVT(resp.Body()); err != nil {
		return nil, protocol.Errorf(protocol.Internal, "the status of %s cannot be read: %w", addr, err)
	}
	return st, nil
}
