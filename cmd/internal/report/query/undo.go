package query

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/app/spell"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

var reasons = map[pb.RestoreStep_Reason]string{
	pb.RestoreStep_CHANGED_BY_OTHER: "somebody else has changed it since",
	pb.RestoreStep_TAGGED_BY_OTHER:  "somebody else has changed its tags or ACL since",
	pb.RestoreStep_VERSION_GONE:     "the version to bring back was deleted, or has expired",
	pb.RestoreStep_ATTRIBUTES:       "check its tags and ACL, which cannot be brought back in full",
	pb.RestoreStep_DROPS_ATTRIBUTES: "somebody else had changed the tags or ACL of the sender's version",
}

// maxTrashDelay is how long after its creation a bucket may get its trash, for that to count as its beginning.
const maxTrashDelay = time.Minute

// ResolveSince is Resolve for the start of an undo, which lists missing versions name by name. A time before the bucket
// existed becomes that of its beginning.
func (m Moment) ResolveSince(ctx context.Context, c *client.Client, bucket string) (client.Moment, error) {
	m.AcceptsIncomplete = true
	found, err := m.Resolve(ctx, c, bucket)
	found.Incomplete = ""
	b, errBucket := c.Bucket(ctx, bucket)
	if m.Date.IsZero() || errBucket != nil {
		return found, err
	}
	isOfOwnVersions := pointintime.Is(found.Version) && !found.Imported // Imported ones can be older than their bucket.
	if isOfOwnVersions && found.Time.Unix() < b.CreatedAt.Unix() {
		found.Time = b.CreatedAt
	}
	if errors.Is(err, client.ErrBeyondHorizon) && b.TrashKeep > 0 {
		if first, ok := findEmptyBeginning(ctx, c, b); ok && !m.Date.After(first.Time) {
			return first, nil
		}
	}
	return found, err
}

// findEmptyBeginning returns the oldest moment of a bucket's trash, if the bucket was new and empty then.
func findEmptyBeginning(ctx context.Context, c *client.Client, b client.Bucket) (first client.Moment, ok bool) {
	past, err := c.Past(ctx, b.Name)
	if err != nil || past.HorizonTime.Sub(b.CreatedAt).Abs() > maxTrashDelay {
		return first, false
	}
	for range c.List(ctx, b.Name, client.At(past.Horizon), client.WithPageSize(1)) {
		return first, false
	}
	return client.Moment{Version: past.Horizon, Time: past.HorizonTime}, true
}

// DescribeLaterStart returns what the user must know if ResolveSince has found a later time than m, or "".
func (m Moment) DescribeLaterStart(found client.Moment) string {
	if found.Time.Unix() <= m.Date.Unix() {
		return ""
	}
	return "the bucket was created after the time that you gave, so the undo begins with its creation, and covers no earlier bucket of that name"
}

// addUndone adds the counters of one page.
func (p *RestorePlan) addUndone(page *client.UndoJob) {
	if page == nil {
		return
	}
	page.Stayed += p.Undo.Stayed
	page.Lost += p.Undo.Lost
	page.Retagged += p.Undo.Retagged
	page.Moved += p.Undo.Moved
	p.Undo = *page
}

// WarnOfPurges returns what the user of an undo must know if versions are gone that its senders have deleted.
func WarnOfPurges(u client.UndoJob, bucket string) []string {
	rows := func(kinds string) string {
		return "`ashlar audit --kind " + kinds + " --object " + bucket + "` lists them"
	}
	switch {
	case u.PurgedForGood:
		return []string{
			"the sender has deleted objects or versions of this bucket that are gone for good, so names may be missing that are not listed here; " +
				rows("delete,version-deleted"),
		}
	case u.PurgedToTrash:
		return []string{"the sender has deleted object versions of this bucket, and noncurrent ones stay in the trash; " + rows("version-deleted")}
	}
	return nil
}

// SuggestSender adds a hint to the error for an unknown sender, if one with a similar name exists.
func (p *RestorePlan) SuggestSender(ctx context.Context, c *client.Client, err error) error {
	if protocol.KindOf(err) != protocol.NotFound {
		return err
	}
	known := listSenderNames(ctx, c)
	for _, who := range p.Who {
		nearest := func(kind string) string { return spell.Nearest(kind+who, known, nil) }
		if slices.Contains(known, who) {
			continue
		}
		if meant := cmp.Or(nearest(""), nearest("user/"), nearest("role/")); meant != "" {
			return app.WithHint(err, "did you mean "+text.QuoteIfNeeded(meant)+"?")
		}
	}
	return err
}

// listSenderNames returns the names that the caller may list. Only the audit log has those of revoked keys.
func listSenderNames(ctx context.Context, c *client.Client) []string {
	names := []string{"lifecycle", "anonymous"}
	for k := range admin.New(c).Keys(ctx) {
		names = append(names, k.GetName(), k.GetId())
	}
	for row := range c.Audit(ctx, client.AuditFilter{Kinds: []pb.AuditKind{pb.AuditKind_AUDIT_KIND_KEY_REVOKED}, Summaries: true}) {
		names = append(names, row.GetKeyName(), row.GetKey())
	}
	for x := range admin.New(c).Identities(ctx, &pb.IdentityListRequest{AllOwners: true}) {
		if x.GetKind() == identities.User || x.GetKind() == identities.Role {
			names = append(names, identities.KindName(x.GetKind())+"/"+x.GetName())
		}
	}
	return names
}
