// Package metrics turns a metaserver's status and its state into Prometheus series.
//
// It keeps nothing between scrapes. Each scrape reads the local replica, which may be stale, so
// the series also exist without a leader. The number of series for buckets is bounded.
package metrics

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/metaserver/api"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Collector reads the parts of one metaserver at each scrape.
type Collector struct {
	ID      string
	Replica *replica.Replica
	API     *api.API
	// Client serves the client port.
	Client *rpc.Server
	// Trust is nil without TLS.
	Trust  *trust.Source
	Logger *slog.Logger
	// Refused counts the clients that each port has refused, by the port's name.
	Refused  map[string]*trust.Refusals
	IsLeader func() bool
	// SilentMembers counts the members that do not respond to this one.
	SilentMembers func() int
	// DescribeNode adds what this server has last seen of a blockserver, and reports whether it has seen it.
	DescribeNode func(*pb.BlockNode) bool
}

// gauge is one metric and its current value.
type gauge struct {
	name, help string
	value      float64
}

// releasedAsGauges lists monotonic metrics that were released as gauges. Each is also exported as a counter with the
// suffix _total.
var releasedAsGauges = []string{
	"ashlar_meta_connections_refused", "ashlar_meta_requests_refused", "ashlar_meta_leadership_handed_over", "ashlar_meta_log_lines_lost",
}

func (g gauge) send(out chan<- prometheus.Metric) {
	out <- prometheus.MustNewConstMetric(prometheus.NewDesc(g.name, g.help, nil, nil), prometheus.GaugeValue, g.value)
	if slices.Contains(releasedAsGauges, g.name) {
		out <- prometheus.MustNewConstMetric(prometheus.NewDesc(g.name+"_total", g.help, nil, nil), prometheus.CounterValue, g.value)
	}
}

// lostLinesGauge returns how many lines of this server's log could not be written; 0 if the
// log's handler does not count them.
func (c Collector) lostLinesGauge() gauge {
	g := gauge{name: "ashlar_meta_log_lines_lost", help: "Lines of this server's log that could not be written, since it started."}
	if h, ok := c.Logger.Handler().(interface{ Lost() uint64 }); ok {
		g.value = float64(h.Lost())
	}
	return g
}

// Describe sends nothing. Prometheus then checks the metrics at each scrape and not at
// registration.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current values.
func (c Collector) Collect(out chan<- prometheus.Metric) {
	for _, g := range slices.Concat(c.groupGauges(), c.clients(), c.fitnessGauges(), []gauge{c.lostLinesGauge()}) {
		g.send(out)
	}
	c.collectFindings(out)
	for which, end := range c.Trust.Expiries() {
		out <- prometheus.MustNewConstMetric(expiryDesc, prometheus.GaugeValue, float64(end.Unix()), which)
	}
	c.collectRefusals(out)
	c.collectState(out)
}

// collectState sends the series that come from the metadata, or none if it cannot be read.
func (c Collector) collectState(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	v, err := c.Replica.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return
	}
	defer func() { _ = v.Close() }()
	for _, g := range counterGauges(v) {
		g.send(out)
	}
	c.collectEncryption(out, v)
	collectBuckets(out, v)
	collectOwners(out, v)
	collectReplicas(out, v)
	collectExports(out, v)
	collectFeeds(out, v)
	collectWebhooks(out, v)
}

var (
	expiryDesc = prometheus.NewDesc("ashlar_meta_certificate_expiry_timestamp_seconds",
		"When a certificate expires, in Unix seconds: that of the server, or of its CA.", []string{"certificate"}, nil)
	findingsDesc = prometheus.NewDesc("ashlar_meta_findings",
		"Findings of the leader, by severity and code. A symptom has the code of its cause too.", []string{"severity", "code", "cause"}, nil)
)

var unauthorizedDesc = prometheus.NewDesc("ashlar_meta_unauthorized_total",
	"Connections and requests refused because of the client's certificate, key or pass, by port and reason.", []string{"port", "reason"}, nil)

func (c Collector) collectRefusals(out chan<- prometheus.Metric) {
	for port, refused := range c.Refused {
		for reason, n := range refused.All() {
			out <- prometheus.MustNewConstMetric(unauthorizedDesc, prometheus.CounterValue, float64(n), port, reason)
		}
	}
}

func (c Collector) groupGauges() []gauge {
	st := c.Replica.Status()
	return []gauge{
		{"ashlar_meta_raft_term", "Term of the Raft group.", float64(st.Term)},
		{"ashlar_meta_raft_applied_index", "Index of the last log entry applied.", float64(st.AppliedIndex)},
		{"ashlar_meta_raft_commit_index", "Index of the last log entry known to be committed.", float64(st.CommitIndex)},
		{"ashlar_meta_raft_last_index", "Index of the last log entry stored.", float64(st.LastLog)},
		{"ashlar_meta_raft_is_leader", "1 while this server is the leader.", oneIf(c.IsLeader())},
		{"ashlar_meta_raft_has_leader", "1 while a leader is known.", oneIf(st.LeaderID != "")},
		{"ashlar_meta_raft_silent_members", "Members of the Raft group that do not respond to this server.", float64(c.SilentMembers())},
		{"ashlar_meta_raft_members", "Members of the Raft group.", float64(len(st.Members))},
		{"ashlar_meta_raft_snapshot_index", "Index that the newest snapshot covers.", float64(st.Snapshot.Index)},
	}
}

// clients returns how many connections the client port has, and how much it refused.
func (c Collector) clients() []gauge {
	wire := c.Client.Stats()
	return []gauge{
		{"ashlar_meta_connections", "Open connections of the client port.", float64(wire.Conns)},
		{
			"ashlar_meta_connections_refused",
			"Connections above the limit. Each was refused, or has replaced an idle one. Counted since this server started.", float64(wire.ConnsRefused),
		},
		{"ashlar_meta_requests_refused", "Requests refused as busy before they were processed, since this server started.", float64(wire.Busy)},
	}
}

func (c Collector) fitnessGauges() []gauge {
	syncs, _ := c.Replica.Fitness()
	_, handedOver := c.Replica.LastHandover()
	fitness := []gauge{
		{
			"ashlar_meta_log_write_seconds",
			"How long recent writes to this server's Raft log took, including the sync; 0 if there were too few.", syncs[c.ID].Seconds(),
		},
		{
			"ashlar_meta_leadership_handed_over",
			"How often this server has given up leadership because another metaserver was in a better condition, since it started.", float64(handedOver),
		},
	}
	free, short, known := c.Replica.DiskRoom()
	if !known {
		return fitness
	}
	return append(fitness, []gauge{
		{"ashlar_meta_disk_free_bytes", "Free bytes on the disk that holds this server's metadata.", float64(free)},
		{"ashlar_meta_disk_short", "1 while the disk of this server's metadata has too little space for new objects, else 0.", oneIf(short)},
	}...)
}

// collectFindings sends how many findings `ashlar doctor` shows.
func (c Collector) collectFindings(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	all := c.API.OwnFindings(ctx)
	critical, warnings := api.CountSeverities(all)
	gauge{
		"ashlar_meta_critical_findings",
		"Critical problems that `ashlar doctor` shows. Only the leader counts them; other metaservers report 0.", float64(critical),
	}.send(out)
	gauge{
		"ashlar_meta_warning_findings", "Warnings that `ashlar doctor` shows. Only the leader counts them; other metaservers report 0.", float64(warnings),
	}.send(out)
	counts := map[[3]string]float64{}
	for _, f := range all {
		cause, _, _ := strings.Cut(f.GetCause(), " ")
		counts[[3]string{strings.ToLower(f.GetSeverity().String()), f.GetCode(), cause}]++
	}
	for labels, n := range counts {
		out <- prometheus.MustNewConstMetric(findingsDesc, prometheus.GaugeValue, n, labels[:]...)
	}
}

func counterGauges(v state.Reader) []gauge {
	row, err := state.ClusterRow(v)
	if err != nil {
		return nil
	}
	backup, err := api.LastBackup(v)
	if err != nil {
		return nil
	}
	made := 0.0
	if !backup.Version.IsZero() && backup.Unusable == "" {
		made = float64(backup.Made.Unix())
	}
	n, err := api.CountersWithoutBackups(v, backup)
	if err != nil {
		return nil
	}
	return append(stripeGauges(n), []gauge{
		{
			"ashlar_meta_last_backup_timestamp_seconds",
			"Time of the last backup of the metadata into the cluster's own blocks, in Unix seconds; 0 if there was none.", made,
		},
		{
			"ashlar_meta_backup_stored_bytes", "Compressed size of the blocks of the backups of the metadata, counting one copy of each.",
			float64(backup.StoredBytes),
		},
		{"ashlar_meta_version_counter", "Counter of the metadata's latest version.", float64(row.GetCounter())},
		{"ashlar_meta_objects", "Objects.", float64(n.GetObjects())},
		{"ashlar_meta_logical_bytes", "Sum of the sizes of all objects.", float64(n.GetLogicalBytes())},
		{
			"ashlar_meta_usage_counted", "1 once the usage of all buckets is counted. Until then, the metrics of buckets are missing.",
			oneIf(row.GetUsageCounted()),
		},
		{"ashlar_meta_inline_bytes", "Bytes of objects that are stored in the metadata.", float64(n.GetInlineBytes())},
		{"ashlar_meta_noncurrent_objects", "Noncurrent versions of objects.", float64(n.GetNoncurrentObjects())},
		{"ashlar_meta_noncurrent_logical_bytes", "Sum of the sizes of noncurrent versions.", float64(n.GetNoncurrentLogicalBytes())},
		{"ashlar_meta_delete_markers", "Delete markers.", float64(n.GetDeleteMarkers())},
		{"ashlar_meta_trash_objects", "Objects in the trash.", float64(n.GetTrashObjects())},
		{"ashlar_meta_trash_logical_bytes", "Sum of the sizes of objects in the trash.", float64(n.GetTrashLogicalBytes())},
		{"ashlar_meta_snapshot_objects", "Objects that only snapshots keep.", float64(n.GetSnapshotObjects())},
		{"ashlar_meta_snapshot_logical_bytes", "Sum of the sizes of objects that only snapshots keep.", float64(n.GetSnapshotLogicalBytes())},
		{"ashlar_meta_trash_inline_bytes", "Bytes of objects in the trash that are stored in the metadata.", float64(n.GetTrashInlineBytes())},
		{"ashlar_meta_live_blocks", "Blocks in use.", float64(n.GetLiveBlocks() - n.GetSpentBlocks() - n.GetParityBlocks())},
		{
			"ashlar_meta_live_stored_bytes", "Compressed size of the blocks in use, counting one copy of each.",
			float64(n.GetLiveStoredBytes() - n.GetSpentStoredBytes() - n.GetParityStoredBytes()),
		},
		{"ashlar_meta_unreferenced_blocks", "Blocks that nothing refers to any more.", float64(n.GetUnreferencedBlocks())},
		{
			"ashlar_meta_unreferenced_stored_bytes", "Compressed size of the blocks that nothing refers to, counting one copy of each.",
			float64(n.GetUnreferencedStoredBytes()),
		},
		{"ashlar_meta_condemned_blocks", "Blocks that are being deleted.", float64(n.GetCondemnedBlocks())},
		{"ashlar_meta_counted_copies", "Copies of blocks that the metadata counts.", float64(n.GetCountedCopies())},
		{"ashlar_meta_copies_stored_bytes", "Compressed size of all copies that the metadata counts.", float64(n.GetCopiesStoredBytes())},
		{
			"ashlar_meta_under_replicated_blocks", "Blocks in use for which the metadata counts fewer copies than there should be.",
			float64(n.GetUnderReplicatedBlocks()),
		},
		{"ashlar_meta_references", "References to blocks from objects, objects in the trash, and uploads.", float64(n.GetReferences())},
		{"ashlar_meta_moving_blocks", "Blocks that are not yet on the blockservers that the layout chooses for them.", float64(n.GetMovingBlocks())},
		{
			"ashlar_meta_moving_stored_bytes", "Compressed size of the blocks that still have to move, counting one copy of each.",
			float64(n.GetMovingStoredBytes()),
		},
		{"ashlar_meta_layout_version", "Version of the layout.", float64(row.GetLayoutVersion())},
		{"ashlar_meta_sessions", "Open sessions.", float64(n.GetSessions())},
		{"ashlar_meta_uploads", "Uploads in progress.", float64(n.GetUploads())},
		{"ashlar_meta_unreference_jobs", "Deleted or replaced objects whose references to blocks are still being removed.", float64(n.GetUnreferenceJobs())},
		{"ashlar_meta_prefix_jobs", "Running jobs that delete, copy or move a prefix.", float64(n.GetPrefixJobs())},
		{"ashlar_meta_audit_rows", "Rows of the audit log.", float64(n.GetAuditRows())},
		{"ashlar_meta_audit_bytes", "Size of the audit log in bytes.", float64(n.GetAuditBytes())},
		{"ashlar_meta_unreference_left", "References to blocks that still have to be removed.", float64(n.GetUnreferenceLeft())},
	}...)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
