//go:build scenarios

package server

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// floodClients send requests without backoff to each gateway, where floodLimit allows so many each second.
	floodClients, floodLimit = 48, 20
	// latencyWindow is the duration of one measurement.
	latencyWindow = 3 * time.Second
)

// One key floods three machines. The aims are only reported, because they need an otherwise idle computer.
func TestFloodIsFoundAndLimited(t *testing.T) {
	tier.Need(t, tier.Full)
	first := NewMachine(t, ashlar, nil)
	servers := []Started{first.Start("disk", "--zone", "one")}
	for _, zone := range []string{"two", "three"} {
		servers = append(servers, NewMachine(t, ashlar, nil).Start(append(first.JoinWords(), "disk", "--zone", zone)...))
	}
	awaitStatus(first, "three machines vote", func(s status) bool { return s.voters() == 3 && s.hasCopies(3) })
	loud, calm := addTenant(first, servers, "loud"), addTenant(first, servers, "calm")
	key, quiet := loud[0].Key.ID, measureP99(t, calm)

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	var served atomic.Int64
	var refuses [3]atomic.Bool
	for i := range len(loud) * floodClients {
		clients.Go(func() {
			for ctx.Err() == nil {
				switch a, err := loud[i%len(loud)].Do(ctx, s3test.Request{Method: "GET", Path: "/loud/a"}); {
				case err != nil:
				case a.Status == http.StatusOK:
					served.Add(1)
				case a.Code() == "SlowDown" && a.Header.Get("Retry-After") != "":
					refuses[i%len(loud)].Store(true)
				}
			}
		})
	}
	begun := time.Now()
	wait.Until(t, "top names the key first", func() bool {
		var load struct{ Keys []struct{ Name string } }
		text, _ := first.Try("top", "--once", "-o", "json")
		return json.Unmarshal([]byte(text), &load) == nil && len(load.Keys) > 0 && load.Keys[0].Name == key
	})
	t.Logf("top names the key after %v (aim: 5s)", time.Since(begun).Round(time.Millisecond))
	flooded := measureP99(t, calm)

	first.Run("limit", "set", "--key", key, "--requests", strconv.Itoa(floodLimit))
	wait.Until(t, "all gateways refuse the key", func() bool { return refuses[0].Load() && refuses[1].Load() && refuses[2].Load() })
	begun = time.Now()
	served.Store(0)
	limited := measureP99(t, calm)
	t.Logf("p99 of another tenant: quiet %v, flooded %v, with a limit %v, which is %.1f times the quiet one (aim: 2)",
		quiet, flooded, limited, float64(limited)/float64(quiet))
	// Beside the rate, each gateway has a burst and the requests that were in progress.
	if got, most := served.Load(), 3*(floodLimit*(time.Since(begun).Seconds()+1)+floodClients); float64(got) > most {
		t.Errorf("the limit allows %.0f requests, and %d were served", most, got)
	}
	wait.Until(t, "the limited key is still served", func() bool { return served.Load() > 3*floodClients })
}

// addTenant makes a key, and the object a in a bucket with the owner's name. It returns a client for each server.
func addTenant(m *Machine, servers []Started, owner string) (clients []*s3test.Client) {
	var key s3.OneKey
	must(m.t, json.Unmarshal([]byte(m.Run("key", "create", "--owner", owner, "--allow", "all:*", "-o", "json")), &key))
	m.Run("bucket", "create", owner, "--owner", owner)
	for _, s := range servers {
		c := m.S3(s, key)
		c.HTTP.Transport.(*http.Transport).MaxIdleConnsPerHost = floodClients
		_, err := send(m.t.Context(), c, s3test.Request{Method: "PUT", Path: "/" + owner + "/a", Body: randomBytes(4 << 10)})
		must(m.t, err)
		clients = append(clients, c)
	}
	return clients
}

// measureP99 reads the calm tenant's object up to 200 times a second. Every request must succeed.
func measureP99(t *testing.T, clients []*s3test.Client) time.Duration {
	var took []time.Duration
	pace := time.NewTicker(5 * time.Millisecond)
	defer pace.Stop()
	for end := time.Now().Add(latencyWindow); len(took) == 0 || time.Now().Before(end); <-pace.C {
		begun := time.Now()
		_, err := send(t.Context(), clients[len(took)%len(clients)], s3test.Request{Method: "GET", Path: "/calm/a"})
		must(t, err)
		took = append(took, time.Since(begun))
	}
	slices.Sort(took)
	return took[len(took)*99/100].Round(time.Microsecond)
}
