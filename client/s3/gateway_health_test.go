package s3_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestAGatewayWithAWrongClockIsNotReady(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newWorld(t)
	var ahead atomic.Int64
	ahead.Store(int64(2 * time.Hour))
	w.server = w.serve(s3.Config{Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
	w.must(403, "GET", "/", "")
	wait.Until(t, "it is not ready", func() bool {
		got := w.anonymous("GET", "/minio/health/ready", "")
		return got.status == 503 && strings.Contains(got.body, "the clock of this gateway")
	})
	if got := w.anonymous("GET", "/minio/health/live", ""); got.status != 200 {
		t.Errorf("liveness: %d %s", got.status, got.body)
	}
	ahead.Store(0)
	wait.Until(t, "it is ready again", func() bool { return w.anonymous("GET", "/minio/health/ready", "").status == 200 })
}
