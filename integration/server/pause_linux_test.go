//go:build scenarios

package server

import (
	"encoding/json"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
)

func readTerm(m *Machine) uint64 {
	m.t.Helper()
	var s struct{ Term uint64 }
	must(m.t, json.Unmarshal([]byte(m.Run("status", "-o", "json")), &s))
	return s.Term
}

// A busy machine gives a server the CPU only in bursts. Its voters stand still together, so none has failed.
func TestAPausedServerKeepsItsLeader(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	const rounds, pauses, longestPause, longestBurst, writers = 6, 4, 5 * time.Second, 400 * time.Millisecond, 8
	random := chance.New(t)
	m := NewMachine(t, ashlar, nil)
	m.Env = append(m.Env, "ASHLAR_SERVER_ZONE=one")
	started := m.Start("a", "b", "c", "d")
	awaitRoles(m, "one one one")
	c := m.S3(started, started.Key())
	load := NewLoad(t, c)
	for range writers {
		load.Start(c)
	}
	load.AwaitMore(writers)

	before := readTerm(m)
	// A client gives up after 30 seconds, and on a busy machine the bursts may do no work. So each round lets the requests end.
	for range rounds {
		for range pauses {
			m.Starve(time.Duration(random.Int64N(int64(longestPause))), time.Duration(random.Int64N(int64(longestBurst))))
		}
		load.AwaitMore(10 * writers)
	}
	if after := readTerm(m); after != before || before == 0 {
		t.Errorf("the term was %d, and is %d", before, after)
	}
	if failures := load.Failures(); len(failures) > 0 {
		t.Errorf("%d requests have failed: %v", len(failures), failures)
	}
	load.Verify(c)
}

// The leader loses its quorum under a write, whose outcome is then unknown.
func TestALostLeaderMeans503(t *testing.T) {
	all := newMachines(t, "one", "two", "three")
	t.Parallel()
	one, others := all[0], all[1:]
	first := one.Start("a", "--listen", one.Address)
	for _, m := range others {
		m.Start(append([]string{"a", "--listen", m.Address}, one.JoinWords()...)...)
	}
	awaitStatus(one, "three voters", func(s status) bool { return s.voters() == 3 })
	one.AwaitSuccess("member", "transfer", one.Address+":7400")
	c := one.S3(first, first.Key())
	NewLoad(t, c).Write(c, 4)

	for _, m := range others {
		must(t, syscall.Kill(m.PID(), syscall.SIGSTOP))
	}
	a, err := c.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/" + loadBucket + "/small", Body: []byte("inline")})
	must(t, err)
	if a.Status != http.StatusServiceUnavailable {
		t.Errorf("the client gets %d %s", a.Status, a.Body)
	}
}
