//go:build scenarios

package distance

import (
	"net/http"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// trafficWindow is the period of the routine checks of links. It has trafficSteps steps.
	trafficWindow, trafficSteps = time.Minute, 12
	// trafficTries lets the work that follows a start end, and a busy machine raise a false alarm.
	trafficTries = 4
)

// measureTraffic returns the gigabytes a day between the sites, while eachStep is called every five seconds.
func (b *bed) measureTraffic(eachStep func()) float64 {
	before, began := b.wan.Carried(), time.Now()
	for step := range time.Duration(trafficSteps) {
		eachStep()
		wait.Until(b.t, "the step ends", func() bool { return time.Since(began) >= (step+1)*trafficWindow/trafficSteps })
	}
	return float64(b.wan.Carried()-before) / 1e9 * float64(24*time.Hour) / float64(time.Since(began))
}

func (b *bed) holdTraffic(when string, most float64, eachStep func()) {
	for range trafficTries {
		got := b.measureTraffic(eachStep)
		b.t.Logf("%s: %.2f GB a day", when, got)
		if got <= most {
			return
		}
	}
	b.t.Errorf("%s, the sites exchange more than %.1f GB a day", when, most)
}

func TestTraffic(t *testing.T) {
	inEachDeployment(t, func(t *testing.T, deploy deployment) {
		b := newBed(t)
		b.setRoundTrip(120 * time.Millisecond)
		b.startCluster(deploy, ashlar)
		writer := b.listOthers(b.findLeader())[0].s3
		b.holdTraffic("at rest", 1.3, func() {})
		b.holdTraffic("with a small write every five seconds", 1.6, func() {
			answer, err := writer.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: objectPath("log"), Body: make([]byte, 100)})
			if err != nil || answer.Status != http.StatusOK {
				t.Errorf("a write: %v, %v", answer, err)
			}
		})
	})
}
