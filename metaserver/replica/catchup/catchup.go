// Package catchup tracks how far each member of the Raft group is behind the leader. From the outcome of the leader's
// calls it tells which log entries a member still needs, how long it will take to catch up, and whether it ever will.
// None of this is stored, and none of it decides what is committed.
package catchup

import "time"

const (
	// Level is how many entries a member may lack and still count as caught up.
	Level = 64
	// farBehind is how many entries a member must lack before it is reported.
	farBehind = 1024
	// A member's speed is measured over one to two windows of windowPaces times the replica's pace. It is reported after
	// leastPaces.
	windowPaces, leastPaces = 30, 2
)

// Member is what the leader knows about another member. It is not safe for concurrent use.
type Member struct {
	// Has is the last entry that the member has, or will have once its snapshot has arrived.
	Has uint64
	// IsAbsent is set if the last call has failed, or none has been made.
	IsAbsent bool
	// CaughtUpAt is when the member has last confirmed a call, and lacked at most Level entries.
	CaughtUpAt time.Time

	// progress lasts until the member has caught up.
	progress Progress
	// older and newer are the beginnings of the last two windows; zero while the member is not behind.
	older, newer sample
}

// sample is the work that was left at some time: bytes during a transfer, and otherwise entries.
type sample struct {
	at   time.Time
	left uint64
}

// Progress describes a member that is behind.
type Progress struct {
	// ID, Address and IsVoter are those in the Raft configuration.
	ID, Address string
	IsVoter     bool
	// Entries is how many log entries it lacks, besides those of its snapshot.
	Entries uint64
	// Size is the size of the snapshot that is being sent, or 0. Unsent is how many of those bytes are left.
	Size, Unsent uint64
	// Snapshots counts the snapshots since it fell behind. A resumed transfer counts once.
	Snapshots int
	// TimeLeft is the time until the snapshot has arrived, or else until it has caught up; 0 if that is unknown.
	TimeLeft time.Duration
	// IsStalled is set if the work that is left has not shrunk for a whole window.
	IsStalled bool
	// Failure is the error of the last call, if it has failed.
	Failure error
}

// NoteAppend records that the member's log is the leader's up to the entry has. The leader's log ends at last.
func (m *Member) NoteAppend(has, last uint64) {
	m.Has = has
	m.NoteCall(nil)
	m.EndTransfer()
	if has+Level >= last {
		*m = Member{Has: has}
	}
}

// NoteCall records the outcome of a call with entries or a snapshot.
func (m *Member) NoteCall(err error) { m.IsAbsent, m.progress.Failure = err != nil, err }

// HasFailed reports whether the last call has failed.
func (m *Member) HasFailed() bool { return m.progress.Failure != nil }

// IsInTransfer reports whether a snapshot was begun and is not installed yet.
func (m *Member) IsInTransfer() bool { return m.progress.Size > 0 }

// BeginTransfer records that the last unsent bytes of a snapshot are about to be sent.
func (m *Member) BeginTransfer(size, unsent uint64) {
	if m.progress.Unsent == 0 {
		m.progress.Snapshots++
		m.ResetSpeed()
	}
	m.progress.Size, m.progress.Unsent = max(size, unsent), unsent
	m.NoteCall(nil)
}

// NoteSent records that n more bytes of the snapshot were sent.
func (m *Member) NoteSent(n uint64) { m.progress.Unsent -= min(n, m.progress.Unsent) }

// EndTransfer records that the member needs no snapshot now.
func (m *Member) EndTransfer() {
	if m.IsInTransfer() {
		m.progress.Size, m.progress.Unsent = 0, 0
		m.ResetSpeed()
	}
}

// ResetSpeed begins a new measurement, as when the member is down.
func (m *Member) ResetSpeed() { m.older, m.newer = sample{}, sample{} }

// Measure must be called several times per pace. The leader's log ends at last. It reports whether the member is
// behind, and has been for long enough to tell its speed.
func (m *Member) Measure(now time.Time, last uint64, pace time.Duration) (p Progress, isBehind bool) {
	p = m.progress
	p.Entries = last - min(m.Has, last)
	current := sample{now, p.Entries}
	if m.IsInTransfer() {
		current.left = p.Unsent
	}
	switch isNew := m.older.at.IsZero(); {
	case isNew && p.Snapshots == 0 && p.Entries < farBehind:
		return p, false
	case isNew:
		m.older, m.newer = current, current
	case now.Sub(m.newer.at) >= windowPaces*pace:
		m.older, m.newer = m.newer, current
	}
	elapsed := now.Sub(m.older.at)
	isInstalling := current.left == 0 && p.Failure == nil
	if current.left < m.older.left {
		p.TimeLeft = time.Duration(min(float64(elapsed)*float64(current.left)/float64(m.older.left-current.left), 1<<62))
	} else {
		p.IsStalled = elapsed >= windowPaces*pace && !isInstalling
	}
	return p, elapsed >= leastPaces*pace
}
