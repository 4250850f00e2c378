package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestWhatRaftsErrorsMean(t *testing.T) {
	t.Parallel()
	for err, kind := range map[error]protocol.Kind{
		raft.ErrNotLeader:                    protocol.NotLeader,
		raft.ErrLeadershipTransferInProgress: protocol.Unavailable,
		raft.ErrEnqueueTimeout:               protocol.Busy,
		raft.ErrAbortedByRestore:             protocol.Unavailable,
		raft.ErrLeadershipLost:               protocol.UnknownOutcome,
		raft.ErrRaftShutdown:                 protocol.UnknownOutcome,
		errors.New("a disk's"):               protocol.UnknownOutcome,
	} {
		if got := protocol.KindOf(applyError(err)); got != kind {
			t.Errorf("%v is %v, not %v", err, got, kind)
		}
	}
}

// The batcher joins encoded commands to one valid record.Entry, and each command gets its
// own result.
func TestEachCommandGetsItsOwnResult(t *testing.T) {
	t.Parallel()
	g := newGroupInEveryTier(t, 1, nil)
	m := g.members[0]
	const n = 300
	var callers sync.WaitGroup
	for i := range n {
		callers.Go(func() {
			key := fmt.Sprintf("key-%d", i)
			cmd := putCommand(key, key)
			if i%3 == 0 {
				cmd.GetCommit().Bucket = "not a bucket"
			}
			r, err := m.Propose(testContext(t), cmd)
			switch {
			case err != nil:
				t.Errorf("%s: %v", key, err)
			case i%3 == 0 && protocol.Kind(r.Kind) != protocol.InvalidArgument:
				t.Errorf("%s: kind %d", key, r.Kind)
			case i%3 != 0 && (r.Kind != 0 || r.GetCommit() == nil):
				t.Errorf("%s: %v", key, r)
			}
		})
	}
	callers.Wait()
	for i := range n {
		key := fmt.Sprintf("key-%d", i)
		if got, err := m.get(testContext(t), pb.Level_LEVEL_LINEARIZABLE, key); err != nil || (got == key) != (i%3 != 0) {
			t.Fatalf("%s reads %q, %v", key, got, err)
		}
	}
	if s := m.Status(); s.Commands < n || s.Entries >= s.Commands {
		t.Fatalf("%d commands in %d entries", s.Commands, s.Entries)
	}
}

func TestLimitsOfACommand(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1, nil)
	m := g.members[0]
	big := putCommand("key", "")
	big.Request = strings.Repeat("x", protocol.MaxEntrySize)
	if _, err := m.Propose(testContext(t), big); protocol.KindOf(err) != protocol.TooLarge {
		t.Fatalf("a command above an entry: %v", err)
	}
	big.Request = strings.Repeat("x", protocol.MaxEntrySize-200)
	if _, err := m.Propose(testContext(t), big); err != nil {
		t.Fatalf("a command of nearly an entry: %v", err)
	}
}

// The queue has a limit, and a proposal beyond it gets Busy at once.
func TestFullQueueIsBusy(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 3, nil)
	l := g.leader()
	g.isolate(l)
	ctx, cancel := context.WithCancel(testContext(t))
	var callers sync.WaitGroup
	busy := make(chan error, 1)
	for range MaxQueued + (MaxInFlight+1)*MaxBatch + 100 {
		callers.Go(func() {
			_, err := l.Propose(ctx, putCommand("key", "value"))
			if protocol.KindOf(err) == protocol.Busy {
				select {
				case busy <- err:
				default:
				}
			}
		})
	}
	<-busy
	cancel()
	callers.Wait()
}
