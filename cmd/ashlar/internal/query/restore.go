package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/backup/pointintime"
	"github.com/ashlar/ashlar/protocol"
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

// PlanRestore calls fn, in name order, for each object below prefix that exists now or existed at the metadata version
// at. fn receives the object of that version, or else the current one. An error from fn stops the
// iteration. opts apply to both the past and the current listing.
func PlanRestore(
	ctx context.Context, c *client.Client, bucket, prefix string, at client.Version, fn func(Action, *client.Object) error, opts ...client.Option,
) error {
	opts = append(opts, client.WithPrefix(prefix))
	return pairByName(c.List(ctx, bucket, append(opts, client.At(at))...), unlessDeleted(c.List(ctx, bucket, opts...)), func(past, current *client.Object) error {
		switch {
		case past == nil:
			return fn(Delete, current)
		case current != nil && looksUnchanged(past, current):
			return fn(Unchanged, past)
		}
		return fn(Restore, past)
	})
}

// unlessDeleted treats a missing bucket as empty.
func unlessDeleted(entries iter.Seq2[client.Entry, error]) iter.Seq2[client.Entry, error] {
	return func(yield func(client.Entry, error) bool) {
		for e, err := range entries {
			if errors.Is(err, client.ErrNoSuchBucket) || !yield(e, err) {
				return
			}
		}
	}
}

// looksUnchanged approximates the restore job's comparison from a listing, which has neither blocks nor tags.
func looksUnchanged(past, current *client.Object) bool {
	return past.Version == current.Version ||
		!past.Digest.IsZero() && past.Digest == current.Digest && past.ContentType == current.ContentType && maps.Equal(past.UserMetadata, current.UserMetadata)
}

// pairByName calls fn for each name of two listings. The object of a listing that lacks the name is nil.
func pairByName(left, right iter.Seq2[client.Entry, error], fn func(left, right *client.Object) error) error {
	pullLeft, stopLeft := iter.Pull2(left)
	defer stopLeft()
	pullRight, stopRight := iter.Pull2(right)
	defer stopRight()
	var failed error
	next := func(pull func() (client.Entry, error, bool)) *client.Object {
		e, err, more := pull()
		if failed = cmp.Or(failed, err); !more {
			return nil
		}
		return &e.Object
	}
	for l, r := next(pullLeft), next(pullRight); failed == nil && (l != nil || r != nil); {
		switch {
		case r == nil || l != nil && l.Name < r.Name:
			failed = fn(l, nil)
			l = next(pullLeft)
		case l == nil || r.Name < l.Name:
			failed = fn(nil, r)
			r = next(pullRight)
		default:
			failed = fn(l, r)
			l, r = next(pullLeft), next(pullRight)
		}
	}
	return failed
}
