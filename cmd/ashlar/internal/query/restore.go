package query

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// KeepVersion creates a snapshot at a version, unless an earlier call has, and returns its name. The name is empty if
// the bucket does not exist: a deleted bucket has no snapshots until the restore has recreated it. It is also
// empty for a time that object versions serve, which no snapshot can keep.
func KeepVersion(ctx context.Context, c *client.Client, bucket string, at client.Version) (name string, isNew bool, err error) {
	if pointintime.Is(at) {
		return "", false, nil
	}
	name = "at-" + at.String()
	if s, err := c.Snapshot(ctx, bucket, name); err == nil && s.At == at {
		return name, false, nil
	}
	_, err = c.CreateSnapshot(ctx, bucket, name, client.At(at))
	if errors.Is(err, client.ErrNoSuchBucket) {
		return "", false, nil
	}
	if err != nil {
		return "", false, err
	}
	return name, true, nil
}

// NameUndo returns an unused, dated name for the snapshot that is taken before a restore, so that the restore can be
// undone.
func NameUndo(ctx context.Context, c *client.Client, bucket string) (string, error) {
	base := protocol.DatedSnapshotName("before-restore", time.Now())
	for n, name := 2, base; ; n, name = n+1, fmt.Sprintf("%s-%d", base, n) { // A bucket has at most protocol.MaxSnapshots.
		if _, err := c.Snapshot(ctx, bucket, name); errors.Is(err, client.ErrNotFound) {
			return name, nil
		} else if err != nil {
			return "", err
		}
	}
}

// Action is what a restore does with one name.
type Action string

// The actions of a restore.
const (
	Unchanged Action = "unchanged"
	Restore   Action = "restore"
	Delete    Action = "delete"
)

var actions = map[pb.RestoreStep_Action]Action{pb.RestoreStep_UNCHANGED: Unchanged, pb.RestoreStep_RESTORE: Restore, pb.RestoreStep_DELETE: Delete}

// Plan has what PlanRestore has found beside its steps.
type Plan struct {
	LeftOut client.LeftOut
	// IsPartial means that the time was over before the last name.
	IsPartial bool
}

// PlanRestore asks the cluster what a restore would do. It calls fn, in name order, for each object below prefix that
// exists now or existed at the version at, with the name, size and date of that time, or else the current ones. An error
// from fn ends it. It asks for no more pages after end, unless that is zero.
func PlanRestore(
	ctx context.Context, c *client.Client, bucket, prefix string, at client.Version, end time.Time, fn func(Action, *client.Object) error,
) (plan Plan, err error) {
	q := &pb.RestorePreviewRequest{Bucket: bucket, Prefix: prefix, At: pbversion.To(at)}
	for {
		var page pb.RestorePreviewAnswer
		if err := c.Ask(ctx, protocol.PathRestorePreview, q, &page); err != nil {
			return plan, err
		}
		for _, s := range page.Steps {
			if err := fn(actions[s.Action], &client.Object{Name: s.Name, Size: int64(s.Size), Modified: time.UnixMilli(s.ModifiedUnixMs)}); err != nil {
				return plan, err
			}
		}
		sum, more := &plan.LeftOut, page.LeftOut
		sum.Tags += more.GetTags()
		sum.ACL += more.GetAcl()
		sum.Owner += more.GetOwner()
		sum.Retention += more.GetRetention()
		sum.LegalHold += more.GetLegalHold()
		q.After = page.Next
		plan.IsPartial = page.Next != nil
		if isLate := !end.IsZero() && time.Now().After(end); page.Next == nil || isLate {
			return plan, nil
		}
	}
}
