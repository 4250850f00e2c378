package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// lifecyclePreview returns one page of what lifecycle rules would delete. The leader responds, because expiry depends
// on its count of elapsed time and its clock.
func (a *API) lifecyclePreview(ctx context.Context, q *pb.LifecyclePreviewRequest) (*pb.LifecyclePreviewAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.LifecyclePreviewRequest) (*pb.LifecyclePreviewAnswer, error) {
		now, err := a.readInstant(r)
		if err != nil {
			return nil, err
		}
		return state.PreviewLifecycle(r, q, now)
	})
}

// readInstant returns the elapsed time that the log counts, and the wall clock. A follower knows the count of the last command.
func (a *API) readInstant(r state.Reader) (state.Instant, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return state.Instant{}, err
	}
	var led int64
	var term uint64
	if a.leadershipAge != nil {
		led, term = a.leadershipAge()
	}
	return state.Instant{ElapsedMs: state.Elapsed(cluster, led, term), UnixMs: a.cfg.Now().UnixMilli()}, nil
}

func (a *API) readLifecycleClocks(r state.Reader, bucket string) (*pb.LifecycleClocks, error) {
	now, err := a.readInstant(r)
	if err != nil {
		return nil, err
	}
	return state.ReadLifecycleClocks(r, bucket, now)
}

// needsOfLifecyclePreview asks for the rights to list what the response can name. A request with its own rules also needs
// the right to set them, because a filter reveals tags.
func needsOfLifecyclePreview(d *decider, action access.Action, q *pb.LifecyclePreviewRequest) error {
	if err := onBucket(d, action, q); err != nil {
		return err
	}
	if err := onBucket(d, access.ListBucketMultipartUploads, q); err != nil {
		return err
	}
	if len(q.GetRules()) > 0 {
		return onBucket(d, access.PutLifecycleConfiguration, q)
	}
	return onBucket(d, access.GetLifecycleConfiguration, q)
}
