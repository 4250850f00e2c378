package metaserver_test

import (
	"slices"
	"testing"

	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

func withoutKeys(c *metaserver.Config) { c.NoRequireKeys = true }

func TestNewClusterWithTLSRequiresKeys(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Client), Servers: trust.Meta})
	lookup := &pb.LookupRequest{Bucket: "bucket", Name: "a"}
	g.wantError(protocol.Unauthorized, protocol.PathLookup, lookup, &pb.LookupAnswer{})
	g.stop(0)
	g.start(0)
	g.waitReady()
	g.wantError(protocol.Unauthorized, protocol.PathLookup, lookup, &pb.LookupAnswer{})
}

// TestKeysNotRequired: the findings warn as long as a client login can leave its key out.
func TestKeysNotRequired(t *testing.T) {
	t.Parallel()
	g, _, kept := startOwnGroup(t, withoutKeys)
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Timeout: generous, Trust: issueAs(t, kept, trust.Admin), Servers: trust.Meta})
	warns := func() bool {
		var ans pb.FindingsAnswer
		g.mustCall(protocol.PathFindings, &pb.FindingsRequest{}, &ans)
		return slices.ContainsFunc(ans.GetFindings(), func(f *pb.Finding) bool { return f.GetCode() == "keys-not-required" })
	}
	if warns() {
		t.Error("a warning without keys")
	}
	g.mustCall(protocol.PathKeyCreate, &pb.KeyCreateRequest{Name: "backup", Grants: []*pb.Grant{{Verbs: 1}}}, &pb.KeyCreateAnswer{})
	if !warns() {
		t.Error("no warning with a key")
	}
	g.stop(0)
	g.configs[0].Bootstrap, g.configs[0].NoRequireKeys = true, false
	g.start(0)
	g.waitReady()
	if !warns() {
		t.Error("an existing cluster has got the rule of a new one")
	}
	g.stop(0)
	g.configs[0].RequireKeys = true
	g.start(0)
	g.waitReady()
	if warns() {
		t.Error("a warning although keys are required")
	}
}
