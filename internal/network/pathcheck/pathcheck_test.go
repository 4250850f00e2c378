package pathcheck

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/network/mtuprobe"
)

func TestCheck(t *testing.T) {
	tier.Need(t, tier.CI)
	serve := func(start func(http.Handler) *httptest.Server, responds func(isLarge bool) bool) string {
		server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !responds(r.Header.Get(mtuprobe.Header) != "") {
				<-r.Context().Done()
			}
			w.WriteHeader(http.StatusNoContent)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]struct {
		address string
		want    State
	}{
		"a working server":   {serve(httptest.NewTLSServer, func(bool) bool { return true }), Works},
		"lost large packets": {serve(httptest.NewTLSServer, func(isLarge bool) bool { return !isLarge }), LosesLargePackets},
		"a frozen server":    {serve(httptest.NewTLSServer, func(bool) bool { return false }), Mute},
		"a stopped server":   {closed.Addr().String(), Refused},
	}
	_ = closed.Close()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := Check(t.Context(), c.address); got.State != c.want {
				t.Errorf("got %+v, want the state %d", got, c.want)
			}
		})
	}
}

func TestATimeoutAllowsForDistance(t *testing.T) {
	const timeout = 5 * time.Second
	for allowance, want := range map[time.Duration]time.Duration{0: timeout, 3 * time.Second: 8 * time.Second, time.Hour: timeout + maxAllowance} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := withAllowance(t.Context(), timeout, func(context.Context) time.Duration { return allowance })
			defer cancel()
			child, cancelChild := context.WithCancel(ctx)
			defer cancelChild()
			<-child.Done()
			if took := time.Since(began); took != want || !errors.Is(child.Err(), context.DeadlineExceeded) {
				t.Errorf("with an allowance of %v, it has ended after %v with %v", allowance, took, child.Err())
			}
		})
	}
}

func TestWorkThatEndsSoonMeasuresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := withAllowance(t.Context(), 5*time.Second, func(context.Context) time.Duration {
			t.Error("the distance was measured")
			return 0
		})
		time.Sleep(2 * time.Second)
		cancel()
		if !errors.Is(ctx.Err(), context.Canceled) {
			t.Error(ctx.Err())
		}
	})
}
