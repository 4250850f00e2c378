package transfer

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/filter"
	"github.com/ashlar/ashlar/cmd/internal/copy/transfer/location"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/protocol"
)

// VersionRemover deletes all versions and delete markers of an object, or of the objects below a folder. It is used once.
type VersionRemover struct {
	Client           *client.Client
	Place            location.Object
	Filter           filter.Filter
	BypassGovernance bool
	Done             *Removal
	// With Done.DryRun, RemoveBelow calls Planned for each version that would go, and Stays for each that is locked.
	Planned func(client.VersionEntry)
	Stays   func(error)

	// older and newest are the listed versions that wait for flush.
	older, newest []client.VersionEntry
	// remaining has the refusal of a version, for each name whose newest version has not been handled.
	remaining map[string]error
	refused   error
	locked    uint64
}

// RemoveObject deletes the versions of one name.
func (r *VersionRemover) RemoveObject(ctx context.Context) error {
	return r.remove(ctx, query.Versions(ctx, r.Client, r.Place.Bucket, r.Place.Key, client.AcceptIncomplete()))
}

// RemoveBelow deletes the versions of the names below the folder that the filter includes.
func (r *VersionRemover) RemoveBelow(ctx context.Context) error {
	c, o := r.Client, r.Place
	listed, chosen, hasLocks := false, false, false
	if r.Done.DryRun {
		b, err := c.Bucket(ctx, o.Bucket) // A key that is restricted to a prefix may be denied.
		hasLocks = b.ObjectLock || err != nil
	}
	var refused error
	// marker is a name's newest delete marker in a dry run. It stays if a version below it is locked.
	var marker *client.VersionEntry
	planMarker := func() {
		if marker != nil {
			r.plan(*marker)
		}
		marker = nil
	}
	versions := func(yield func(client.VersionEntry, error) bool) {
		defer planMarker()
		for e, err := range c.ListVersions(ctx, o.Bucket, client.WithPrefix(o.Below()), client.AcceptIncomplete()) {
			listed = true
			if e.Latest {
				planMarker()
			}
			switch {
			case err == nil && !r.Filter.Includes(strings.TrimPrefix(e.Name, o.Below())):
			case err == nil && hasLocks && e.Latest && e.DeleteMarker:
				marker = &e
			case err == nil && r.Done.DryRun:
				if hasLocks && !e.DeleteMarker {
					err = r.previewLock(ctx, e)
				}
				if refused = cmp.Or(refused, err); err == nil {
					r.plan(e)
				} else if errors.Is(err, client.ErrLocked) {
					marker = nil
					r.Stays(err)
				} else {
					refused = err
					return
				}
			default:
				if chosen = true; !yield(e, err) {
					return
				}
			}
		}
	}
	err := r.remove(ctx, versions)
	if listed && !chosen && protocol.KindOf(err) == protocol.NotFound {
		return refused
	}
	return err
}

// previewLock returns ErrLocked if object lock protects the version. It returns nil if the key may not read the
// version.
func (r *VersionRemover) previewLock(ctx context.Context, e client.VersionEntry) error {
	o, err := r.Client.Stat(ctx, r.Place.Bucket, e.Name, client.WithVersionID(e.Position()))
	if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrUnauthorized) {
		return nil
	}
	return cmp.Or(err, carry.CheckUnlocked(o, r.BypassGovernance))
}

func (r *VersionRemover) plan(e client.VersionEntry) {
	r.count(e.DeleteMarker, time.Time{})
	r.Planned(e)
}

func (r *VersionRemover) count(isMarker bool, due time.Time) {
	if isMarker {
		r.Done.Markers++
	} else {
		r.Done.Add(1, due)
	}
}

// remove deletes versions and markers by their ids. The newest of each name goes last, and a name whose versions
// cannot all go keeps a delete marker, so that readers never see an older version in its place.
func (r *VersionRemover) remove(ctx context.Context, versions iter.Seq2[client.VersionEntry, error]) error {
	r.remaining = map[string]error{}
	found := false
	for e, err := range versions {
		if err == nil && len(r.older)+len(r.newest) >= protocol.MaxDeleteBatch {
			err = r.flush(ctx, e.Name)
		}
		if found = true; err != nil {
			return err
		}
		if e.Latest {
			r.newest = append(r.newest, e)
		} else {
			r.older = append(r.older, e)
		}
	}
	if !found {
		return protocol.Errorf(protocol.NotFound, "%s has no version; `ashlar ls --versions BUCKET/` lists what is there", text.SafeName(r.Place.String()))
	}
	if err := r.flush(ctx, ""); err != nil || r.locked < 2 {
		return cmp.Or(err, r.refused)
	}
	return app.WithHint(r.refused, text.Count(r.locked, "locked version")+" remain")
}

// flush deletes the waiting versions, except the newest one of unfinished, a name that has more in the listing.
func (r *VersionRemover) flush(ctx context.Context, unfinished string) error {
	if err := r.deleteByID(ctx, r.older); err != nil {
		return err
	}
	var last, uncovering, waiting []client.VersionEntry
	for _, e := range r.newest {
		switch refusal := r.remaining[e.Name]; {
		case e.Name == unfinished:
			waiting = append(waiting, e)
		case refusal == nil:
			last = append(last, e)
		case errors.Is(refusal, client.ErrLocked) && !e.DeleteMarker:
			uncovering = append(uncovering, e)
		}
	}
	if err := r.deleteByID(ctx, last); err != nil {
		return err
	}
	isUnlocked := func(e client.VersionEntry) bool { return !errors.Is(r.remaining[e.Name], client.ErrLocked) }
	if _, err := r.hide(ctx, slices.DeleteFunc(last, isUnlocked)); err != nil {
		return err
	}
	hidden, err := r.hide(ctx, uncovering)
	if err != nil {
		return err
	}
	err = r.deleteByID(ctx, hidden)
	maps.DeleteFunc(r.remaining, func(name string, _ error) bool { return name != unfinished })
	r.older, r.newest = nil, waiting
	return err
}

// hide puts a delete marker above each of these objects that is still current, and returns those.
func (r *VersionRemover) hide(ctx context.Context, current []client.VersionEntry) (hidden []client.VersionEntry, err error) {
	var batch []client.Deletion
	for _, e := range current {
		batch = append(batch, client.Deletion{Name: e.Name, IfVersion: e.Version})
	}
	outcomes, err := r.Client.DeleteVersions(ctx, r.Place.Bucket, batch)
	for i, d := range outcomes {
		if d.Err == nil {
			hidden = append(hidden, current[i])
		}
	}
	return hidden, err
}

func (r *VersionRemover) deleteByID(ctx context.Context, versions []client.VersionEntry) error {
	var batch []client.Deletion
	for _, e := range versions {
		// Position is a stable version id. Unlike the id "null", it cannot match a null version that is written
		// concurrently.
		batch = append(batch, client.Deletion{Name: e.Name, VersionID: e.Position()})
	}
	var due time.Time
	opts := []client.Option{client.WithTrashDue(&due)}
	if r.BypassGovernance {
		opts = append(opts, client.BypassingGovernance())
	}
	outcomes, err := r.Client.DeleteVersions(ctx, r.Place.Bucket, batch, opts...)
	for i, d := range outcomes {
		switch {
		case d.Err == nil:
			r.count(d.DeleteMarker, due)
		case !errors.Is(d.Err, client.ErrNotFound):
			r.refused, r.remaining[batch[i].Name] = cmp.Or(r.refused, d.Err), d.Err
			if errors.Is(d.Err, client.ErrLocked) {
				r.locked++
			}
		}
	}
	return err
}
