package gateway

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"math"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/rpc/connlimit"
)

const (
	// maxBucketLabels is how many buckets have metrics of their own. Each of them can have a series for every operation.
	maxBucketLabels = 100
	// otherBuckets is the metric label shared by all buckets beyond maxBucketLabels. It is not a valid bucket name.
	otherBuckets = "(other)"
)

// Metrics count the requests of a gateway.
type Metrics struct {
	registry       *prometheus.Registry
	requests       *prometheus.CounterVec
	duration       *prometheus.HistogramVec
	cut            *prometheus.CounterVec
	received, sent prometheus.Counter

	bucketRequests, bucketReceived, bucketSent *prometheus.CounterVec

	mu sync.Mutex
	// buckets are those with metrics of their own.
	buckets map[string]bool
	// successes caches the series of successful requests, to avoid label lookups. Its size has the same bound as
	// bucketRequests.
	successes map[bucketOperation]*series
}

type bucketOperation struct{ bucket, operation string }

// series are the time series that a request updates. The bucket's series are nil if the request names no bucket.
type series struct {
	requests                                   prometheus.Counter
	duration                                   prometheus.Observer
	bucketRequests, bucketReceived, bucketSent prometheus.Counter
}

// NewMetrics returns metrics in a registry of their own.
func NewMetrics() *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_s3_requests_total", Help: "Requests, by operation (label operation) and result (label code: ok, or the code of the error).",
		}, []string{"operation", "code"}),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "ashlar_s3_request_duration_seconds", Help: "Time from receiving the headers of a request until its response was sent, by operation.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2.5, 14),
		}, []string{"operation"}),
		cut: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_s3_responses_cut_total", Help: "Responses that ended early, by cause: client, stall, fault or shutdown.",
		}, []string{"cause"}),
		received: prometheus.NewCounter(prometheus.CounterOpts{Name: "ashlar_s3_received_bytes_total", Help: "Bytes in the bodies of requests."}),
		sent:     prometheus.NewCounter(prometheus.CounterOpts{Name: "ashlar_s3_sent_bytes_total", Help: "Bytes in the bodies of responses."}),
		bucketRequests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_s3_bucket_requests_total", Help: "Requests for a bucket or its objects, by bucket and operation.",
		}, []string{"bucket", "operation"}),
		bucketReceived: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_s3_bucket_received_bytes_total", Help: "Bytes in the bodies of requests, by bucket.",
		},
			[]string{"bucket"}),
		bucketSent: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "ashlar_s3_bucket_sent_bytes_total", Help: "Bytes in the bodies of responses, by bucket.",
		},
			[]string{"bucket"}),
		buckets:   map[string]bool{},
		successes: map[bucketOperation]*series{},
	}
	// Initialize the series to zero, so that an alert sees the first increase.
	for _, cause := range []s3.Cut{s3.CutByClient, s3.CutByStall, s3.CutByFault, s3.CutByShutdown} {
		m.cut.WithLabelValues(string(cause))
	}
	m.registry.MustRegister(m.requests, m.duration, m.cut, m.received, m.sent, m.bucketRequests, m.bucketReceived, m.bucketSent)
	return m
}

// Gatherer returns the metrics of the gateway, without those of its process.
func (m *Metrics) Gatherer() prometheus.Gatherer { return m.registry }

// Add exports the metrics of c with those of the gateway.
func (m *Metrics) Add(c prometheus.Collector) { m.registry.MustRegister(c) }

// watchCertificate exports the expiry time of the certificate for S3 clients.
func (m *Metrics) watchCertificate(source CertificateSource) {
	opts := prometheus.GaugeOpts{
		Name: "ashlar_s3_certificate_expiry_timestamp_seconds", Help: "When the certificate for S3 clients expires, in Unix seconds.",
		ConstLabels: prometheus.Labels{"certificate": "https"},
	}
	m.registry.MustRegister(prometheus.NewGaugeFunc(opts, func() float64 {
		if c, err := source.Get(nil); err == nil && c.Leaf != nil {
			return float64(c.Leaf.NotAfter.Unix())
		}
		return math.NaN()
	}))
}

// watchCache exports the cache statistics of c.
func (m *Metrics) watchCache(c *client.Client) {
	m.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "ashlar_s3_cache_bytes", Help: "Memory that the cache uses, in bytes.",
		}, func() float64 { return float64(c.CacheUsed()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "ashlar_s3_cache_hits_total", Help: "Blocks that were in the cache, or that another request was already fetching.",
		}, func() float64 { return float64(c.Stats().BlocksCached) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "ashlar_s3_cache_misses_total", Help: "Blocks that were fetched from a blockserver.",
		}, func() float64 { return float64(c.Stats().BlocksFetched) }),
	)
}

// watchCoding exports metrics on how c stored the blocks of buckets that erasure code at write time.
func (m *Metrics) watchCoding(c *client.Client) {
	m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "ashlar_s3_coded_bytes_total", Help: "Compressed bytes that were erasure coded as they were written, without their parity.",
	}, func() float64 { return float64(c.Stats().BytesCoded) }))
	for reason, bytesOf := range map[string]func(client.Uncoded) int64{
		"size":    func(u client.Uncoded) int64 { return u.Size },
		"tail":    func(u client.Uncoded) int64 { return u.Tail },
		"known":   func(u client.Uncoded) int64 { return u.Known },
		"held":    func(u client.Uncoded) int64 { return u.Held },
		"memory":  func(u client.Uncoded) int64 { return u.Memory },
		"nodes":   func(u client.Uncoded) int64 { return u.Nodes },
		"refused": func(u client.Uncoded) int64 { return u.Refused },
	} {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "ashlar_s3_uncoded_bytes_total", ConstLabels: prometheus.Labels{"reason": reason},
			Help: "Compressed bytes that got copies in a bucket with code-writes, by reason: size, tail, known, held, memory, nodes or refused.",
		}, func() float64 { return float64(bytesOf(c.Stats().BytesUncoded)) }))
	}
}

// watchMemory exports the memory that g's requests use, and its limit in bytes.
func (m *Metrics) watchMemory(g *s3.Gateway, limit int64) {
	m.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "ashlar_s3_memory_bytes", Help: "Memory that the requests in progress count for, in bytes.",
		}, func() float64 { return float64(g.MemoryUsed()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "ashlar_s3_memory_limit_bytes", Help: "The limit of that memory, in bytes."},
			func() float64 { return float64(limit) }),
	)
}

// watchConns exports the connection counts of l as metrics.
func (m *Metrics) watchConns(l *connlimit.Limiter) {
	m.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "ashlar_s3_connections", Help: "Open connections of S3 clients."}, func() float64 {
			open, _ := l.Count()
			return float64(open)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "ashlar_s3_connections_refused_total", Help: "Connections above the limit. Each was refused, or has replaced an idle one.",
		}, func() float64 {
			_, refused := l.Count()
			return float64(refused)
		}),
	)
}

// labelOf returns the label for the bucket of a request. Only a request that has succeeded gives a bucket metrics of its
// own, because clients can name buckets that do not exist. The caller holds m.mu.
func (m *Metrics) labelOf(r s3.Served) string {
	if r.Bucket != "" && !m.buckets[r.Bucket] {
		if r.Code != "" || len(m.buckets) >= maxBucketLabels {
			return otherBuckets
		}
		m.buckets[r.Bucket] = true
	}
	return r.Bucket
}

func (m *Metrics) seriesOf(r s3.Served) *series {
	m.mu.Lock()
	defer m.mu.Unlock()
	bucket, operation := m.labelOf(r), cmp.Or(r.Operation, "none")
	if s := m.successes[bucketOperation{bucket, operation}]; s != nil && r.Code == "" {
		return s
	}
	s := &series{requests: m.requests.WithLabelValues(operation, cmp.Or(r.Code, "ok")), duration: m.duration.WithLabelValues(operation)}
	if bucket != "" {
		s.bucketRequests = m.bucketRequests.WithLabelValues(bucket, operation)
		s.bucketReceived, s.bucketSent = m.bucketReceived.WithLabelValues(bucket), m.bucketSent.WithLabelValues(bucket)
	}
	if r.Code == "" {
		m.successes[bucketOperation{bucket, operation}] = s
	}
	return s
}

// Count records a request in the metrics. Label cardinality is bounded: values come from fixed lists, or name existing
// buckets.
func (m *Metrics) Count(r s3.Served) {
	s := m.seriesOf(r)
	s.requests.Inc()
	s.duration.Observe(r.Took.Seconds())
	m.received.Add(float64(r.Received))
	m.sent.Add(float64(r.Sent))
	if r.Cut != "" {
		m.cut.WithLabelValues(string(r.Cut)).Inc()
	}
	if r.Bucket != "" {
		s.bucketRequests.Inc()
		s.bucketReceived.Add(float64(r.Received))
		s.bucketSent.Add(float64(r.Sent))
	}
}

// Serve responds to GET /metrics on listener until the listener is closed.
func (m *Metrics) Serve(listener net.Listener) {
	mux := http.NewServeMux()
	process := prometheus.NewRegistry()
	process.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux.Handle("GET /metrics", promhttp.HandlerFor(prometheus.Gatherers{m.registry, process}, promhttp.HandlerOpts{MaxRequestsInFlight: 4}))
	server := &http.Server{Handler: mux, ReadTimeout: 20 * time.Second, WriteTimeout: 20 * time.Second, MaxHeaderBytes: maxHeader}
	connlimit.New(maxPageConns, maxPageConnsPerAddress).Apply(server, refuseInText)
	_ = server.Serve(connlimit.Listen(listener))
}

// AccessLog writes a line of JSON for each request. It is safe for concurrent use.
type AccessLog struct {
	file *os.File
	log  *slog.Logger
	// broken is set while lines cannot be written.
	broken atomic.Bool
}

// OpenAccessLog appends to a file, which only this user can read if it is new.
func OpenAccessLog(path string, log *slog.Logger) (*AccessLog, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	return &AccessLog{file: file, log: log}, nil
}

// Close closes the file.
func (l *AccessLog) Close() error { return l.file.Close() }

// accessLine is a line of the access log.
type accessLine struct {
	Time      string  `json:"time"`
	Request   string  `json:"request"`
	Remote    string  `json:"remote"`
	Key       string  `json:"key,omitempty"`
	Parent    string  `json:"parent,omitempty"`
	Session   string  `json:"session,omitempty"`
	Subject   string  `json:"subject,omitempty"`
	Operation string  `json:"operation,omitempty"`
	Method    string  `json:"method"`
	Path      string  `json:"path"`
	Status    int     `json:"status"`
	Code      string  `json:"code,omitempty"`
	Cut       s3.Cut  `json:"cut,omitempty"`
	Received  int64   `json:"received"`
	Sent      int64   `json:"sent"`
	Seconds   float64 `json:"seconds"`
	Agent     string  `json:"agent,omitempty"`
}

// Write writes the line of a request. If the disk is full, lines are lost, and the gateway continues.
func (l *AccessLog) Write(r s3.Served) {
	line, err := json.Marshal(accessLine{
		Time: r.At.UTC().Format("2006-01-02T15:04:05.000Z"), Request: r.ID, Remote: r.Remote,
		Key: r.KeyID, Operation: r.Operation, Method: r.Method, Path: r.Path,
		Parent: r.Parent, Session: r.Session, Subject: r.Subject,
		Status: r.Status, Code: r.Code, Cut: r.Cut, Received: r.Received, Sent: r.Sent, Seconds: r.Took.Seconds(), Agent: r.Agent,
	})
	if err == nil {
		_, err = l.file.Write(append(line, '\n'))
	}
	if wasBroken := l.broken.Swap(err != nil); err != nil && !wasBroken {
		l.log.Warn("the access log cannot be written; its lines are lost until that works again, so check its disk", "err", err)
	}
}
