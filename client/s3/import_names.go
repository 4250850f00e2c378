package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// ownVersion is a version or a delete marker in this cluster. Its ID is never empty.
type ownVersion struct {
	remote.Version
	imported bool
	// partTable and leftOut are the metadata values of keyPartTable (the multipart part table) and keyLeftOut (what
	// could not be imported).
	partTable, leftOut string
}

func importedID(v remote.Version) string { return cmp.Or(v.ID, protocol.NullVersionID) }

// importedDate returns the modification time to store, in Unix milliseconds. It is at least 1, because the cluster
// requires a positive value.
func importedDate(v remote.Version) int64 { return max(v.Modified.UnixMilli(), 1) }

// describeVersion returns a version of the source as this cluster would store it.
func describeVersion(v remote.Version) carry.Version {
	return carry.Version{ID: importedID(v), Modified: time.UnixMilli(importedDate(v)), Size: v.Size, ETag: v.ETag, Marker: v.Marker}
}

// describe allows for the date of a version that was imported by name instead of from a listing.
func (o ownVersion) describe() carry.Version {
	v := describeVersion(o.Version)
	v.Imported, v.MayBeTruncated = o.imported, o.imported
	return v
}

// is reports whether o is the source's version v.
func (o ownVersion) is(v remote.Version) bool { return o.describe().Same(describeVersion(v)) }

func describeAll[T any](versions []T, describe func(T) carry.Version) []carry.Version {
	described := make([]carry.Version, len(versions))
	for i, v := range versions {
		described[i] = describe(v)
	}
	return described
}

// namePlan is the import's plan for all versions of one object name. Each list is ordered oldest first.
type namePlan struct {
	name                     string
	theirs, present, missing []remote.Version
	// here holds the versions that this cluster already has, keyed by the source's version id.
	here map[string]ownVersion
	// misplaced is the source's latest version, if this cluster has it but orders it before another of the source's
	// versions.
	misplaced *remote.Version
	// late are missing versions that cannot be imported, because this cluster already has newer ones and an import can
	// only append to an object's history.
	late []remote.Version
	// surplus are previously imported versions that the source no longer lists.
	surplus []ownVersion
	// conflict means that importing the missing versions would hide or replace an object that was written directly to
	// this cluster.
	conflict bool
	// replaces means that importing a missing version overwrites an existing object.
	replaces bool
	// null is the null version here, if it was imported.
	null *ownVersion
	// isHidden means that an earlier run has hidden the name. hasFailed is set when a failure of this run may leave another
	// version current than the source's.
	isHidden, hasFailed bool
}

// planName needs a version on at least one side.
func planName(theirs []remote.Version, ours []ownVersion) *namePlan {
	p := &namePlan{}
	if len(theirs) > 0 {
		p.name = theirs[0].Name
	} else {
		p.name = ours[0].Name
	}
	hiding, ours := splitHiding(theirs, ours)
	p.isHidden = len(hiding) > 0
	here := make(map[string]ownVersion, len(ours))
	for _, o := range ours {
		here[o.ID] = o
	}
	p.here = map[string]ownVersion{}
	null, hasNull := here[protocol.NullVersionID]
	if null.imported {
		p.null = &null
	}
	for i, need := range carry.PlanName(describeAll(theirs, describeVersion), describeAll(ours, ownVersion.describe)) {
		v := theirs[i]
		switch need {
		case carry.Covered:
			continue
		case carry.Present:
			o := here[importedID(v)]
			v.Modified, p.here[v.ID] = o.Modified, o
			p.present = append(p.present, v)
		case carry.Late:
			p.late = append(p.late, v)
		case carry.Missing:
			p.missing = append(p.missing, v)
		}
		p.theirs = append(p.theirs, theirs[i])
		delete(here, importedID(v))
	}
	for _, o := range ours {
		if _, left := here[o.ID]; left && o.imported {
			p.surplus = append(p.surplus, o)
		}
	}
	if n := len(p.present); n > 1 && len(p.missing) == 0 && p.present[n-1].Latest {
		if _, isSourced := p.here[ours[len(ours)-1].ID]; isSourced && ours[len(ours)-1].ID != p.present[n-1].ID {
			p.misplaced = &p.present[n-1]
		}
	}
	isLocal := func(o ownVersion) bool { return !o.imported && !o.Marker }
	bringsNull := slices.ContainsFunc(p.missing, func(v remote.Version) bool { return importedID(v) == protocol.NullVersionID })
	p.replaces = bringsNull && hasNull && !null.Marker
	p.conflict = len(p.missing) > 0 && len(ours) > 0 && isLocal(ours[len(ours)-1]) || p.replaces && isLocal(null)
	return p
}

// ownNames iterates over the object names in the destination bucket, yielding all versions of each, as
// remote.Store.Names does for the source.
func (b *bucketImport) ownNames(ctx context.Context, prefix, after string) iter.Seq2[[]ownVersion, error] {
	return func(yield func([]ownVersion, error) bool) {
		var ofName []ownVersion
		pass := func() bool {
			done := ofName
			ofName = nil
			slices.Reverse(done)
			return len(done) == 0 || yield(done, nil)
		}
		for e, err := range b.Client.ListVersions(ctx, b.place.Into, client.WithPrefix(prefix), client.StartAfter(after), client.AcceptIncomplete()) {
			if err == nil && len(ofName) > remote.MaxVersionsOfName {
				err = protocol.Errorf(protocol.LimitExceeded, "%s has more than %d versions here; delete some",
					protocol.Quote(ofName[0].Name), remote.MaxVersionsOfName)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if len(ofName) > 0 && ofName[0].Name != e.Name && !pass() {
				return
			}
			ofName = append(ofName, ownVersion{imported: e.Imported, partTable: e.UserMetadata[keyPartTable], leftOut: e.UserMetadata[keyLeftOut], Version: remote.Version{
				Bucket: b.place.Bucket, Name: e.Name, ID: e.VersionID, ETag: strings.Trim(etagOf(e.Object), `"`),
				Size: e.Size, Modified: e.Modified, Marker: e.DeleteMarker,
			}})
		}
		pass()
	}
}

func (b *bucketImport) listing() remote.Listing {
	return remote.Listing{
		Bucket: b.place.Bucket, Prefix: b.place.Prefix, After: b.place.After, Versions: b.versioning != client.VersioningOff,
		Attributes: !b.Quick && !b.Verify && b.before.State != client.BucketAbsent,
	}
}

// pairNames calls fn for each object name in the source or the destination, with its versions in both.
func (b *bucketImport) pairNames(ctx context.Context, listing remote.Listing, fn func([]remote.Version, []ownVersion)) error {
	pull, stop := iter.Pull2(b.ownNames(ctx, b.place.Prefix, b.place.After))
	defer stop()
	next := func() ([]ownVersion, error) {
		ours, err, _ := pull()
		b.census.noteListed(ours)
		return ours, err
	}
	ours, ownErr := next()
	highest := ""
	for theirs, err := range b.store.Names(ctx, listing) {
		if err != nil {
			return fmt.Errorf("listing the source: %w", err)
		}
		name := theirs[0].Name
		for ; len(ours) > 0 && ours[0].Name < name; ours, ownErr = next() {
			fn(nil, ours)
		}
		var same []ownVersion
		switch {
		case ownErr != nil:
			return ownErr
		case len(ours) > 0 && ours[0].Name == name:
			same = ours
			ours, ownErr = next()
		case name < highest: // Not every store sorts as S3 does.
			if same, err = b.findOwnName(ctx, name); err != nil {
				return err
			}
		}
		highest = max(highest, name)
		fn(theirs, same)
	}
	for ; len(ours) > 0; ours, ownErr = next() {
		fn(nil, ours)
	}
	return ownErr
}

func (b *bucketImport) findOwnName(ctx context.Context, name string) ([]ownVersion, error) {
	if protocol.CheckName(name) == nil {
		for ours, err := range b.ownNames(ctx, name, "") {
			if err != nil || ours[0].Name == name {
				return ours, err
			}
			break
		}
	}
	return nil, nil
}

// nameGroup imports several names concurrently. It stops at an error that affects them all.
type nameGroup struct {
	ctx   context.Context
	group *errgroup.Group
	// running and hasFailed are for drain, because group can be waited for only once.
	running   sync.WaitGroup
	hasFailed atomic.Bool
}

func (b *bucketImport) newNameGroup(ctx context.Context) *nameGroup {
	g := &nameGroup{}
	g.group, g.ctx = errgroup.WithContext(ctx)
	g.group.SetLimit(b.Parallel)
	return g
}

func (g *nameGroup) start(work func(context.Context) error) {
	g.running.Add(1)
	g.group.Go(func() error {
		defer g.running.Done()
		if err := work(g.ctx); endsImport(g.ctx, err) {
			g.hasFailed.Store(true)
			return err
		}
		return nil
	})
}

func (g *nameGroup) wait() error { return g.group.Wait() }

// drain waits for the names that were started, and reports whether more may follow.
func (g *nameGroup) drain() bool {
	g.running.Wait()
	return !g.hasFailed.Load() && g.ctx.Err() == nil
}

func (b *bucketImport) announceName(versions []remote.Version, work *nameGroup) {
	if b.BeforeName == nil {
		return
	}
	var size int64
	for _, v := range versions {
		size += v.Size
	}
	b.BeforeName(b.place.Bucket, versions[0].Name, size, work.drain)
}

// maxNamedOutvoted bounds the warnings of one bucket, since a drive that was offline causes one for every change that it missed.
const maxNamedOutvoted = 100

// bringObjects imports the versions of each name in order.
func (b *bucketImport) bringObjects(ctx context.Context) error {
	b.beginCensus()
	work, unlisted := b.newNameGroup(ctx), map[string]bool{}
	if protocol.CheckName(b.place.Prefix) == nil && b.Move == nil {
		unlisted[b.place.Prefix] = true
	}
	listing, outvoted := b.listing(), 0
	listing.Outvoted = func(name string) {
		outvoted++
		if outvoted <= maxNamedOutvoted {
			b.warn(remote.Version{Name: name}, "a minority of the drives, or another pool, has a version of it that MinIO did not show, as after a failed write or a missed delete; that is not imported")
		}
	}
	err := b.pairNames(work.ctx, listing, func(theirs []remote.Version, ours []ownVersion) {
		switch {
		case len(theirs) > 0:
			delete(unlisted, theirs[0].Name)
			b.names.Add(1)
			b.announceName(theirs, work)
		case b.Move != nil: // A name that MinIO lacks is Ashlar's.
			return
		case !b.isWholeSource() || !slices.ContainsFunc(ours, func(o ownVersion) bool { return o.imported }):
		case len(unlisted) < maxNotedNames:
			unlisted[ours[0].Name] = true
		default:
			b.leave("more than %d imported names are not in the source's listing, and only those are checked by name; import again", maxNotedNames)
		}
		work.start(func(ctx context.Context) error {
			if b.Move != nil {
				return b.moveName(ctx, theirs, ours)
			}
			return b.bringListedName(ctx, theirs, ours)
		})
	})
	if err := cmp.Or(work.wait(), err); err != nil {
		return err
	}
	if outvoted > maxNamedOutvoted {
		b.warn(remote.Version{}, "%d objects have versions that MinIO did not show, and the first %d are named; a drive may have been offline",
			outvoted, maxNamedOutvoted)
	}
	if err := b.bringPostponed(ctx); err != nil {
		return err
	}
	if err := b.bringUnlisted(ctx, unlisted); err != nil {
		return err
	}
	return b.storeCensus(ctx)
}

// bringListedName imports a name as the two listings have shown it.
func (b *bucketImport) bringListedName(ctx context.Context, theirs []remote.Version, ours []ownVersion) error {
	if len(theirs) > 0 && theirs[0].Err != nil {
		b.noteMissingObject()
		return b.check(ctx, theirs[0], theirs[0].Err)
	}
	if len(theirs)+len(ours) == 0 {
		return nil
	}
	p := planName(theirs, ours)
	if b.census.postpone(p) {
		return nil
	}
	if err := b.bringName(ctx, p); err != nil || !b.Verify || len(theirs) == 0 {
		return err
	}
	return b.check(ctx, remote.Version{Name: theirs[0].Name}, b.onlyVerified(b.verifyCurrent(ctx, theirs[0].Name, ours)))
}

// isInterrupted reports whether err comes from an outage or from the end of the run, and so says nothing about one setting.
func isInterrupted(ctx context.Context, err error) bool {
	return outage.IsTemporary(err) || err != nil && ctx.Err() != nil
}

// endsImport reports whether the next object of the bucket would fail too.
func endsImport(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, outage.ErrGaveUp) || errors.As(err, new(*protocol.Obstacle)) ||
		slices.Contains([]protocol.Kind{protocol.Full, protocol.QuotaExceeded, protocol.NoSuchBucket}, protocol.KindOf(err))
}

// check reports err as an import problem of version v. It returns err only if the object's remaining versions must be
// skipped too.
func (b *bucketImport) check(ctx context.Context, v remote.Version, err error) error {
	switch {
	case err == nil:
		return nil
	case endsImport(ctx, err):
		return err
	case b.isOverwritten(ctx, v):
		return nil
	}
	b.failWith(v, "", err)
	if outage.IsTemporary(err) || b.isOfCluster(err) {
		return err
	}
	return nil
}

// bringName imports the versions of one object, and reports failures as import problems. It returns only errors that
// affect other objects too.
func (b *bucketImport) bringName(ctx context.Context, p *namePlan) error {
	err := b.changeVersions(ctx, p)
	if hasFailed := err != nil || p.hasFailed; hasFailed && len(p.missing) > 0 {
		b.noteMissingObject()
	}
	if err != nil && endsImport(ctx, err) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxLastSettling)
		defer cancel()
		_ = b.settleCurrent(last, p) // The import fails for the same cause, and its next run settles the name.
		return err
	}
	failed := b.check(ctx, remote.Version{Name: p.name}, b.settleCurrent(ctx, p))
	return cmp.Or(err, failed)
}

func (b *bucketImport) changeVersions(ctx context.Context, p *namePlan) error {
	for _, v := range p.present {
		b.countPresent(v)
		err := b.completePartTable(ctx, v, p.here[v.ID])
		if err == nil {
			err = b.compareVersion(ctx, v, p.here[v.ID])
		}
		if err := b.check(ctx, v, err); err != nil {
			return err
		}
	}
	if p.misplaced != nil {
		err := b.makeCurrent(ctx, *p.misplaced)
		p.hasFailed = err != nil
		if err := b.check(ctx, *p.misplaced, err); err != nil {
			return err
		}
	}
	for _, v := range p.late {
		b.lose(v, "the version is missing, and newer versions are here already; to import it, delete those by their ids and import with --overwrite")
	}
	if err := b.bringMissing(ctx, p); err != nil || b.isFreed {
		return err
	}
	if len(p.surplus) > 0 && b.otherSource != "" {
		b.warn(remote.Version{}, "the bucket has another source too (%s), so versions that this one lacks are not listed", b.otherSource)
		return nil
	}
	// A delete marker is removed after the versions that it hides.
	for _, o := range p.surplus {
		err := b.dropVersion(ctx, o.Version)
		if errors.Is(err, client.ErrLocked) {
			p.hasFailed = true
		}
		if err := b.check(ctx, o.Version, err); err != nil {
			return err
		}
	}
	return nil
}

// makeCurrent repairs a name whose versions were imported in the wrong order. It moves only a delete marker, which has
// no data to lose.
func (b *bucketImport) makeCurrent(ctx context.Context, v remote.Version) error {
	switch {
	case !v.Marker:
		return errors.New("the version is current at the source, and not here; delete the versions after it by their ids, and import with --overwrite")
	case b.Verify:
		return errors.New("the object is deleted at the source, and its delete marker is not current here; import again")
	case b.writes():
		err := b.Move.Write(ctx, b.place.Into, v.Name, func(ctx context.Context) error {
			_, err := b.Client.ImportDelete(ctx, b.place.Into, v.Name, b.importOf(v))
			return err
		})
		if err != nil {
			return err
		}
		if err := b.putMarker(ctx, v); err != nil {
			return err
		}
	}
	b.count(func(p *ImportProgress) { p.Updated++ })
	return nil
}

func (b *bucketImport) bringMissing(ctx context.Context, p *namePlan) error {
	for i, v := range p.missing {
		var err error
		switch {
		case b.Verify:
			b.lose(v, "the version is missing here, or has another date, size or ETag")
		case p.conflict && b.isOverwritten(ctx, v):
			b.countPresent(v)
		case p.conflict && !b.Overwrite:
			b.lose(v, "an object with this name was written in this cluster; move it away, or import with --overwrite")
		case p.replaces && b.otherSource != "" && !b.Overwrite:
			b.lose(v, "it would replace an object that may be from the bucket's other source (%s); move that away, or import with --overwrite", b.otherSource)
		default:
			err = b.bringVersion(ctx, v, b.arrivesHidden(v, p))
			p.hasFailed = p.hasFailed || err != nil
			if err == nil {
				b.census.noteCopied(v, p)
			}
		}
		if err := b.check(ctx, v, err); err != nil {
			return err
		}
		if newer := p.missing[i+1:]; err != nil && !b.SkipFailed && len(newer) > 0 {
			b.lose(newer[len(newer)-1],
				"the version waits for an older version that has failed (%d versions wait); fix that, or import with --ignore-failed", len(newer))
			break
		}
	}
	return nil
}

// dropVersion deletes an imported version only when the source confirms that it is gone. A listing can be incomplete.
func (b *bucketImport) dropVersion(ctx context.Context, v remote.Version) error {
	asked := v
	if b.versioning == client.VersioningOff && v.ID == protocol.NullVersionID {
		asked.ID = ""
	}
	switch exists, err := b.store.Has(ctx, asked); {
	case err != nil:
		return fmt.Errorf("the source does not list it, and does not say whether it is gone: %w", err)
	case exists:
		return nil
	case b.hasFreedMarker(): // It is written before any original is deleted, so it must be read after Has.
		if b.Delete {
			return errFreedSource
		}
		return nil
	case !b.Delete || b.Verify:
		return errors.New("it is gone at the source, and still here; --delete removes it")
	case b.DryRun:
		if err := b.previewUnlock(ctx, v, nil); err != nil {
			return fmt.Errorf("it is gone at the source, and cannot be deleted here: %w", err)
		}
	default:
		if _, err := b.Client.ImportDelete(ctx, b.place.Into, v.Name, client.Import{VersionID: v.ID, Modified: v.Modified}); err != nil {
			return fmt.Errorf("it is gone at the source, and cannot be deleted here: %w", err)
		}
		b.census.note(v, -1)
	}
	b.count(func(p *ImportProgress) { p.Deleted++ })
	return nil
}
