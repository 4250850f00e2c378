package s3

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/s3/remote"
)

// Versions arrive oldest first, so a killed run or a failed version would leave an outdated one current. The cluster hides
// each noncurrent version as it arrives. If the outdated one is from an earlier run, a delete marker of the import's own
// hides it, until a later run has made the source's current version the newest one here.

// maxLastSettling is how long an import that is stopped, or has failed, may take to hide the names that it has begun.
const maxLastSettling = 5 * time.Second

// splitHiding separates the import's own delete markers from the other versions here.
func splitHiding(theirs []remote.Version, ours []ownVersion) (hiding, others []ownVersion) {
	for _, o := range ours {
		// This cluster gives a provisional marker the id that it has at the source, where it may be covered by now.
		isOfSource := func(v remote.Version) bool {
			isCovered := describeVersion(v).IsProvisional() && v.ID != theirs[len(theirs)-1].ID
			return v.ID == o.ID && !isCovered
		}
		if o.describe().IsHiding() && !slices.ContainsFunc(theirs, isOfSource) {
			hiding = append(hiding, o)
		} else {
			others = append(others, o)
		}
	}
	return hiding, others
}

// arrivesHidden reports whether the cluster must keep v from becoming current. A move needs no such help, because clients read
// MinIO's files until all versions of the name are here.
func (b *bucketImport) arrivesHidden(v remote.Version, p *namePlan) bool {
	return v.ID != p.theirs[len(p.theirs)-1].ID && b.Move == nil && !b.ignoresCurrent
}

// settleCurrent hides or uncovers a name after its import.
func (b *bucketImport) settleCurrent(ctx context.Context, p *namePlan) error {
	// During a move, clients read MinIO's files until the operator gives up their damaged versions.
	mayHide := p.hasFailed && (b.Move == nil || b.SkipFailed)
	isSettled := !mayHide && !p.isHidden
	if isSettled || !b.writes() || b.versioning == client.VersioningOff || b.ignoresCurrent {
		return nil
	}
	if err := b.hideOrUncover(ctx, p, mayHide); err != nil {
		return fmt.Errorf("its current version here may differ from the source's: %w", err)
	}
	return nil
}

func (b *bucketImport) hideOrUncover(ctx context.Context, p *namePlan, mayHide bool) error {
	all, err := b.findOwnName(ctx, p.name)
	if err != nil || len(all) == 0 {
		return err
	}
	hiding, ours := splitHiding(p.theirs, all)
	isNewest := func(o ownVersion) bool { return o.ID == all[len(all)-1].ID }
	switch newest := newestImported(ours); {
	case !b.isOutdated(newest, p.theirs):
	case mayHide && isNewest(newest):
		made := carry.NewHidingMarker()
		marker := remote.Version{Name: p.name, ID: made.VersionID, Modified: made.Modified, Marker: true}
		err := b.writeOnce(ctx, marker, func(ctx context.Context) error {
			_, err := b.Client.ImportMarker(ctx, b.place.Into, p.name, made)
			return err
		})
		if err != nil && !errors.Is(err, client.ErrConflict) { // A conflict means that a client has written the name since.
			return err
		}
	default:
		return nil
	}
	for _, o := range hiding {
		err := b.Move.Write(ctx, b.place.Into, p.name, func(ctx context.Context) error {
			_, err := b.Client.ImportDelete(ctx, b.place.Into, p.name, client.Import{VersionID: o.ID})
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isOutdated reports whether o is an object of this source, and not the newest of its versions.
func (b *bucketImport) isOutdated(o ownVersion, theirs []remote.Version) bool {
	if o.Marker {
		return false
	}
	at := slices.IndexFunc(theirs, o.is)
	if at < 0 {
		return b.isWholeSource()
	}
	return at < len(theirs)-1
}
