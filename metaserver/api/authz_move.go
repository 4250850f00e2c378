package api

import (
	"context"
	"slices"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/minio/movemark"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// While a bucket moves in from MinIO, the state has only a part of it, and only one server sees the rest. This file refuses
// whatever would take that part for the whole. That server marks its requests (package movemark).

// ofObjects is the data that is incomplete in a moving bucket.
const ofObjects = access.Names | access.Content | access.Metadata | access.Tags | access.ACLs | access.Locks

// cutMoveMark returns who has marked a request, and the rest of its delegation.
func cutMoveMark(ctx context.Context) (movemark.Sender, string, error) {
	mark, delegation := movemark.Cut(rpc.DelegationOf(ctx))
	if mark == movemark.Other {
		return mark, delegation, nil
	}
	sender := senderOf(ctx)
	if mark == movemark.Mover && !sender.IsOperator() || !sender.IsGateway() {
		return movemark.Other, "", protocol.RefusedGrant.Errorf("only an operator may move MinIO's data in, and only a gateway may serve it")
	}
	return mark, delegation, nil
}

func hasMoveCursor(r state.Reader, bucket string) (bool, error) {
	list, err := state.ListCursors(r, &pb.CursorListRequest{Bucket: bucket})
	return movemark.HasCursor(list), err
}

func selectMoving(r state.Reader, buckets []string) (moving []string, err error) {
	for _, bucket := range buckets {
		if isMoving, err := hasMoveCursor(r, bucket); err != nil {
			return nil, err
		} else if isMoving {
			moving = append(moving, bucket)
		}
	}
	return moving, nil
}

// isMoving costs no read for a bucket that was not moving when its settings last changed.
func (d *decider) isMoving(bucket string) (bool, error) {
	rules, err := d.api.rules.find(d.view, d.cluster, bucket)
	if err != nil || !rules.wasMoving {
		return false, err
	}
	return hasMoveCursor(d.view, bucket)
}

// isExemptMove reports whether the request is a read with which the move compares its copies. A policy that a client sets in
// the meantime must not stop that. The operator who runs the move can read MinIO's files anyway.
func (d *decider) isExemptMove(bucket string) (bool, error) {
	if d.caller.mark != movemark.Mover || !d.effects.IsRead() && !d.holdsForRead {
		return false, nil
	}
	return d.isMoving(bucket)
}

// guardMove refuses an authorized request that must wait for the end of a move.
func (d *decider) guardMove(request any) error {
	if q, ok := request.(namesPast); ok && q.GetAt() != nil {
		if err := d.guardPastOfMove(q.GetBucket(), pbversion.From(q.GetAt())); err != nil {
			return err
		}
	}
	switch q := request.(type) {
	case *pb.BucketUpdateRequest:
		return d.guardSettingsOfMove(q)
	case *pb.BucketDeleteRequest:
		return d.refuseIfMoving("it cannot be deleted", q.GetBucket())
	case *pb.BucketForkRequest:
		return d.refuseIfMoving("a fork would lack objects", q.GetBucket())
	case *pb.SnapshotCreateRequest:
		return d.refuseIfMoving("a snapshot or an export would lack objects", q.GetBucket())
	case *pb.PastVersionRequest:
		return d.refuseIfMoving("its history lacks objects", q.GetBucket())
	case *pb.CopyPrefixRequest:
		return d.refuseIfMoving("a job would miss objects", q.GetBucket(), q.GetToBucket())
	case *pb.CopyPastRequest:
		return d.refuseIfMoving("a job would miss objects", q.GetBucket(), q.GetToBucket())
	}
	if d.caller.mark != movemark.Other {
		return nil
	}
	return d.refuseIfMoving("only the S3 port of the server that has MinIO's folders can use its objects", d.listBucketsOfObjects(request)...)
}

type namesPast interface {
	GetBucket() string
	GetAt() *pb.Version
}

// guardPastOfMove refuses a point in time at which a bucket was moving. A restore to it would delete all that was copied later.
func (d *decider) guardPastOfMove(bucket string, at protocol.Version) error {
	move, err := state.FindVersion(d.view, protocol.GatewayBucket, movemark.EndedPrefix+bucket, "")
	if move == nil || err != nil {
		return err
	}
	var begun protocol.Version
	for _, m := range move.GetUserMetadata() {
		if m.GetKey() == movemark.BegunKey {
			begun, _ = protocol.ParseVersion(m.GetValue()) // In doubt, all earlier versions are refused.
		}
	}
	if ended := pbversion.From(move.GetVersion()); begun.Less(at) && at.Less(ended) {
		return protocol.Errorf(protocol.BeyondHorizon,
			"at version %s, bucket %s was moving in from MinIO, so its history lacks objects; choose a moment from version %s on, or undelete from the trash",
			at, bucket, ended)
	}
	return nil
}

// noteMoves tells the reader of a usage that it lacks MinIO's objects.
func (d *decider) noteMoves(ans *pb.UsageAnswer) error {
	for _, b := range ans.GetBuckets() {
		isMoving, err := d.isMoving(b.GetBucket())
		if err != nil {
			return err
		}
		ans.Counting = ans.Counting || isMoving
	}
	return nil
}

// listBucketsOfObjects returns the buckets whose objects a request reads or changes.
func (d *decider) listBucketsOfObjects(request any) (buckets []string) {
	switch q := request.(type) {
	case *pb.CommitRequest:
		return []string{q.GetBucket(), q.GetRemoves().GetBucket(), q.GetAttributesFrom().GetBucket()}
	case *pb.UploadCreateRequest: // Its commit would be refused, after all the bytes.
		return []string{q.GetBucket()}
	case *pb.UploadCopyRequest:
		for _, source := range q.GetSources() {
			buckets = append(buckets, source.GetBucket())
		}
		return slices.Compact(buckets)
	case interface{ GetBucket() string }:
		if (d.effects.Reveals|d.effects.Changes|d.effects.MayChange)&ofObjects != 0 {
			return []string{q.GetBucket()}
		}
	}
	return nil
}

func (d *decider) refuseIfMoving(consequence string, buckets ...string) error {
	for _, bucket := range buckets {
		if bucket == "" {
			continue
		}
		if isMoving, err := d.isMoving(bucket); err != nil {
			return err
		} else if isMoving {
			return movemark.Refuse(bucket, consequence)
		}
	}
	return nil
}

// guardSettingsOfMove accepts a request that repeats a setting, as setup scripts do at each start.
func (d *decider) guardSettingsOfMove(q *pb.BucketUpdateRequest) error {
	if d.caller.mark == movemark.Mover || protocol.CheckBucket(q.GetBucket()) != nil {
		return nil
	}
	row, err := state.BucketRow(d.view, q.GetBucket())
	if err != nil {
		return err
	}
	if consequence := judgeChangeDuringMove(row, q.GetChange()); consequence != "" {
		return d.refuseIfMoving(consequence, q.GetBucket())
	}
	return nil
}

// judgeChangeDuringMove says why a moving bucket cannot have a change, or returns "".
func judgeChangeDuringMove(row *record.Bucket, c *pb.BucketChange) string {
	setsLimit := func(wanted, present uint64) bool { return wanted != 0 && wanted != present }
	switch {
	case c.GetVersioning() != pb.Versioning_VERSIONING_OFF && c.GetVersioning() != row.GetVersioning():
		return "its versioning cannot change"
	case c.GetObjectLock() && !row.GetObjectLock():
		return "it cannot get object lock"
	case setsLimit(c.GetQuotaBytes(), row.GetQuotaBytes()), setsLimit(c.GetQuotaObjects(), row.GetQuotaObjects()):
		return "a quota would count only a part of it"
	case c.GetSnapshotSchedule().GetEveryMs() > 0:
		return "scheduled snapshots would lack objects"
	}
	return ""
}

// checkNotMoving is guardMove for a route that authorizes no bucket.
func checkNotMoving[Q interface{ GetBucket() string }](ctx context.Context, q Q) error {
	d := deciderOf(ctx)
	if d.caller.mark != movemark.Other {
		return nil
	}
	v, err := d.api.cfg.Log.View(ctx, pb.Level_LEVEL_STALE, protocol.Version{})
	if err != nil {
		return err
	}
	defer v.Close()
	return d.run(v, func() error { return d.refuseIfMoving("this would see only a part of it", q.GetBucket()) })
}

// addFenceOfMove makes the log refuse a write of the move if its fence has changed (package moving). No bucket's rules apply to such
// a write, so the fence replaces them in the access check.
func (d *decider) addFenceOfMove(cmd *record.Command) error {
	fence, isFenced := movemark.FindFence(rpc.DelegationOf(d))
	isWrite := cmd.GetImport() != nil || cmd.GetCommit() != nil
	if !isFenced || !isWrite {
		return nil
	}
	if fence.IsZero() {
		return protocol.Errorf(protocol.TicketRefused, "this write of the move from MinIO needs a new fence")
	}
	cmd.Access = &record.AccessCheck{
		At: pbversion.To(fence), Owner: d.check.GetOwner(),
		Objects: []*record.CheckedObject{{Bucket: protocol.GatewayBucket, Name: movemark.Fence}},
	}
	return nil
}

// silenceMove marks the imports of a move, for which MinIO has sent the events already.
func silenceMove(ctx context.Context, cmd *record.Command) {
	isImport := cmd.GetImport() != nil || cmd.GetCommit().GetImport() != nil
	if d := deciderOf(ctx); isImport && d != nil && d.caller.mark == movemark.Mover {
		cmd.From = movemark.Address()
	}
}
