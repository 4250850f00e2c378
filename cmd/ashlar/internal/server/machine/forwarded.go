package machine

import (
	"context"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"
)

// PathFacts is monitor.PathFacts.
const PathFacts = monitor.PathFacts

// Facts is monitor.Monitor.Facts.
func (m *Machine) Facts(_ context.Context, probe bool) (diagnosis.Machine, error) {
	return m.monitor.Facts(probe), nil
}
