package trust_test

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestMeeting: what a handshake or a request would refuse is refused without one, also after a first success.
func TestMeeting(t *testing.T) {
	t.Parallel()
	a := trusttest.New(t)
	open := func(role trust.Roles) *trust.Source { return trusttest.Open(t, a.Issue(role)) }
	// Each change returns the client that must be refused.
	for name, change := range map[string]func(m *trust.Meeting, client *trust.Source) *trust.Source{
		"no certificate": func(*trust.Meeting, *trust.Source) *trust.Source { return nil },
		"another role":   func(*trust.Meeting, *trust.Source) *trust.Source { return open(trust.Client) },
		"another CA": func(*trust.Meeting, *trust.Source) *trust.Source {
			return trusttest.Open(t, trusttest.New(t).Issue(trust.Admin))
		},
		"another host": func(m *trust.Meeting, _ *trust.Source) *trust.Source {
			m.Server = trusttest.Open(t, a.IssueAs(trust.Block, trusttest.Request{Host: "127.0.0.2"}))
			return open(trust.Admin)
		},
		"a revoked client": func(m *trust.Meeting, client *trust.Source) *trust.Source {
			m.Server.Revoke([]protocol.ID{client.ID()})
			return client
		},
		"a revoked server": func(m *trust.Meeting, client *trust.Source) *trust.Source {
			client.Revoke([]protocol.ID{m.Server.ID()})
			return client
		},
		"expired certificates": func(m *trust.Meeting, client *trust.Source) *trust.Source {
			_, until := client.Validity()
			trust.MoveClock(m.Server, new(until.Add(time.Second)))
			return client
		},
	} {
		m, client := &trust.Meeting{Server: open(trust.Block), Address: "127.0.0.1:1"}, open(trust.Admin)
		if err := m.Check(client, trust.Admin); err != nil {
			t.Fatal(err)
		}
		if err := m.Check(change(m, client), trust.Admin); protocol.KindOf(err) != protocol.Unauthorized {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := new(trust.Meeting).Check(nil, trust.Admin); err != nil {
		t.Errorf("without TLS: %v", err)
	}
}
