package api

import (
	"cmp"
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The owner and the policy of a deleted bucket still control access to its trash and its history. Once another bucket
// has the name, only operators have access.

// deletedRules are the rules that a deleted bucket had.
type deletedRules struct {
	bucket string
	rules  *access.Bucket
}

// inPast calls decide with the access rules of the possibly deleted bucket that had this name at metadata version at.
// at is nil for a request on the trash that is currently visible under the name.
func (d *decider) inPast(bucket string, at *pb.Version, decide func() error) error {
	if protocol.CheckBucket(bucket) != nil { // the handler refuses the name
		return decide()
	}
	former, err := state.FindFormerAccess(d.view, d.cluster, bucket, at)
	if err != nil {
		return err
	}
	if former == nil {
		return decide()
	}
	isOwner := former.Rules != nil && former.Rules.Owner == d.caller.Owner && !d.caller.IsAnonymous()
	if !isOwner && d.requireOperator() != nil {
		// Permissions that the deleted bucket gave to others ended with it. A key's grant that names the bucket still
		// applies.
		if err := decide(); err != nil || !former.IsShown {
			return cmp.Or(err, state.FormerPastError(bucket))
		}
	}
	if former.Rules != nil {
		d.deleted = deletedRules{bucket, former.Rules}
		defer func() { d.deleted = deletedRules{} }()
	}
	return decide()
}

// onPastOfBucket authorizes a bucket-level request that also works on a deleted bucket, using its former access rules.
func onPastOfBucket[Q interface{ GetBucket() string }](d *decider, action access.Action, q Q) error {
	return d.inPast(q.GetBucket(), nil, func() error { return onBucket(d, action, q) })
}

func needsOfTrashList(d *decider, action access.Action, q *pb.TrashListRequest) error {
	return d.inTrash(q.GetBucket(), q.GetFormer(), func() error { return onListing(d, action, q) })
}

func needsOfUndelete(d *decider, action access.Action, q *pb.UndeleteRequest) error {
	return d.inTrash(q.GetBucket(), q.GetFormer(), func() error {
		return d.withTheirEncryption(func() error { return d.requireUndelete(requestOn(action, q), q) })
	})
}

// requireUndelete authorizes an undelete as a put with the tags and the ACL that the object gets back.
func (d *decider) requireUndelete(put access.Request, q *pb.UndeleteRequest) error {
	rules, err := d.rulesOf(put.Bucket)
	if err != nil {
		return err
	}
	if put.Bucket == protocol.GatewayBucket || !d.hasPolicy(rules.Bucket) {
		return d.require(put)
	}
	trashed, at, err := state.DescribeTrashed(d.view, d.cluster, q)
	if err != nil {
		return err
	}
	d.check.Trashed = state.VersionToPB(trashed)
	put.Facts = slices.Concat(access.TagFacts(at.GetTags().GetTags()), d.factsOfACL(at.GetAcl(), rules.Bucket))
	if err := d.requireIn(rules.Bucket, put); err != nil {
		return err
	}
	return d.requireAttributes(rules.Bucket, put, at)
}

func (d *decider) inTrash(bucket string, former bool, decide func() error) error {
	if former && d.requireOperator() != nil {
		return d.refuseByGrants("use the trash of a former bucket, which only operators may do")
	}
	return d.inPast(bucket, nil, decide)
}

// requireJob authorizes the caller to see a background job. A job that finished before its bucket was created would
// leak object names from an earlier bucket of that name. The default tenant's keys may see it anyway, because migrating
// the settings of their legacy bucket is also recorded as a creation.
func (d *decider) requireJob(j *pb.PrefixJobInfo) error {
	for _, bucket := range []string{j.GetBucket(), j.GetCopy().GetToBucket()} {
		if bucket == "" || j.GetEnded() == nil || d.caller.Owner == protocol.DefaultOwner && !d.caller.IsUserOrRole() {
			continue
		}
		row, err := state.BucketRow(d.view, bucket)
		if err != nil {
			return err
		}
		if pbversion.From(j.GetJob()).Less(pbversion.From(row.GetCreated())) {
			return d.refuseByGrants("see the jobs of a former bucket")
		}
	}
	return d.withSomeEncryption(func() error {
		if j.GetCopy().GetFork() != nil {
			return d.requireJobOfFork(j)
		}
		return d.requirePastJob(j.GetBucket(), j.GetCopy().GetUndo() != nil, requestsOfJob(j.GetBucket(), j.GetPrefix(), j.GetCopy()))
	})
}

// proposeForName is propose for a command that may create a bucket. It waits until the multipart uploads of the
// previous bucket of that name are deleted. bucket is empty for other commands.
func (a *API) proposeForName(ctx context.Context, bucket string, cmd *record.Command) (*record.Result, error) {
	res, err := a.propose(ctx, cmd)
	if bucket != "" && protocol.KindOf(err) == protocol.Busy {
		err = cmp.Or(a.endLeftUploads(ctx, bucket), err)
	}
	return res, err
}

// endLeftUploads deletes the multipart uploads of a bucket that does not exist.
func (a *API) endLeftUploads(ctx context.Context, bucket string) error {
	return a.endUploads(ctx, func(r state.Reader) (*pb.DeleteRequest, error) { return state.LeftUploads(r, bucket) })
}

// endUploads proposes the deletes that next returns, until it returns nil. They are not authorized, because multipart
// uploads are in protocol.GatewayBucket, where the caller may have no rights.
func (a *API) endUploads(ctx context.Context, next func(state.Reader) (*pb.DeleteRequest, error)) error {
	ctx = context.WithValue(ctx, deciderKey{}, (*decider)(nil))
	for {
		q, err := read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, struct{}{},
			func(r state.Reader, _ struct{}) (*pb.DeleteRequest, error) { return next(r) })
		if q == nil || err != nil {
			return err
		}
		if _, err := a.propose(ctx, &record.Command{Body: &record.Command_Delete{Delete: q}}); err != nil {
			return err
		}
		a.cfg.Ended()
	}
}
