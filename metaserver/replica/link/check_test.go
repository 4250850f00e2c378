package link

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/advice"
)

func TestAnEarlierReleaseIsJudgedByItsCalls(t *testing.T) {
	old := startLayer(t, "old", func(c *Config) { c.MaxConnections = 16 })
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{old.Addr().String()} } })
	calls, err := old.DialTerm(t.Context(), "a", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	// A muted member closes the connection as an earlier release does. Mute would close the calls too.
	old.mu.Lock()
	old.muted++
	old.mu.Unlock()
	for range 2 {
		if _, err := calls.Ask(time.Minute); err != nil {
			t.Fatal(err)
		}
		if err := a.CheckBothWays(t.Context(), "old"); err != nil && !errors.Is(err, advice.ErrLate) {
			t.Errorf("after a call: %v", err)
		}
		a.mu.Lock()
		for c := range a.conns {
			c.(*conn).calledAt.Store(new(time.Now().Add(-calledWithin)))
		}
		a.mu.Unlock()
		if err := a.CheckBothWays(t.Context(), "old"); !errors.Is(err, errNoCalls) {
			t.Errorf("without a call: %v", err)
		}
	}
}

func TestAMemberPassesByItsEcho(t *testing.T) {
	b := startLayer(t, "b", nil)
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{b.Addr().String()} } })
	if err := a.CheckBothWays(t.Context(), "b"); err != nil && !errors.Is(err, advice.ErrLate) {
		t.Error(err)
	}
}

func TestAHandshakeThatStallsFailsTheCheck(t *testing.T) {
	tier.Need(t, tier.CI)
	slow, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{slow.Addr().String()} } })
	if err := a.CheckBothWays(t.Context(), "slow"); !errors.Is(err, advice.ErrStalled) {
		t.Errorf("a port that accepts, and does not respond: %v", err)
	}
	_ = slow.Close()
	if err := a.CheckBothWays(t.Context(), "slow"); err == nil || errors.Is(err, advice.ErrStalled) {
		t.Errorf("a closed port: %v", err)
	}
}

func TestALongLinkIsNotSaidToLosePackets(t *testing.T) {
	tier.Need(t, tier.CI)
	slow, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	a := startLayer(t, "a", func(c *Config) {
		c.Places = func(string) []string { return []string{slow.Addr().String()} }
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			travel, cancel := context.WithTimeout(ctx, farRoundTrip)
			defer cancel()
			<-travel.Done()
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	})
	if err := a.CheckBothWays(t.Context(), "slow"); !errors.Is(err, advice.ErrLate) {
		t.Errorf("a handshake that times out far away: %v", err)
	}
}
