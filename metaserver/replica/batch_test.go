package replica

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// newIdleBatcher returns a batcher that sends nothing. A test takes its batches.
func newIdleBatcher() *batcher { return newBatcher(nil, 1) }

// collect returns the next batch of an idle batcher.
func (b *batcher) collect() (batch []*proposal, entry []byte) {
	b.takeQueued()
	return b.pack()
}

func (b *batcher) enqueue(size, rows int) *proposal {
	p := &proposal{bytes: make([]byte, size), rows: rows, done: make(chan outcome, 1)}
	b.queue <- p
	return p
}

func TestNothingComesBetweenEnclosedCommands(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	b.enqueue(10, 1)
	b.queue <- &proposal{before: []byte("a"), bytes: []byte("b"), after: []byte("c"), rows: maxBatchRows + 1}
	b.enqueue(10, 1)
	b.collect()
	if batch, entry := b.collect(); len(batch) != 1 || string(entry) != string([]byte{commandTag, 1, 'a', commandTag, 1, 'b', commandTag, 1, 'c'}) {
		t.Fatalf("%d proposals in the entry %q", len(batch), entry)
	}
}

func TestLimitsOfABatch(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	for range MaxBatch + 10 {
		b.enqueue(10, 1)
	}
	if batch, _ := b.collect(); len(batch) != MaxBatch {
		t.Fatalf("%d commands in one entry", len(batch))
	}
	if batch, _ := b.collect(); len(batch) != 10 {
		t.Fatalf("%d commands in the next", len(batch))
	}
	for range 5 {
		b.enqueue(100<<10, 1)
	}
	for want := 2; want > 0; want-- {
		batch, entry := b.collect()
		if len(batch) != 2 || len(entry) > protocol.MaxEntrySize {
			t.Fatalf("%d commands, %d bytes", len(batch), len(entry))
		}
	}
	b.collect()
	b.enqueue(10, maxBatchRows-5)
	b.enqueue(10, 6)
	if batch, _ := b.collect(); len(batch) != 1 {
		t.Fatalf("%d commands of too many rows", len(batch))
	}
	b.collect()
	b.enqueue(10, 10*protocol.MaxEntryRows)
	if batch, _ := b.collect(); len(batch) != 1 {
		t.Fatal("a command that is large by itself never goes")
	}
}

func TestWithdrawnCommandsAreNotProposed(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	first, second := b.enqueue(1, 1), b.enqueue(2, 1)
	if _, err := first.withdraw(protocol.Canceled, context.Canceled); protocol.KindOf(err) != protocol.Canceled {
		t.Fatalf("withdrawn in time: %v", err)
	}
	batch, entry := b.collect()
	if len(batch) != 1 || batch[0] != second || len(entry) != 1+1+2 {
		t.Fatalf("%d commands, %d bytes", len(batch), len(entry))
	}
	if _, err := second.withdraw(protocol.Canceled, context.Canceled); protocol.KindOf(err) != protocol.UnknownOutcome {
		t.Fatalf("withdrawn too late: %v", err)
	}
	second.done <- outcome{result: &record.Result{}}
	if r, err := second.withdraw(protocol.Canceled, context.Canceled); err != nil || r == nil {
		t.Fatalf("the outcome was there: %v", err)
	}
}

func TestEntryIsRecordEntry(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	want := &record.Entry{}
	for i := range 3 {
		cmd := putCommand(fmt.Sprintf("key-%d", i), strings.Repeat("v", i*100))
		bytes, err := cmd.MarshalVT()
		if err != nil {
			t.Fatal(err)
		}
		b.queue <- &proposal{bytes: bytes, done: make(chan outcome, 1)}
		want.Commands = append(want.Commands, cmd)
	}
	_, entry := b.collect()
	got, err := want.MarshalVT()
	if err != nil || string(got) != string(entry) {
		t.Fatalf("%x\n%x, %v", entry, got, err)
	}
}

// TestBatchesFitIntoEntries: apply never refuses a command as Busy because its batch is too
// large for one entry.
func TestBatchesFitIntoEntries(t *testing.T) {
	t.Parallel()
	m, err := state.Open(table.NewMemory())
	if err != nil {
		t.Fatal(err)
	}
	b := newIdleBatcher()
	index := uint64(0)
	run := func(commands ...*record.Command) {
		t.Helper()
		for _, c := range commands {
			bytes, err := c.MarshalVT()
			if err != nil {
				t.Fatal(err)
			}
			b.queue <- &proposal{bytes: bytes, rows: state.EstimateRows(c)}
		}
		for left := len(commands); left > 0; {
			batch, entry := b.collect()
			left -= len(batch)
			index++
			results, err := m.Apply(index, 1, entry)
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range results {
				if r.GetKind() != 0 {
					t.Fatalf("command %d of %d: %s: %s", i, len(batch), protocol.Kind(r.GetKind()), r.GetDetail())
				}
			}
		}
	}
	run(&record.Command{Body: &record.Command_Bootstrap{Bootstrap: &record.Bootstrap{
		Cluster: append(make([]byte, 15), 1), Settings: &record.Settings{Redundancy: 1, Quorum: 1},
	}}})
	var opens, commits, closes []*record.Command
	for i := range byte(100) {
		session := append(make([]byte, 15), i+1)
		opens = append(opens, &record.Command{Body: &record.Command_OpenSession{OpenSession: &record.OpenSession{Session: session}}})
		for n := range uint64(protocol.SessionWindow) {
			call := &pb.Call{Session: session, Opened: &pb.Version{Generation: 1, Counter: uint64(i) + 2}, Sequence: n + 1, LowestUnacked: 1}
			commits = append(commits, &record.Command{Body: &record.Command_Commit{Commit: &pb.CommitRequest{Call: call, Bucket: "bucket", Name: "name"}}})
		}
		closes = append(closes, &record.Command{Body: &record.Command_CloseSession{CloseSession: &record.CloseSession{Session: session}}})
	}
	run(opens...)
	run(commits...)
	run(closes...)
}

// slowRaft has entries until a test answers them.
type slowRaft struct{ entries chan *slowEntry }

type slowEntry struct {
	commands int
	answer   chan struct{}
}

func (e *slowEntry) Error() error  { <-e.answer; return nil }
func (e *slowEntry) Index() uint64 { return 0 }
func (e *slowEntry) Response() any { return applied{results: make([]*record.Result, e.commands)} }

// startBatcher starts a batcher whose entries the test answers.
func startBatcher(t *testing.T) (*batcher, *slowRaft) {
	r := &slowRaft{entries: make(chan *slowEntry, 10)}
	b := newBatcher(func(entry []byte) raft.ApplyFuture {
		e := &slowEntry{commands: strings.Count(string(entry), string(rune(commandTag))), answer: make(chan struct{})}
		r.entries <- e
		return e
	}, 2)
	return b, r
}

// Commands gather while raft has an entry. The next one goes early only if it is half full.
func TestCommandsShareTheNextEntry(t *testing.T) {
	t.Parallel()
	b, r := startBatcher(t)
	go b.run()
	b.enqueue(1, 1)
	first := <-r.entries
	for range 5 {
		b.enqueue(1, 1)
	}
	close(first.answer)
	second := <-r.entries
	if first.commands != 1 || second.commands != 5 {
		t.Fatalf("%d and %d commands", first.commands, second.commands)
	}
	for range MaxBatch/2 + 1 {
		b.enqueue(1, 1)
	}
	third := <-r.entries
	if third.commands != MaxBatch/2+1 {
		t.Fatalf("%d commands went before the answer", third.commands)
	}
	close(second.answer)
	close(third.answer)
	b.close(testContext(t))
}

// Two callers that began at different moments soon share each entry.
func TestEntryWaitsForTheCallersOfTheLastOne(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	b.gather = time.Hour
	b.took, b.expected = 2*time.Hour, 2
	b.enqueue(1, 1)
	b.takeQueued()
	b.enqueue(1, 1)
	if !b.awaitCallers() || len(b.waiting) != 2 {
		t.Fatalf("%d commands in the entry", len(b.waiting))
	}
	close(b.stop)
	b.expected = 3
	if b.awaitCallers() {
		t.Fatal("the entry went after the stop")
	}
}

// If callers do not come back, entries go without waiting, for longer each time.
func TestEntryDoesNotWaitForCallersThatLeft(t *testing.T) {
	t.Parallel()
	b := newIdleBatcher()
	b.enqueue(1, 1)
	b.takeQueued()
	for _, hurry := range []int{1, 3, 7, 15, 31, 63, 64, 64} {
		b.took, b.expected = time.Nanosecond, 10
		if !b.awaitCallers() || b.hurry != hurry {
			t.Fatalf("%d entries do not wait, not %d", b.hurry, hurry)
		}
		b.took, b.gather = time.Hour, time.Hour
		for ; b.hurry > 0; b.awaitCallers() {
		}
	}
}

func TestCloseOfABatcherLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	b, r := startBatcher(t)
	go b.run()
	b.enqueue(1, 1)
	entry := <-r.entries
	defer close(entry.answer)
	ctx, cancel := context.WithCancel(testContext(t))
	closed := make(chan struct{})
	go func() { b.close(ctx); close(closed) }()
	<-b.stopped
	select {
	case <-closed:
		t.Fatal("close did not wait for an entry on its way")
	default:
	}
	cancel()
	<-closed
}
