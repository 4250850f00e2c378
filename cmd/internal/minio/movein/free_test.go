package movein

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// The metadata still counts the copies of a dead node, so no block is listed as under-replicated.
func TestFreeRefusesWhileANodeIsDown(t *testing.T) {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	f := Free{Client: cluster.Client()}
	_, err := f.Client.Put(t.Context(), "bucket", "name", strings.NewReader(strings.Repeat("content ", 10_000)))
	must(t, err)
	wait.Until(t, "the block has all its copies", func() bool { return f.checkRedundancy(t.Context()) == nil })
	must(t, cluster.KillBlockserver(0))
	wait.Until(t, "a refusal", func() bool { return protocol.KindOf(f.checkRedundancy(t.Context())) == protocol.PreconditionFailed })
}
