// Package adoption moves the S3 settings that release 0.2 stored as objects into the metadata. Apply cannot do that,
// because those objects can lie in blocks. So the leader does it with the SDK, beside its metaserver.
//
// This package serves Ashlar's own servers. It is not part of the SDK.
//
// The leader finds the work in the state, and keeps no record of its own. A pass adopts each bucket, and deletes its old
// objects. The first also takes the buckets that exist only through their objects, because those can have ACLs in their
// labels, and then sets the cluster's CreatesRows. Gateways respond with 503 for a bucket that waits.
//
// Invariants, by name:
//
//   - Any leader continues. Each step is a command that checks the one before it.
//   - No setting stops it. One that cannot be copied is set aside, and its place is taken by a value that allows nothing.
//   - Buckets are independent. A failure in one stops no other.
package adoption

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/legacy"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/pb"
)

const (
	// tick is the interval between checks whether this server leads, and whether the store takes changes.
	tick = time.Second
	// maxBuckets bounds the buckets that are adopted at once.
	maxBuckets = 8
	// logEvery is the number of settings between two log lines about a large bucket.
	logEvery = 100_000
)

// pauses separate the passes. They never end, because an old gateway with an operator's rights can still create a bucket
// in the old format. A pass without work only reads the state.
var pauses = sleep.Backoff{First: 250 * time.Millisecond, Max: time.Minute}

// Run adopts buckets while s is the leader, until ctx ends.
func Run(ctx context.Context, s *metaserver.Server, logger *slog.Logger) {
	a := adopter{s, logger}
	for a.awaitLeadership(ctx, true) {
		term, endTerm := context.WithCancel(ctx)
		var leading sync.WaitGroup
		leading.Go(func() { a.lead(term) })
		a.awaitLeadership(ctx, false)
		endTerm()
		leading.Wait()
	}
}

type adopter struct {
	server *metaserver.Server
	logger *slog.Logger
}

// awaitLeadership returns true once the server's leadership is as wanted, and false if ctx ends.
func (a adopter) awaitLeadership(ctx context.Context, leads bool) bool {
	for a.server.IsLeader() != leads {
		if !sleep.ToTick(ctx, tick) {
			return false
		}
	}
	return ctx.Err() == nil
}

func (a adopter) lead(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		w, err := a.findWork(ctx)
		switch {
		case err != nil: // The group has no quorum, which the metaserver logs.
		case w.isEarly:
			n = 0
			sleep.For(ctx, tick)
			continue
		case w.createsRows && len(w.buckets) == 0:
		case a.runPass(ctx, w):
			n = 0
			continue
		}
		pauses.Wait(ctx, n)
	}
}

// work is the input of one pass.
type work struct {
	// isEarly means that the store takes no changes yet.
	isEarly     bool
	createsRows bool
	buckets     []state.OldBucket
}

func (a adopter) findWork(ctx context.Context) (w work, err error) {
	err = a.server.ReadState(ctx, func(r state.Reader) error {
		cluster, err := state.ClusterRow(r)
		w.isEarly, w.createsRows = cluster.GetSettings().GetFeatureLevel() < featurelevel.Floor, cluster.GetCreatesRows()
		if err == nil && !w.isEarly {
			w.buckets, err = state.OldBuckets(r)
		}
		return err
	})
	return w, err
}

// runPass reports whether it has done all of w.
func (a adopter) runPass(ctx context.Context, w work) bool {
	c, err := client.Open(ctx, client.Config{
		Endpoints: []string{a.server.ClientAddr()}, Cluster: a.server.Cluster(), TLS: a.server.Trust().Files(), CloseTimeout: time.Second,
	})
	if err != nil {
		a.warn(ctx, "the adoption of buckets cannot begin; will try again", "error", err)
		return false
	}
	defer c.Close()
	a.logger.Info("adopting buckets: their S3 settings move into the metadata", "buckets", len(w.buckets))
	hasFailed := false
	if !w.createsRows {
		if err := setCreatesRows(ctx, c, w.buckets); err != nil {
			a.warn(ctx, "implicit buckets could not be adopted; will try again", "error", err)
			hasFailed = true
		}
	}
	var all errgroup.Group
	all.SetLimit(maxBuckets)
	for _, b := range w.buckets {
		all.Go(func() error {
			err := a.adopt(ctx, c, b)
			if err != nil {
				a.warn(ctx, "a bucket could not be adopted; will try again", "bucket", b.Name, "error", err)
			}
			return err
		})
	}
	if all.Wait() != nil || hasFailed {
		return false
	}
	a.logger.Info("all buckets are adopted")
	return true
}

// setCreatesRows ends the wait of new implicit buckets before any long copy begins. Gateways serve every implicit bucket
// from then on, so it first takes the existing ones out of that state.
func setCreatesRows(ctx context.Context, c *client.Client, buckets []state.OldBucket) error {
	for _, b := range buckets {
		if b.State != pb.BucketState_BUCKET_STATE_IMPLICIT {
			continue
		}
		_, _, err := c.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: b.Name, Step: pb.BucketAdoptRequest_FREEZE})
		// A bucket that only the trash of a former owner keeps from being created can stay implicit.
		mayStay := !b.HasOldObjects && errors.Is(err, client.ErrPreconditionFailed)
		if err != nil && !mayStay && !errors.Is(err, client.ErrNoSuchBucket) {
			return fmt.Errorf("bucket %s: %w", b.Name, err)
		}
	}
	_, _, err := c.Adopt(ctx, &pb.BucketAdoptRequest{Step: pb.BucketAdoptRequest_DEFAULT})
	return err
}

func (a adopter) adopt(ctx context.Context, c *client.Client, b state.OldBucket) error {
	settings := 0
	err := legacy.Adoption{
		Client: c, Bucket: b.Name, AsidePrefix: state.SetAsidePrefix,
		Copied: func(n int) {
			if (settings+n)/logEvery > settings/logEvery {
				a.logger.Info("still adopting a bucket", "bucket", b.Name, "settings", settings+n)
			}
			settings += n
		},
		SetAside: func(name string, why error) {
			a.logger.Warn("a setting cannot be adopted, and was set aside; `ashlar doctor` says what to do", "bucket", b.Name, "object", name, "why", why)
		},
	}.Run(ctx)
	if err == nil && b.AwaitsAdoption() {
		a.logger.Info("adopted a bucket", "bucket", b.Name, "settings", settings)
	}
	return err
}

func (a adopter) warn(ctx context.Context, message string, args ...any) {
	if ctx.Err() == nil {
		a.logger.Warn(message, args...)
	}
}
