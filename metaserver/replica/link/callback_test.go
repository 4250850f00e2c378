package link

import (
	"net"
	"strings"
	"testing"
	"time"
)

func TestAnEarlierReleaseIsJudgedByItsCalls(t *testing.T) {
	old := startLayer(t, "old", func(c *Config) { c.MaxConnections = 16 })
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{old.Addr().String()} } })
	calls, err := old.DialTerm(t.Context(), "a", a.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := calls.Ask(time.Minute); err != nil {
			t.Fatal(err)
		}
		if err := a.CheckBothWays(t.Context(), "old"); err != nil {
			t.Errorf("after a call: %v", err)
		}
		if err := a.CheckBothWays(t.Context(), "old"); err == nil || !strings.Contains(err.Error(), "no call of metaserver old") {
			t.Errorf("without a call: %v", err)
		}
	}
}

func TestASlowMemberIsNoFault(t *testing.T) {
	slow, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	a := startLayer(t, "a", func(c *Config) { c.Places = func(string) []string { return []string{slow.Addr().String()} } })
	if err := a.CheckBothWays(t.Context(), "slow"); err != nil {
		t.Errorf("a port that accepts, and does not respond: %v", err)
	}
	_ = slow.Close()
	if a.CheckBothWays(t.Context(), "slow") == nil {
		t.Error("a closed port passes the check")
	}
}
