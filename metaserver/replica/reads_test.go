package replica

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestIsolatedLeaderServesNothing(t *testing.T) {
	t.Parallel()
	g := newGroupInEveryTier(t, 3, func(cfg *Config) {
		electsByItself(cfg)
		cfg.ReadTimeout = 2 * time.Second
	})
	g.put("key", "old")
	old := g.leader()
	g.isolate(old)
	outcome := make(chan error, 1)
	go func() {
		_, err := old.Propose(testContext(t), putCommand("key", "lost"))
		outcome <- err
	}()
	if got, err := old.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "key"); err == nil {
		t.Fatalf("an isolated leader read %q", got)
	}
	switch kind := protocol.KindOf(<-outcome); kind {
	case protocol.UnknownOutcome, protocol.NotLeader:
	default:
		t.Fatalf("an isolated leader's proposal: %v", kind)
	}
	wait.Until(t, "the others have a leader", func() bool {
		for _, m := range g.others(old) {
			if m.lead.now.Load().Leader {
				return true
			}
		}
		return false
	})
	g.put("key", "new")
	if got, err := old.get(testContext(t), pb.Level_LEVEL_STALE, "key"); err != nil || got != "old" {
		t.Fatalf("a stale read: %q, %v", got, err)
	}
	g.net.heal()
	g.checkSameState()
}

// A round first asks only as many members as it needs. If they do not respond, it asks the
// others.
func TestReadsGoOnWithoutOneMember(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, electsByItself)
	g.put("key", "value")
	for _, m := range g.members {
		g.isolate(m)
		if got := g.read("key"); got != "value" {
			t.Fatalf("read %q without %s", got, m.name)
		}
		g.net.heal()
	}
}

// A leader is deposed without noticing it. Late acknowledgements then reach it, which its
// followers sent before that. They satisfy raft's VerifyLeader, which does not know when an
// acknowledgement was sent. A read that relied on it would return a value that another
// leader has replaced. View with LEVEL_LINEARIZABLE refuses such a read.
func TestHeldBackAcknowledgementsProveNothing(t *testing.T) {
	t.Parallel()
	const attempts = 5
	for range attempts {
		if runHeldBack(t) {
			return
		}
	}
	t.Fatalf("in %d attempts the schedule did not come about: the old leader stepped down by itself", attempts)
}

// runHeldBack runs the test once. It returns false if the old leader stepped down by
// itself, which proves nothing.
func runHeldBack(t *testing.T) (judged bool) {
	g := newGroup(t, 3, nil)
	defer g.close()
	g.put("key", "old")
	g.checkSameState() // so that either of the others can be elected
	old := g.leader()
	next, third := g.others(old)[0], g.others(old)[1]
	if _, err := old.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "key"); err != nil {
		return false
	}
	release := g.net.holdAnswers(old.name, next, third)
	defer release()
	first := old.raftNode().VerifyLeader() // sends heartbeats; their answers wait
	g.net.mu.Lock()
	for _, m := range []*member{next, third} {
		g.net.cuts[[2]string{m.name, old.name}] = true
	}
	g.net.mu.Unlock()
	g.net.closeDialed(next.name, old.name)
	g.net.closeDialed(third.name, old.name)
	third.makeCandidate(next)
	wait.Until(t, "another leader", func() bool { return next.lead.now.Load().Leader || third.lead.now.Load().Leader })
	wait.Until(t, "its write", func() bool {
		for _, m := range []*member{next, third} {
			if r, err := m.Propose(testContext(t), putCommand("key", "new")); err == nil && r.Kind == 0 {
				return true
			}
		}
		return false
	})
	naive := old.raftNode().VerifyLeader() // asked after "new" was acknowledged
	if old.raftNode().State() != raft.Leader {
		return false
	}
	if got, err := old.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "key"); protocol.KindOf(err) != protocol.NotLeader {
		t.Fatalf("a deposed leader read %q, %v", got, err)
	}
	release()
	if first.Error() != nil || naive.Error() != nil {
		return false
	}
	if got, err := old.get(testContext(t), pb.Level_LEVEL_STALE, "key"); err != nil || got != "old" {
		t.Fatalf("the naive read gave %q, %v: it is no witness", got, err)
	}
	if got, err := old.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, "key"); protocol.KindOf(err) != protocol.NotLeader {
		t.Fatalf("after VerifyLeader was satisfied, a deposed leader read %q, %v", got, err)
	}
	return true
}

func TestSessionReadsWaitForTheirVersion(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	for i := range 30 {
		want := strconv.Itoa(i)
		version := g.put("key", want)
		for _, m := range g.members {
			v, err := m.View(testContext(t), pb.Level_LEVEL_SESSION, version)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := readKey(v, "key"); err != nil || got != want {
				t.Fatalf("%s read %q after %s was written: %v", m.name, got, want, err)
			}
			_ = v.Close()
		}
	}
	ctx, cancel := context.WithCancel(testContext(t))
	cancel()
	far := protocol.Version{Generation: 9}
	if _, err := g.members[0].View(ctx, pb.Level_LEVEL_SESSION, far); protocol.KindOf(err) != protocol.Canceled {
		t.Fatalf("given up: %v", err)
	}
	ctx, cancel = context.WithTimeout(testContext(t), time.Millisecond)
	defer cancel()
	if _, err := g.members[0].View(ctx, pb.Level_LEVEL_SESSION, far); protocol.KindOf(err) != protocol.Unavailable {
		t.Fatalf("out of time: %v", err)
	}
	if _, err := g.others(g.leader())[0].View(ctx, pb.Level_LEVEL_LINEARIZABLE, far); protocol.KindOf(err) != protocol.NotLeader {
		t.Fatalf("linearizable on a follower: %v", err)
	}
}

// registers is a model of a few keys, each with one value.
var registers = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[string][]porcupine.Operation{}
		for _, o := range history {
			key := o.Input.(operation).key
			byKey[key] = append(byKey[key], o)
		}
		var out [][]porcupine.Operation
		for _, one := range byKey {
			out = append(out, one)
		}
		return out
	},
	Init: func() any { return "" },
	Step: func(s, in, out any) (bool, any) {
		if o := in.(operation); o.write {
			return true, o.value
		}
		return out.(string) == s.(string), s
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v -> %v", in, out) },
}

type operation struct {
	key, value string
	write      bool
}

// never is the return time of operations whose outcome is unknown.
const never = 1 << 62

// history collects operations with their times, all measured by one monotonic clock.
type history struct {
	mu    sync.Mutex
	start time.Time
	ops   []porcupine.Operation
}

func (h *history) now() int64 { return int64(time.Since(h.start)) }

func (h *history) add(o porcupine.Operation) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if o.Return == never {
		o.ClientId = 1000 + len(h.ops) // a client begins its next operation before this one returns
	}
	h.ops = append(h.ops, o)
}

func TestHistoriesAreLinearizable(t *testing.T) {
	t.Parallel()
	seed := chance.Seed(t)
	g := newGroup(t, 3, func(cfg *Config) {
		electsByItself(cfg)
		cfg.ReadTimeout, cfg.SnapshotThreshold, cfg.TrailingLogs = time.Second, 200, 50
	})
	h := &history{start: time.Now()}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for c := range 6 {
		clients.Go(func() { g.runClient(h, c, rand.New(rand.NewPCG(seed, uint64(c))), stop) })
	}
	chaos := rand.New(rand.NewPCG(seed, 99))
	for range 4 {
		l := g.leader()
		g.isolate(l)
		wait.Until(t, "another leader", func() bool {
			for _, m := range g.others(l) {
				if m.lead.now.Load().Leader {
					return true
				}
			}
			return false
		})
		if chaos.IntN(2) == 0 {
			l.kill()
			l.start()
		}
		g.net.heal()
		before := h.len()
		wait.Until(t, "some operations in peace", func() bool { return h.len() > before+100 })
	}
	close(stop)
	clients.Wait()
	g.checkSameState()
	h.checkLinearizable(t)
}

func (h *history) len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// runClient reads and writes through random members until stop is closed.
func (g *group) runClient(h *history, id int, r *rand.Rand, stop <-chan struct{}) {
	for n := 0; ; n++ {
		select {
		case <-stop:
			return
		default:
		}
		m := g.members[r.IntN(len(g.members))]
		o := operation{key: fmt.Sprintf("key-%d", r.IntN(3)), write: r.IntN(2) == 0}
		if o.write {
			o.value = fmt.Sprintf("%d-%d", id, n)
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		h.runOperation(ctx, m.currentReplica(), id, o)
		cancel()
	}
}

// runOperation runs one operation and records it. A write whose outcome is unknown may take
// effect at any later time. Failed reads, and writes that were certainly not done, are not
// recorded.
func (h *history) runOperation(ctx context.Context, m *Replica, id int, o operation) {
	call := h.now()
	if !o.write {
		got, err := getFrom(ctx, m, pb.Level_LEVEL_LINEARIZABLE, o.key)
		if err == nil {
			h.add(porcupine.Operation{ClientId: id, Input: o, Output: got, Call: call, Return: h.now()})
		}
		return
	}
	_, err := m.Propose(ctx, putCommand(o.key, o.value))
	switch protocol.KindOf(err) {
	case 0:
		h.add(porcupine.Operation{ClientId: id, Input: o, Output: "", Call: call, Return: h.now()})
	case protocol.UnknownOutcome:
		h.add(porcupine.Operation{Input: o, Output: "", Call: call, Return: never})
	}
}

func (h *history) checkLinearizable(t *testing.T) {
	reads := 0
	for _, o := range h.ops {
		if !o.Input.(operation).write {
			reads++
		}
	}
	result, info := porcupine.CheckOperationsVerbose(registers, h.ops, waitTimeout)
	t.Logf("%d operations, %d reads: %s", len(h.ops), reads, result)
	if result == porcupine.Illegal {
		path := t.TempDir() + "/history.html"
		_ = porcupine.VisualizePath(registers, info, path)
		t.Fatalf("the history is not linearizable: %s", path)
	}
	if reads == 0 || len(h.ops) == reads {
		t.Fatal("the history proves nothing")
	}
}
