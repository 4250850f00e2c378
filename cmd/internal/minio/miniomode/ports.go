package miniomode

import (
	"io"

	"github.com/ashlar/ashlar/cmd/internal/server/ports"
)

// A server with a non-default S3 port uses one of these ranges for its internal ports, so that several servers can run
// on one host. All lie below Linux's ephemeral ports.
const firstPortRange, portRangeSize, portRanges = 20000, 200, 61

func basePortOfRange(n int) int { return firstPortRange + n%portRanges*portRangeSize }

// ReservePorts finds free internal ports, from the base port preferred if it can. MinIO has none, so its users choose
// only the addresses of S3 and the console. The caller closes the reservation when the server has stopped.
func (s *Start) ReservePorts(preferred int, addresses ...string) (basePort int, reservation io.Closer, err error) {
	basePort = preferred
	for next := range portRanges + 1 {
		if reservation, err = ports.Reserve(basePort, len(s.Disks), addresses...); err == nil {
			return basePort, reservation, nil
		}
		basePort = basePortOfRange(next)
	}
	return 0, nil, refuse("none of the %d ranges of internal ports is free; stop a server, or set ASHLAR_SERVER_BASE_PORT: %w", portRanges, err)
}
