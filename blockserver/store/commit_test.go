package store

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/blockserver/durable/crashfs"
	"github.com/ashlar/ashlar/protocol"
)

// openIdleDisk returns a disk whose committer has not been started yet. If the disk is small, it
// has no journal.
func openIdleDisk(t *testing.T, capacity uint64) (*disk, *crashfs.FS) {
	t.Helper()
	fs := crashfs.New(crashfs.Config{Capacity: capacity})
	s, err := Open(Config{Dirs: []Dir{{Path: "disk", FS: fs}}})
	if err != nil {
		t.Fatal(err)
	}
	d := s.disks[0]
	d.committer.stop()
	d.committer = newCommitter(d)
	return d, fs
}

// TestRoundSharesTheCount: jobs that wait at the same time share one durable write, and get
// their numbers in the order in which they came.
func TestRoundSharesTheCount(t *testing.T) {
	for file, capacity := range map[string]uint64{"data/ashlar-journal-0": 0, "data/ashlar-acks": 1 << 20} {
		d, fs := openIdleDisk(t, capacity)
		var jobs []*job
		for range 20 {
			jobs = append(jobs, d.committer.submit(entry{}, true))
		}
		verbs := ""
		fs.SetHook(func(op crashfs.Op) *crashfs.Fault {
			verbs += string(op.Verb) + " " + op.Name + ", "
			return nil
		})
		d.committer.start()
		for i, j := range jobs {
			if ack, err := j.wait(t.Context()); err != nil || ack != uint64(i)+1 {
				t.Errorf("job %d: acknowledgement %d, %v", i, ack, err)
			}
		}
		if d.acks.durableCount() != 20 || verbs != "write "+file+", sync "+file+", " {
			t.Errorf("count %d; the round did %s", d.acks.durableCount(), verbs)
		}
	}
}

// TestRoundFailsTogether: if the count cannot be synced, no job of that write is
// acknowledged, and no later one.
func TestRoundFailsTogether(t *testing.T) {
	for _, capacity := range []uint64{0, 1 << 20} {
		d, fs := openIdleDisk(t, capacity)
		failed := false
		fs.SetHook(func(op crashfs.Op) *crashfs.Fault {
			if op.Verb == crashfs.VerbSync && !failed {
				failed = true
				return &crashfs.Fault{Err: syscall.EIO}
			}
			return nil
		})
		jobs := []*job{d.committer.submit(entry{}, true), d.committer.submit(entry{}, true)}
		d.committer.start()
		<-jobs[0].done
		jobs = append(jobs, d.committer.submit(entry{}, true))
		for i, j := range jobs {
			if ack, err := j.wait(t.Context()); protocol.KindOf(err) != protocol.Disk || ack != 0 {
				t.Errorf("job %d: %d, %v", i, ack, err)
			}
		}
		if d.acks.durableCount() != 0 || d.checkUsable() == nil {
			t.Errorf("count %d, failure %v", d.acks.durableCount(), d.checkUsable())
		}
	}
}

// TestHalfEndsWithManyChanges: touches are so small that a half of the journal could hold more of them
// than a start after a crash can make again soon. So the other half begins earlier.
func TestHalfEndsWithManyChanges(t *testing.T) {
	d, _ := openIdleDisk(t, 0)
	d.committer.start()
	for done := 0; done <= maxChanges; done += maxCommit {
		var jobs []*job
		for range maxCommit {
			jobs = append(jobs, d.committer.submit(entry{event: touched}, false))
		}
		for _, j := range jobs {
			if <-j.done; j.err != nil {
				t.Fatal(j.err)
			}
			j.making.Done()
		}
	}
	if d.committer.stop(); d.journal.at != 1 || d.journal.halves[0].used >= DefaultJournal/2 {
		t.Errorf("after %d changes, half %d is in use; the first one has %d bytes", maxChanges, d.journal.at, d.journal.halves[0].used)
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	d, _ := openIdleDisk(t, 0)
	ctx, cancel := context.WithCancel(t.Context())
	j := d.committer.submit(entry{}, true)
	cancel()
	if _, err := j.wait(ctx); protocol.KindOf(err) != protocol.UnknownOutcome {
		t.Errorf("who gives up while the disk syncs is told %v", err)
	}
	d.committer.start()
	if ack, err := j.wait(t.Context()); err != nil || ack != 1 {
		t.Errorf("the job goes on: %d, %v", ack, err)
	}
}

// TestMeetGivesUpBehindAFullDisk: the disk hangs and the queue of jobs is full. The next
// job waits only until its context is done.
func TestMeetGivesUpBehindAFullDisk(t *testing.T) {
	d, _ := openIdleDisk(t, 0)
	for range maxCommit {
		d.committer.submit(entry{}, true)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if j, err := d.committer.submitWithContext(ctx, true); j != nil || protocol.KindOf(err) != protocol.Canceled {
		t.Errorf("offered behind %d jobs: %v", maxCommit, err)
	}
	d.committer.start()
	if j, err := d.committer.submitWithContext(t.Context(), true); err != nil {
		t.Errorf("when the disk goes on: %v", err)
	} else if ack, err := j.wait(t.Context()); err != nil || ack != maxCommit+1 {
		t.Errorf("counted %d, %v", ack, err)
	}
}

// TestMetIsDurableWithTheCount: the write that counts an acknowledgement also stores the
// highest version met.
func TestMetIsDurableWithTheCount(t *testing.T) {
	d, fs := openIdleDisk(t, 0)
	v := protocol.Version{Generation: 3, Counter: 4}
	d.acks.raiseHighestSeen(v)
	d.acks.raiseHighestSeen(protocol.Version{Generation: 1, Counter: 100})
	d.committer.start()
	if _, err := d.committer.submit(entry{}, true).wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	fs = fs.Crash(0)
	s, err := Open(Config{Dirs: []Dir{{Path: "disk", FS: fs}}})
	if err != nil {
		t.Fatal(err)
	}
	if seen, acks := s.HighestSeen(), s.Disks()[0].Acks; seen != v || acks != 1 {
		t.Errorf("after a crash the disk counts %d at %s", acks, seen)
	}
	again := &disk{fs: fs, marker: d.marker, log: d.log, watcher: d.watcher}
	again.marker.Disk[0]++
	if _, err := openAcks(again); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("another disk's count: %v", err)
	}
}

func TestLocksExcludeAndForget(t *testing.T) {
	l := newLocks()
	var inside, most atomic.Int32
	var hands sync.WaitGroup
	for range 8 {
		hands.Go(func() {
			for round := range 200 {
				h := protocol.Hash{0: byte(round % 2)}
				unlock, err := l.lock(t.Context(), h)
				if err != nil {
					t.Error(err)
					return
				}
				if h[0] == 0 {
					most.Store(max(most.Load(), inside.Add(1)))
					inside.Add(-1)
				}
				unlock()
			}
		})
	}
	hands.Wait()
	if most.Load() != 1 {
		t.Errorf("%d had one lock", most.Load())
	}
	unlock, err := l.lock(t.Context(), protocol.Hash{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.lock(ctx, protocol.Hash{}); protocol.KindOf(err) != protocol.Canceled {
		t.Errorf("waiting with an ended context: %v", err)
	}
	unlock()
	for i := range l.shards {
		if n := len(l.shards[i].held); n > 0 {
			t.Errorf("shard %d remembers %d locks", i, n)
		}
	}
}

func TestSoundForgetsTheOldest(t *testing.T) {
	s, one, two := newSound(), &disk{}, &disk{}
	h := protocol.Hash{1}
	s.add(h, one)
	if !s.has(h, one) || s.has(h, two) || s.has(protocol.Hash{2}, one) {
		t.Error("sound mixes up disks or hashes")
	}
	s.add(h, two)
	if s.has(h, one) || !s.has(h, two) {
		t.Error("a copy that moved is still where it was")
	}
	s.now, s.old = map[protocol.Hash]*disk{}, s.now
	if !s.has(h, two) {
		t.Error("the older half is not asked")
	}
	s.remove(h)
	if s.has(h, two) {
		t.Error("removed, and there")
	}
}

func TestCodecsAreLimited(t *testing.T) {
	c, err := newCodecs()
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	for range cap(c.free) {
		if _, err := c.get(ctx); err != nil {
			t.Fatal(err)
		}
	}
	cancel()
	if _, err := c.get(ctx); protocol.KindOf(err) != protocol.Canceled {
		t.Errorf("one more than there are: %v", err)
	}
}
