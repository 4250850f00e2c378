package link

import (
	"context"
	"errors"
	"time"

	"github.com/ashlar/ashlar/internal/health/advice"
)

const (
	// farRoundTrip is the round trip from which the handshakes of TCP, TLS and this package can use up stepTimeout.
	farRoundTrip = stepTimeout / 4
	// distanceSamples is how many connections measure it, so that a lost SYN does not pass for distance.
	distanceSamples = 4
)

// excuseDistance turns advice.ErrStalled into advice.ErrLate if the link is so long that its timeout proves no loss.
func (l *Layer) excuseDistance(ctx context.Context, address string, err error) error {
	if !errors.Is(err, advice.ErrStalled) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	began := time.Now()
	connected := make(chan bool, distanceSamples)
	for range distanceSamples {
		go func() {
			c, err := l.connectPlain(ctx, address)
			if err == nil {
				_ = c.Close()
			}
			connected <- err == nil
		}()
	}
	if <-connected && time.Since(began) >= farRoundTrip {
		return advice.ErrLate
	}
	return err
}
