//go:build scenarios

package integration_test

import (
	"context"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/protocol"
)

// runCommand runs the ashlar command and returns what it printed.
func runCommand(t *testing.T, ctx context.Context, c *cluster.Cluster, args ...string) string {
	t.Helper()
	text, err := c.Command(ctx, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("ashlar %v: %v: %s", args, err, text)
	}
	return string(text)
}

func openClient(t *testing.T, ctx context.Context, c *cluster.Cluster) *client.Client {
	t.Helper()
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return sdk
}

// countDead counts the blocks and references that still have to be deleted. It returns -1
// if the cluster does not answer.
func countDead(ctx context.Context, sdk *client.Client) int {
	status, err := sdk.Status(ctx)
	if err != nil {
		return -1
	}
	n := status.GetCounters()
	return int(n.GetUnreferencedBlocks() + n.GetCondemnedBlocks() + n.GetUnreferenceLeft())
}

// isEmpty reports whether the metadata has no block records and the blockservers have no
// files.
func isEmpty(t *testing.T, ctx context.Context, c *cluster.Cluster, sdk *client.Client) bool {
	t.Helper()
	status, err := sdk.Status(ctx)
	n := status.GetCounters()
	if err != nil || n.GetObjects()+n.GetLiveBlocks()+n.GetUnreferencedBlocks()+n.GetCondemnedBlocks()+n.GetCopiesStoredBytes()+n.GetReferences() > 0 {
		return false
	}
	for _, m := range c.Block {
		if countMemberFiles(t, m) > 0 {
			return false
		}
	}
	return true
}

// checkNoDrift makes every metaserver recount its state and check the invariants.
func checkNoDrift(t *testing.T, ctx context.Context, c *cluster.Cluster) {
	t.Helper()
	ask := admin.NewTLSClient(protocol.ID{}, c.Trust())
	defer ask.Close()
	for _, m := range c.Meta {
		r, err := ask.Recount(ctx, m.Admin)
		if err != nil || r.Drift || r.Broken != "" {
			t.Errorf("%s counts %s, kept %s, broken %q, error %v", m.Name, r.Recounted, r.Kept, r.Broken, err)
		}
	}
}
