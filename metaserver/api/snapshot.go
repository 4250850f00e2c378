package api

import (
	"context"

	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// snapshotCreate creates a named snapshot, which keeps a bucket's state at one point in time readable.
func (a *API) snapshotCreate(ctx context.Context, q *pb.SnapshotCreateRequest) (*pb.SnapshotAnswer, error) {
	return a.proposeSnapshot(ctx, &record.Command{Body: &record.Command_CreateSnapshot{CreateSnapshot: q}})
}

// snapshotDelete deletes a snapshot. The leader then frees the data that only this snapshot retained.
func (a *API) snapshotDelete(ctx context.Context, q *pb.SnapshotDeleteRequest) (*pb.SnapshotAnswer, error) {
	return a.proposeSnapshot(ctx, &record.Command{Body: &record.Command_DeleteSnapshot{DeleteSnapshot: q}})
}

func (a *API) proposeSnapshot(ctx context.Context, cmd *record.Command) (*pb.SnapshotAnswer, error) {
	res, err := a.propose(ctx, cmd)
	if err == nil && res.GetSnapshot() == nil {
		err = noBody(state.CommandName(cmd))
	}
	return res.GetSnapshot(), err
}

// snapshotList returns a bucket's snapshots and its horizon, the start of its retained history.
func (a *API) snapshotList(ctx context.Context, q *pb.SnapshotListRequest) (*pb.SnapshotListAnswer, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	return read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, state.ListSnapshots)
}

// pastVersion converts a timestamp to the metadata version for a point-in-time read of a bucket.
func (a *API) pastVersion(ctx context.Context, q *pb.PastVersionRequest) (*pb.PastVersionAnswer, error) {
	if err := checkLevel(q.GetLevel()); err != nil {
		return nil, err
	}
	answer, err := read(ctx, a, q.GetLevel(), q.GetMinVersion(), q, state.PastVersion)
	if err == nil {
		answer.NowUnixMs = a.cfg.Now().UnixMilli()
	}
	return answer, err
}

// requirePastObject authorizes a point-in-time read of an object. Such reads have their own action, so no older grant,
// policy or ACL allows them by accident. A Deny for current objects applies to them too.
func (d *decider) requirePastObject(o namesObject, at *pb.Version) error {
	return d.inPast(o.GetBucket(), at, func() error { return d.requireObjectAt(o, at) })
}

func (d *decider) requireObjectAt(o namesObject, at *pb.Version) error {
	if d.caller.isVisitor {
		return d.requirePublicAt(o, at)
	}
	rules, err := d.rulesOf(o.GetBucket())
	if err != nil {
		return err
	}
	var id string
	var object *access.Object
	if d.hasPolicy(rules.Bucket) && protocol.CheckBucket(o.GetBucket()) == nil && protocol.CheckName(o.GetName()) == nil {
		if id, object, err = d.findPastAccess(o.GetBucket(), o.GetName(), pbversion.From(at)); err != nil {
			return err
		}
	}
	for _, q := range []access.Request{
		{Action: access.ReadPast}, {Action: access.GetObject, UnlessDenied: true}, {Action: access.GetObjectVersion, VersionID: id, UnlessDenied: true},
	} {
		q.Bucket, q.Name = o.GetBucket(), o.GetName()
		if err := d.enforce(q, d.evaluate(q, rules.Bucket, object), rules.Bucket); err != nil {
			return err
		}
	}
	return nil
}

// findPastAccess returns the id and the access attributes of the object that was current at a version. If that object
// version is still in its bucket, its current tags apply. Otherwise its last tags apply.
func (d *decider) findPastAccess(bucket, name string, at protocol.Version) (id string, object *access.Object, err error) {
	findStored := func(id string) (*access.Object, error) {
		checked := &record.CheckedObject{Bucket: bucket, Name: name, VersionId: id}
		stored, err := state.ObjectAccess(d.view, checked)
		if checked.Missing = stored == nil; d.check != nil {
			d.noteObject(checked)
		}
		return stored, err
	}
	// Apply may find a newer object: it may know a later log version, and a time may not have passed yet.
	if state.PresentVersion(d.cluster).Less(at) || pointintime.Is(at) {
		if _, err := findStored(""); err != nil {
			return "", nil, err
		}
	}
	past, err := state.FindAt(d.view, bucket, name, at)
	if past == nil || err != nil {
		return "", nil, err
	}
	if object, err = findStored(protocol.PositionOf(state.FirstVersion(past))); object == nil && err == nil {
		object, err = state.LastObjectAccess(d.view, bucket, name, at)
	}
	return state.VersionID(past), object, err
}

// requirePastListing authorizes a point-in-time listing. A Deny on regular listings applies to it too.
func (d *decider) requirePastListing(q *pb.ListRequest) error {
	past := d.requestOfListing(access.ListPast, q)
	objects, versions := past, past
	objects.Action, objects.UnlessDenied = access.ListBucket, true
	versions.Action, versions.UnlessDenied = access.ListBucketVersions, true
	return d.inPast(q.GetBucket(), q.GetAt(), func() (err error) {
		if err = d.require(past, objects, versions); err == nil {
			q.After, err = d.roundStart(past, q.GetDelimiter(), q.GetAfter())
		}
		return err
	})
}

// decideWithPresent is decide for `ashlar key can`. As in a real request, a Deny for current objects also applies to
// point-in-time reads.
func (d *decider) decideWithPresent(q access.Request, rules *access.Bucket) (access.Decision, error) {
	decision, err := d.decide(q, rules)
	if err != nil || !decision.Allowed {
		return decision, err
	}
	present := map[access.Action][]access.Action{
		access.ReadPast: {access.GetObject, access.GetObjectVersion}, access.ListPast: {access.ListBucket, access.ListBucketVersions},
	}
	for _, action := range present[q.Action] {
		q.Action, q.UnlessDenied = action, true
		if denial, err := d.decide(q, rules); err != nil || !denial.Allowed {
			return denial, err
		}
	}
	return decision, nil
}

// requireSource authorizes a request that reads the blocks of an object, currently or at an earlier version.
func (d *decider) requireSource(action access.Action, o namesObject, at *pb.Version) error {
	if at != nil {
		return d.requirePastObject(o, at)
	}
	return d.require(requestOn(action, o))
}
