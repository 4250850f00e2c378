package api

import (
	"cmp"
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// bucketFork creates a writable clone of a bucket, and starts the background job that copies the source's objects into
// it.
func (a *API) bucketFork(ctx context.Context, q *pb.BucketForkRequest) (*pb.CopyPrefixAnswer, error) {
	res, err := a.proposeForName(ctx, q.GetToBucket(), &record.Command{Body: &record.Command_ForkBucket{ForkBucket: q}})
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.CopyPrefixAnswer{Job: res.GetVersion()}, nil
}

// needsOfBucketFork requires the permissions to create the bucket and to copy the source into it. The job's snapshot
// needs no permission, because it is deleted with the job, and anyone who may delete it may cancel the job
// (mayCancelFork).
func needsOfBucketFork(d *decider, action access.Action, q *pb.BucketForkRequest) error {
	c := &d.caller
	if c.IsAnonymous() {
		return protocol.RefusedGrant.Errorf("an anonymous client cannot create a bucket")
	}
	owner := cmp.Or(q.GetOwner(), c.Owner)
	if owner != c.Owner && d.requireOperator() != nil {
		return d.refuseByGrants("fork a bucket for another owner")
	}
	if q.GetBucket() == q.GetToBucket() {
		return invalidArgument("a fork must be a new bucket; choose a name that differs from the source's")
	}
	if err := d.withTheirEncryption(func() error { return d.requireCopyIntoFork(action, q) }); err != nil {
		return err
	}
	if err := d.requireAdoption(q.GetBucket()); err != nil {
		return err
	}
	return d.protectFork(q)
}

func (d *decider) requireCopyIntoFork(action access.Action, q *pb.BucketForkRequest) error {
	requests := requestsOfJob(q.GetBucket(), "", &pb.PrefixCopy{ToBucket: q.GetToBucket(), At: q.GetAt(), PastBucket: q.GetBucket()})
	showsTags := access.Request{Action: access.GetObjectTagging, Bucket: q.GetBucket(), IsPrefix: true}
	for _, r := range append(requests, showsTags, access.Request{Action: action, Bucket: q.GetToBucket()}) {
		var err error
		if r.Bucket == q.GetToBucket() {
			err = d.requireIn(&access.Bucket{Owner: d.caller.Owner}, r)
		} else {
			err = d.inPast(r.Bucket, q.GetAt(), func() error { return d.require(r) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// requireAdoption authorizes a request that turns an implicit bucket into an explicitly created one, as storing its
// first setting does.
func (d *decider) requireAdoption(bucket string) error {
	rules, err := d.rulesOf(bucket)
	if err != nil || rules.isCreated {
		return err
	}
	if err = d.require(access.Request{Action: access.PutBucketTagging, Bucket: bucket}); !isRefusal(err) {
		return err
	}
	found, err := state.BucketSettings(d.view, &pb.BucketGetRequest{Bucket: bucket})
	switch {
	case err != nil:
		return err
	case found.GetBucket().GetState() == pb.BucketState_BUCKET_STATE_ABSENT:
		return protocol.Errorf(protocol.NoSuchBucket, "there is no bucket %s", bucket)
	}
	return protocol.RefusedGrant.Errorf("bucket %s has not been created, so %s needs all or configure on it for a fork; after `ashlar bucket set %[1]s --owner ashlar`, read and list are enough",
		bucket, d.caller.Name())
}

// mayCancelFork reports whether job is a running bucket fork whose source snapshot the caller may delete. Such a caller
// may cancel the job; otherwise any reader could start a fork to keep the source's owner from freeing space. The job
// stays hidden from the caller, because it names another owner's bucket.
func (a *API) mayCancelFork(ctx context.Context, job *pb.Version) (bool, error) {
	q := &pb.PrefixListRequest{Job: job}
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.PrefixListRequest) (bool, error) {
		found, err := state.ListPrefixJobs(r, q)
		if err != nil || len(found.GetJobs()) == 0 {
			return false, err
		}
		j, d := found.GetJobs()[0], deciderOf(ctx)
		if j.GetCopy().GetFork() == nil || j.GetEnded() != nil {
			return false, nil
		}
		if err = d.run(r, func() error { return onBucket(d, access.DeleteSnapshot, j) }); isRefusal(err) {
			return false, nil
		}
		return err == nil, err
	})
}
