package api

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/metaserver/api/fleet"
	"github.com/ashlar/ashlar/metaserver/api/keys"
	"github.com/ashlar/ashlar/metaserver/dispatch"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Defaults of Config.
const (
	// DefaultProposeTimeout bounds how long a request waits for its command.
	DefaultProposeTimeout = 15 * time.Second
	// DefaultReadTimeout bounds how long a request waits for its view of the state.
	DefaultReadTimeout = 10 * time.Second
)

// Log is what the requests need of a replica. Both methods are safe for concurrent use and
// return *protocol.Error.
type Log interface {
	// Propose returns the result of applying cmd. If a result has an error kind, it is
	// still returned as a result and not as an error.
	Propose(ctx context.Context, cmd *record.Command) (*record.Result, error)
	// View returns a view of the state that is as new as level requires. The caller closes
	// it.
	View(ctx context.Context, level pb.Level, min protocol.Version) (state.View, error)
}

// Group is the Raft group as this replica sees it at the moment.
type Group struct {
	// Leader is the server id of the leader, empty while none is known.
	Leader string
	// Voters are the server ids that count in quorums. Members also has the members without
	// a vote.
	Voters, Members []string
	// Silent has the members that do not answer this server.
	Silent map[string]Silence
	// Syncs says how long a write to each member's log took lately. Only the leader knows
	// this about other members.
	Syncs map[string]time.Duration
	// HandedOver says when and why each member last handed leadership over. A member that
	// never did is not in it.
	HandedOver map[string]string
	// Refused says why new objects are refused for want of space on the metaservers' disks; it is empty if they are
	// not. WithoutRoom says how much space is left to members that have none for the log. Only the leader knows both.
	Refused     string
	WithoutRoom map[string]string
	// Led is for how long this replica has led; 0: it does not lead.
	Led time.Duration
}

// Silence says since when a member does not answer, and why (dispatch.WhySilent). The zero time means that it was silent
// before this server started.
type Silence struct {
	Since time.Time
	Why   string
}

// Membership changes the group. Only the leader can; other members answer not-leader.
type Membership interface {
	Remove(ctx context.Context, id string, acceptRisk bool) (*pb.MemberRemoveAnswer, error)
	Transfer(ctx context.Context, to string) (*pb.MemberTransferAnswer, error)
}

// Config has the settings of an API. Log, Group, Self, Work, Members and Metrics are
// required.
type Config struct {
	Log   Log
	Group func() Group
	// Self is this server's id in the group.
	Self string
	// Observed returns what the leader's pings have shown about a blockserver. nil means
	// that all answer.
	Observed func(protocol.NodeID) dispatch.Sighting
	// Ended, if it is set, is called after commands that may have ended an object or
	// upload.
	Ended func()
	// Work is the leader's background work.
	Work    Work
	Members Membership
	Metrics *Metrics
	Logger  *slog.Logger
	// WhyBehind, if it is set, returns an error while this replica may belong to a group that
	// the cluster has left behind. Then only stale reads are answered. cmd is the command to
	// propose; nil for a read.
	WhyBehind func(ctx context.Context, cmd *record.Command) error
	// Clock asks the server at addr for its time, which is exact to a second. If it is nil,
	// clocks are not compared.
	Clock func(ctx context.Context, role Role, addr string) (time.Time, error)
	// BackupEvery is the interval between backups of the metadata while this server leads; 0:
	// it makes none.
	BackupEvery time.Duration
	// Now returns the time of the wall clock, which is meant for people. nil means the
	// machine's clock.
	Now func() time.Time
	// RequireKeys refuses clients that show no key, if they have a certificate of the role client.
	RequireKeys bool
	// Sealer returns what protects the secrets of keys, and the blocks. nil means that of a cluster without
	// TLS.
	Sealer func() (*keys.Sealer, error)
	// Authority issues the certificates of the cluster; nil if it has none of its own.
	Authority Authority
	// Open accepts clients without TLS, so they may claim what they want.
	Open                        bool
	ProposeTimeout, ReadTimeout time.Duration
}

// Role is the kind of a server.
type Role int

// The roles.
const (
	RoleMetaserver Role = iota + 1
	RoleBlockserver
)

// API answers the requests of clients. Make it with New.
type API struct {
	cfg     Config
	reports *reports
	fleet   *fleet.Verbs
	keys    *keys.Verbs
	clocks  clocks
	joins   joins
	// blockKeys are the keys that protect blocks, as long as they are fresh.
	blockKeys atomic.Pointer[freshKeys]
}

// New returns an API with these settings.
func New(cfg Config) *API {
	if cfg.Observed == nil {
		cfg.Observed = func(protocol.NodeID) dispatch.Sighting { return dispatch.Sighting{Reachable: true} }
	}
	if cfg.WhyBehind == nil {
		cfg.WhyBehind = func(context.Context, *record.Command) error { return nil }
	}
	if cfg.Sealer == nil {
		cfg.Sealer = func() (*keys.Sealer, error) { return keys.OpenSealer(), nil }
	}
	if cfg.Ended == nil {
		cfg.Ended = func() {}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.ProposeTimeout <= 0 {
		cfg.ProposeTimeout = DefaultProposeTimeout
	}
	if cfg.ReadTimeout <= 0 {
		cfg.ReadTimeout = DefaultReadTimeout
	}
	a := &API{cfg: cfg, reports: newReports(cfg.Logger)}
	a.fleet = fleet.New(fleet.Config{
		View:    func(ctx context.Context, level pb.Level) (state.View, error) { return a.view(ctx, level, nil) },
		Propose: a.propose, Leader: a.cfg.Work,
	})
	a.keys = keys.New(keys.Config{
		View: func(ctx context.Context, level pb.Level) (state.View, error) { return a.view(ctx, level, nil) },
		Applied: func(ctx context.Context) (state.View, error) {
			return a.cfg.Log.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
		},
		Propose: a.propose, Sealer: cfg.Sealer, Now: cfg.Now,
	})
	return a
}

// Mount registers the handlers of all requests at s.
func (a *API) Mount(s *rpc.Server) {
	mount(a, s, protocol.PathCommit, a.commit)
	mount(a, s, protocol.PathLookup, a.lookup)
	mount(a, s, protocol.PathList, a.list)
	mount(a, s, protocol.PathDelete, a.delete)
	mount(a, s, protocol.PathUndelete, a.undelete)
	mount(a, s, protocol.PathTrashList, a.trashList)
	mount(a, s, protocol.PathTrashEmpty, a.trashEmpty)
	mount(a, s, protocol.PathBucketSet, a.bucketSet)
	mount(a, s, protocol.PathBucketGet, a.bucketGet)
	mount(a, s, protocol.PathUploadCreate, a.uploadCreate)
	mount(a, s, protocol.PathUploadAppend, a.uploadAppend)
	mount(a, s, protocol.PathUploadCopy, a.uploadCopy)
	mount(a, s, protocol.PathUploadAbort, a.uploadAbort)
	mount(a, s, protocol.PathSessionOpen, a.sessionOpen)
	mount(a, s, protocol.PathSessionClose, a.sessionClose)
	mount(a, s, protocol.PathPrepare, a.prepare)
	mount(a, s, protocol.PathClaims, a.claims)
	mount(a, s, protocol.PathBlockInfo, a.blockInfo)
	mount(a, s, protocol.PathBlockList, a.blockList)
	mount(a, s, protocol.PathReport, a.report)
	mount(a, s, protocol.PathLayout, a.layout)
	mount(a, s, protocol.PathNodeRegister, a.register)
	mount(a, s, protocol.PathNodeKeys, a.nodeKeys)
	mount(a, s, protocol.PathCertificateRevoke, a.revokeCertificate)
	mount(a, s, protocol.PathCertificateUpdate, a.updateCertificate)
	mount(a, s, protocol.PathAuthorityReplace, a.replaceAuthority)
	mount(a, s, protocol.PathClusterStatus, a.status)
	mount(a, s, protocol.PathPrefixDelete, a.prefixDelete)
	mount(a, s, protocol.PathPrefixCopy, a.prefixCopy)
	mount(a, s, protocol.PathPrefixList, a.prefixList)
	mount(a, s, protocol.PathPrefixCancel, a.prefixCancel)
	mount(a, s, protocol.PathAudit, a.audit)
	mount(a, s, protocol.PathExplain, a.explainBlock)
	mount(a, s, protocol.PathDamaged, a.damaged)
	mount(a, s, protocol.PathWorkList, a.workList)
	mount(a, s, protocol.PathWorkRetry, a.workRetry)
	mount(a, s, protocol.PathWorkSet, a.workSet)
	mount(a, s, protocol.PathWorkPlan, a.workPlan)
	mount(a, s, protocol.PathMemberList, a.memberList)
	mount(a, s, protocol.PathMemberRemove, a.memberRemove)
	mount(a, s, protocol.PathMemberTransfer, a.memberTransfer)
	mount(a, s, protocol.PathFindings, a.findings)
	a.mountFleet(s)
	a.mountKeys(s)
	s.HandleBatch(protocol.PathBatch, rpc.BatchPath{Path: protocol.PathCommit}, rpc.BatchPath{Path: protocol.PathLookup, Share: a.shareView})
}

// mountFleet registers the handlers of package fleet.
func (a *API) mountFleet(s *rpc.Server) {
	v := a.fleet
	mount(a, s, protocol.PathNodeList, v.NodeList)
	mount(a, s, protocol.PathNodeStop, v.NodeStop)
	mount(a, s, protocol.PathNodeSet, v.NodeSet)
	mount(a, s, protocol.PathNodeRemove, v.NodeRemove)
	mount(a, s, protocol.PathLayoutPlan, v.LayoutPlan)
	mount(a, s, protocol.PathLayoutApply, v.LayoutApply)
	mount(a, s, protocol.PathLayoutHistory, v.LayoutHistory)
	mount(a, s, protocol.PathJobList, v.JobList)
	mount(a, s, protocol.PathJobCancel, v.JobCancel)
}

// mount registers the handler of one request. It adds the checks that all requests have in
// common, counts the answers by kind, and adds the leader's address to not-leader errors.
func mount[Q any, PQ interface {
	*Q
	rpc.Message
}, A rpc.Message](a *API, s *rpc.Server, path string, fn func(context.Context, PQ) (A, error)) {
	count := a.cfg.Metrics.answerCounter(strings.TrimPrefix(path, "/v1/"))
	rpc.Handle(s, path, func(ctx context.Context, req PQ) (A, error) {
		err := checkScope(ctx, path, req)
		if err == nil {
			err = checkRequest(ctx, req)
		}
		if err != nil {
			count(err)
			var none A
			return none, err
		}
		ans, err := fn(ctx, req)
		if err != nil {
			err = a.explainNotLeader(ctx, err)
		}
		count(err)
		return ans, err
	})
}
