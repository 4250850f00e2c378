package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// checkTimeout bounds the wait for the parity checks of one measurement, and pollInterval is the time between two polls.
	checkTimeout = 5 * time.Minute
	pollInterval = 50 * time.Millisecond
)

// compressions are the values of --compression.
var compressions = map[string]*client.Compression{
	"": nil, "off": new(client.CompressionOff), "fast": new(client.CompressionFast), "better": new(client.CompressionBetter),
}

// setUpBucket gives the bucket of an Ashlar store its compression and its erasure code. The caller closes the client.
func (l *launch) setUpBucket(ctx context.Context, s store) (*client.Client, error) {
	change := client.BucketChange{Compression: compressions[l.compression]}
	if s.codesWrites() {
		code, err := protocol.NewCode(l.drives-parityShards, parityShards)
		if err != nil {
			return nil, err
		}
		change.Code, change.CodeWrites = &code, new(true)
	}
	c, err := client.Open(ctx, client.Config{Endpoints: l.cluster.Endpoints, TLS: l.cluster.Client})
	if err != nil {
		return nil, err
	}
	// A new cluster needs a moment for its feature level and its layout.
	err = l.Await(ctx, func(ctx context.Context) error {
		_, err := c.SetBucket(ctx, bucket, change)
		return err
	})
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// awaitParityChecks returns when the nodes have verified the parity of all stripes. The benchmark charges that
// background work to the puts.
func awaitParityChecks(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	for {
		status, err := c.Status(ctx)
		unchecked := status.GetCounters().GetBornStripes()
		if err != nil || unchecked == 0 {
			return err
		}
		if !sleep.For(ctx, pollInterval) {
			return fmt.Errorf("%d stripes still wait for their parity check: %w", unchecked, context.Cause(ctx))
		}
	}
}
