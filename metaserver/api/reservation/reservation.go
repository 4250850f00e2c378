// Package reservation counts the bytes of uncommitted puts against quotas. A commit checks a quota exactly, but only
// after the blocks are on the disks. So a put first reserves its size with the leader, under two rules:
//
//   - Running puts fit together: their growth is at most what the quota has left. Puts of the same name are not
//     counted against each other, because one replaces the other.
//   - Failed puts leave bounded garbage: no put begins while the others, running or failed, have more bytes than
//     the whole quota.
//
// Reservations are only in the leader's memory, and clients repeat theirs at intervals. A lost or expired one can cost
// disk space for a while, but never lets a commit exceed a quota.
package reservation

import (
	"container/list"
	"hash/maphash"
	"sync"
	"time"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// lease is how long a put counts as running without a renewal.
	lease = 30 * time.Second
	// garbageLifetime is how long the bytes of a failed put count. It gives garbage collection time to delete them.
	garbageLifetime = 10 * time.Minute
	// minGarbage is how many uncommitted bytes even the smallest quota allows.
	minGarbage = 64 << 20
	// maxPuts bounds the reservations; the oldest is dropped for a new one. With maxBytes for each, no sum overflows.
	maxPuts, maxBytes = 1 << 17, 1 << 46
)

// Quota is a limit on bytes that applies to a put.
type Quota struct {
	// Of names the bucket or the owner.
	Of          string
	Limit, Used uint64
}

// Put is what a client reports about an uncommitted put, and what the metadata says about it.
type Put struct {
	ID     protocol.ID
	Object string
	Quotas []Quota
	// Freed is how many bytes of the quotas the commit frees by replacing an object.
	Freed uint64
	// Held is how many bytes the put was granted earlier. If it has Ended, it is how many it has stored in vain.
	Held  uint64
	Ended bool
}

// entry is a put's part of the sums.
type entry struct {
	id            protocol.ID
	object        uint64
	quotas        []string
	bytes, growth uint64
	expires       time.Time
	queue         *list.List
	// isFinal is set if the client has reported the end, so that a delayed renewal is ignored.
	isFinal bool
}

// account is a quota, or one object name under it. object is 0 for the whole quota.
type account struct {
	quota  string
	object uint64
}

type sum struct{ bytes, growth uint64 }

// Ledger has the reservations. The zero value is ready for concurrent use.
type Ledger struct {
	mu      sync.Mutex
	seed    maphash.Seed
	entries map[protocol.ID]*list.Element
	sums    map[account]sum
	// running and failed are in the order of expiry.
	running, failed list.List
}

// Reserve records p, and raises its reservation to wanted bytes. If other puts prevent that, it returns the reason.
// The reason has no figures, because the caller may belong to another owner.
func (l *Ledger) Reserve(now time.Time, p Put, wanted uint64) (conflict string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.seed, l.entries, l.sums = maphash.MakeSeed(), map[protocol.ID]*list.Element{}, map[account]sum{}
	}
	l.expire(now)
	e := entry{id: p.ID, object: maphash.String(l.seed, p.Object) | 1, bytes: min(p.Held, maxBytes), isFinal: p.Ended}
	for _, q := range p.Quotas {
		e.quotas = append(e.quotas, q.Of)
	}
	if old := l.entries[p.ID]; old != nil {
		if old.Value.(entry).isFinal {
			return ""
		}
		// A part stays charged after its multipart upload was aborted, when the metadata no longer knows its bucket.
		if former := l.remove(old); len(e.quotas) == 0 {
			e.quotas = former.quotas
		}
	}
	if p.Ended {
		l.add(e, &l.failed, now.Add(garbageLifetime))
		return ""
	}
	if wanted = min(wanted, maxBytes); wanted > e.bytes {
		conflict = l.findConflict(p.Quotas, e.object, wanted-min(wanted, p.Freed))
		if conflict == "" {
			e.bytes = wanted
		}
	}
	e.growth = e.bytes - min(e.bytes, p.Freed)
	l.add(e, &l.running, now.Add(lease))
	return conflict
}

func (l *Ledger) findConflict(quotas []Quota, object, growth uint64) string {
	for _, q := range quotas {
		all := l.sums[account{quota: q.Of}]
		others := all.growth - l.sums[account{q.Of, object}].growth
		switch {
		case growth > 0 && others+growth > q.Limit-min(q.Limit, q.Used):
			return "running uploads have reserved the rest of the quota of " + q.Of +
				"; delete objects, or ask an operator to raise the quota"
		case all.bytes > max(q.Limit, q.Used, minGarbage):
			return "running and failed uploads have stored more than the whole quota of " + q.Of +
				"; a failed one counts for ten minutes, so try again then"
		}
	}
	return ""
}

func (l *Ledger) expire(now time.Time) {
	isDue := func(at *list.Element) bool { return at != nil && !now.Before(at.Value.(entry).expires) }
	for isDue(l.running.Front()) {
		e := l.remove(l.running.Front())
		e.growth = 0
		l.add(e, &l.failed, e.expires.Add(garbageLifetime))
	}
	for isDue(l.failed.Front()) {
		l.remove(l.failed.Front())
	}
}

func (l *Ledger) add(e entry, queue *list.List, expires time.Time) {
	if e.bytes == 0 || len(e.quotas) == 0 {
		return
	}
	switch {
	case len(l.entries) < maxPuts:
	case l.failed.Len() > 0:
		l.remove(l.failed.Front())
	default:
		l.remove(l.running.Front())
	}
	e.queue, e.expires = queue, expires
	l.entries[e.id] = queue.PushBack(e)
	l.changeSums(e, func(s sum) sum { return sum{s.bytes + e.bytes, s.growth + e.growth} })
}

func (l *Ledger) remove(at *list.Element) entry {
	e := at.Value.(entry)
	e.queue.Remove(at)
	delete(l.entries, e.id)
	l.changeSums(e, func(s sum) sum { return sum{s.bytes - e.bytes, s.growth - e.growth} })
	return e
}

func (l *Ledger) changeSums(e entry, change func(sum) sum) {
	for _, quota := range e.quotas {
		for _, a := range []account{{quota: quota}, {quota, e.object}} {
			l.sums[a] = change(l.sums[a])
			if l.sums[a] == (sum{}) {
				delete(l.sums, a)
			}
		}
	}
}
