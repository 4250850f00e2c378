package replica

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/internal/network/hostport"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// A clone, a process on a copy of a member's folder, has the member's id and certificate. At another address it looks
// like a member that has moved. Three checks distinguish the two cases (*one process*):
//
//   - Before raft starts, a process probes its own recorded address. If another process responds there as this member,
//     the new process does not start. If nothing responds, it keeps probing.
//   - Before raft talks to a peer process, that member's address in the Raft configuration is probed for a second
//     process with the same id.
//   - Clones of a majority can commit their new addresses among themselves. A real address change is in the log of a
//     majority of the voters. So a process is refused if a majority lacks the change that it has committed, even while
//     its original is down.
//
// A clone whose original is down, and which has committed nothing, is treated as a member that has moved.

const (
	// defaultProbeTimeout bounds a probe of a recorded address, and firstProbeTimeout the probe at startup.
	defaultProbeTimeout, firstProbeTimeout = time.Second, 2 * time.Second
	// The verdict that a peer process is not a clone is cached for admittedFor, and then refreshed in the background,
	// because probing a dead address would delay each connection. After forgetAfter without a check, the next check is
	// synchronous again.
	admittedFor, forgetAfter = 3 * time.Second, 15 * time.Second
	// A member's address in the Raft configuration must be unreachable for silentBeforeMove × Config.Pace before the
	// member is accepted at another address.
	silentBeforeMove = 5
	// A member that has moved probes its former address for a duplicate of itself every formerPause × Config.Pace.
	formerPause = 2
	// maxJudged bounds the cached results of clone checks, for both admitted and refused peer processes.
	maxJudged = 64
)

// processGuard implements link.Guard.
type processGuard struct {
	r *Replica
	// started is closed when raft runs, or never will.
	started chan struct{}

	mu       sync.Mutex
	admitted map[admission]time.Time
	// refused holds the processes found to run on a copy of a member's folder. They stay refused even after the
	// original stops.
	refused map[link.Process]error
	// silent has the recorded addresses that do not respond.
	silent map[string]silence
}

// silence has the times of the first and the last of an unbroken series of failed probes.
type silence struct{ first, last time.Time }

type admission struct {
	id       string
	process  link.Process
	recorded bool
}

func newProcessGuard(r *Replica) *processGuard {
	return &processGuard{
		r: r, started: make(chan struct{}), admitted: map[admission]time.Time{}, refused: map[link.Process]error{}, silent: map[string]silence{},
	}
}

// Describe implements link.Guard.
func (g *processGuard) Describe() link.Peer {
	r, committed := g.r, g.r.committed.newest()
	p := link.Peer{Configuration: committed.index}
	if node := r.raftNode(); node != nil {
		servers := r.servers()
		_, leader := node.LeaderWithID()
		p.Group, p.HasLeader = hashGroup(servers), leader != ""
		p.Recorded = addressIn(servers, r.id) == r.cfg.Advertise && addressIn(committed.servers, r.id) == r.cfg.Advertise
	}
	return p
}

func hashGroup(servers []raft.Server) protocol.Hash {
	var b []byte
	for _, s := range servers {
		b = append(append(b, string(s.ID)+"\x00"+string(s.Address)+"\x00"...), byte(s.Suffrage))
	}
	return protocol.HashOf(b)
}

func addressIn(servers []raft.Server, id string) string {
	return dialable(string(findServer(servers, func(s raft.Server) bool { return string(s.ID) == id }).Address))
}

// dialable returns address, or "" if it is the placeholder of a member that has lost its address (replace.go).
func dialable(address string) string {
	if strings.HasPrefix(address, placeless) {
		return ""
	}
	return address
}

// RecordedAddress implements link.Guard.
func (g *processGuard) RecordedAddress(id string) string {
	return dialable(g.r.knownPlace(id).configured)
}

// Yield implements link.Guard.
func (g *processGuard) Yield(d *link.Duplicate) { g.r.fail(d) }

// Admit implements link.Guard.
func (g *processGuard) Admit(p link.Peer) error {
	if <-g.started; g.r.raftNode() == nil {
		return errClosed()
	}
	key := admission{p.ID, p.Process, p.Recorded}
	g.mu.Lock()
	age, earlier := time.Since(g.admitted[key]), g.refused[p.Process]
	if age >= admittedFor && age < forgetAfter {
		g.admitted[key] = time.Now()
		go func() { _ = g.check(key, p, earlier) }()
	}
	g.mu.Unlock()
	if age < forgetAfter {
		return nil
	}
	return g.check(key, p, earlier)
}

// check decides whether a process is the member or a clone, and records the result. A clone's connections are closed.
func (g *processGuard) check(key admission, p link.Peer, earlier error) error {
	lasts, err := g.judge(p, earlier)
	if d, ok := errors.AsType[*link.Duplicate](err); ok {
		g.r.reportDuplicate(d)
		defer g.r.layer.Disconnect(p)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		putBounded(g.admitted, key, time.Now())
		delete(g.refused, p.Process)
		return nil
	}
	delete(g.admitted, key)
	if lasts {
		putBounded(g.refused, p.Process, err)
	}
	return err
}

func putBounded[K comparable, V any](m map[K]V, key K, value V) {
	for other := range m {
		if len(m) < maxJudged {
			break
		}
		delete(m, other)
	}
	m[key] = value
}

// judge returns why the process p may not act as the Raft member whose id it presents, and whether to cache that
// refusal.
func (g *processGuard) judge(p link.Peer, earlier error) (lasts bool, err error) {
	r, recorded := g.r, g.RecordedAddress(p.ID)
	if p.Recorded && p.Configuration < r.committed.newest().index && r.IsRemoved(p.ID) {
		return true, errNoMember(p)
	}
	there, err := r.probe(p.ID, recorded, r.cfg.probeTimeout)
	mayBePaused := g.noteSilence(recorded, recorded != "" && err != nil && !isVacated(err))
	switch {
	case err != nil:
	case there.Process == p.Process:
		return false, nil
	default:
		// If this member lags, p may really have moved, and the process at the recorded address may be the stale one.
		mayHaveMoved := p.Recorded && p.Configuration > there.Configuration
		certain := there.HasLeader && !mayHaveMoved && (!p.HasLeader || there.Uptime > p.Uptime)
		return there.HasLeader, &link.Duplicate{ID: p.ID, Original: recorded, Copy: p.Address, Certain: certain}
	}
	servers := r.servers()
	switch {
	case p.Address != recorded && p.Address == addressIn(servers, p.ID):
		return false, nil // its move has arrived during the probe
	case earlier != nil:
		return true, earlier
	case !p.Recorded || p.Address == recorded:
	case recorded != "":
		if r.majorityHas(servers) {
			return true, &link.Duplicate{ID: p.ID, Original: recorded, Copy: p.Address}
		}
	case r.IsRemoved(p.ID):
		// Refuse p only if the voters span several machines. Voters on one machine may have been rolled back together,
		// and the real leader must then be able to reach them.
		if !votesOnOneHost(servers) && r.majorityHas(servers) {
			return true, errNoMember(p)
		}
	}
	if mayBePaused && p.Address != recorded {
		return false, protocol.Errorf(protocol.Unavailable, "metaserver %s may move to %s when %s has been silent for %v",
			p.ID, p.Address, recorded, silentBeforeMove*r.cfg.Pace)
	}
	return false, nil
}

func errNoMember(p link.Peer) error {
	return protocol.Errorf(protocol.Unavailable, "metaserver %s at %s was removed, or belongs to a copy of the cluster", p.ID, p.Address)
}

// noteSilence records the result of a probe. It reports whether the address is unreachable, but not yet for
// silentBeforeMove times Pace.
func (g *processGuard) noteSilence(address string, isSilent bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !isSilent {
		delete(g.silent, address)
		return false
	}
	s, now := g.silent[address], time.Now()
	if now.Sub(s.last) > forgetAfter {
		s.first = now
	}
	putBounded(g.silent, address, silence{s.first, now})
	return now.Sub(s.first) < silentBeforeMove*g.r.cfg.Pace
}

func votersOf(servers []raft.Server) []raft.Server {
	return slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
}

func votesOnOneHost(servers []raft.Server) bool {
	voters := votersOf(servers)
	return !slices.ContainsFunc(voters, func(s raft.Server) bool {
		return hostport.Host(string(s.Address)) != hostport.Host(string(voters[0].Address))
	})
}

// majorityHas reports whether servers is the latest Raft configuration on a majority of its voters. If so, no later
// configuration is committed.
func (r *Replica) majorityHas(servers []raft.Server) bool {
	group, voters := hashGroup(servers), votersOf(servers)
	var have atomic.Int32
	var asking sync.WaitGroup
	for _, s := range voters {
		if string(s.ID) == r.id {
			have.Add(1)
			continue
		}
		asking.Go(func() {
			if p, err := r.probe(string(s.ID), dialable(string(s.Address)), r.cfg.probeTimeout); err == nil && p.Group == group {
				have.Add(1)
			}
		})
	}
	asking.Wait()
	return int(have.Load()) > len(voters)/2
}

// probe asks which process is member id at address.
func (r *Replica) probe(id, address string, timeout time.Duration) (link.Peer, error) {
	if address == "" {
		return link.Peer{}, protocol.Errorf(protocol.NotFound, "member %q has no address", id)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return r.layer.AskPeer(ctx, id, address)
}

func (r *Replica) reportDuplicate(d *link.Duplicate) {
	if r.cfg.OnDuplicate != nil {
		r.cfg.OnDuplicate(d)
	}
}

// serversInFolder reads the latest Raft configuration from disk, for use before raft runs.
func (r *Replica) serversInFolder() []raft.Server {
	var l raft.Log
	if index := r.ConfigurationIndex(); index > r.committed.newest().index && r.logs.GetLog(index, &l) == nil {
		return raft.DecodeConfiguration(l.Data).Servers
	}
	return r.committed.newest().servers
}

// refuseDuplicate returns a *link.Duplicate if another process already runs as this member at its address in the Raft
// configuration. That may equal this process's advertised address, because a cloned machine can keep the original's
// host name.
func (r *Replica) refuseDuplicate() error {
	servers := r.serversInFolder()
	recorded := addressIn(servers, r.id)
	there, err := r.probe(r.id, recorded, firstProbeTimeout)
	if err == nil && there.Process != r.layer.Self().Process {
		return r.announceDuplicate(servers, recorded)
	}
	if err != nil && recorded != "" && recorded != r.cfg.Advertise && !isTaken(err) {
		r.watcher.formerGroup = servers
	}
	return nil
}

// isVacated reports whether a probe's error shows that the host is up, but the member no longer listens at that
// address.
func isVacated(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || isTaken(err)
}

// isTaken reports whether a probe's error shows that a different server now listens at the member's address.
func isTaken(err error) bool {
	return errors.Is(err, link.ErrAnother) || protocol.KindOf(err) == protocol.WrongCluster || trust.WhyRefused(err) != ""
}

// announceDuplicate introduces this clone to the members, so that their leader can report it to the operator.
func (r *Replica) announceDuplicate(servers []raft.Server, original string) error {
	ctx, cancel := context.WithTimeout(context.Background(), firstProbeTimeout)
	defer cancel()
	var telling sync.WaitGroup
	for _, s := range servers {
		if address := dialable(string(s.Address)); address != "" {
			telling.Go(func() { r.layer.Introduce(ctx, string(s.ID), address) })
		}
	}
	telling.Wait()
	return &link.Duplicate{ID: r.id, Original: original, Copy: r.cfg.Advertise, Certain: true}
}

// watchFormerAddress stops this process if it turns out to be a clone that could not reach its original at startup.
// servers is the configuration at startup. A process at the former address that started later may be the old machine of
// a real move, so it is only reported.
func (r *Replica) watchFormerAddress(servers []raft.Server) {
	former := addressIn(servers, r.id)
	for wasOpen := false; ; {
		select {
		case <-r.ended:
			return
		case <-time.After(formerPause * r.cfg.Pace):
		}
		// A port that has just opened is not probed: a call from a metaserver would keep a new cluster from
		// bootstrapping there.
		if isOpen := r.layer.IsOpen(former, r.cfg.probeTimeout); !isOpen || !wasOpen {
			wasOpen = isOpen
			continue
		}
		self := r.layer.Self()
		switch there, err := r.probe(r.id, former, r.cfg.probeTimeout); {
		case err != nil && isTaken(err), there.Process == self.Process:
			return
		case err != nil || !there.HasLeader:
		case !self.Recorded || there.Uptime > self.Uptime:
			r.fail(r.announceDuplicate(servers, former))
			return
		default:
			r.reportDuplicate(&link.Duplicate{ID: r.id, Original: r.cfg.Advertise, Copy: former})
		}
	}
}
