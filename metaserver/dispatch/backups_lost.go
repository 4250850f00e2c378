package dispatch

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// While any block is lost, a count of those of the backups reads a record for each 4 MiB of metadata. If that has taken
// longer than quickCount, its result is used for countRest times as long.
const (
	quickCount = 20 * time.Millisecond
	countRest  = 20
)

// lostCount is the last result of Backups.CountLostBlocks.
type lostCount struct {
	mu             sync.Mutex
	until          time.Time
	all, exclusive uint64
}

func (c *lostCount) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = time.Time{}
}

// CountLostBlocks returns how many blocks of the backups are lost, and how many of those nothing else refers to. In a
// large cluster, the result may be a minute old.
func (b *Backups) CountLostBlocks(r state.Reader) (all, exclusive uint64, err error) {
	c := &b.lost
	c.mu.Lock()
	defer c.mu.Unlock()
	begun := time.Now()
	if begun.Before(c.until) {
		return c.all, c.exclusive, nil
	}
	lost, err := state.FindLostBackupBlocks(r)
	if err != nil {
		return 0, 0, err
	}
	c.all, c.exclusive = uint64(len(lost)), 0
	for _, isExclusive := range lost {
		if isExclusive {
			c.exclusive++
		}
	}
	if took := time.Since(begun); took > quickCount && hasManyBlocks(r) {
		c.until = time.Now().Add(min(countRest*took, time.Minute))
	}
	return c.all, c.exclusive, nil
}

// hasManyBlocks tells a long count from one during which the machine stood still.
func hasManyBlocks(r state.Reader) bool {
	row, err := state.ClusterRow(r)
	return err == nil && row.GetCounters().GetLiveBlocks() >= riskPage
}

// findOwnLost returns the blocks that are lost in r, and that only backups refer to. The timed count decides only
// whether to look, so a result may lack blocks, but never has a wrong one.
func (b *Backups) findOwnLost(r state.Reader) (map[protocol.Hash]bool, error) {
	if _, exclusive, err := b.CountLostBlocks(r); err != nil || exclusive == 0 {
		return nil, err
	}
	return state.FindLostBackupBlocks(r)
}

// countWithoutCopies returns how many of those blocks the counters in r have as blocks without any copy. That leaves out
// the copies of a removed node, until it is cleared from the block records.
func (b *Backups) countWithoutCopies(r state.Reader) (count uint64, err error) {
	lost, err := b.findOwnLost(r)
	for h, isExclusive := range lost {
		row, _, err := state.BlockRow(r, h)
		if err != nil {
			return 0, err
		}
		if isExclusive && row.GetRefs() > 0 && len(row.GetCopies())+len(row.GetStripes()) == 0 {
			count++
		}
	}
	return count, err
}

// omitLostBlocks takes the lost blocks that only backups refer to out of the under-replicated blocks in s. Both numbers
// come from r, so it never hides a block of an object.
func (b *Backups) omitLostBlocks(r state.Reader, s *pb.ClusterStatus) error {
	if s.GetCounters().GetUnderReplicatedBlocks() == 0 {
		return nil
	}
	lost, err := b.countWithoutCopies(r)
	if err != nil || lost == 0 {
		return err
	}
	row, err := state.ClusterRow(r)
	all := row.GetCounters().GetUnderReplicatedBlocks()
	s.Counters = proto.CloneOf(s.Counters) // Other readers share the cluster's row.
	s.Counters.UnderReplicatedBlocks = all - min(all, lost)
	return err
}
