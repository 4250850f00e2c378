package blocks

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// paceSamples is how many of the latest fetches determine hedgeDelay.
	paceSamples = 64
	// firstHedgeDelay is the delay before a hedged request while there are no latency samples. minHedgeDelay is the
	// shortest delay, so that jitter on a fast link does not use up the allowance of hedged requests.
	firstHedgeDelay = 200 * time.Millisecond
	minHedgeDelay   = 5 * time.Millisecond
	maxHedgeDelay   = 2 * time.Second
	// The budget of hedged requests is counted in hundredths of a request. Each fetch adds hedgeShare to it, up to
	// hedgeBurst.
	hedgeShare = 5
	hedgeBurst = 1000
	// stallFactor is how many times as long as the 95th percentile a fetch must take to count as stalled.
	stallFactor = 8
)

// pace decides when a slow read is hedged with a request to a second node: after twice the 95th percentile of recent
// fetches, and for at most one fetch in twenty.
type pace struct {
	mu      sync.Mutex
	samples [paceSamples]time.Duration
	count   int
	p95     time.Duration
	budget  int
}

// recordDuration adds the duration of a fetch to the samples.
func (p *pace) recordDuration(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.samples[p.count%paceSamples] = d
	p.count++
	if p.count%16 == 0 {
		sorted := p.samples
		n := min(p.count, paceSamples)
		slices.Sort(sorted[:n])
		p.p95 = sorted[n*95/100]
	}
	p.budget = min(p.budget+hedgeShare, hedgeBurst)
}

// hedgeDelay returns how long to wait for one copy before asking a second.
func (p *pace) hedgeDelay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.p95 == 0 {
		return firstHedgeDelay
	}
	return min(max(2*p.p95, minHedgeDelay), maxHedgeDelay)
}

// stallDelay returns how long to wait before asking one more copy, whatever the budget says. A link that loses packets
// makes just enough progress to cause no timeout, and it may lead to several copies. The samples may be those of small
// blocks, so each MiB adds a second.
func (p *pace) stallDelay(size int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	usual := cmp.Or(p.p95, time.Second)
	return max(stallFactor*usual, maxHedgeDelay) + time.Duration(size>>20)*time.Second
}

// takeHedge reports whether the budget allows a hedged request, and takes that request out of the budget. The first
// paceSamples fetches need no budget.
func (p *pace) takeHedge() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count < paceSamples {
		return true
	}
	if p.budget < 100 {
		return false
	}
	p.budget -= 100
	return true
}
