package api

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ashlar/ashlar/internal/pacing/yield"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestUsersMakeTheServerBusy: each kind of request counts, even if it is refused.
func TestUsersMakeTheServerBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, send := range map[string]func(*API){
			"commit": func(a *API) { _, _ = a.commit(t.Context(), &pb.CommitRequest{Inline: make([]byte, 1<<20)}) },
			"lookup": func(a *API) { _, _ = a.lookup(t.Context(), &pb.LookupRequest{}) },
			"list":   func(a *API) { _, _ = a.list(t.Context(), &pb.ListRequest{Bucket: "no/bucket"}) },
		} {
			users := yield.NewGate(1)
			a := New(Config{Log: &notebook{}, Users: users, Group: func() Group { return Group{} }, Metrics: NewMetrics(prometheus.NewRegistry())})
			for range yield.BusyRequests {
				send(a)
			}
			if !users.IsBusy() {
				t.Errorf("a %s does not count", name)
			}
		}
	})
}
