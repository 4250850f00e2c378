package link

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/health/advice"
)

func TestAMutedMemberFailsTheCheck(t *testing.T) {
	b := startLayer(t, "b", nil)
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{b.Addr().String()} } })
	b.Mute()
	if err := a.CheckBothWays(t.Context(), "b"); !errors.Is(err, errNoEcho) {
		t.Error(err)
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
