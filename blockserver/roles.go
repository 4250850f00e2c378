package blockserver

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
)

// Paths for monitoring.
const (
	pathHealth  = "/healthz"
	pathReady   = "/readyz"
	pathMetrics = "/metrics"
)

// Roles has the roles that may use each path of a blockserver with TLS.
var Roles = trust.Table{
	protocol.PathBlocks:       trust.Anybody,
	protocol.PathBlocks + "/": trust.Anybody,
	protocol.PathFailure:      trust.Anybody,
	protocol.PathTouch:        trust.Anybody,

	protocol.PathOrders:    trust.Meta,
	protocol.PathFirstLock: trust.Meta,

	// Operators use these paths to manage disks, and to restore the metadata when all metaservers are lost.
	protocol.PathStatus:         trust.Meta | trust.Admin,
	protocol.PathInventory:      trust.Meta | trust.Admin,
	protocol.PathMetadata + "/": trust.Meta | trust.Admin,
	protocol.PathDiskForget:     trust.Meta | trust.Admin,
	protocol.PathDiskDrain:      trust.Meta | trust.Admin,
	protocol.PathNewCertificate: trust.Meta | trust.Admin,
	protocol.PathScrub:          trust.Meta | trust.Admin,

	// Health checks usually have no certificate.
	pathHealth:  trust.Open,
	pathReady:   trust.Open,
	pathMetrics: trust.Anybody | trust.Metrics,
}
