package replica

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/links"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newGroupWithPorts returns three members, each with a client and an admin port. The network knows those by names such as
// "m0 client". Only the client port is served.
func newGroupWithPorts(t *testing.T, tweak func(*Config)) *group {
	g := newGroup(t, 3, tweak)
	listen := func(name string) string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		if strings.HasSuffix(name, "client") {
			s := &http.Server{Handler: http.NotFoundHandler()}
			go func() { _ = s.Serve(ln) }()
			t.Cleanup(func() { _ = s.Close() })
		}
		g.net.nameAddress(ln.Addr().String(), name)
		return ln.Addr().String()
	}
	for _, m := range g.members {
		row := &record.MetaMember{
			Id: m.name, RaftAddress: m.address, FeatureLevel: state.FeatureLevel,
			ClientAddress: listen(m.name + " client"), AdminAddress: listen(m.name + " admin"),
		}
		put := &record.Command{Body: &record.Command_PutMetaMember{PutMetaMember: &record.PutMetaMember{Member: row}}}
		if r, err := g.leader().Propose(testContext(t), put); err != nil || r.Kind != 0 {
			t.Fatal(r, err)
		}
	}
	g.checkSameState()
	for _, m := range g.members[1:] {
		g.awaitReadiness(m, link.Ready)
	}
	return g
}

// block refuses new connections in one direction. Those that exist go on.
func (n *network) block(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[[2]string{from, to}] = true
}

func (n *network) countDials(from, to string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.dials[[2]string{from, to}]
}

func (g *group) awaitReadiness(m *member, want link.Readiness) {
	g.t.Helper()
	wait.Until(g.t, "the leader knows whether "+m.name+" can lead", func() bool { return g.leader().said(m) == want })
}

func (m *member) changePeer(id string, change func(*peer)) {
	t := &m.watcher.peers
	t.mu.Lock()
	defer t.mu.Unlock()
	change(t.of[id])
}

// awaitChecks waits until m has begun that many more checks of its link to another voter.
func (m *member) awaitChecks(of string, count int) {
	for range count {
		before := m.g.net.countDials(m.name, of+" admin")
		wait.Until(m.g.t, m.name+" checks its link", func() bool {
			m.SuspectLinks()
			return m.g.net.countDials(m.name, of+" admin") > before
		})
	}
}

// awaitRoutineChecks waits until m checks its links seldom, and returns when it last had a reason for more.
func (m *member) awaitRoutineChecks() (alerted time.Time) {
	table := &m.watcher.peers
	wait.Until(m.g.t, m.name+" checks seldom", func() bool {
		table.mu.Lock()
		defer table.mu.Unlock()
		alerted = table.alerted
		return !m.updateAlert(false)
	})
	return alerted
}

// awaitCutOff waits until m is cut off, and then for as many checks as a leader needs to step down.
func (m *member) awaitCutOff() {
	wait.Until(m.g.t, m.name+" is cut off", func() bool {
		return m.describeVoters(link.Room{}, m.watcher.peers.copyAll()).YieldsElection()
	})
	m.awaitChecks(m.g.members[2].name, 2*links.LastingAfter)
}

func TestALeaderThatIsCutOffHandsOver(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(n *network, other string){
		"raft port":   func(n *network, other string) { n.block(other, "m0") },
		"client port": func(n *network, other string) { n.block(other, "m0 client") },
		"admin port":  func(n *network, other string) { n.block(other, "m0 admin") },
		"outgoing":    func(n *network, other string) { n.block("m0", other) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGroupWithPorts(t, func(cfg *Config) {
				// A transfer needs an idle connection. A leader that has none and cannot dial steps down, and the others
				// must time out.
				if name == "outgoing" {
					cfg.HeartbeatTimeout = InOneProcess().HeartbeatTimeout
				}
			})
			first := g.leader()
			// A cooldown is no reason to leave the store without a usable leader.
			for _, m := range g.members {
				m.watcher.handovers.mu.Lock()
				m.watcher.handovers.rest = time.Now().Add(time.Hour)
				m.watcher.handovers.mu.Unlock()
			}
			block(g.net, "m1")
			block(g.net, "m2")
			wait.Until(t, "it hands over, and says why", func() bool {
				why, _ := first.LastHandover()
				return strings.Contains(why, "cannot connect to") && g.leader() != first
			})
			g.put("key", "value")
			g.net.heal()
			g.awaitReadiness(first, link.Resting)
			g.checkSameState()
		})
	}
}

// The leader cannot ask the follower that has restarted, so it must believe the other one.
func TestALeaderThatHearsOnlyOneFollowerHandsOver(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	g := newGroupWithPorts(t, func(cfg *Config) { cfg.HeartbeatTimeout = InOneProcess().HeartbeatTimeout })
	first := g.leader()
	func() {
		first.watcher.room.measuring.Lock()
		defer first.watcher.room.measuring.Unlock()
		g.net.block("m0", "m1")
		g.net.closeDialed("m0", "m1")
		wait.Until(t, "the last report of m1 is too old", func() bool { return !first.watcher.peers.copyAll()["m1"].isHeard() })
		g.net.block("m0", "m2")
		first.awaitCutOff()
	}()
	wait.Until(t, "it hands over", func() bool {
		_, count := first.LastHandover()
		return count > 0 && g.leader() != first
	})
	g.put("key", "value")
}

func TestALeaderThatIsCutOffStaysBesideADeadFollower(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	first := g.leader()
	term := first.logs.Term()
	g.members[1].kill()
	g.net.block("m2", "m0")
	first.awaitCutOff()
	if why, count := first.LastHandover(); count > 0 {
		t.Fatalf("it has given way: %s", why)
	}
	g.put("key", "value")
	if now := first.logs.Term(); now != term {
		t.Errorf("term %d is now %d", term, now)
	}
}

// The entry that is lost also keeps raft from transferring leadership.
func TestALeaderThatLosesLargePacketsGivesWay(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	for _, narrow := range []string{"m0", "m0 client"} {
		t.Run(narrow, func(t *testing.T) {
			t.Parallel()
			g := newGroupWithPorts(t, func(cfg *Config) { cfg.HeartbeatTimeout = InOneProcess().HeartbeatTimeout })
			first := g.leader()
			g.net.narrow.Store(narrow, true)
			go func() { _, _ = first.Propose(t.Context(), putCommand("lost", strings.Repeat("x", 2000))) }()
			wait.Until(t, "it gives way", func() bool {
				_, count := first.LastHandover()
				return count > 0 && g.leader() != first
			})
			g.put("key", strings.Repeat("x", 2000))
		})
	}
}

// The leader notices the fault first, and must wait until the other follower has noticed it too.
func TestAFollowerThatLosesLargePacketsIsNamed(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	// That wait is a multiple of Pace, but a check takes three seconds to stall at any Pace. So the test needs that of a server.
	g := newGroupWithPorts(t, func(cfg *Config) { cfg.Pace = time.Second })
	first := g.leader()
	term := first.logs.Term()
	for _, m := range g.others(first) {
		m.awaitRoutineChecks()
	}
	first.awaitChecks("m1", 2) // Meanwhile, the followers make their last thorough checks.
	g.net.narrow.Store("m1", true)
	first.SuspectLinks()
	wait.Until(t, "it counts as silent", func() bool { return errors.Is(first.CheckAnswers(t.Context(), "m1"), advice.ErrStalled) })
	first.awaitChecks("m1", 2) // These outlast the leader's wait.
	if err := first.CheckAnswers(t.Context(), "m2"); err != nil || first.logs.Term() != term {
		t.Errorf("term %d is now %d; the healthy follower: %v", term, first.logs.Term(), err)
	}
	g.net.narrow.Clear()
	wait.Until(t, "it responds again", func() bool { return first.CheckAnswers(t.Context(), "m1") == nil })
}

func TestALeaderStaysIfNobodyIsBetter(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for name, blocked := range map[string][][2]string{
		"one follower cannot call":      {{"m1", "m0"}, {"m1", "m0 client"}, {"m1", "m2"}},
		"no follower can be called":     {{"m0", "m1"}, {"m2", "m1"}, {"m0", "m2"}, {"m1", "m2"}},
		"all client ports are shielded": {{"m0", "m1 client"}, {"m2", "m1 client"}, {"m0", "m2 client"}, {"m1", "m2 client"}, {"m1", "m0 client"}, {"m2", "m0 client"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGroupWithPorts(t, nil)
			term := g.leader().logs.Term()
			for _, way := range blocked {
				g.net.block(way[0], way[1])
			}
			g.members[1].awaitCutOff()
			for _, m := range g.members {
				if now := m.logs.Term(); now != term {
					t.Errorf("%s went from term %d to %d", m.name, term, now)
				}
			}
		})
	}
}

func TestOneBrokenLinkMovesTheLeadToTheThirdMember(t *testing.T) {
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	g.net.cut("m0", "m1")
	wait.Until(t, "the member that reaches both leads", func() bool { return g.leader().name == "m2" })
	g.put("key", "value")
	g.checkSameState()
}

// Its Raft port works, so its log is as good as any.
func TestAMemberThatIsCutOffDoesNotTakeTheLead(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	cut := g.members[1]
	askForVote := func() error {
		q := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(cut.name)}}
		return cut.engine.transport.RequestPreVote("m2", "", q, &raft.RequestPreVoteResponse{})
	}
	g.net.block("m0", "m1 client")
	g.net.block("m2", "m1 client")
	cut.awaitCutOff()
	g.awaitReadiness(cut, link.CutOff)
	if err := askForVote(); protocol.KindOf(err) != protocol.Unavailable {
		t.Errorf("it asks for votes: %v", err)
	}
	term := g.leader().logs.Term()
	if err := g.leader().TransferLeadership(testContext(t)); err != nil {
		t.Fatal(err)
	}
	if l := g.leader(); l.name != "m2" || l.logs.Term() != term+1 {
		t.Errorf("after term %d, %s leads in term %d", term, l.name, l.logs.Term())
	}
	g.net.heal()
	wait.Until(t, "it asks for votes again", func() bool { return askForVote() == nil })
}

func TestMembersThatAreCutOffStillElect(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroupWithPorts(t, electsByItself)
	for _, from := range g.members {
		for _, to := range g.members {
			g.net.block(from.name, to.name+" admin")
		}
	}
	for _, m := range g.members {
		wait.Until(t, m.name+" is cut off", func() bool {
			return m.describeVoters(link.Room{}, m.watcher.peers.copyAll()).YieldsElection()
		})
	}
	g.leader().kill()
	g.put("key", "value")
}

func TestTheLeaderKnowsOfALinkBetweenItsFollowers(t *testing.T) {
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	l := g.leader()
	g.net.block("m1", "m2 client")
	var bad map[string][]*pb.Link
	wait.Until(t, "the leader knows", func() bool {
		bad = l.BadLinks()
		return slices.ContainsFunc(bad["m1"], func(l *pb.Link) bool { return l.GetState() == pb.Link_BROKEN })
	})
	if got := bad["m1"][0]; got.GetMember() != "m2" || got.GetAddress() != l.portsOf("m2")[0] {
		t.Errorf("the link is %v", got)
	}
	g.net.heal()
	wait.Until(t, "the link works again", func() bool { return len(l.BadLinks()) == 0 })
	if why, count := l.LastHandover(); count > 0 {
		t.Errorf("the leader has handed over: %s", why)
	}
}

// Gateways may still report the link to the member that has had the address before.
func TestANewMemberCountsAsReturned(t *testing.T) {
	r := &Replica{id: "own", cfg: Config{Pace: time.Minute, Now: time.Now}}
	r.watcher.peers.of = map[string]*peer{"old": {}}
	r.updateMembers([]raft.Server{{ID: "own"}, {ID: "old"}, {ID: "new"}})
	if got := r.Returned(); !slices.Equal(got, []string{"new"}) {
		t.Errorf("%v have returned", got)
	}
}

func TestAnIdleLeaderRepeatsItselfSeldom(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	countCalls := func() int {
		g.net.mu.Lock()
		defer g.net.mu.Unlock()
		return g.net.raftWrites[[2]string{"m0", "m1"}]
	}
	before, began := countCalls(), time.Now()
	wait.Until(t, "some calls", func() bool { return countCalls() >= before+20 })
	// The last write may still cause two. These members send no heartbeats, so two calls in each Pace stand in for them.
	calls := countCalls() - before
	if most := 4 + int(2*time.Since(began)/g.leader().cfg.Pace); calls > most {
		t.Errorf("%d calls, want at most %d", calls, most)
	}
}

func TestLinksAreCheckedSeldomWhileNothingHappens(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	g := newGroupWithPorts(t, nil)
	m := g.members[1]
	// wakes reports whether do ends the rest, also if a busy machine stands still afterwards.
	wakes := func(do func()) bool {
		table := &m.watcher.peers
		before := m.awaitRoutineChecks()
		do()
		return wait.For(func() bool {
			table.mu.Lock()
			defer table.mu.Unlock()
			return table.alerted.After(before)
		})
	}
	writeQuickly := func() {
		for range 50 {
			g.put("key", "value")
		}
	}
	if !wakes(writeQuickly) {
		t.Error("it rests while the log grows quickly")
	}
	if !wakes(func() { g.net.block("m2", "m0 admin") }) {
		t.Error("it rests while another member reports a bad link")
	}
}
