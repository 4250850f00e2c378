package client

import (
	"context"
	"errors"

	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
)

// Restore says how RestorePrefix works.
type Restore struct {
	// KeepNew leaves the objects that did not exist at the restored version. Otherwise they are deleted.
	KeepNew bool `json:"keep_new,omitempty"`
	// Undo is the name of a snapshot to take just before the job begins. If it is empty, none is taken.
	Undo string `json:"undo,omitempty"`
}

// BucketReturn says what RestorePrefix has restored of a deleted bucket, beside its current objects.
type BucketReturn struct {
	NoncurrentVersions uint64 `json:"noncurrent_versions"`
	DeleteMarkers      uint64 `json:"delete_markers"`
	// Missing has a message for each thing that could not be restored. The restore is complete only if there are none.
	Missing []string `json:"missing,omitempty"`
}

func bucketReturnFromWire(r *pb.BucketReturn) *BucketReturn {
	if r == nil {
		return nil
	}
	out := &BucketReturn{NoncurrentVersions: r.GetNoncurrentVersions(), DeleteMarkers: r.GetDeleteMarkers()}
	if r.GetLacksVersions() {
		out.Missing = append(out.Missing,
			"noncurrent versions or delete markers may be missing, because some had left the trash; `ashlar audit` names what was deleted permanently")
	}
	if r.GetLacksNotifications() {
		out.Missing = append(out.Missing,
			"the notification rules are missing, because the bucket can no longer use one of their webhooks; `ashlar webhook subscribe` sets new ones")
	}
	if r.GetLacksOldSettings() {
		out.Missing = append(out.Missing,
			"the S3 settings are missing, because the bucket was deleted before it was adopted; set its tags, ACL and CORS rules again")
	}
	return out
}

// RestorePrefix starts a job that restores the objects of bucket whose names begin with prefix to their state at a
// version, such as that of a snapshot. Each object that differs is written anew, without moving bytes, and not all at
// the same moment. Objects that are written after the call stay. In a bucket with versioning, the job only adds versions and
// delete markers.
//
// It fails as CopyPast does, and with ErrPreconditionFailed while another job changes these objects.
//
// A deleted bucket is recreated with the settings that it had when it was deleted, and with
// the object versions and delete markers that it had at the restore point. The job's Copy.BucketReturn reports the
// result. If another bucket has taken the name, RestorePrefix fails with ErrBeyondHorizon.
func (c *Client) RestorePrefix(ctx context.Context, bucket, prefix string, at Version, how Restore) (Version, error) {
	return c.copyPast(ctx, protocol.PathPastCopy, bucket, prefix, at, bucket, prefix, &pb.Restore{KeepsNew: how.KeepNew, Undo: how.Undo})
}

// CopyPast is CopyPrefix for the objects as they were at an earlier log version. The target may overlap the source. It
// fails with ErrBeyondHorizon unless the bucket can be read at that version. A snapshot cannot be deleted while the job
// reads it. If no snapshot preserves the version and it ages out of the trash before the job ends, the job is canceled
// with Copy.Lapsed set.
func (c *Client) CopyPast(ctx context.Context, bucket, prefix string, at Version, toBucket, toPrefix string) (Version, error) {
	return c.copyPast(ctx, protocol.PathPastCopy, bucket, prefix, at, toBucket, toPrefix, nil)
}

func (c *Client) copyPast(ctx context.Context, path, bucket, prefix string, at Version, toBucket, toPrefix string, restore *pb.Restore) (Version, error) {
	if err := errors.Join(protocol.CheckBucket(bucket), protocol.CheckPrefix(prefix),
		protocol.CheckBucket(toBucket), protocol.CheckPrefix(toPrefix)); err != nil {
		return Version{}, err
	}
	check := &pb.PrefixCheckRequest{Bucket: bucket, Prefix: prefix, At: pbversion.To(at), ToBucket: toBucket, ToPrefix: toPrefix, Restore: restore}
	if err := c.checkJob(ctx, check); err != nil {
		return Version{}, err
	}
	var ans pb.CopyPrefixAnswer
	err := c.mutate(ctx, path, func(call *pb.Call) rpc.Message {
		return &pb.CopyPastRequest{Call: call, Bucket: bucket, Prefix: prefix, At: pbversion.To(at), ToBucket: toBucket, ToPrefix: toPrefix, Restore: restore}
	}, &ans)
	return pbversion.From(ans.GetJob()), err
}
