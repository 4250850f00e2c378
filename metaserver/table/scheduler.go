package table

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// scheduler runs one compaction at a time, as pebble does by default. Pebble's own scheduler wakes ten times a second to
// see whether it may run more. This one acts only when a compaction is asked for or ends.
//
// It serves one database, so it does not call GetWaitingCompaction to compare several. It relies on DB.Schedule, which picks
// a compaction by itself if the one that waited is outdated. TestWritesWaitOnlyForCompactionsThatFit needs compactions to run.
type scheduler struct {
	db pebble.DBForCompaction
	// requests is 0 while no compaction runs. Above 1, a request was refused, and the database waits.
	requests atomic.Int64

	// mu is held during the calls of db, which must end with Unregister.
	mu       sync.Mutex
	isClosed bool
}

func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

func (s *scheduler) Unregister() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	s.requests.Add(1)
}

func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	return s.requests.Add(1) == 1, s
}

// Done passes the turn to the compaction that waits, if there is one.
func (s *scheduler) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.isClosed {
		s.requests.Store(1)
		if s.db.Schedule(s) || s.requests.CompareAndSwap(1, 0) {
			return
		}
	}
}

func (*scheduler) UpdateGetAllowedWithoutPermission()                {}
func (*scheduler) Started()                                          {}
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}
