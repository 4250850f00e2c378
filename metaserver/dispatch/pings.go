package dispatch

import (
	"context"
	"sync"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/internal/network/prober"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver/dispatch/nodememory"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// ping is one ping to one node.
type ping struct {
	node protocol.NodeID
	// incarnation is the node's incarnation in the log.
	incarnation uint64
	address     string
	generation  uint32
	// firstLock is the metadata version at which the cluster first used S3 object lock, or nil if it never has.
	firstLock *pb.Version
	// probes is set if a large probe follows this ping.
	probes bool
}

// planPings returns the nodes to ping in this round: those that can serve and have no ping
// in progress, at most protocol.MaxNodes.
func planPings(nodes []*pb.BlockNode, open func(protocol.NodeID) bool) []ping {
	var plan []ping
	for _, n := range nodes {
		id := protocol.NodeID(n.GetNode())
		if n.GetState() == pb.NodeState_NODE_STATE_REMOVED || n.GetAddress() == "" || open(id) {
			continue
		}
		if len(plan) == protocol.MaxNodes {
			break
		}
		plan = append(plan, ping{node: id, incarnation: n.GetIncarnation(), address: n.GetAddress()})
	}
	return plan
}

// Sighting is a node's health as observed by the pings of this leadership. It is only used for reports and for deciding
// what to try.
type Sighting struct {
	// Reachable: the node responds. One that was not asked yet counts as reachable, unless the log says that it is down.
	// IsRecalled is then set until its first ping has ended.
	Reachable, IsRecalled bool
	// Since is when Reachable last changed. If it never did, Since is when the node was
	// first asked, and zero before that.
	Since time.Time
	// Silence and Why are the reason that the node is unreachable, as a code and as a sentence (WhySilent).
	Silence pb.Link_Reason
	Why     string
	// BadLinks are its links to metaservers, and to nodes that the leader reaches. They are never modified.
	BadLinks []*pb.Link
	// Known means that the node has reported Used and Free, in bytes, and Full. Full means
	// that none of its working disks takes new blocks.
	Known      bool
	Used, Free uint64
	Full       bool
	// BadDisks counts its disks that are missing or have failed, FullDisks those that work but
	// take no puts.
	BadDisks, FullDisks int
	// Acks is the total of the write acknowledgement counters of the node's disks.
	Acks uint64
	// SharedDisks counts its data folders that share a file system with another one.
	SharedDisks int
	// Devices holds the disk id of each working data folder (package device).
	Devices []uint64
	// Disks holds the reported status of the node's working data folders. The entries must not be modified.
	Disks []*pb.DiskStatus
	// FailedDisks holds that of the other data folders.
	FailedDisks []*pb.DiskStatus
	// isRegistered means that the server at the node's address has registered as that node.
	isRegistered bool
	// SealsClaims means that the node authenticates its write acknowledgements with a MAC (package access).
	SealsClaims bool
	// AcceptsPlain means that the node has TLS, and accepts clients without it too.
	AcceptsPlain bool
	// memory is the node's limit for blocks in flight, in bytes.
	memory uint64
	// Release is the software release that the node reports.
	Release string
	// supportedLevel is the highest feature level of that release.
	supportedLevel uint32
	// Scrub says how far the working disks are verified; nil if the node has not reported
	// it.
	Scrub *pb.Scrub
	// Encryption and RecoveryKey describe the encryption at rest of the node's data folders (see pb.FolderEncryption).
	// Incarnation identifies the run of the node that reported them.
	Encryption  pb.EncryptionState
	RecoveryKey string
	Incarnation uint64
	// Each of these encryption flags is set if any of the node's data folders reports it (see pb.FolderEncryption).
	rootKeyOnDisk, ofMachine bool

	inventory inventoryAge
	samples   diskSamples
	intake    intake
	// whySlow names a slow disk, and avoided means that clients are to use other nodes (slow.go).
	whySlow string
	avoided bool
}

// update stores the status that the node reports.
func (s *Sighting) update(st *pb.BlockserverStatus) {
	s.Scrub, s.SealsClaims, s.Acks, s.Devices, s.Disks = nil, st.GetSealsClaims(), 0, nil, nil
	s.Known, s.Used, s.Free, s.Full, s.BadDisks, s.FullDisks, s.SharedDisks = true, 0, 0, len(st.GetDisks()) > 0, 0, 0, 0
	s.Release, s.isRegistered = st.GetRelease(), st.GetRegistered()
	s.supportedLevel, s.memory, s.AcceptsPlain = st.GetSupportedLevel(), st.GetMemoryBytes(), st.GetAcceptsPlain()
	s.FailedDisks = nil
	s.updateEncryption(st)
	for _, d := range st.GetDisks() {
		if d.GetShared() {
			s.SharedDisks++
		}
		s.Used += d.GetUsedBytes()
		s.Acks += d.GetAcks()
		if d.GetFailure() == "" {
			s.Devices, s.Disks = append(s.Devices, d.GetDevice()), append(s.Disks, d)
			if d.GetDrain() == nil {
				s.Free += d.GetFreeBytes()
				s.Full = s.Full && d.GetFull()
			}
			if d.GetFull() {
				s.FullDisks++
			}
			if d.GetScrub() != nil && s.Scrub == nil {
				s.Scrub = &pb.Scrub{}
			}
			s.Scrub.Add(d.GetScrub())
		} else {
			s.BadDisks++
			s.FailedDisks = append(s.FailedDisks, d)
		}
	}
}

// Describe adds the observations to the description of a node.
func (s *Sighting) Describe(n *pb.BlockNode) {
	n.Reachable, n.Answered, n.Full, n.BadDisks, n.FullDisks = s.Reachable, s.Known, s.Full, uint32(s.BadDisks), uint32(s.FullDisks)
	if n.SilentSinceUnixMs = 0; !s.Reachable && !s.Since.IsZero() {
		n.SilentSinceUnixMs = s.Since.UnixMilli()
	}
	n.Silence, n.WhySilent, n.BadLinks = s.Silence, s.Why, s.BadLinks
	n.SharedDisks = uint32(s.SharedDisks)
	n.Slow, n.WhySlow = s.avoided, s.whySlow
	if s.Known {
		n.UsedBytes, n.Scrub, n.MakesPieces = s.Used, s.Scrub, true
		n.MemoryBytes = s.memory
		s.describeEncryption(n)
		s.inventory.describe(n)
	}
}

// checkDisks returns an error if no disk of the node works. Then the node can store and
// read nothing, although it responds.
func checkDisks(st *pb.BlockserverStatus) error {
	for _, d := range st.GetDisks() {
		if d.GetFailure() == "" {
			return nil
		}
	}
	if len(st.GetDisks()) == 0 {
		return nil
	}
	return advice.WithReason(pb.Link_NO_DISK,
		protocol.Errorf(protocol.Disk, advice.SilenceDisk+"%s; `ashlar disk list` shows all", st.GetDisks()[0].GetFailure()))
}

// sight is the observed health of all nodes. Its zero value is empty.
type sight struct {
	mu   sync.Mutex
	seen map[protocol.NodeID]*seen
	// members has the id of the metaserver at each client address.
	members map[string]string
	// usage counts the copies that the nodes store, and busy is when they were last more than a trickle.
	usage prober.Usage
	busy  time.Time
}

type seen struct {
	Sighting
	link links.Row
	open bool
	// pings counts the pings so far. address and asked say where and when the last one went. A removed node gets none.
	pings   int
	address string
	asked   time.Time
	// isLate is set if the node is unreachable, but has passed a probe with a long timeout. isTimed is set while one runs.
	isLate, isTimed bool
}

func (s *sight) sightingOf(n protocol.NodeID) Sighting {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := s.seen[n]; at != nil {
		return at.Sighting
	}
	return Sighting{Reachable: true}
}

func (s *sight) isPingOpen(n protocol.NodeID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.seen[n]
	return at != nil && at.open
}

// beginPing reports whether a large probe is due.
func (s *sight) beginPing(n protocol.NodeID, address string, now time.Time) (probes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		s.seen = map[protocol.NodeID]*seen{}
	}
	if s.seen[n] == nil {
		s.seen[n] = &seen{Sighting: Sighting{Reachable: true, Since: now}}
	}
	at := s.seen[n]
	at.open = true
	at.address, at.asked = address, now
	at.pings++
	every := idleProbeEvery
	if now.Sub(s.busy) < mtuprobe.IdleEvery {
		every = probeEvery
	}
	return at.pings%every == probeEvery%every || !at.link.IsSteady()
}

// endPing records a response, or that none came. It returns whether the node is reachable
// and whether that has changed.
func (s *sight) endPing(n protocol.NodeID, st *pb.BlockserverStatus, err error, now time.Time) (changed, reachable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := s.seen[n]
	at.open, at.IsRecalled = false, false
	before := at.Reachable
	at.BadLinks = nil
	if err == nil {
		acks, wasKnown := at.Acks, at.Known
		at.update(st)
		if wasKnown && at.Acks > acks && s.usage.Add(at.Acks-acks, time.Second, now) {
			s.busy = now
		}
		at.samples.add(at.Disks, now)
		at.intake.add(at.Disks, now)
		at.BadLinks = s.resolveLinks(st.GetBadLinks(), now)
	}
	// After a stalled probe, the ping needs a new connection, and its handshake stalls too.
	if at.link.Reason == pb.Link_STALLED && advice.IsStall(err) {
		err = advice.ErrStalled
	}
	at.link = at.link.Record(advice.ReasonOf(err))
	at.Reachable = at.link.State() != pb.Link_BROKEN
	if at.Reachable != before {
		at.Since = now
	}
	at.isLate = at.isLate && at.hasTimedOut()
	switch {
	case at.Reachable:
		at.Silence, at.Why = pb.Link_NONE, ""
	case at.isLate:
		at.Silence, at.Why = pb.Link_LATE, advice.SilenceLate
	default:
		at.Silence, at.Why = at.link.Reason, WhySilent(err)
	}
	return before != at.Reachable, at.Reachable
}

// countUnreachable counts the nodes that do not respond.
func (s *sight) countUnreachable() (count int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.seen {
		if !at.Reachable {
			count++
		}
	}
	return count
}

// isAnyFull reports whether a node that responds accepts no more blocks.
func (s *sight) isAnyFull() bool { return s.hasReachable(func(n *Sighting) bool { return n.Full }) }

// hasReachable reports whether a node that responds matches.
func (s *sight) hasReachable(matches func(*Sighting) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.seen {
		if at.Reachable && matches(&at.Sighting) {
			return true
		}
	}
	return false
}

// pingNodes pings all nodes once in each round. A slow node is pinged again only after its
// response, and does not delay others.
func (l *leading) pingNodes(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	for {
		l.logFailure(ctx, "ping", l.pingRound(ctx, &asking))
		if !sleep.ToTick(ctx, l.cfg.Timing.PingEvery) {
			return
		}
	}
}

func (l *leading) pingRound(ctx context.Context, asking *sync.WaitGroup) error {
	var plan []ping
	var firstLock *pb.Version
	var generation uint32
	err := l.readState(ctx, func(r state.Reader) error {
		s, err := state.Status(r)
		l.sight.noteMembers(s.GetMembers())
		plan, firstLock, generation = planPings(s.GetNodes(), l.sight.isPingOpen), s.GetLocks().GetFirst(), s.GetVersion().GetGeneration()
		return err
	})
	if err != nil {
		return err
	}
	l.sight.judgeSlowDisks()
	for _, p := range plan {
		p.firstLock, p.generation = firstLock, generation
		p.probes = l.sight.beginPing(p.node, p.address, l.cfg.Now())
		asking.Go(func() { l.pingNode(ctx, p) })
	}
	return nil
}

// A ping that fails later than pausedAfter shows that this process stood still, so it is repeated. A node on this machine
// has stood still too, and gets up to maxLocalPings. Another gets maxRemotePings, so that a busy leader still notices
// soon that it is dead.
const (
	pausedAfter                   = DefaultPingTimeout * 5 / 4
	maxLocalPings, maxRemotePings = 10, 2
)

func (l *leading) sendPing(ctx context.Context, address string) (st *pb.BlockserverStatus, err error) {
	pings := maxRemotePings
	if hostport.Host(address) == l.cfg.Host {
		pings = maxLocalPings
	}
	for range pings {
		began := time.Now()
		asked, cancel := context.WithTimeout(ctx, DefaultPingTimeout)
		st, err = l.cfg.Ping(asked, address)
		cancel()
		if err == nil || time.Since(began) <= pausedAfter {
			break
		}
	}
	return st, err
}

func (l *leading) pingNode(ctx context.Context, p ping) {
	st, err := l.sendPing(ctx, p.address)
	if ctx.Err() != nil {
		return
	}
	if n := protocol.NodeID(st.GetNode()); err == nil && st.GetRegistered() && n != p.node {
		err = advice.WithReason(pb.Link_REPLACED,
			protocol.Errorf(protocol.NotFound, "node %s responds at the address of node %s; "+advice.SilenceReplaced, n, p.node))
	}
	if err == nil {
		err = checkDisks(st)
	}
	if err == nil {
		err = l.checkWork(ctx, p)
	}
	if err == nil && st.GetRegistered() && st.GetIncarnation() < p.incarnation {
		l.withMemory(func(m *nodememory.Memory) { m.TellIncarnation(p.node) })
		l.StartRound()
	}
	if err == nil && p.firstLock != nil && st.GetFirstLock() == nil && st.GetRegistered() && l.cfg.TellFirstLock != nil {
		// Tell the node that the cluster uses object lock. Errors are ignored, because the next ping retries.
		_ = l.cfg.TellFirstLock(ctx, p.address, p.firstLock)
	}
	changed, reachable := l.sight.endPing(p.node, st, err, l.cfg.Now())
	l.metrics.unreachable.Set(float64(l.sight.countUnreachable()))
	switch {
	case changed && reachable:
		l.cfg.Logger.Info("blockserver responds to pings again", "node", p.node, "address", p.address)
	case changed:
		l.cfg.Logger.Warn("blockserver does not respond to pings", "node", p.node, "address", p.address, "error", err)
	}
	l.checkLateness(ctx, p)
}
