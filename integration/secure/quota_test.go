//go:build scenarios

package secure_test

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// checkUsageAfterUpgrade: the count, which ran under load, equals a listing of each bucket. The released command, with its
// SDK, does not know the error of a quota. It must still fail without retries, and show the reason.
func checkUsageAfterUpgrade(t *testing.T, ctx context.Context, c *cluster.Cluster, sdk *client.Client) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	wait.Within(t, ctx, "the count of usage", func() bool {
		u, err := sdk.Usage(ctx, "any")
		return err == nil && !u.Counting
	})
	for b, err := range sdk.ListBuckets(ctx) {
		must(err)
		// A put that was canceled may still arrive.
		wait.Within(t, ctx, "the usage of "+b.Name+" to equal a listing", func() bool {
			var listed client.Amount
			for e, err := range sdk.List(ctx, b.Name) {
				must(err)
				listed.Objects, listed.Bytes = listed.Objects+1, listed.Bytes+e.Size
			}
			u, err := sdk.Usage(ctx, b.Name)
			return err == nil && u.Current == listed
		})
	}

	_, err := sdk.CreateBucket(ctx, "limited", client.BucketChange{QuotaBytes: new(int64(100_000))})
	must(err)
	for _, size := range []int{99_999, 2, 200_000, 1} {
		file := filepath.Join(t.TempDir(), "file")
		must(os.WriteFile(file, make([]byte, size), 0o600))
		out, err := c.Command(ctx, "put", file, "limited/"+filepath.Base(filepath.Dir(file))).CombinedOutput()
		fits := size == 99_999 || size == 1
		if fits != (err == nil) || !fits && !strings.Contains(string(out), "internal: bucket limited has a quota of") {
			t.Errorf("the released command puts %d bytes: %v: %s", size, err, out)
		}
	}
}
