package replica

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ashlar/ashlar/protocol"
)

// commandTag is the tag of field 1 of record.Entry, length-delimited. An entry consists of
// its commands, each after this byte and its length.
const commandTag = 1<<3 | 2

const (
	// maxBatchRows bounds the metadata rows that one log entry touches, as estimated by state.EstimateRows. It leaves a
	// margin for the responses that a client session stores for retries, which the estimate omits. If an entry still
	// touches too many rows, apply returns Busy.
	maxBatchRows = protocol.MaxEntryRows - protocol.SessionWindow
	// maxGather bounds how long a batch waits for the next commands of the previous batch's callers.
	maxGather = 10 * time.Millisecond
	// maxHurry bounds how many log entries skip the group commit delay (maxGather) after a delay has collected too few
	// commands.
	maxHurry = 64
)

// batcher implements group commit: it packs commands into log entries. Every entry costs each member several fsyncs and
// the same CPU time however few commands it has, so commands share entries:
//
//   - While an entry is in flight, commands accumulate for the next one, which is sent early only if it is half full.
//   - Callers that were just answered often have their next command ready at once. An entry
//     waits for them, but never longer than half the time that the last one took. Without
//     that, callers split into two groups that take turns, and each waits for the other.
//
// The outcome of a command is unknown only if raft has got its entry and has not responded.
type batcher struct {
	apply    func(entry []byte) raft.ApplyFuture
	inFlight int
	gather   time.Duration // maxGather, but for tests
	queue    chan *proposal
	answered chan answered
	stop     chan struct{}
	stopped  chan struct{}
	counts   batchCounts

	// The remaining fields are used only by the run goroutine, and by close after run has returned.

	// waiting are the commands for the next log entry, and size is their total count, bytes and rows.
	waiting []*proposal
	size    load
	// flying is the number of entries in flight in raft.
	flying int
	// took is the latency of the last entry. expected is the predicted number of commands for the next entry: those
	// already queued, plus one from each caller of the last entry.
	took     time.Duration
	expected int
	// hurry is how many more entries skip the batching delay, because recent delays brought too few commands. penalty
	// is the value from which hurry last counted down.
	hurry, penalty int
}

// answered describes an entry whose commands have their outcomes.
type answered struct {
	commands int
	took     time.Duration
}

// load is the share of a log entry's limits that commands use.
type load struct{ commands, bytes, rows int }

func loadOf(p *proposal) load {
	return load{commands: 1, bytes: 1 + binary.MaxVarintLen32 + len(p.bytes), rows: p.rows}
}

func (l load) plus(m load) load {
	return load{l.commands + m.commands, l.bytes + m.bytes, l.rows + m.rows}
}

// fits reports whether l is within the limits of one log entry. A single command always is.
func (l load) fits() bool {
	return l.commands <= 1 || l.commands <= MaxBatch && l.bytes <= protocol.MaxEntrySize && l.rows <= maxBatchRows
}

// batchCounts counts entries, the commands in them, and the entries that have their outcome.
type batchCounts struct{ entries, commands, finished atomic.Uint64 }

func newBatcher(apply func(entry []byte) raft.ApplyFuture, inFlight int) *batcher {
	return &batcher{
		apply:    apply,
		inFlight: inFlight,
		gather:   maxGather,
		queue:    make(chan *proposal, MaxQueued),
		answered: make(chan answered, inFlight),
		stop:     make(chan struct{}),
		stopped:  make(chan struct{}),
	}
}

// run sends entries until stop is closed.
func (b *batcher) run() {
	defer close(b.stopped)
	for b.awaitTurn() && b.awaitCallers() {
		if batch, entry := b.pack(); len(batch) > 0 {
			b.send(batch, entry)
		}
	}
}

// awaitTurn returns true when the next entry may be sent, and false after stop.
func (b *batcher) awaitTurn() bool {
	for {
		select {
		case <-b.stop:
			return false
		default:
		}
		b.takeQueued()
		if len(b.waiting) > 0 && (b.flying == 0 || b.flying < b.inFlight && !b.size.plus(b.size).fits()) {
			return true
		}
		queue := b.queue
		if !b.size.fits() {
			queue = nil
		}
		select {
		case p := <-queue:
			b.add(p)
		case a := <-b.answered:
			b.flying--
			b.took, b.expected = a.took, a.commands+len(b.waiting)+len(b.queue)
		case <-b.stop:
			return false
		}
	}
}

// awaitCallers gives the callers of the last entry time to come back with their next
// commands. It returns false after stop.
func (b *batcher) awaitCallers() bool {
	missing := b.expected - len(b.waiting)
	if b.flying > 0 || missing <= 0 || !b.size.fits() {
		return true
	}
	if b.hurry > 0 {
		b.hurry--
		return true
	}
	timeout := time.NewTimer(min(b.took/2, b.gather))
	defer timeout.Stop()
	for came := 0; came < missing && b.size.fits(); came++ {
		select {
		case p := <-b.queue:
			b.add(p)
		case <-timeout.C:
			if 3*came < missing {
				b.penalty = min(2*b.penalty+1, maxHurry)
				b.hurry = b.penalty
			}
			return true
		case <-b.stop:
			return false
		}
	}
	b.penalty = 0
	return true
}

// takeQueued takes commands for the next entry out of the queue, as long as they fit.
func (b *batcher) takeQueued() {
	for b.size.fits() {
		select {
		case p := <-b.queue:
			b.add(p)
		default:
			return
		}
	}
}

func (b *batcher) add(p *proposal) {
	b.waiting, b.size = append(b.waiting, p), b.size.plus(loadOf(p))
}

// pack makes an entry of the first commands that fit. The others wait for the next one.
func (b *batcher) pack() (batch []*proposal, entry []byte) {
	var size load
	taken := 0
	for _, p := range b.waiting {
		if !size.plus(loadOf(p)).fits() {
			break
		}
		taken++
		if p.taken.Swap(true) {
			continue
		}
		size = size.plus(loadOf(p))
		if p.before == nil {
			entry = appendCommand(entry, p.bytes)
		} else {
			entry = appendCommand(appendCommand(appendCommand(entry, p.before), p.bytes), p.after)
		}
		batch = append(batch, p)
	}
	rest := b.waiting[taken:]
	b.waiting, b.size = nil, load{}
	for _, p := range rest {
		b.add(p)
	}
	return batch, entry
}

func appendCommand(entry, command []byte) []byte {
	entry = binary.AppendUvarint(append(entry, commandTag), uint64(len(command)))
	return append(entry, command...)
}

// send gives an entry to raft.
func (b *batcher) send(batch []*proposal, entry []byte) {
	b.flying++
	began := time.Now()
	future := b.apply(entry)
	go func() {
		b.tellResults(batch, future)
		b.counts.finished.Add(1)
		b.answered <- answered{len(batch), time.Since(began)}
	}()
}

// tellResults waits for an entry's future and sends each command its outcome.
func (b *batcher) tellResults(batch []*proposal, future raft.ApplyFuture) {
	b.counts.entries.Add(1)
	b.counts.commands.Add(uint64(len(batch)))
	if err := future.Error(); err != nil {
		err = applyError(err)
		for _, p := range batch {
			p.done <- outcome{err: err}
		}
		return
	}
	a, _ := future.Response().(applied)
	if p := batch[0]; p.before != nil {
		p.done <- a.outcomeOf(1, 3)
		return
	}
	for i, p := range batch {
		p.done <- a.outcomeOf(i, len(batch))
	}
}

// outcomeOf returns the outcome of command i of n. If the whole entry was refused, there is
// one result for all its commands.
func (a applied) outcomeOf(i, n int) outcome {
	switch {
	case a.err != nil:
		return outcome{err: protocol.Errorf(protocol.UnknownOutcome, "this metaserver failed while it applied the command: %w", a.err)}
	case len(a.results) == n:
		return outcome{result: a.results[i]}
	case len(a.results) == 1:
		return outcome{result: a.results[0]}
	default:
		return outcome{err: protocol.Errorf(protocol.UnknownOutcome, "%d results for %d commands", len(a.results), n)}
	}
}

// close stops sending commands. It returns when the commands in flight have their outcome, or when ctx ends. Queued
// commands fail when the replica has stopped.
func (b *batcher) close(ctx context.Context) {
	close(b.stop)
	select {
	case <-b.stopped:
	case <-ctx.Done():
		return
	}
	for ; b.flying > 0; b.flying-- {
		select {
		case <-b.answered:
		case <-ctx.Done():
			return
		}
	}
}

// isIdle reports whether every entry that raft was given has its outcome.
func (b *batcher) isIdle() bool { return b.counts.finished.Load() == b.counts.entries.Load() }
