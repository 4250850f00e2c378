package overview

import (
	"bytes"
	"context"
	"math"
	"sync"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/logging/load"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc"
)

const (
	// scrapeEvery is the interval at which the metrics of all blockservers are scraped. scrapeTimeout limits one such
	// round.
	scrapeEvery, scrapeTimeout = slotTime / 2, slotTime / 3
	// maxScrapes limits the concurrent metrics requests to blockservers.
	maxScrapes = 16
)

// Scraper fills a Traffic from the metrics of all blockservers. It is used when the console's process has no S3 gateway
// whose requests it could count.
type Scraper struct {
	Traffic *Traffic
	client  *client.Client
	nodes   *rpc.Client
	// last has the counters of each address in the last round.
	last map[string]*slot
}

// NewScraper returns a scraper for the cluster of c. nodes connects to its blockservers.
func NewScraper(c *client.Client, nodes *rpc.Client) *Scraper {
	return &Scraper{Traffic: NewTraffic("Reads and writes of blocks on all blockservers, since this console started", time.Now()), client: c, nodes: nodes}
}

// Run scrapes until ctx is done.
func (s *Scraper) Run(ctx context.Context) {
	tick := time.NewTicker(scrapeEvery)
	defer tick.Stop()
	for {
		round, cancel := context.WithTimeout(ctx, scrapeTimeout)
		s.Scrape(round, time.Now())
		cancel()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// Scrape records the blockservers' traffic since the previous scrape. It skips a blockserver that missed that scrape or
// has restarted, because the change in its counters would show as a false peak.
func (s *Scraper) Scrape(ctx context.Context, now time.Time) {
	status, _ := s.client.Status(ctx, client.WithLevel(client.Stale))
	var mu sync.Mutex
	var fetching errgroup.Group
	fetching.SetLimit(maxScrapes)
	found := map[string]*slot{}
	for _, node := range status.GetNodes() {
		fetching.Go(func() error {
			req, page := &fasthttp.Request{}, &fasthttp.Response{}
			if err := s.nodes.Do(ctx, node.GetAddress(), "/metrics", req, page); err != nil {
				return err
			}
			counters, err := parseCounters(page.Body())
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				found[node.GetAddress()] = counters
			}
			return err
		})
	}
	_ = fetching.Wait() // the findings name the blockservers that do not respond
	s.Traffic.mu.Lock()
	defer s.Traffic.mu.Unlock()
	into := s.Traffic.findSlot(slotNumber(now.Add(-scrapeEvery / 2)))
	for address, counters := range found {
		if before := s.last[address]; before != nil && before.requests <= counters.requests &&
			before.sent <= counters.sent && before.received <= counters.received {
			growth := *counters
			growth.add(before, -1)
			into.add(&growth, 1)
		}
	}
	s.last = found
}

// parseCounters returns the gets and puts of a blockserver since its start.
func parseCounters(page []byte) (*slot, error) {
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(page))
	if err != nil {
		return nil, err
	}
	s := &slot{}
	for name, family := range families {
		for _, m := range family.GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			switch value := m.GetCounter().GetValue(); {
			case name == "ashlar_blockserver_received_bytes_total":
				s.received = value
			case name == "ashlar_blockserver_sent_bytes_total":
				s.sent = value
			case labels["verb"] != "get" && labels["verb"] != "put":
			case name == "ashlar_blockserver_requests_total":
				s.requests += value
				result := load.Result{Status: protocol.ParseKind(labels["outcome"]).HTTPStatus()}
				switch {
				case labels["outcome"] == "ok":
				case result.IsRefused():
					s.refused += value
				case result.IsFailed():
					s.failed += value
				}
			case name == "ashlar_blockserver_request_duration_seconds":
				from, below := 0, 0.0
				for _, b := range m.GetHistogram().GetBucket() {
					count := float64(b.GetCumulativeCount()) + b.GetCumulativeCountFloat()
					from, below = s.spread(count-below, from, b.GetUpperBound()), count
				}
			}
		}
	}
	return s, nil
}

// spread distributes requests evenly over the latency buckets up to upTo seconds, because the scraped histogram has
// wider buckets. It returns the next bucket.
func (s *slot) spread(requests float64, from int, upTo float64) (next int) {
	from = min(from, latencyClasses-1)
	to := from
	if !math.IsInf(upTo, 1) {
		to = max(from, classOf(time.Duration(upTo*float64(time.Second))))
	}
	for class := from; class <= to; class++ {
		s.latencies[class] += requests / float64(to-from+1)
	}
	return to + 1
}
