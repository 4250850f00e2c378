//go:build scenarios

package faults_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/machines"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// TestCodeCostsLink uploads through a gateway whose link is limited, into three copies and into stripes of 4+2. It fails
// if the gateway sends more than these need, and only reports speeds: at 1 Gbit/s, the CPU may be the limit.
func TestCodeCostsLink(t *testing.T) {
	tier.Need(t, tier.Release)
	if err := machines.Missing(); err != nil {
		t.Skip(err)
	}
	const rounds, atOnce, objectSize = 3, 4, 32 << 20
	c, ctx := cluster.StartTest(t, cluster.Config{Binary: binary, Metaservers: 1, Blockservers: 6, Machines: true})
	gateway, uploader := startLinkGateway(t, ctx, c)
	countSent := func() int64 {
		n, err := gateway.Machine.SentBytes()
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	// upload returns MB/s, and the bytes that the gateway has sent for each byte.
	upload := func(bucket string, objects int) (rate, sent float64) {
		var contents [][]byte
		for range objects {
			contents = append(contents, securerandom.Bytes(objectSize))
		}
		var puts errgroup.Group
		puts.SetLimit(atOnce)
		before, begun := countSent(), time.Now()
		for i, content := range contents {
			puts.Go(func() error {
				answer, err := uploader.Do(ctx, s3test.Request{Method: http.MethodPut, Path: fmt.Sprintf("/%s/%d", bucket, i), Body: content})
				if err == nil && answer.Status != http.StatusOK {
					err = fmt.Errorf("%d: %s", answer.Status, answer.Body)
				}
				return err
			})
		}
		if err := puts.Wait(); err != nil {
			t.Fatal(err)
		}
		size, took := float64(objects*objectSize), time.Since(begun)
		// The third copies may follow the response.
		wait.Within(t, ctx, "all copies to be sent", func() bool { return float64(countSent()-before) >= size*linkBuckets[bucket] })
		return size / 1e6 / took.Seconds(), float64(countSent()-before) / size
	}
	for _, link := range []struct{ megabits, objects int }{{1000, 8}, {200, 1}} {
		if err := c.Network.LimitRate(gateway.Machine, link.megabits*1e6); err != nil {
			t.Fatal(err)
		}
		// The buckets take turns, and the best round counts, because other load only slows a round down.
		best := map[string]float64{}
		for range rounds {
			for bucket, needed := range linkBuckets {
				rate, sent := upload(bucket, link.objects)
				best[bucket] = max(best[bucket], rate)
				if t.Logf("%d Mbit/s, %s: %.1f MB/s, %.3f bytes sent for each", link.megabits, bucket, rate, sent); sent > needed*1.1 {
					t.Errorf("that is more than %.1f and the headers of the packets", needed)
				}
			}
		}
		t.Logf("%d Mbit/s: stripes have %.2f times the throughput of copies; the aim is 1.8", link.megabits, best["stripes"]/best["copies"])
	}
}

// linkBuckets has the bytes that each bucket stores for a byte.
var linkBuckets = map[string]float64{"copies": 3, "stripes": 1.5}

// startLinkGateway creates linkBuckets, and a gateway on a machine of its own.
func startLinkGateway(t *testing.T, ctx context.Context, c *cluster.Cluster) (*cluster.Member, *s3test.Client) {
	key, keyFile := s3.OneKey{ID: "link", Secret: "only-for-this-test"}, filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(key.ID+":"+key.Secret), 0o600); err != nil {
		t.Fatal(err)
	}
	gateway, err := c.AddGatewayMachine(keyFile, "--allow-http")
	if err != nil {
		t.Fatal(err)
	}
	sdk, err := c.Client(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sdk.Close() }()
	uploader := &s3test.Client{Endpoint: "http://" + gateway.Address, Key: key, Unsigned: true}
	wait.Within(t, ctx, "the code to be accepted", func() bool {
		_, err := sdk.SetBucket(ctx, "stripes", client.BucketChange{Code: new(client.Code(4<<8 | 2)), CodeWrites: new(true)})
		return err == nil
	})
	for bucket := range linkBuckets {
		wait.Within(t, ctx, "the bucket "+bucket, func() bool {
			if !gateway.Running() {
				t.Fatalf("the gateway has ended: %s", gateway.LogTail())
			}
			answer, err := uploader.Do(ctx, s3test.Request{Method: http.MethodPut, Path: "/" + bucket})
			return err == nil && (answer.Status == http.StatusOK || answer.Code() == "BucketAlreadyOwnedByYou")
		})
	}
	return gateway, uploader
}
