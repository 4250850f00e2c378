package blockserver

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/network/pathcheck"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// membership is the response to a Register request.
type membership struct {
	node        protocol.NodeID
	incarnation protocol.Incarnation
	cluster     protocol.ID
	disks       []uint32
	// start is the random id of this incarnation, as sent in the RegisterRequest.
	start []byte
	// version is the version of the cluster's metadata at the time of the registration.
	version protocol.Version
	// hasCodes means that the node may store shards of erasure-coded stripes.
	hasCodes bool
	// recoveryKey is the public half of the cluster's recovery key, if it has one.
	recoveryKey  []byte
	featureLevel uint32
}

// metaservers returns the client addresses of the metaservers.
func (s *Server) metaservers() []string { return s.known.Load().Client }

// requireRegistration returns the current registration, or NotRegistered if there is none and the node must not
// acknowledge writes. Another registration may replace it at any time.
func (s *Server) requireRegistration() (*membership, error) {
	m := s.member.Load()
	if m == nil {
		return nil, protocol.Errorf(protocol.NotRegistered, "the node is not registered yet; it asks the metaservers %v", s.metaservers())
	}
	return m, nil
}

// endRegistration drops the registration m, because the metaservers would ignore write acknowledgements issued under
// it. keepRegistered then waits for running operations and registers the node again. The result is the NotRegistered
// error for the request that revealed the problem.
func (s *Server) endRegistration(m *membership, why string) error {
	if s.member.CompareAndSwap(m, nil) {
		s.cfg.Logger.Warn("the metaservers do not know this incarnation (process start) of the node; registering again", "node", m.node, "reason", why)
		s.superseded <- struct{}{}
	}
	return protocol.Errorf(protocol.NotRegistered, "%s; it is registering again", why)
}

// highestSeen returns the highest metadata version that the node has seen. It is the default for requests that specify
// no version.
func (s *Server) highestSeen() protocol.Version {
	v := s.store.HighestSeen()
	if m := s.member.Load(); m != nil {
		v = v.Max(m.version)
	}
	return v
}

// checkVersion returns InvalidArgument for a metadata version that no metaserver has assigned yet. A block file would
// keep such a version forever, and at the node's next start it would look as if the metadata had been rolled back. If v
// is above the highest version that the node knows, the node asks the metaservers, once for all waiting requests. The
// error is Unavailable if not all of them have responded.
func (s *Server) checkVersion(ctx context.Context, v protocol.Version) error {
	if !s.newestVersion().Less(v) {
		return nil
	}
	// Poll while waiting for the lock: its holder may wait a long time for a higher version that never appears, and
	// learn of version v in the meantime.
	look, ended := time.NewTicker(secondAsk), ctx.Done()
	defer look.Stop()
	for s.newestVersion().Less(v) {
		select {
		case s.asking <- struct{}{}:
			defer func() { <-s.asking }()
			return s.learnVersion(ctx, v)
		case <-look.C:
		case <-ended:
			return protocol.Errorf(protocol.Canceled, "waiting for the metaservers' version: %w", ctx.Err())
		}
	}
	return nil
}

// learnVersion does the work of checkVersion. The caller holds s.asking.
func (s *Server) learnVersion(ctx context.Context, v protocol.Version) error {
	if !s.newestVersion().Less(v) {
		return nil // another request has asked meanwhile
	}
	failed := s.askVersions(ctx, v)
	if s.newestVersion().Less(v) && s.learnMetaservers(ctx) {
		failed = s.askVersions(ctx, v)
	}
	switch {
	case !s.newestVersion().Less(v):
		return nil
	case failed != nil:
		return protocol.Errorf(protocol.Unavailable,
			"version %s is newer than the latest that this node knows (%s), and not every metaserver could be asked: %w", v, s.newestVersion(), failed)
	}
	return protocol.Errorf(protocol.InvalidArgument, "version %s was never issued; the metadata is at %s", v, s.newestVersion())
}

// newestVersion returns the highest metadata version that a metaserver has reported to this node.
func (s *Server) newestVersion() protocol.Version {
	if v := s.newest.Load(); v != nil {
		return *v
	}
	return protocol.Version{}
}

// askVersions finds out whether any metaserver has reached metadata version v. It first asks the one that confirmed a
// version last time. If that one is far away, slow, fails or is behind v, it asks all others too. While any metaserver
// has not responded, it keeps polling the others: if the leader hangs, they may apply v only after the election. It
// returns when v is confirmed or all have responded once, with the last error.
func (s *Server) askVersions(ctx context.Context, v protocol.Version) (failed error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type reply struct {
		at   int
		took time.Duration
		err  error
	}
	addrs := s.metaservers()
	replies, open, responded := make(chan reply, len(addrs)), map[int]bool{}, map[int]bool{}
	best, isFar := int(s.best.Load())%len(addrs), s.isBestFar.Load()
	ask := func(at int) {
		open[at] = true
		go func() {
			// A distant metaserver usually loses the race. Canceling its request would close the connection.
			request, end := sleep.WithGrace(ctx, maxPatience)
			defer end()
			begun := time.Now()
			err := s.askVersion(request, addrs[at])
			replies <- reply{at, time.Since(begun), err}
		}()
	}
	for at := range addrs {
		if at == best || isFar {
			ask(at)
		}
	}
	hedge := time.NewTicker(secondAsk)
	defer hedge.Stop()
	for len(responded) < len(addrs) {
		again := false
		select {
		case r := <-replies:
			if !s.newestVersion().Less(v) {
				s.best.Store(int32(r.at))
				s.isBestFar.Store(r.took >= pathcheck.FarResponse)
				return nil
			}
			if r.err != nil {
				failed = r.err
			}
			open[r.at], responded[r.at] = false, true
		case <-hedge.C:
			again = true
		}
		for at := range addrs {
			if !open[at] && (again || !responded[at]) {
				ask(at)
			}
		}
	}
	return failed
}

// askVersion asks one metaserver for its last applied version. It need not be the leader.
func (s *Server) askVersion(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, registerTimeout)
	defer cancel()
	var response pb.PrepareAnswer
	if err := s.peers.Call(ctx, addr, protocol.PathPrepare, &pb.PrepareRequest{}, &response); err != nil {
		return err
	}
	s.noteVersion(pbversion.From(response.GetVersion()))
	return nil
}

// noteVersion records a metadata version that a metaserver has reported.
func (s *Server) noteVersion(v protocol.Version) {
	for {
		old := s.newest.Load()
		if old != nil && !old.Less(v) {
			return
		}
		if s.newest.CompareAndSwap(old, &v) {
			return
		}
	}
}

// register asks the metaservers until they register the node, refuse it permanently, or ctx is done
// (Canceled). The store records the response.
func (s *Server) register(ctx context.Context) error {
	request := s.newRegisterRequest()
	for attempt := 1; ; attempt++ {
		m, err := s.tryToRegister(ctx, request)
		if err == nil {
			return s.acceptRegistration(m)
		}
		if ctx.Err() != nil {
			return protocol.Errorf(protocol.Canceled, "register: %w", ctx.Err())
		}
		s.doubtCertificate(err)
		if plain := s.explainRefusal(err); plain != nil {
			return plain
		}
		if isFinalRefusal(err) || !s.wasReady() && protocol.KindOf(err) == protocol.InvalidArgument {
			return err // the first start ends with an error that no retry can help
		}
		if isStaleStart(err) {
			// The metaservers applied this Register request, but the response was lost, and then they applied a delayed
			// older request of this node. This request is now stale, so register as a new incarnation.
			request = s.newRegisterRequest()
		}
		if attempt%quietRounds == 1 {
			s.findMetaservers(ctx)
		}
		s.logUnregistered(attempt, err)
		if !registerBackoff.Wait(ctx, attempt-1) {
			return protocol.Errorf(protocol.Canceled, "register: %w", ctx.Err())
		}
	}
}

// logUnregistered is silent for the first few attempts, which normally fail while the cluster starts. After those, it
// logs the failure each time the number of attempts has doubled.
func (s *Server) logUnregistered(attempt int, err error) {
	if attempt >= quietRounds && bits.OnesCount(uint(attempt)) == 1 {
		s.cfg.Logger.Warn("not registered yet", "rounds", attempt, "metaservers", s.metaservers(), "error", err)
	}
}

// tryToRegister makes one registration attempt. It uses new RPC clients, because a client that has seen a later
// recovery generation (a restored cluster) is refused by the metaservers of the node's own generation.
func (s *Server) tryToRegister(ctx context.Context, q *pb.RegisterRequest) (*membership, error) {
	anyGeneration := s.newMetaClient(nil)
	defer anyGeneration.Close()
	m, err := s.registerAtAny(ctx, anyGeneration, q)
	if own := s.ownGeneration(); err == nil && own > 0 && m.version.Generation > own {
		if leader := s.waitForElection(ctx); leader != "" {
			m, err = s.registerAt(ctx, s.peers, leader, q)
		} else {
			err = ctx.Err()
		}
	}
	if err != nil {
		return nil, err
	}
	s.recordStart(ctx, m)
	client := s.newMetaClient(func() uint32 { return m.version.Generation })
	defer client.Close()
	return m, s.learnKeys(ctx, client, m) // before any client can use the node without a pass
}

// newMetaClient returns a client that talks only to metaservers of the given recovery generation, which each restore of
// the cluster raises. If generation is nil, any metaserver is accepted.
func (s *Server) newMetaClient(generation func() uint32) *rpc.Client {
	return rpc.NewClient(rpc.ClientConfig{
		Cluster: s.store.Cluster(), Generation: generation, Timeout: registerTimeout, Trust: s.cfg.trust, Servers: trust.Meta, Relays: s.relays,
	})
}

// findRelays returns the servers that may relay to addr. Blocks from other nodes are never relayed.
func (s *Server) findRelays(addr string) []string {
	if all := s.metaservers(); slices.Contains(all, addr) {
		return all
	}
	return nil
}

// wasReady reports whether the node was registered since the process started.
func (s *Server) wasReady() bool {
	select {
	case <-s.ready:
		return true
	default:
		return false
	}
}

// isFinalRefusal reports whether err is final: asking again cannot help.
func isFinalRefusal(err error) bool {
	kind := protocol.KindOf(err)
	return kind == protocol.Removed || kind == protocol.WrongCluster
}

// isStaleStart reports whether err says that the metaservers know a later incarnation of this node. If so, the node has
// to register as a new incarnation. It has acknowledged no writes under the rejected one.
func isStaleStart(err error) bool { return protocol.KindOf(err) == protocol.StaleRequest }

// newRegisterRequest returns the Register request of a new incarnation. Every attempt sends this same request, so that
// the metaservers treat all attempts as one incarnation. The disks' acknowledgement counters in the request stay
// accurate, because the node acknowledges no writes until it is registered.
func (s *Server) newRegisterRequest() *pb.RegisterRequest {
	identity := s.store.Identity()
	q := &pb.RegisterRequest{
		Identity: identity[:], Address: s.cfg.Advertise, Zone: s.cfg.Zone, Machine: s.cfg.Machine,
		HighestSeen: pbversion.To(s.store.HighestSeen()), Start: securerandom.IDBytes(), FirstLock: s.firstLock(),
		Encryption: s.weakestEncryption(),
	}
	s.start.Store(&q.Start)
	for _, start := range s.store.LastStarts() {
		q.LastStarts = append(q.LastStarts, start[:])
	}
	if s.cfg.MayLackBlocks && s.Node() == 0 {
		q.LastStarts = [][]byte{q.Start} // the log has another one, so the node becomes suspect
	}
	for _, d := range s.store.Disks() {
		if d.Retired {
			continue
		}
		q.Disks = append(q.Disks, &pb.DiskInfo{Disk: d.ID[:], Acks: d.Acks, CapacityBytes: d.Capacity, UsedBytes: d.Used})
	}
	return q
}

// registerAtAny returns the first success or final refusal of a metaserver. Otherwise it returns
// the last error, but prefers one that says the request is invalid, and then a refusal of the
// certificate.
func (s *Server) registerAtAny(ctx context.Context, client *rpc.Client, q *pb.RegisterRequest) (*membership, error) {
	return search[*membership]{
		addrs: s.metaservers(), limit: registerTimeout,
		ask:     func(ctx context.Context, addr string) (*membership, error) { return s.registerAt(ctx, client, addr, q) },
		isFinal: func(err error) bool { return isFinalRefusal(err) || isStaleStart(err) || s.explainRefusal(err) != nil },
		prefer: func(earlier, later error) error {
			switch protocol.InvalidArgument {
			case protocol.KindOf(later):
				return later
			case protocol.KindOf(earlier):
				return earlier
			}
			return preferRefusal(earlier, later)
		},
	}.run(ctx)
}

// preferRefusal returns the last of two errors, unless the first one refuses this node's certificate: one metaserver that
// does not respond must not hide that.
func preferRefusal(first, last error) error {
	if kind := protocol.KindOf(first); kind == protocol.Unauthorized || kind == protocol.Removed {
		return first
	}
	return last
}

// reportBadCopy reports to the leader that this node's copy of h was bad and is in
// quarantine, so that a new copy is made at once. If no metaserver takes the report, the
// leader finds the copy missing in the next inventory.
func (s *Server) reportBadCopy(ctx context.Context, h protocol.Hash) {
	s.reportCopy(ctx, h, 0, protocol.Quarantined)
}

// reportCopy asks the leader to have a copy verified. Node 0 is this one.
func (s *Server) reportCopy(ctx context.Context, h protocol.Hash, node protocol.NodeID, cause protocol.Kind) {
	m := s.member.Load()
	if m == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	q := &pb.ReportRequest{Hash: h[:], Node: uint32(cmp.Or(node, m.node)), Cause: uint32(cause)}
	_ = s.askLeader(ctx, protocol.PathReport, q, &pb.ReportAnswer{})
}

// leaderFirst returns the metaservers, beginning with the one that has last responded as the leader, so that one that
// hangs does not delay every request.
func (s *Server) leaderFirst() []string {
	addrs, first := s.metaservers(), 0
	if last := s.responded.Load(); last != nil {
		first = max(slices.Index(addrs, *last), 0)
	}
	return slices.Concat(addrs[first:], addrs[:first])
}

// askLeader sends a request to the leader, and returns the last error if it finds none. Calls to several metaservers
// may be in flight at once, so each decodes into its own response message.
func (s *Server) askLeader(ctx context.Context, path string, q, response rpc.Message) error {
	type reply struct {
		from     string
		response rpc.Message
	}
	empty := proto.CloneOf(response)
	got, err := search[reply]{
		addrs: s.leaderFirst(), latency: &s.leaderLatency, limit: askTimeout,
		ask: func(ctx context.Context, addr string) (reply, error) {
			own := proto.CloneOf(empty)
			return reply{addr, own}, s.peers.Call(ctx, addr, path, q, own)
		},
		isFinal: isNeverFinal,
		prefer:  preferRefusal,
	}.run(ctx)
	if err == nil {
		s.responded.Store(&got.from)
		proto.Merge(response, got.response)
	}
	return err
}

// registerAt sends the request to one metaserver and checks the response.
func (s *Server) registerAt(ctx context.Context, client *rpc.Client, addr string, q *pb.RegisterRequest) (*membership, error) {
	var response pb.RegisterAnswer
	err := client.Call(ctx, addr, protocol.PathNodeRegister, q, &response)
	s.metrics.registers.WithLabelValues(outcome(err)).Inc()
	if err != nil {
		return nil, err
	}
	cluster, err := protocol.IDFromBytes(response.GetCluster())
	if err != nil {
		return nil, protocol.Errorf(protocol.Internal, "%s responded to the registration with a malformed cluster id: %w", addr, err)
	}
	if v := response.GetVersion(); v.GetGeneration() == 0 {
		return nil, protocol.Errorf(protocol.Internal, "%s responded to the registration without a version", addr)
	}
	if response.GetNode() == 0 || len(response.GetDiskNumbers()) != len(q.GetDisks()) {
		return nil, protocol.Errorf(protocol.Internal, "%s responded to the registration for node %d and %d disks; there are %d",
			addr, response.GetNode(), len(response.GetDiskNumbers()), len(q.GetDisks()))
	}
	if response.GetZoneRefused() {
		s.cfg.Logger.Warn("this node stays in its former zone, because objects would no longer survive the loss of a zone; `ashlar doctor` says how to accept that",
			"refused_zone", q.GetZone())
	}
	v := response.GetVersion()
	return &membership{
		node: protocol.NodeID(response.GetNode()), incarnation: protocol.Incarnation(response.GetIncarnation()),
		cluster: cluster, disks: response.GetDiskNumbers(), hasCodes: response.GetHasCodes(), recoveryKey: response.GetRecoveryPublicKey(),
		version: pbversion.From(v), start: q.GetStart(), featureLevel: response.GetFeatureLevel(),
	}, nil
}

// recordStart stores the incarnation's id right after the node has registered, because a node that stops before storing
// it has all its files checked at its next start. A failure is only logged: a node that is too full to store the id
// must still register, so that the leader can order deletes.
func (s *Server) recordStart(ctx context.Context, m *membership) {
	if err := s.store.SetLastStart(context.WithoutCancel(ctx), protocol.ID(m.start)); err != nil {
		s.cfg.Logger.Warn("cannot record this start on a disk, so the leader may check all files after the next one", "error", err)
	}
}

// acceptRegistration stores the registration durably. From then on the node may acknowledge writes.
func (s *Server) acceptRegistration(m *membership) error {
	if err := s.store.SetRegistration(m.cluster, m.node, m.incarnation, m.disks); err != nil {
		return err
	}
	s.noteVersion(m.version)
	s.store.SetFeatureLevel(m.featureLevel)
	if m.hasCodes {
		s.noteStripes(s.life)
	}
	s.renewRecoverySlots(m.recoveryKey, false)
	s.member.Store(m)
	s.opened.Do(func() { close(s.ready) })
	s.wakeDrains()
	s.cfg.Logger.Info("registered", "cluster", m.cluster, "node", m.node, "incarnation", uint64(m.incarnation), "address", s.cfg.Advertise)
	return nil
}

// registerBackoff is the pause between two rounds in which the node asks all metaservers to register it.
var registerBackoff = sleep.Backoff{First: 50 * time.Millisecond, Max: 5 * time.Second, Jitter: true}
