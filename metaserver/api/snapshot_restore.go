package api

import (
	"context"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// copyPast starts a background job that restores or copies objects as they were at an earlier point in time.
func (a *API) copyPast(ctx context.Context, q *pb.CopyPastRequest) (*pb.CopyPrefixAnswer, error) {
	return a.beginPastJob(ctx, q.GetBucket(), &record.Command{Body: &record.Command_CopyPast{CopyPast: q}})
}

// undo starts a restore of only the last changes of some senders.
func (a *API) undo(ctx context.Context, q *pb.CopyPastRequest) (*pb.CopyPrefixAnswer, error) {
	return a.beginPastJob(ctx, q.GetBucket(), &record.Command{Body: &record.Command_Undo{Undo: q}})
}

func (a *API) beginPastJob(ctx context.Context, bucket string, cmd *record.Command) (*pb.CopyPrefixAnswer, error) {
	res, err := a.proposeForName(ctx, bucket, cmd)
	if err != nil {
		return nil, err
	}
	a.cfg.Ended()
	return &pb.CopyPrefixAnswer{Job: res.GetVersion()}, nil
}

// previewRestore returns one page of what a restore or an undo would do.
func (a *API) previewRestore(ctx context.Context, q *pb.RestorePreviewRequest) (*pb.RestorePreviewAnswer, error) {
	return read(ctx, a, pb.Level_LEVEL_LINEARIZABLE, nil, q, func(r state.Reader, q *pb.RestorePreviewRequest) (*pb.RestorePreviewAnswer, error) {
		ans, err := state.PreviewRestore(r, q, a.cfg.Now().UnixMilli(), protocol.MaxListPage)
		d := deciderOf(ctx)
		if d == nil || err != nil {
			return ans, err
		}
		d.hideForeignNames(ans.GetUndo().GetWho())
		if ans.LeftOut != nil {
			err = d.run(r, func() error {
				return d.inPast(q.GetBucket(), q.GetAt(), func() error { return d.hideLeftOut(q, ans.LeftOut) })
			})
		}
		return ans, err
	})
}

// hideLeftOut clears the counts of what the caller may not read of every object below the prefix, which can be a whole name.
func (d *decider) hideLeftOut(q namesPrefix, counts *pb.LeftOut) error {
	rules, err := d.rulesOf(q.GetBucket())
	if err != nil {
		return err
	}
	may := func(action access.Action) bool {
		return d.evaluate(access.Request{Action: action, Bucket: q.GetBucket(), Name: q.GetPrefix(), IsPrefix: true}, rules.Bucket, nil).Allowed
	}
	if !may(access.GetObjectRetention) {
		counts.Retention = 0
	}
	if !may(access.GetObjectLegalHold) {
		counts.LegalHold = 0
	}
	if !may(access.GetObjectACL) || !may(access.GetObjectVersionACL) {
		counts.Acl, counts.Owner = 0, 0
	}
	return nil
}

// needsOfRestorePreview asks for the rights to read what the preview compares, and for none to change it.
func needsOfRestorePreview(d *decider, _ access.Action, q *pb.RestorePreviewRequest) error {
	isUndo := len(q.GetWho()) > 0
	q.AnyOwner = isUndo && d.seesAllSenders()
	return d.inPast(q.GetBucket(), q.GetAt(), func() error {
		return d.requirePastJob(q.GetBucket(), isUndo, requestsOfWholePast(q.GetBucket(), q.GetPrefix()))
	})
}

// requirePastJob is require, and for an undo also requireSenders.
func (d *decider) requirePastJob(bucket string, isUndo bool, requests []access.Request) error {
	if err := d.require(requests...); err != nil || !isUndo {
		return err
	}
	return d.requireSenders(bucket)
}

// checkUndoPreview keeps the preview of a whole restore from passing for that of an undo.
func checkUndoPreview(_ context.Context, q *pb.RestorePreviewRequest) error {
	if len(q.GetWho()) == 0 {
		return protocol.Errorf(protocol.InvalidArgument, "an undo must name at least one sender")
	}
	return nil
}

func needsOfCopyPast(d *decider, _ access.Action, q *pb.CopyPastRequest) error {
	return d.withTheirEncryption(func() error { return d.requireCopyPast(q) })
}

func (d *decider) requireCopyPast(q *pb.CopyPastRequest) error {
	to := &pb.PrefixCopy{ToBucket: q.GetToBucket(), ToPrefix: q.GetToPrefix(), Restore: q.GetRestore()}
	requests := requestsOfCopyPast(q.GetBucket(), q.GetPrefix(), to)
	if q.GetRestore().GetUndo() != "" {
		requests = append(requests, access.Request{Action: access.CreateSnapshot, Bucket: q.GetBucket()})
	}
	if q.GetRestore() == nil { // The target is a bucket of the present, even if it has the name of the source.
		source := requestsOfWholePast(q.GetBucket(), q.GetPrefix())
		if err := d.inPast(q.GetBucket(), q.GetAt(), func() error { return d.require(source...) }); err != nil {
			return err
		}
		return d.require(requests[len(source):]...)
	}
	isUndo := len(q.Restore.GetWho()) > 0
	q.Restore.ByOperator = d.seesAllSenders()
	q.Restore.AnyOwner = isUndo && q.Restore.ByOperator
	return d.inPast(q.GetBucket(), q.GetAt(), func() error { return d.requirePastJob(q.GetBucket(), isUndo, requests) })
}

// requestsOfCopyPast returns the permissions needed to copy a prefix from an earlier point in time.
func requestsOfCopyPast(bucket, prefix string, to *pb.PrefixCopy) []access.Request {
	requests := append(requestsOfWholePast(bucket, prefix),
		access.Request{Action: access.PutObject, Bucket: to.GetToBucket(), Name: to.GetToPrefix(), IsPrefix: true},
		access.Request{Action: access.PutObjectTagging, Bucket: to.GetToBucket(), Name: to.GetToPrefix(), IsPrefix: true, UnlessDenied: true})
	if to.GetRestore() == nil {
		return requests
	}
	if !to.GetRestore().GetKeepsNew() {
		requests = append(requests, access.Request{Action: access.DeleteObject, Bucket: bucket, Name: prefix, IsPrefix: true})
	}
	return append(requests, access.Request{Action: access.PutObjectACL, Bucket: bucket, Name: prefix, IsPrefix: true, UnlessDenied: true})
}

// requestsOfWholePast returns the permissions needed to list and read all objects with a prefix, and their tags, at an
// earlier version.
func requestsOfWholePast(bucket, prefix string) []access.Request {
	requests := []access.Request{
		{Action: access.ReadPast, Bucket: bucket, Name: prefix, IsPrefix: true},
		{Action: access.ListPast, Bucket: bucket, Name: prefix},
		{Action: access.ListBucket, Bucket: bucket, Name: prefix, UnlessDenied: true},
		{Action: access.ListBucketVersions, Bucket: bucket, Name: prefix, UnlessDenied: true},
	}
	for _, action := range []access.Action{access.GetObject, access.GetObjectVersion, access.GetObjectTagging, access.GetObjectVersionTagging} {
		requests = append(requests, access.Request{Action: action, Bucket: bucket, Name: prefix, IsPrefix: true, UnlessDenied: true})
	}
	return requests
}

// requirePublication authorizes publishing a snapshot as a new bucket; ref may be nil. The source bucket's policy will
// not apply to the new bucket's readers, so the caller must be allowed to read the whole snapshot, and to configure the
// source bucket.
func (d *decider) requirePublication(ref *pb.SnapshotRef) error {
	if ref == nil {
		return nil
	}
	return d.require(append(requestsOfWholePast(ref.GetBucket(), ""),
		access.Request{Action: access.CreateSnapshot, Bucket: ref.GetBucket()},
		access.Request{Action: access.PutBucketPolicy, Bucket: ref.GetBucket(), UnlessDenied: true})...)
}
