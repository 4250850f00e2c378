//go:build scenarios

package realsize

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/metaserver/table"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// What the leader's work is assumed to take, with the metadata on an SSD.
const (
	commitTime   = 3 * time.Millisecond
	seekTime     = 10 * time.Microsecond
	readRowTime  = 3 * time.Microsecond
	writeRowTime = 15 * time.Microsecond
)

const term = 1

// queue serves one request after the other, in simulated time.
type queue struct {
	mu     sync.Mutex
	freeAt time.Time
	// used is the sum of all requests.
	used time.Duration
}

// add returns when a request will be done.
func (q *queue) add(takes time.Duration) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now := time.Now(); q.freeAt.Before(now) {
		q.freeAt = now
	}
	q.freeAt, q.used = q.freeAt.Add(takes), q.used+takes
	return q.freeAt
}

// busyTime returns how long the queue has worked so far.
func (q *queue) busyTime() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.used - max(time.Until(q.freeAt), 0)
}

// log is the dispatcher's log, and the table of its state machine.
type log struct {
	begun    time.Time
	written  *table.Memory
	applying queue
	// rowsRead counts what the dispatcher has read.
	rowsRead atomic.Int64
	// countsRisk lets the dispatcher count the blocks at risk in a sample.
	countsRisk bool

	mu      sync.Mutex
	table   machineTable
	machine *state.Machine
	index   uint64
}

type machineTable struct {
	overlay
	log    *log
	writes int
}

func (t *machineTable) View() state.View { return t.log.newView() }

func (t *machineTable) Write(sorted []state.Mutation) error {
	t.writes += len(sorted)
	return t.log.written.Write(sorted)
}

func (l *log) open(c *content) (err error) {
	l.table = machineTable{overlay: overlay{written: l.written, content: c}, log: l}
	l.machine, err = state.Open(&l.table)
	return err
}

func (o *overlay) readTime() time.Duration {
	return time.Duration(o.rows)*readRowTime + time.Duration(o.seeks)*seekTime
}

// apply applies a command at once, and returns how long that would take.
func (l *log) apply(c *record.Command) (*record.Result, time.Duration, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	led, _ := l.LeadershipAge()
	c.LedMs, c.LedTerm = uint64(led), term
	entry, err := (&record.Entry{Commands: []*record.Command{c}}).MarshalVT()
	if err != nil {
		return nil, 0, err
	}
	l.index++
	l.table.rows, l.table.seeks, l.table.writes = 0, 0, 0
	results, err := l.machine.Apply(l.index, term, entry)
	if err != nil {
		return nil, 0, err
	}
	return results[0], l.table.readTime() + time.Duration(l.table.writes)*writeRowTime, nil
}

func (l *log) Propose(ctx context.Context, c *record.Command) (*record.Result, error) {
	if pass(commitTime); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	result, takes, err := l.apply(c)
	pass(time.Until(l.applying.add(takes)))
	return result, err
}

func (l *log) LeadershipAge() (int64, uint64) { return time.Since(l.begun).Milliseconds(), term }

func (l *log) View(context.Context, pb.Level, protocol.Version) (state.View, error) {
	return l.newView(), nil
}

func (l *log) newView() *view {
	return &view{overlay{written: l.written.View(), content: l.table.content}, l}
}

// view takes the time of its reads when it is closed, because its reader may hold a lock before.
type view struct {
	overlay
	log *log
}

// errLeftOut stops inventories and the count of blocks at risk, which read all records.
var errLeftOut = protocol.Errorf(protocol.Unsupported, "the simulation leaves this work out")

func (v *view) Scan(lower, upper []byte, fn func(key, value []byte) bool) error {
	if lower[0] != tableBlocks {
		return v.overlay.Scan(lower, upper, fn)
	}
	if !v.log.countsRisk {
		return errLeftOut
	}
	// The sample is the last block of each partition.
	for p := range uint64(protocol.Partitions) {
		key := v.content.key(tableBlocks, (p+1)*v.content.blocks-1)
		if bytes.Compare(key, lower) < 0 || bytes.Compare(key, upper) >= 0 {
			continue
		}
		if value, _, err := v.Get(key); err != nil || !fn(key, value) {
			return err
		}
	}
	return nil
}

func (v *view) Close() error {
	v.log.rowsRead.Add(int64(v.rows))
	pass(v.readTime())
	return nil
}
