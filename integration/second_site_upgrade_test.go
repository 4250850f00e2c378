//go:build scenarios

package integration_test

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/twins"
)

// TestSecondSiteOfTheLastRelease replicates large objects to and from a cluster of that release, with the replicator of each.
func TestSecondSiteOfTheLastRelease(t *testing.T) {
	tier.Need(t, tier.Full)
	released, random := cluster.BuildReleased(t, t.Context(), cluster.LastRelease), chance.New(t)
	old, _ := cluster.StartTest(t, cluster.Config{Binary: released, Metaservers: 1})
	current, ctx := startCluster(t, cluster.Config{Metaservers: 1})
	for _, c := range []struct {
		bucket         string
		source, target *cluster.Cluster
		replicator     string
	}{
		{"to-old-by-old", current, old, released},
		{"to-old-by-new", current, old, binary},
		{"to-new-by-old", old, current, released},
		{"to-new-by-new", old, current, binary},
	} {
		t.Run(c.bucket, func(t *testing.T) {
			source, target := openClient(t, ctx, c.source), openClient(t, ctx, c.target)
			defer source.Close()
			defer target.Close()
			if _, err := source.CreateBucket(ctx, c.bucket, client.BucketChange{}); err != nil {
				t.Fatal(err)
			}
			// Each release writes raw and compressed blocks of its default size.
			put := c.source.Command(ctx, "put", "-", c.bucket+"/large")
			put.Stdin = bytes.NewReader(append(randomBytes(random, 9<<20), hex.Dump(randomBytes(random, 2<<20))...))
			if out, err := put.CombinedOutput(); err != nil {
				t.Fatalf("put: %v: %s", err, out)
			}
			replicate := c.target.Command(ctx, "replicate", "--from", strings.Join(c.source.Endpoints(), ","), "--include", c.bucket)
			replicate.Path = c.replicator
			if out, err := replicate.CombinedOutput(); err != nil {
				t.Fatalf("replicate: %v: %s", err, out)
			}
			twins.RequireEqual(t, source, target, c.bucket)
		})
	}
}
