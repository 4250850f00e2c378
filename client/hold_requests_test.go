package client

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ashlar/ashlar/client/internal/meta"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// holdServer responds to requests for holds with the kinds of a script, and with success after its end.
type holdServer struct {
	script   []protocol.Kind
	requests []string
}

func (s *holdServer) Call(_ context.Context, _, path string, req, _ rpc.Message) error {
	name := "release"
	if path == protocol.PathHold {
		if name = "version"; req.(*pb.HoldRequest).GetBlocks() != nil {
			name = "blocks"
		}
	}
	s.requests = append(s.requests, name)
	if i := len(s.requests) - 1; i < len(s.script) && s.script[i] != 0 {
		return protocol.Errorf(s.script[i], "says the script")
	}
	return nil
}

// TestRequestsOfHolds: each request costs a log entry. The call lasts for two renewals.
func TestRequestsOfHolds(t *testing.T) {
	const failed, changed, gone, limit = protocol.Unavailable, protocol.Changed, protocol.ClaimsRefused, protocol.LimitExceeded
	const full = protocol.Full
	list := &pb.Blocks{PlainSizes: []uint32{1}}
	read := func(ctx context.Context, c *Client) {
		r := &Reader{client: c, ctx: ctx, hold: c.newHold("bucket", "name", &pb.Version{Counter: 1})}
		r.holdLater(0, &pb.LookupAnswer{Blocks: list})
	}
	put := func(ctx context.Context, c *Client) {
		_ = new(reusedBlocks).send(ctx, &put{client: c}, list)
	}
	for _, c := range []struct {
		name   string
		call   func(context.Context, *Client)
		script []protocol.Kind
		want   string
	}{
		{"a read", read, nil, "version version version release"},
		{"a read whose object is replaced after a failure", read, []protocol.Kind{failed, changed}, "version version blocks version release"},
		{"a read whose blocks are gone", read, []protocol.Kind{changed, gone}, "version blocks"},
		{"a read whose blocks are gone after a failure", read, []protocol.Kind{failed, changed, gone}, "version version blocks"},
		{"a read at the limit", read, []protocol.Kind{limit, limit, limit}, "version version version"},
		{"a read on a full disk", read, []protocol.Kind{full, full}, "version version version version version release"},
		{"a read whose object is deleted on a full disk", read, []protocol.Kind{full, changed, full, changed, gone}, "version version blocks version blocks"},
		{"a put on a full disk", put, []protocol.Kind{full}, "blocks"},
		{"a read without answers", read, []protocol.Kind{failed, failed, failed}, "version version version release"},
		{"a put", put, nil, "blocks version version release"},
		{"a put whose blocks are gone", put, []protocol.Kind{gone}, "blocks"},
		{"a put whose request did not arrive", put, []protocol.Kind{failed, changed}, "blocks version"},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &holdServer{script: c.script}
			group, err := meta.NewGroup(meta.Config{Caller: server, Endpoints: []string{"meta"}, RetryTimeout: time.Nanosecond})
			if err != nil {
				t.Fatal(err)
			}
			client := &Client{meta: group, cfg: Config{Logger: slog.New(slog.DiscardHandler)}, keepAlive: keepAlive, abortTimeout: abortTimeout}
			ctx, cancel := context.WithTimeout(t.Context(), 2*keepAlive+keepAlive/2)
			defer cancel()
			c.call(ctx, client)
			<-ctx.Done()
			client.calls.Wait()
			if got := strings.Join(server.requests, " "); got != c.want {
				t.Errorf("%s sends %q, not %q", c.name, got, c.want)
			}
		})
	}
}
