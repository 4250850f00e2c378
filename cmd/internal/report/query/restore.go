package query

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/report"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/text"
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
	// Stays and Lost are for a name whose changes an undo leaves, because it should or because it must.
	Stays Action = "stays"
	Lost  Action = "lost"
)

// Step is what a restore does with one name. The object has the size and date of the restore point, or else the current ones.
// If it has a version id, the step is about the tags and the ACL of that noncurrent version.
type Step struct {
	Action Action
	Object client.Object
	// Reason says what the job does not take back, or is "".
	Reason string
}

func stepFromWire(s *pb.RestoreStep) Step {
	step := Step{actions[s.Action], client.Object{Name: s.Name, Size: int64(s.Size), Modified: time.UnixMilli(s.ModifiedUnixMs)}, reasons[s.Reason]}
	step.Object.VersionID = s.VersionId
	if s.Reason == pb.RestoreStep_MOVED_HERE {
		step.Reason = "an object was moved here from " + text.SafeName(s.MovedFrom) + "; undo the changes there, and repeat this undo"
	}
	if s.Reason == pb.RestoreStep_VERSION_GONE {
		step.Action = Lost
	} else if step.Action == Unchanged && step.Reason != "" && s.Reason != pb.RestoreStep_DROPS_ATTRIBUTES {
		step.Action = Stays
	}
	return step
}

var actions = map[pb.RestoreStep_Action]Action{
	pb.RestoreStep_UNCHANGED: Unchanged, pb.RestoreStep_RESTORE: Restore, pb.RestoreStep_DELETE: Delete, pb.RestoreStep_STAYS: Stays,
}

// RestorePlan is the preview of a restore or an undo, for the command and the console. Run fills it.
type RestorePlan struct {
	Bucket, Prefix string
	// To is the restore point.
	To client.Moment
	// KeepsNew spares the objects that are newer than that. SkipsUndo means that no snapshot is taken first.
	KeepsNew, SkipsUndo bool
	// Who makes it an undo of the changes of these senders.
	Who []string

	// Restored, Deleted and Unchanged count objects, and Bytes is the size of the restored ones.
	Restored, Deleted, Unchanged, Bytes uint64
	LeftOut                             client.LeftOut
	Recent                              RecentWrites
	Undo                                client.UndoJob
	// Noncurrent counts the versions that are noncurrent already, and get other tags or another ACL.
	Noncurrent uint64
	// Damaged counts the names that stay damaged and that Undo does not count: those whose old tags and ACL a restore lacks,
	// and, until an upgrade is finalized, those that keep the senders' content because of somebody else's tag.
	Damaged uint64
	// Warnings and Refusal are set once the plan is complete. Refusal is why the restore would not start.
	Warnings []string
	Refusal  error

	// IsCompared means that the counts are complete. Only the check of the quotas may remain.
	IsCompared   bool
	compareAfter *pb.RestoreCursor
	checkAfter   *pb.PrefixCheckCursor
}

// Run asks the cluster what the restore would do, page by page while goOn returns true. Another call continues where it
// has stopped or failed. Run calls onChange in name order for each object that would change, or that an undo would leave.
func (p *RestorePlan) Run(ctx context.Context, c *client.Client, goOn func() bool, onChange func(Step) error) (isDone bool, err error) {
	if len(p.Who) == 0 {
		p.Recent.Before = p.To.Time
	}
	for !p.IsCompared {
		if err := p.comparePage(ctx, c, onChange); err != nil {
			return false, err
		}
		if !p.IsCompared && !goOn() {
			return false, nil
		}
	}
	for {
		if err := p.checkPage(ctx, c); err != nil {
			return false, err
		}
		if p.checkAfter == nil {
			break
		}
		if !goOn() {
			return false, nil
		}
	}
	p.Warnings = carry.Restore.DescribeLeftOut("would leave out", p.LeftOut)
	if p.Restored > 0 {
		p.Warnings = append(p.Warnings, WarnOfExpiry(ctx, c, Restored{Bucket: p.Bucket, Prefix: p.Prefix})...)
	}
	return true, nil
}

// HasChanges reports whether the job would change anything.
func (p *RestorePlan) HasChanges() bool { return p.Restored+p.Deleted+p.Noncurrent > 0 }

// Describe returns the restore point and the counts so far.
func (p *RestorePlan) Describe() report.Restored {
	out := report.Restored{
		Bucket: p.Bucket, Prefix: p.Prefix, Version: p.To.Version.String(),
		Restored: p.Restored, Bytes: p.Bytes, Deleted: p.Deleted, Unchanged: p.Unchanged, Noncurrent: p.Noncurrent,
	}
	if !p.To.Time.IsZero() {
		out.UnixMs = p.To.Time.UnixMilli()
	}
	return out
}

// Progress says what an unfinished plan is doing, and for how many objects it has done that.
func (p *RestorePlan) Progress() (doing string, objects uint64) {
	if p.IsCompared {
		return "checking objects", p.checkAfter.GetChecked()
	}
	return "comparing objects", p.Restored + p.Deleted + p.Unchanged
}

func (p *RestorePlan) comparePage(ctx context.Context, c *client.Client, onChange func(Step) error) error {
	q := &pb.RestorePreviewRequest{Bucket: p.Bucket, Prefix: p.Prefix, At: pbversion.To(p.To.Version), After: p.compareAfter, Who: p.Who}
	path := protocol.PathRestorePreview
	if len(p.Who) > 0 {
		path = protocol.PathUndoPreview
	}
	var page pb.RestorePreviewAnswer
	if err := c.Ask(ctx, path, q, &page); err != nil {
		return err
	}
	p.addUndone(client.UndoJobFromWire(page.Undo))
	isRestore := len(p.Who) == 0
	for _, s := range slices.Concat(page.Steps, page.Noncurrent) {
		step := stepFromWire(s)
		if s.Reason == pb.RestoreStep_TAGGED_BY_OTHER || isRestore && s.Reason == pb.RestoreStep_ATTRIBUTES {
			p.Damaged++
		}
		if s.VersionId == "" {
			p.Recent.Add(step.Action, &step.Object)
		}
		switch {
		case step.Action == Unchanged:
			p.Unchanged++
			continue
		case step.Action == Restore && s.VersionId != "":
			p.Noncurrent++
		case step.Action == Restore:
			p.Restored++
			p.Bytes += s.Size
		case step.Action != Delete:
		case p.KeepsNew:
			continue
		default:
			p.Deleted++
		}
		if err := onChange(step); err != nil {
			return err
		}
	}
	sum, more := &p.LeftOut, page.LeftOut
	sum.Tags += more.GetTags()
	sum.ACL += more.GetAcl()
	sum.Owner += more.GetOwner()
	sum.Retention += more.GetRetention()
	sum.LegalHold += more.GetLegalHold()
	p.compareAfter, p.IsCompared = page.Next, page.Next == nil
	return nil
}

// checkPage makes the check with which client.RestorePrefix begins.
func (p *RestorePlan) checkPage(ctx context.Context, c *client.Client) error {
	q := &pb.PrefixCheckRequest{
		Bucket: p.Bucket, Prefix: p.Prefix, ToBucket: p.Bucket, ToPrefix: p.Prefix, At: pbversion.To(p.To.Version),
		Restore: &pb.Restore{KeepsNew: p.KeepsNew, Who: p.Who}, After: p.checkAfter,
	}
	if !p.SkipsUndo {
		q.Restore.Undo = "before-previewed-restore" // Any unused name will do, because the check stores nothing.
	}
	var page pb.PrefixCheckAnswer
	switch err := c.Ask(ctx, protocol.PathPrefixCheck, q, &page); protocol.KindOf(err) {
	case protocol.QuotaExceeded, protocol.Unauthorized, protocol.PreconditionFailed, protocol.LimitExceeded, protocol.NoSuchBucket:
		p.Refusal = err
	case protocol.NotFound: // The job has no objects, which its start says.
	default:
		if err != nil {
			return err
		}
	}
	p.checkAfter = page.Next
	return nil
}
