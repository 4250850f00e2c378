package dispatch

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/metaserver/schedule"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// metrics are the counters of the loops.
type metrics struct {
	steps, emptied, prefixSteps, prefixObjects, prefixCopied, expired, compared, strays prometheus.Counter
	unreachable, atRisk, unreadable                                                     prometheus.Gauge
	// examined counts the rows that lifecycle scans have read, and expiries the expirations by lifecycle action.
	examined prometheus.Counter
	expiries *prometheus.CounterVec
	// scheduled counts the snapshots that schedules have taken and pruned.
	scheduled *prometheus.CounterVec
	// These count blockserver operations (orders) by kind, their responses by outcome, batches by error kind, and Raft
	// commands by name.
	orders, answers, batches, commands *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "ashlar_meta_" + name, Help: help})
	}
	by := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ashlar_meta_" + name, Help: help}, []string{label})
	}
	m := &metrics{
		steps:         counter("unreference_steps_total", "Steps that removed references of deleted or replaced objects."),
		emptied:       counter("trash_emptied_total", "Objects that this server has deleted from the trash as the leader, because they had expired."),
		prefixSteps:   counter("prefix_steps_total", "Steps of jobs that delete a prefix."),
		prefixObjects: counter("prefix_objects_total", "Objects deleted by jobs that delete a prefix."),
		prefixCopied:  counter("prefix_copied_total", "Objects copied or moved by jobs on a prefix."),
		expired:       counter("sessions_expired_total", "Idle client sessions that this server has ended as the leader."),
		compared:      counter("digests_compared_total", "How often this server, as the leader, has compared the digests of all metaservers."),
		strays:        counter("strays_total", "Files in the inventories of blockservers that the metadata does not list."),
		unreachable: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ashlar_meta_unreachable_nodes",
			Help: "Blockservers that do not respond to the pings of this server as the leader.",
		}),
		atRisk: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ashlar_meta_at_risk_blocks",
			Help: "Blocks in use with fewer copies on responding blockservers than there should be. Only the leader counts them; other metaservers report 0.",
		}),
		unreadable: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "ashlar_meta_unreadable_blocks",
			Help: "Blocks in use without a copy, or enough shards of a stripe, on responding blockservers. Only the leader counts them; other metaservers report 0.",
		}),
		examined: counter("lifecycle_examined_total", "Objects, versions and uploads that this server has examined for lifecycle rules as the leader."),
		expiries: by("lifecycle_expired_total",
			"What lifecycle rules have expired while this server was the leader: object, hide (a new delete marker), noncurrent, marker or upload.", "action"),
		scheduled: by("scheduled_snapshots_total", "Snapshots that schedules have taken or pruned while this server was the leader.", "action"),
		orders:    by("orders_total", "Orders sent to blockservers.", "kind"),
		answers:   by("order_answers_total", "Responses of blockservers to orders.", "outcome"),
		batches:   by("order_batches_total", "Batches of orders, by the error that ended them.", "error"),
		commands:  by("work_commands_total", "Commands for garbage collection and repair that this leader proposed.", "command"),
	}
	reg.MustRegister(m.examined, m.expiries, m.scheduled, m.steps, m.emptied, m.prefixSteps, m.prefixObjects, m.prefixCopied,
		m.expired, m.compared, m.strays, m.unreachable, m.atRisk, m.unreadable, m.orders, m.answers, m.batches, m.commands)
	return m
}

func newYieldingGauge(users *yield.Gate) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "ashlar_meta_yielding", Help: "1 while clients keep this server so busy that lifecycle rules, conversions and backups are throttled, else 0.",
	}, func() float64 {
		if users.IsBusy() {
			return 1
		}
		return 0
	})
}

// countBatch updates the metrics for one batch of blockserver operations and its responses.
func (m *metrics) countBatch(q *pb.OrdersRequest, ans *pb.OrdersAnswer, err error) {
	m.batches.WithLabelValues(protocol.KindOf(err).String()).Inc()
	for _, o := range q.Orders {
		m.orders.WithLabelValues(schedule.OrderKindName(o.Kind)).Inc()
	}
	for _, a := range ans.GetAnswers() {
		m.answers.WithLabelValues(a.Outcome.String()).Inc()
	}
}

// countedCommands have their own names in the metric. All others count as "other".
var countedCommands = []string{
	"condemn", "drop", "deleted", "copied", "lost", "reap", "postpone", "clean-node", "reindex",
	"add-stripes", "place-pieces", "seal-stripes", "check-stripes", "end-stripes", "dissolve-stripes", "leave-over",
}

// countCommand counts one applied command.
func (m *metrics) countCommand(c *record.Command) {
	name := state.CommandName(c)
	if !slices.Contains(countedCommands, name) {
		name = "other"
	}
	m.commands.WithLabelValues(name).Inc()
}
