package machine

import (
	"context"

	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/diagnosis"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/disks"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/monitor"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/server/ports"
)

// DefaultBasePort and S3Port are those of package ports.
const DefaultBasePort, S3Port = ports.DefaultBase, ports.S3

// ShortAddress is ports.Shorten.
func ShortAddress(address string) string { return ports.Shorten(address) }

// WasDisk is disks.WasDisk.
func WasDisk(memoryDir, dir string) bool { return disks.WasDisk(memoryDir, dir) }

// PathFacts is monitor.PathFacts.
const PathFacts = monitor.PathFacts

// Facts is monitor.Monitor.Facts.
func (m *Machine) Facts(_ context.Context, probe bool) (diagnosis.Machine, error) {
	return m.monitor.Facts(probe), nil
}
