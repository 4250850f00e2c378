package role

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/cmd/internal/server/diagnosis"
)

// NewMetrics returns the metrics of the findings that only this process knows.
func (p *Process) NewMetrics() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(p.monitor.NewCollector(func(m *diagnosis.Machine) { m.Undelivered = p.cfg.Notifier.Failures() }))
	return registry
}
