package blockserver

import (
	"errors"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/common/expfmt"
	"github.com/valyala/fasthttp"

	"github.com/ashlar/ashlar/protocol"
)

// metrics are the node's counters, in a registry of their own.
type metrics struct {
	registry *prometheus.Registry
	// beside returns additional metrics to serve with the node's own (Config.OtherMetrics).
	beside        func() prometheus.Gatherer
	requests      *prometheus.CounterVec
	duration      *prometheus.HistogramVec
	received      prometheus.Counter
	sent          prometheus.Counter
	corrupt       prometheus.Counter
	registers     *prometheus.CounterVec
	degradedReads *prometheus.CounterVec
	// directCalls counts in-process calls, which are also included in the requests counter.
	directCalls prometheus.Counter
}

func newMetrics(s *Server) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &metrics{
		registry: prometheus.NewRegistry(), beside: s.cfg.OtherMetrics,
		requests: counters("ashlar_blockserver_requests_total", "Requests by request (label verb) and outcome (ok or the kind of error).", "verb", "outcome"),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "ashlar_blockserver_request_duration_seconds", Help: "Time from receiving a request's headers until the response is ready to be sent.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2.5, 12),
		}, []string{"verb"}),
		received:  counter("ashlar_blockserver_received_bytes_total", "Bytes of blocks that were received completely."),
		sent:      counter("ashlar_blockserver_sent_bytes_total", "Bytes of blocks that were sent."),
		corrupt:   counter("ashlar_blockserver_corrupt_copies_total", "Copies that were found to be bad when they were read."),
		registers: counters("ashlar_blockserver_register_attempts_total", "Attempts to register with the metaservers, by outcome.", "outcome"),
		degradedReads: counters("ashlar_blockserver_stand_in_reads_total",
			"Reads of erasure-coded blocks that this blockserver lacks, by result: computed from a stripe, fetched from a copy, busy or absent.", "result"),
	}
	m.directCalls = counter("ashlar_blockserver_direct_requests_total",
		"Puts and gets of blocks that the gateway in the same process has made without a socket.")
	for _, result := range []string{"computed", "fetched", "busy", "absent"} {
		m.degradedReads.WithLabelValues(result)
	}
	yielded := prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "ashlar_blockserver_yield_seconds_total", Help: "Time that repairs, moves and coding have waited for users, summed over the orders.",
	}, func() float64 { return s.users.Waited().Seconds() })
	m.registry.MustRegister(yielded, m.requests, m.duration, m.received, m.sent, m.corrupt, m.registers, m.degradedReads, m.directCalls, state{s},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// observe counts one request, its outcome and its duration.
func (m *metrics) observe(verb string, begun time.Time, err error) {
	if !errors.Is(err, errSending) {
		m.count(verb, err)
	}
	m.duration.WithLabelValues(verb).Observe(time.Since(begun).Seconds())
}

func (m *metrics) count(verb string, err error) { m.requests.WithLabelValues(verb, outcome(err)).Inc() }

func outcome(err error) string {
	if err == nil {
		return "ok"
	}
	return protocol.KindOf(err).String()
}

func (m *metrics) gatherer() prometheus.Gatherer {
	if m.beside != nil {
		if others := m.beside(); others != nil {
			return prometheus.Gatherers{m.registry, others}
		}
	}
	return m.registry
}

// serve handles GET /metrics in the text format of Prometheus.
func (m *metrics) serve(ctx *fasthttp.RequestCtx) error {
	if err := checkMethod(ctx, "GET", fasthttp.MethodGet); err != nil {
		return err
	}
	families, err := m.gatherer().Gather()
	if err != nil {
		return protocol.Errorf(protocol.Internal, "gather metrics: %w", err)
	}
	format := expfmt.NewFormat(expfmt.TypeTextPlain)
	ctx.SetContentType(string(format))
	encoder := expfmt.NewEncoder(ctx, format)
	for _, f := range families {
		if err := encoder.Encode(f); err != nil {
			return protocol.Errorf(protocol.Internal, "print metrics: %w", err)
		}
	}
	return nil
}

func newGauge(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

var (
	registeredDesc   = newGauge("ashlar_blockserver_registered", "1 if the blockserver is registered and may store blocks, else 0.")
	memoryDesc       = newGauge("ashlar_blockserver_memory_in_flight_bytes", "Memory used for blocks that are being sent or received.")
	memoryLimitDesc  = newGauge("ashlar_blockserver_memory_limit_bytes", "Limit of the memory for blocks that are being sent or received.")
	connsDesc        = newGauge("ashlar_blockserver_connections", "Open connections.")
	refusedDesc      = newGauge("ashlar_blockserver_connections_refused_total", "Connections above the limit. Each was refused, or has replaced an idle one.")
	busyDesc         = newGauge("ashlar_blockserver_requests_refused_total", "Requests refused as busy before they were processed.")
	unauthorizedDesc = newGauge("ashlar_blockserver_unauthorized_total",
		"Connections and requests refused because of the client's certificate or pass, by reason.", "reason")
	missingDesc  = newGauge("ashlar_blockserver_missing_disks", "Disks of this blockserver that are missing and that no operator has given up.")
	capacityDesc = newGauge("ashlar_blockserver_disk_capacity_bytes", "Space for block files on the disk, used and free.", "disk")
	usedDesc     = newGauge("ashlar_blockserver_disk_used_bytes", "Bytes of block files on the disk.", "disk")
	freeDesc     = newGauge("ashlar_blockserver_disk_free_bytes", "Free bytes for block files on the disk.", "disk")
	inodesDesc   = newGauge("ashlar_blockserver_disk_free_inodes",
		"How many more files the disk's file system can store; absent if it has no such limit.", "disk")
	blocksDesc      = newGauge("ashlar_blockserver_disk_blocks", "Block files on the disk.", "disk")
	quarantinedDesc = newGauge("ashlar_blockserver_disk_quarantined_blocks", "Bad block files that the blockserver has moved aside on the disk.", "disk")
	acksDesc        = newGauge("ashlar_blockserver_disk_acknowledgements_total", "Acknowledgements that the disk has made since it was formatted.", "disk")
	lostLinesDesc   = newGauge("ashlar_blockserver_log_lines_lost", "Lines of this server's log that could not be written, since it started.")
	lostTotalDesc   = newGauge("ashlar_blockserver_log_lines_lost_total", "Lines of this server's log that could not be written.")
	expiryDesc      = newGauge("ashlar_blockserver_certificate_expiry_timestamp_seconds",
		"When a certificate expires, in Unix seconds: that of the server, or of its ca.", "certificate")
	fullDesc = newGauge("ashlar_blockserver_disk_full",
		"1 while the disk accepts no new blocks from clients, else 0. This begins at the high watermark, or without free inodes, and ends below the low watermark.", "disk")
	verifiedDesc = newGauge("ashlar_blockserver_scrub_files_total", "Block files that the scrub has verified since the disk was formatted.", "disk")
	badDesc      = newGauge("ashlar_blockserver_scrub_bad_total",
		"Copies found to be bad since the disk was formatted, by the scrub or when they were read.", "disk")
	oldestDesc = newGauge("ashlar_blockserver_scrub_oldest_timestamp_seconds",
		"When the scrub last verified the part of the disk that it has not verified for the longest time, in Unix seconds; 0 if some part was never verified.", "disk")
	scrubPausedDesc = newGauge("ashlar_blockserver_scrub_paused", "1 while an operator has paused the scrub, else 0.", "disk")
	slowDesc        = newGauge("ashlar_blockserver_disk_slow_seconds", "How long one read or sync takes while the disk is slow, else 0.", "disk")
	directDesc      = newGauge("ashlar_blockserver_disk_direct_written_bytes_total", "Bytes of blocks that have bypassed the page cache (O_DIRECT).", "disk")
	failedDesc      = newGauge("ashlar_blockserver_disk_failed", "1 if the blockserver no longer uses the disk because it failed, else 0.", "disk")
)

// state reads the gauges from a server at each scrape of the metrics.
type state struct{ s *Server }

// Describe sends nothing. Prometheus then checks the metrics at each scrape and not at
// registration.
func (state) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current values.
func (c state) Collect(out chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, t prometheus.ValueType, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, t, v, labels...)
	}
	send(registeredDesc, prometheus.GaugeValue, boolToFloat(c.s.member.Load() != nil))
	send(memoryDesc, prometheus.GaugeValue, float64(c.s.memory.bytes.Used()))
	send(memoryLimitDesc, prometheus.GaugeValue, float64(c.s.memory.bytes.Limit()))
	wire := c.s.rpc.Stats()
	send(connsDesc, prometheus.GaugeValue, float64(wire.Conns))
	send(refusedDesc, prometheus.CounterValue, float64(wire.ConnsRefused))
	send(busyDesc, prometheus.CounterValue, float64(wire.Busy))
	for reason, n := range c.s.refused.All() {
		send(unauthorizedDesc, prometheus.CounterValue, float64(n), reason)
	}
	lost := uint64(0)
	if h, ok := c.s.cfg.Logger.Handler().(interface{ Lost() uint64 }); ok {
		lost = h.Lost()
	}
	send(lostLinesDesc, prometheus.GaugeValue, float64(lost))
	send(lostTotalDesc, prometheus.CounterValue, float64(lost))
	for which, end := range c.s.cfg.trust.Expiries() {
		send(expiryDesc, prometheus.GaugeValue, float64(end.Unix()), which)
	}
	send(missingDesc, prometheus.GaugeValue, float64(len(c.s.store.MissingDisks())))
	scrubbed := c.s.scrub.Status()
	for i, d := range c.s.store.Disks() {
		disk := strconv.Itoa(i)
		send(capacityDesc, prometheus.GaugeValue, float64(d.Capacity), disk)
		send(usedDesc, prometheus.GaugeValue, float64(d.Used), disk)
		send(freeDesc, prometheus.GaugeValue, float64(d.Free), disk)
		if d.Inodes > 0 {
			send(inodesDesc, prometheus.GaugeValue, float64(d.FreeInodes), disk)
		}
		send(blocksDesc, prometheus.GaugeValue, float64(d.Blocks), disk)
		send(quarantinedDesc, prometheus.GaugeValue, float64(d.Quarantined), disk)
		send(acksDesc, prometheus.CounterValue, float64(d.Acks), disk)
		send(fullDesc, prometheus.GaugeValue, boolToFloat(d.Full), disk)
		send(slowDesc, prometheus.GaugeValue, d.Slow.Seconds(), disk)
		send(directDesc, prometheus.CounterValue, float64(d.WrittenDirectly), disk)
		send(failedDesc, prometheus.GaugeValue, boolToFloat(d.Failure != nil), disk)
		ledger := scrubToWire(scrubbed[i])
		send(verifiedDesc, prometheus.CounterValue, float64(ledger.Files), disk)
		send(badDesc, prometheus.CounterValue, float64(ledger.Bad), disk)
		send(oldestDesc, prometheus.GaugeValue, float64(ledger.OldestUnixMs)/1000, disk)
		send(scrubPausedDesc, prometheus.GaugeValue, boolToFloat(ledger.Paused), disk)
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
