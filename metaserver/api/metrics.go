package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/protocol"
)

// Metrics are the counters of the client port's requests.
type Metrics struct {
	requests *prometheus.CounterVec
	proposal prometheus.Histogram
	reports  prometheus.Counter
}

// NewMetrics registers the metrics with reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_meta_requests_total",
			Help: "Requests on the client port, by request (label verb) and result (label kind). The verb key stands for requests that were refused because of their key.",
		}, []string{"verb", "kind"}),
		proposal: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "ashlar_meta_proposal_duration_seconds",
			Help:    "Time from proposing a command to its result.",
			Buckets: prometheus.ExponentialBuckets(0.0002, 2, 17),
		}),
		reports: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "ashlar_meta_reports_total",
			Help: "Reports of clients that a copy is bad or missing.",
		}),
	}
	reg.MustRegister(m.requests, m.proposal, m.reports)
	return m
}

// countKeyRefusal counts a request that was refused because of its key, before its handler ran.
func (a *API) countKeyRefusal(err error) {
	a.cfg.Metrics.requests.WithLabelValues("key", protocol.KindOf(err).String()).Inc()
}

// responseCounter returns a function that counts one response to the named request. The counter
// of successes, the common case, is looked up only once.
func (m *Metrics) responseCounter(name string) func(error) {
	done := m.requests.WithLabelValues(name, "ok")
	return func(err error) {
		if err == nil {
			done.Inc()
			return
		}
		m.requests.WithLabelValues(name, protocol.KindOf(err).String()).Inc()
	}
}
