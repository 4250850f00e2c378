package dispatch

import (
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/metaserver/state"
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

// omitLostBlocks takes the lost blocks that only backups refer to out of the counts in s, which are about users' objects.
func (b *Backups) omitLostBlocks(r state.Reader, s *pb.ClusterStatus) error {
	_, lost, err := b.CountLostBlocks(r)
	if err != nil || lost == 0 {
		return err
	}
	counts := []*uint64{&s.AtRiskBlocks, &s.UnreadableBlocks}
	if s.LostBlocks != nil {
		counts = append(counts, s.LostBlocks)
	}
	if len(s.GetCounters().GetReferencedByCopies()) > 0 {
		s.Counters = proto.CloneOf(s.Counters) // Other readers share the cluster's row.
		counts = append(counts, &s.Counters.UnderReplicatedBlocks, &s.Counters.ReferencedByCopies[0])
	}
	for _, count := range counts {
		*count -= min(*count, lost)
	}
	return nil
}
