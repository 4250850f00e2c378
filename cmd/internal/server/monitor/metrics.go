package monitor

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/cmd/internal/report/movestatus"
	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
	"github.com/ashlar/ashlar/protocol/pb"
)

// maxDiagnosisAge is the age at which a scrape starts another diagnosis. It exceeds the pauses of KeepLogging.
const maxDiagnosisAge = repeatEvery + 15*time.Second

var findingsDesc = prometheus.NewDesc("ashlar_machine_findings",
	"Findings of `ashlar doctor` on the server's own machine, by severity and code.", []string{"machine", "severity", "code", "scope"}, nil)

// lastDiagnosis is what a server has last found out about itself.
type lastDiagnosis struct {
	at      time.Time
	machine diagnosis.Machine
	causes  []*pb.Finding
}

// diagnose returns the causes of the server's trouble, and keeps them for the metrics.
func (m *Monitor) diagnose(ctx context.Context, got reading) []*pb.Finding {
	facts := m.collectAfter(ctx, got)
	causes := diagnosis.Diagnose(facts).Complete(facts.Place).Causes
	m.last.Store(&lastDiagnosis{time.Now(), facts.Machine, causes})
	return causes
}

// NewCollector returns the metrics of the findings that the leader cannot know. complete adds the facts that the monitor
// lacks. A scrape waits neither for a disk nor for the cluster, so it shows the last diagnosis.
func (m *Monitor) NewCollector(complete func(*diagnosis.Machine)) prometheus.Collector {
	return collector{m, complete}
}

type collector struct {
	*Monitor
	complete func(*diagnosis.Machine)
}

func (collector) Describe(out chan<- *prometheus.Desc) { out <- findingsDesc }

func (c collector) Collect(out chan<- prometheus.Metric) {
	state := c.server.ReadState()
	last := lastDiagnosis{machine: state.Record.Describe()}
	if kept := c.last.Load(); kept != nil {
		last = *kept
	}
	// The leader examines each blockserver anyway, and so many of them would keep it busy.
	isDue := state.IsReady && state.Record.Role != diagnosis.Blockserver && time.Since(last.at) > maxDiagnosisAge
	if isDue && c.isRefreshing.CompareAndSwap(false, true) {
		go func() {
			defer c.isRefreshing.Store(false)
			ctx := context.Background() // Each step has a timeout.
			c.diagnose(ctx, c.read(mtuprobe.WithoutPadding(ctx), false))
		}()
	}
	c.complete(&last.machine)
	machine := strings.ToValidUTF8(last.machine.Name, "?")
	counts := map[[4]string]float64{}
	for scope, found := range map[string][]*pb.Finding{"server": last.causes, "other": last.machine.JudgeOthers()} {
		for _, f := range found {
			labels := [4]string{machine, strings.ToLower(f.GetSeverity().String()), f.GetCode(), scope}
			if advice.MoveRunning.Is(f) && last.machine.Move.State == movestatus.Paused {
				labels[3] = "paused"
			}
			counts[labels]++
		}
	}
	for labels, n := range counts {
		out <- prometheus.MustNewConstMetric(findingsDesc, prometheus.GaugeValue, n, labels[:]...)
	}
}
