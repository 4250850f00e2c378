package overview

import (
	"math"
	"sync"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/logging/load"
)

const (
	// The last hour has trafficSlots slots of slotTime.
	slotTime, trafficSlots = 30 * time.Second, 120
	// Latencies are counted in histogram buckets (classes). The first ends at leastLatency, and the bound doubles every
	// four buckets, up to an hour.
	leastLatency, latencyClasses, classesPerDoubling = 100 * time.Microsecond, 102, 4
)

// Traffic counts the requests of the last hour. It is safe for concurrent use.
type Traffic struct {
	// Source says which requests are counted.
	Source string
	began  time.Time

	mu    sync.Mutex
	slots [trafficSlots]slot
}

type slot struct {
	// number is the index of this time slot: the count of slotTime intervals since the Unix epoch.
	number int64
	// requests includes the refused and the failed ones.
	requests, refused, failed float64
	received, sent            float64
	latencies                 [latencyClasses]float64
}

// NewTraffic returns request statistics that start at now. source describes which requests they cover.
func NewTraffic(source string, now time.Time) *Traffic { return &Traffic{Source: source, began: now} }

func slotNumber(t time.Time) int64 { return t.Unix() / int64(slotTime/time.Second) }

// Count records a finished request, for s3.Config.Served and web.Config.Served. The bytes of a long request are spread
// over its duration.
func (t *Traffic) Count(r s3.Served) {
	first, last := slotNumber(r.At), slotNumber(r.At.Add(r.Took))
	class, share := classOf(r.Took), 1/float64(last-first+1)
	t.mu.Lock()
	defer t.mu.Unlock()
	for number := max(first, last-trafficSlots+1); number <= last; number++ {
		s := t.findSlot(number)
		s.received, s.sent = s.received+share*float64(r.Received), s.sent+share*float64(r.Sent)
	}
	s := t.findSlot(last)
	s.requests++
	s.latencies[class]++
	result := load.Result{Status: r.Status, Code: r.Code, IsCutByFault: r.Cut == s3.CutByFault}
	switch {
	case result.IsRefused():
		s.refused++
	case result.IsFailed():
		s.failed++
	}
}

func (t *Traffic) findSlot(number int64) *slot {
	s := &t.slots[uint64(number)%trafficSlots]
	if s.number != number {
		*s = slot{number: number}
	}
	return s
}

func classOf(latency time.Duration) int {
	return min(int(math.Ceil(classesPerDoubling*math.Log2(float64(max(latency, leastLatency))/float64(leastLatency)))), latencyClasses-1)
}

// quantile returns the upper bound of the latency bucket that contains this quantile, in seconds. It is NaN without
// requests.
func (s *slot) quantile(share float64) float64 {
	seen := 0.0
	for class, n := range s.latencies {
		if seen += n; n > 0 && seen >= share*s.requests {
			return leastLatency.Seconds() * math.Exp2(float64(class)/classesPerDoubling)
		}
	}
	return math.NaN()
}

func (s *slot) served() float64 { return s.requests - s.refused - s.failed }

func (s *slot) add(other *slot, factor float64) {
	s.requests, s.failed = s.requests+factor*other.requests, s.failed+factor*other.failed
	s.refused += factor * other.refused
	s.received, s.sent = s.received+factor*other.received, s.sent+factor*other.sent
	for class, n := range other.latencies {
		s.latencies[class] += factor * n
	}
}

// readHour returns the time slots of the last hour, and how many seconds each one covers. The seconds are NaN for slots
// from before counting began.
func (t *Traffic) readHour(now time.Time) (slots []slot, seconds []float64) {
	// Compute rates over at least this long. Otherwise a single request in a time slot that has just begun would show
	// as a peak.
	const shortest = 10 * time.Second
	t.mu.Lock()
	defer t.mu.Unlock()
	for number := slotNumber(now) - trafficSlots + 1; number <= slotNumber(now); number++ {
		s := t.slots[uint64(number)%trafficSlots]
		if s.number != number {
			s = slot{number: number}
		}
		counted := min(max(now.Sub(startOf(number)), shortest), slotTime).Seconds()
		if number < slotNumber(t.began) {
			counted = math.NaN()
		}
		slots, seconds = append(slots, s), append(seconds, counted)
	}
	return slots, seconds
}

func startOf(number int64) time.Time { return time.Unix(number*int64(slotTime/time.Second), 0) }
