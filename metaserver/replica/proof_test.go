package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// getAnywhere is a linearizable read on a leader or a follower, as the client port does it.
func getAnywhere(ctx context.Context, r *Replica, key string) (string, error) {
	v, err := r.View(ctx, pb.Level_LEVEL_LINEARIZABLE, protocol.Version{})
	if protocol.KindOf(err) == protocol.NotLeader {
		v, err = r.ViewAsFollower(ctx)
	}
	if err != nil {
		return "", err
	}
	defer v.Close()
	return readKey(v, key)
}

// awaitRead waits until m serves a linearizable read of the key "a", which must have this value.
func (m *member) awaitRead(want string) {
	m.g.t.Helper()
	wait.Until(m.g.t, m.name+" serves a read", func() bool {
		got, err := getAnywhere(testContext(m.g.t), m.Replica, "a")
		if err == nil && got != want {
			m.g.t.Fatalf("%s reads %q, want %q", m.name, got, want)
		}
		return err == nil
	})
}

// refusalTime ends a read that must not succeed. One that breaks a rule succeeds at once.
const refusalTime = 500 * time.Millisecond

// expectNotOld fails if m shows the old value of the key "a".
func (m *member) expectNotOld() error {
	ctx, cancel := context.WithTimeout(context.Background(), refusalTime)
	defer cancel()
	if got, err := getAnywhere(ctx, m.Replica, "a"); err == nil && got == "old" {
		return fmt.Errorf("%s reads the old value", m.name)
	}
	return nil
}

// newGroupWithOld returns a group whose members have all served the value "old" of the key "a".
func newGroupWithOld(t *testing.T, voters int) (g *group, leader *member, followers []*member) {
	g = newGroupInEveryTier(t, voters, nil)
	g.put("a", "old")
	g.checkSameState()
	for _, m := range g.members {
		m.awaitRead("old")
	}
	return g, g.leader(), g.others(g.leader())
}

// electApart cuts the two sides off from each other. The first member of the majority becomes its leader, and writes
// the value "new".
func (g *group) electApart(minority, majority []*member) {
	for _, x := range minority {
		for _, y := range majority {
			g.net.cut(x.name, y.name)
		}
	}
	majority[0].winAndWrite()
}

func (m *member) winAndWrite() {
	wait.Until(m.g.t, m.name+" leads and has written", func() bool {
		m.makeCandidate(m)
		r, err := m.Propose(testContext(m.g.t), putCommand("a", "new"))
		return err == nil && r.Kind == 0
	})
}

// Each of proofScenarios returns an error if a read is stale, which happens without its rule. It calls mutate for the
// member that applies the rule.
var proofScenarios = []struct {
	name string
	rule rule
	run  func(t *testing.T, mutate func(*member)) error
}{
	{"a follower is cut off after a read", askedAfter, func(t *testing.T, mutate func(*member)) error {
		g, _, followers := newGroupWithOld(t, 3)
		mutate(followers[0])
		g.isolate(followers[0])
		g.put("a", "new")
		return followers[0].expectNotOld()
	}},
	{"a follower and its leader are two of five", fromMajority, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 5)
		mutate(followers[0])
		g.electApart([]*member{leader, followers[0]}, followers[1:])
		return followers[0].expectNotOld()
	}},
	{"a leader is alone", fromMajority, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 3)
		mutate(leader)
		g.electApart([]*member{leader}, followers)
		return leader.expectNotOld()
	}},
	{"a deposed leader reaches the voters of the next", noHigherTerm, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 3)
		mutate(leader)
		for _, m := range followers {
			defer g.net.holdEntries(leader, m)()
			g.net.cutDialed(m.name, leader.name)
		}
		defer g.net.holdAnswers(leader.name, followers...)()
		followers[0].winAndWrite()
		return leader.expectNotOld()
	}},
	{"a new leader does not know the last commit", ownEntryFirst, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 3)
		next, third := followers[0], followers[1]
		mutate(next)
		g.storeWithoutCommit(leader, next, "new")
		g.isolate(leader)
		defer g.net.holdEntries(next, third)()
		wait.Until(t, "raft has a new leader", func() bool {
			next.makeCandidate(next)
			return next.raftNode().State() == raft.Leader
		})
		ctx, cancel := context.WithTimeout(context.Background(), refusalTime)
		defer cancel()
		return next.expectNotOldAfter(next.awaitProofAsLeader(ctx))
	}},
	{"a follower has missed two new voters", sameVoters, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 3)
		behind, majority := followers[0], followers[1:]
		mutate(behind)
		release := g.net.holdEntries(leader, behind)
		defer release()
		for _, name := range []string{"m3", "m4"} {
			m := g.newMember(name)
			m.start()
			mustSucceed(t, leader.addVoterUnchecked(m))
			majority = append(majority, m)
		}
		last, _ := leader.logs.LastIndex()
		for _, m := range majority {
			wait.Until(t, m.name+" knows all voters", func() bool { return m.raftNode().LastIndex() >= last })
		}
		g.electApart([]*member{leader, behind}, majority)
		confirmed, err := behind.roundsAsFollower.awaitRound(testContext(t))
		release()
		if err == nil {
			wait.Until(t, "the follower has caught up", func() bool { return behind.raftNode().CommitIndex() >= confirmed.index })
		}
		return behind.expectNotOldAfter(err)
	}},
	{"a follower lags", commitApplied, func(t *testing.T, mutate func(*member)) error {
		g, leader, followers := newGroupWithOld(t, 3)
		mutate(followers[0])
		defer g.net.holdEntries(leader, followers[0])()
		g.put("a", "new")
		return followers[0].expectNotOld()
	}},
	{"a follower has shown what the leader has not applied", commitApplied, func(t *testing.T, mutate func(*member)) error {
		_, leader, followers := newGroupWithOld(t, 3)
		mutate(leader)
		leader.states.mu.Lock() // This stops its applier.
		defer leader.states.mu.Unlock()
		leader.appendUnbatched("new")
		wait.Until(t, "a follower shows the new value", func() bool {
			got, _ := getAnywhere(testContext(t), followers[0].Replica, "a")
			return got == "new"
		})
		ctx, cancel := context.WithTimeout(context.Background(), refusalTime)
		defer cancel()
		if leader.awaitProofAsLeader(ctx) == nil {
			return fmt.Errorf("the leader would show version %s after %s", leader.Version(), followers[0].Version())
		}
		return nil
	}},
}

// addVoterUnchecked does not compare digests first, for which it would wait for a follower that lags.
func (m *member) addVoterUnchecked(other *member) error {
	mustSucceed(m.g.t, other.SetCluster(m.g.cluster))
	change := endWith(m.raftNode().AddVoter(raft.ServerID(other.name), raft.ServerAddress(other.address), 0, 0), m.ended)
	return change.Error()
}

// expectNotOldAfter is expectNotOld for a read whose proof has ended with err.
func (m *member) expectNotOldAfter(err error) error {
	if got, _ := m.get(testContext(m.g.t), pb.Level_LEVEL_STALE, "a"); err == nil && got == "old" {
		return fmt.Errorf("%s reads the old value", m.name)
	}
	return nil
}

// storeWithoutCommit writes a value that the follower stores, and of whose commit it hears nothing from the leader.
func (g *group) storeWithoutCommit(leader, follower *member, value string) {
	gate := make(chan struct{})
	g.net.afterWrite.Store([2]string{leader.name, follower.name}, heldAfter{[]byte(value), gate})
	g.t.Cleanup(func() { close(gate) })
	// Without the others, the entry cannot be committed before it has been sent to this follower.
	for _, m := range g.others(leader) {
		if m != follower {
			defer g.net.holdEntries(leader, m)()
		}
	}
	g.put("a", value)
	last, _ := leader.logs.LastIndex()
	wait.Until(g.t, "the follower has the entry", func() bool { return follower.raftNode().LastIndex() >= last })
}

func TestProofsGiveNoStaleRead(t *testing.T) {
	t.Parallel()
	tier.Need(t, tier.CI)
	for _, s := range proofScenarios {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if err := s.run(t, func(*member) {}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// The response of the leader tells a follower of the commit, so a read does not wait for the next call of raft.
func TestAFollowerReadsWhatItHasOnlyStored(t *testing.T) {
	t.Parallel()
	g, leader, followers := newGroupWithOld(t, 3)
	g.storeWithoutCommit(leader, followers[0], "new")
	if got, err := followers[0].get(testContext(t), pb.Level_LEVEL_STALE, "a"); err != nil || got != "old" {
		t.Fatalf("before the read, the follower has %q, %v", got, err)
	}
	followers[0].awaitRead("new")
}

// A sole member has no follower that could be ahead of it.
func TestTheOnlyMemberReadsWhileItsApplierWaits(t *testing.T) {
	t.Parallel()
	_, m, _ := newGroupWithOld(t, 1)
	m.states.mu.Lock()
	defer m.states.mu.Unlock()
	before := m.raftNode().CommitIndex()
	m.appendUnbatched("new")
	wait.Until(t, "the entry is committed", func() bool { return m.raftNode().CommitIndex() > before })
	mustSucceed(t, m.awaitProofAsLeader(testContext(t)))
}

// appendUnbatched gives raft a value for the key "a", and does not wait.
func (m *member) appendUnbatched(value string) {
	command, err := putCommand("a", value).MarshalVT()
	mustSucceed(m.g.t, err)
	m.raftNode().ApplyLog(raft.Log{Data: appendCommand(nil, command)}, 0)
}

// A round does not wait for the responses to the one before it.
func TestRoundsOverlap(t *testing.T) {
	t.Parallel()
	g, leader, followers := newGroupWithOld(t, 3)
	g.net.losesTermRequests.Store(true)
	var reads sync.WaitGroup
	for range 3 {
		before := g.net.lostTermRequests.Load()
		reads.Go(func() {
			if got, err := leader.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "a"); err != nil || got != "old" {
				t.Errorf("read %q, %v", got, err)
			}
		})
		wait.Until(t, "both voters are asked again", func() bool { return g.net.lostTermRequests.Load() >= before+2 })
	}
	g.net.losesTermRequests.Store(false)
	for _, m := range followers {
		g.net.closeDialed(leader.name, m.name)
	}
	reads.Wait()
}

// Clients read at all members, while the seed chooses elections, partitions, lagging followers and changes of members.
func TestReadsAtAllVotersAreLinearizable(t *testing.T) {
	t.Parallel()
	tier.Need(t, tier.CI)
	for _, voters := range []int{3, 5} {
		t.Run(fmt.Sprint(voters), func(t *testing.T) {
			t.Parallel()
			seed := chance.Seed(t)
			g := newGroup(t, voters, func(cfg *Config) { cfg.HeartbeatTimeout, cfg.ReadTimeout = time.Second, 200*time.Millisecond })
			spare := g.newMember("m9")
			spare.start()
			h, stop := &history{start: time.Now()}, make(chan struct{})
			var clients sync.WaitGroup
			var atFollowers atomic.Int64
			for c := range 4 {
				clients.Go(func() { g.runClientEverywhere(h, c, rand.New(rand.NewPCG(seed, uint64(c))), &atFollowers, stop) })
			}
			defer clients.Wait()
			stopClients := sync.OnceFunc(func() { close(stop) })
			defer stopClients()
			faults := rand.New(rand.NewPCG(seed, 99))
			order := faults.Perm(len(readFaults))
			for range tier.Pick(0, 3, 10) {
				order = append(order, faults.Perm(len(readFaults))...)
			}
			for _, fault := range order {
				leader := g.leader()
				others := slices.DeleteFunc(g.others(leader), func(m *member) bool { return !hasServer(votersOf(leader.servers()), m.name) })
				faults.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
				t.Logf("after %v, fault %d with the leader %s and %s", time.Since(h.start), fault, leader.name, others[0].name)
				mend := readFaults[fault](g, leader, others, spare)
				h.awaitOperations(t)
				mend()
				h.awaitOperations(t)
			}
			stopClients()
			clients.Wait()
			h.checkLinearizable(t)
			if atFollowers.Load() == 0 {
				t.Fatal("no follower has served a read")
			}
		})
	}
}

// Each of readFaults begins a fault that leaves a majority, and returns its end. others are the other voters.
var readFaults = []func(g *group, leader *member, others []*member, spare *member) (mend func()){
	func(g *group, leader *member, others []*member, _ *member) func() {
		// The old leader keeps as many followers as it can, and does not learn of the election.
		kept := (len(others) - 2) / 2
		for _, x := range append([]*member{leader}, others[:kept]...) {
			for _, y := range others[kept:] {
				g.net.cut(x.name, y.name)
			}
		}
		others[kept].campaign()
		wait.Until(g.t, "the majority has a leader", func() bool {
			return slices.ContainsFunc(others[kept:], func(m *member) bool { return m.lead.now.Load().Leader })
		})
		return g.net.heal
	},
	func(g *group, _ *member, others []*member, _ *member) func() {
		others[0].campaign()
		return func() {}
	},
	func(g *group, _ *member, others []*member, _ *member) func() {
		g.isolate(others[0])
		return g.net.heal
	},
	func(g *group, leader *member, others []*member, _ *member) func() {
		release := g.net.holdEntries(leader, others[0])
		g.t.Cleanup(release)
		return release
	},
	func(g *group, leader *member, others []*member, spare *member) func() {
		release := g.net.holdEntries(leader, others[0])
		g.t.Cleanup(release)
		_ = leader.addVoterUnchecked(spare) // An election may interrupt it.
		return func() {
			release()
			wait.Until(g.t, "the spare has no vote", func() bool {
				now := g.leader()
				return endWith(now.raftNode().DemoteVoter(raft.ServerID(spare.name), 0, 0), now.ended).Error() == nil && g.leader() != spare
			})
		}
	},
}

func (h *history) awaitOperations(t *testing.T) {
	before := h.len()
	wait.Until(t, "more operations", func() bool { return h.len() > before+40 })
}

// runClientEverywhere reads and writes through random members until stop is closed.
func (g *group) runClientEverywhere(h *history, id int, r *rand.Rand, atFollowers *atomic.Int64, stop <-chan struct{}) {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Millisecond): // Refusals take no time, and would use a whole core.
		}
		m := g.members[r.IntN(len(g.members))].currentReplica()
		o := operation{key: fmt.Sprintf("key-%d", r.IntN(2)), write: r.IntN(2) == 0, value: fmt.Sprintf("%d-%d", id, n)}
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		if call := h.now(); o.write {
			h.runOperation(ctx, m, id, o)
		} else if got, err := getAnywhere(ctx, m, o.key); err == nil {
			h.add(porcupine.Operation{ClientId: id, Input: o, Output: got, Call: call, Return: h.now()})
			if !m.lead.now.Load().Leader {
				atFollowers.Add(1)
			}
		}
		cancel()
	}
}
