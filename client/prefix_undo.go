package client

import (
	"context"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Undo says what UndoPrefix takes back.
type Undo struct {
	// Who has the ids or the names of the senders, as in SenderName. An id after "id/" is never taken for a name.
	Who []string
	// Snapshot is the name of a snapshot to take just before the job begins. If it is empty, none is taken.
	Snapshot string
}

// UndoJob is the part of a PrefixCopy that only an undo has.
type UndoJob struct {
	// Who has one entry for each of Undo.Who.
	Who Sender `json:"who"`
	// Stayed counts the names that somebody else has changed after the senders.
	Stayed uint64 `json:"stayed"`
	// Lost counts the names that stay because the version to bring back is gone.
	Lost uint64 `json:"lost"`
	// Retagged counts the objects that may keep a change which the senders have made to their tags or ACL.
	Retagged uint64 `json:"retagged"`
	// Moved counts the names to which the senders have moved an object from a place that needs an undo too.
	Moved uint64 `json:"moved,omitempty"`
	// PurgedToTrash and PurgedForGood mean that the senders have deleted object versions by id, anywhere in the bucket.
	// PurgedForGood is also set if they have deleted an object whose versions have expired since.
	PurgedToTrash bool `json:"purged_to_trash,omitempty"`
	PurgedForGood bool `json:"purged_for_good,omitempty"`
}

// IsLossless reports whether the undo leaves no damage behind.
func (u *UndoJob) IsLossless() bool { return u.Lost+u.Retagged+u.Moved == 0 && !u.PurgedForGood }

// UndoJobFromWire converts the counters of a job or of a preview. It returns nil for nil.
func UndoJobFromWire(u *pb.UndoJob) *UndoJob {
	if u == nil {
		return nil
	}
	return &UndoJob{
		Who: SenderFromWire(u.GetWho()), Stayed: u.GetStayed(), Lost: u.GetLost(), Retagged: u.GetRetagged(), Moved: u.GetMoved(),
		PurgedToTrash: u.GetPurged() == pb.UndoJob_IN_TRASH, PurgedForGood: u.GetPurged() == pb.UndoJob_FOR_GOOD,
	}
}

// UndoPrefix starts a job that takes back what some senders have done since a version to the objects of bucket whose
// names begin with prefix. Each name ends as the last change by anybody else left it, or else as it was at that version.
// The same holds for each tag and for the ACL.
// Get since from VersionAt with AcceptIncomplete, because the job counts missing versions by itself.
//
// WaitPrefix waits for the end. All was taken back if the job is done, its Kept and Copy.Failed are zero, and
// Copy.Undo.IsLossless.
//
// It fails as RestorePrefix does, with ErrNotFound for an unknown sender, and with ErrBeyondHorizon unless the bucket's
// versions or its trash have recorded the senders since then.
func (c *Client) UndoPrefix(ctx context.Context, bucket, prefix string, since Version, how Undo) (Version, error) {
	return c.copyPast(ctx, protocol.PathUndo, bucket, prefix, since, bucket, prefix, &pb.Restore{Undo: how.Snapshot, Who: how.Who})
}
