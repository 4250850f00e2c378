package main

import (
	"context"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/sleep"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// surveyTimeout bounds the wait for the surveys of one measurement, and surveyPause is the time between two checks.
	surveyTimeout = 5 * time.Minute
	surveyPause   = 50 * time.Millisecond
)

// codeWrites gives the bucket of an Ashlar store its code, with coded writes. The caller closes the client.
func (l *launch) codeWrites(ctx context.Context) (*client.Client, error) {
	code, err := protocol.NewCode(l.drives-parityShards, parityShards)
	if err != nil {
		return nil, err
	}
	c, err := client.Open(ctx, client.Config{Endpoints: l.cluster.Endpoints, TLS: l.cluster.Client})
	if err != nil {
		return nil, err
	}
	// A new cluster needs a moment for its feature level and its layout.
	err = l.Await(ctx, func(ctx context.Context) error {
		_, err := c.SetBucket(ctx, bucket, client.BucketChange{Code: &code, CodeWrites: new(true)})
		return err
	})
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// awaitSurveys returns when nodes have checked the parity of all stripes. That work belongs to the puts.
func awaitSurveys(ctx context.Context, c *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for {
		status, err := c.Status(ctx)
		born := status.GetCounters().GetBornStripes()
		if err != nil || born == 0 {
			return err
		}
		if !sleep.For(ctx, surveyPause) {
			return fmt.Errorf("%d stripes still wait for their survey: %w", born, context.Cause(ctx))
		}
	}
}
