package replica

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/replica/link"
	"github.com/ashlar/ashlar/protocol"
)

// tellAddresses tells every running member the addresses of all others.
func (g *group) tellAddresses() {
	for _, m := range g.members {
		for _, other := range g.members {
			if m.running && other.running {
				m.LearnAddress(other.name, other.address)
			}
		}
	}
}

// addresses returns the addresses in a member's configuration.
func (m *member) addresses() (out []string) {
	for _, s := range m.servers() {
		out = append(out, string(s.Address))
	}
	slices.Sort(out)
	return out
}

// All members start again at other addresses: new ones, or each at the old address of
// another. They elect a leader when they know each other's addresses, and the leader writes
// the new ones to the configuration.
func TestEveryMemberHasMoved(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	for name, where := range map[string]func(old []string, i int) string{
		"to new addresses":      func([]string, int) string { return "" },
		"each to the next ones": func(old []string, i int) string { return old[(i+1)%len(old)] },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGroup(t, 3, electsByItself)
			g.put("key", "value")
			g.checkSameState()
			var old []string
			for _, m := range g.members {
				old = append(old, m.address)
				m.kill()
			}
			for i, m := range g.members {
				m.address = where(old, i)
				m.start()
			}
			g.tellAddresses()
			var now []string
			for _, m := range g.members {
				now = append(now, m.address)
				wait.Until(t, "the leader writes down where "+m.name+" is", func() bool {
					err := g.leader().MoveMember(testContext(t), m.name, m.address)
					if protocol.KindOf(err) == protocol.InvalidArgument {
						t.Fatal(err)
					}
					return err == nil
				})
			}
			g.put("key", "moved")
			g.checkSameState()
			slices.Sort(now)
			for _, m := range g.members {
				wait.Until(t, "every member knows the new addresses", func() bool { return slices.Equal(m.addresses(), now) })
				if len(m.AddressesOf(g.members[0].name)) != 1 {
					t.Errorf("%s keeps what it found: %v", m.name, m.AddressesOf(g.members[0].name))
				}
			}
		})
	}
}

// Two candidates ask for a vote in one term from the same address, one after the other. The
// voter gives its vote to only one of them. Otherwise a term could have two leaders.
func TestOneVoteATerm(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	voter := g.others(g.leader())[0]
	candidates := []string{}
	for _, m := range g.members {
		if m != voter {
			candidates = append(candidates, m.name)
		}
	}
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: caller{voter.layer.Stream(), make(chan struct{})}, MaxPool: 1, MaxRPCsInFlight: 1, Timeout: waitTimeout, ServerAddressProvider: link.ByID{},
	})
	defer transport.Close()
	term := voter.logs.Term() + 1000
	granted := 0
	for _, id := range append(candidates, candidates...) {
		resp := &raft.RequestVoteResponse{}
		if err := transport.RequestVote(raft.ServerID(voter.name), "", &raft.RequestVoteRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte("the same address")},
			Term:      term, LastLogIndex: 1 << 40, LastLogTerm: term, LeadershipTransfer: true,
		}, resp); err != nil {
			t.Fatal(err)
		}
		if resp.Granted {
			granted++
			if id != candidates[0] {
				t.Errorf("%s has the vote that %s was given", id, candidates[0])
			}
		}
	}
	if granted != 2 {
		t.Errorf("granted %d times; the same candidate may ask twice", granted)
	}
}

// A member has lost its folder, and starts again at its address as a new member.
func TestAMemberComesBackWithoutItsFolder(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.put("key", "value")
	g.checkSameState()
	gone := g.others(g.leader())[0]
	gone.kill()
	fresh := g.newMember("fresh")
	fresh.address = gone.address
	fresh.start()
	g.addVoter(fresh)
	for _, m := range g.others(gone) {
		wait.Until(t, "the group has three voters, and the old one is none", func() bool {
			return len(m.servers()) == 3 && suffrageOf(m.servers(), gone.name) == raft.Staging && fresh.isVoterFor(m)
		})
	}
	g.put("key", "again")
	g.checkSameState()
}

// A member has moved, and a new member gets its old address. Both stay in the group.
func TestAMovedMemberIsNotReplaced(t *testing.T) {
	tier.Need(t, tier.CI)
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.Pace = waitTimeout })
	g.checkSameState()
	moved := g.others(g.leader())[0]
	moved.kill()
	fresh := g.newMember("fresh")
	fresh.address, moved.address = moved.address, ""
	moved.start()
	fresh.start()
	if err := fresh.SetCluster(g.cluster); err != nil {
		t.Fatal(err)
	}
	joined := make(chan struct{})
	go func() {
		defer close(joined)
		g.addVoter(fresh)
	}()
	wait.Until(t, "the address is taken from the member that has moved", func() bool {
		return len(replacedBy(g.leader().servers(), fresh.name)) == 1
	})
	wait.Until(t, "the leader hears where it is", func() bool { return g.leader().MoveMember(testContext(t), moved.name, moved.address) == nil })
	<-joined
	if servers := g.leader().servers(); len(servers) != 4 || suffrageOf(servers, moved.name) != raft.Voter {
		t.Errorf("the group is %v", servers)
	}
	g.put("key", "value")
	g.checkSameState()
}

// CheckRemoval refuses to remove a member if those that answer would not be a majority
// afterwards.
func TestMayRemove(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	l := g.leader()
	dead, alive := g.others(l)[0], g.others(l)[1]
	dead.kill()
	if e, err := l.CheckRemoval(testContext(t), alive.name); protocol.KindOf(err) != protocol.PreconditionFailed || e != (Electorate{2, 1}) {
		t.Errorf("the last but one that answers: %+v, %v", e, err)
	}
	if e, err := l.CheckRemoval(testContext(t), dead.name); err != nil || e != (Electorate{2, 2}) {
		t.Errorf("the one that does not respond: %+v, %v", e, err)
	}
}

// A new member replaces a lost one, but is lost itself before it has a vote, and a third
// one replaces it. Then neither of the lost ones is left in the group.
func TestANewcomerIsLostToo(t *testing.T) {
	tier.Need(t, tier.Full)
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, func(cfg *Config) { cfg.Pace = time.Second })
	g.checkSameState()
	l := g.leader()
	gone := g.others(l)[0]
	gone.kill()
	first, second := g.newMember("first"), g.newMember("second")
	first.address, second.address = gone.address, gone.address
	first.start()
	if err := first.SetCluster(g.cluster); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(testContext(t))
	joining := make(chan error, 1)
	go func() { joining <- l.AddMember(ctx, first.name, first.address) }()
	wait.Until(t, "the first newcomer follows", func() bool { return suffrageOf(l.servers(), first.name) == raft.Nonvoter })
	cancel()
	if err := <-joining; err == nil {
		t.Fatal("the first newcomer has joined already")
	}
	first.kill()
	second.start()
	g.addVoter(second)
	if servers := g.leader().servers(); len(servers) != 3 || suffrageOf(servers, gone.name) != raft.Staging || suffrageOf(servers, second.name) != raft.Voter {
		t.Errorf("the group is %v", servers)
	}
	g.put("key", "value")
}

// The leader has moved, and its new address is not in the configuration yet. Then a new
// member starts at its old address.
func TestTheLeadersOldAddressIsTaken(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	moved := g.others(g.leader())[0]
	moved.kill()
	fresh := g.newMember("fresh")
	fresh.address, moved.address = moved.address, ""
	moved.start()
	g.tellAddresses()
	wait.Until(t, "the member that has moved leads", func() bool {
		l := g.leader()
		if l != moved {
			l.makeCandidate(moved)
		}
		return l == moved
	})
	fresh.start()
	g.addVoter(fresh)
	at := findServer(g.leader().servers(), func(s raft.Server) bool { return string(s.ID) == moved.name })
	if string(at.Address) != moved.address || at.Suffrage != raft.Voter || len(g.leader().servers()) != 4 {
		t.Errorf("the leader was at %s, and the group is %v", moved.address, g.leader().servers())
	}
	g.put("key", "value")
}

// A leader that claims the address of another member as its own does not get it.
func TestTheLeaderTakesNobodysAddress(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	l := g.leader()
	before := l.addresses()
	if err := l.MoveMember(testContext(t), l.name, g.others(l)[0].address); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("another member answers there: %v", err)
	}
	if now := l.addresses(); !slices.Equal(now, before) {
		t.Errorf("the addresses were %v and are %v", before, now)
	}
}

// One process that responds at its old and its new address is not treated as a copy.
func TestAMemberMayHaveTwoAddresses(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	l := g.leader()
	for _, m := range []*member{l, g.others(l)[0]} {
		if err := l.MoveMember(testContext(t), m.name, strings.Replace(m.address, "127.0.0.1", "localhost", 1)); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
	g.put("key", "value")
}

// The status of every member shows the leader's address.
func TestStatusNamesTheLeadersAddress(t *testing.T) {
	skipRaftsRace(t)
	t.Parallel()
	g := newGroup(t, 3, nil)
	g.checkSameState()
	for _, m := range g.members {
		wait.Until(t, m.name+" knows the leader's address", func() bool {
			l, st := g.leader(), m.Status()
			return st.LeaderID == l.name && st.LeaderAddress == l.address
		})
	}
}
