package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/internal/remote"
	"github.com/ashlar/ashlar/protocol"
)

// maxImportOutages is how many names in a row may fail because a side does not answer. Then the bucket is given up.
const maxImportOutages = 32

// ownVersion is a version or a delete marker in this cluster. Its ID is never empty.
type ownVersion struct {
	remote.Version
	imported bool
	// partTable is the value of keyPartTable.
	partTable string
}

func importedID(v remote.Version) string { return cmp.Or(v.ID, protocol.NullVersionID) }

// importedDate returns the date that the cluster stores. It must be after 1970 began.
func importedDate(v remote.Version) int64 { return max(v.Modified.UnixMilli(), 1) }

func (o ownVersion) is(v remote.Version) bool {
	return o.Marker == v.Marker && o.Size == v.Size && importedDate(o.Version) == importedDate(v) && (v.ETag == "" || o.ETag == v.ETag)
}

// namePlan says what an import does about one name. Each list has the oldest version first.
type namePlan struct {
	present, missing []remote.Version
	// partTables has, by version id, the long tables of parts that imported versions in present name.
	partTables map[string]string
	// late are missing too, but newer versions are here already. An import can only add the newest.
	late []remote.Version
	// surplus were imported, and the source does not list them.
	surplus []ownVersion
	// conflict means that the missing versions would hide or replace an object that was written here.
	conflict bool
	// replaces means that a missing version takes the place of an object.
	replaces bool
}

func planName(theirs []remote.Version, ours []ownVersion) (p namePlan) {
	here := make(map[string]ownVersion, len(ours))
	for _, o := range ours {
		here[o.ID] = o
	}
	p.partTables = map[string]string{}
	null, hasNull := here[protocol.NullVersionID]
	for _, v := range theirs {
		if o, found := here[importedID(v)]; found && o.is(v) {
			p.present, p.late, p.missing = append(p.present, v), append(p.late, p.missing...), nil
			if o.imported && strings.HasPrefix(o.partTable, storedTable) {
				p.partTables[v.ID] = o.partTable
			}
		} else {
			p.missing = append(p.missing, v)
		}
		delete(here, importedID(v))
	}
	for _, o := range ours {
		if _, left := here[o.ID]; left && o.imported {
			p.surplus = append(p.surplus, o)
		}
	}
	isLocal := func(o ownVersion) bool { return !o.imported && !o.Marker }
	bringsNull := slices.ContainsFunc(p.missing, func(v remote.Version) bool { return importedID(v) == protocol.NullVersionID })
	p.replaces = bringsNull && hasNull && !null.Marker
	p.conflict = len(p.missing) > 0 && len(ours) > 0 && isLocal(ours[len(ours)-1]) || p.replaces && isLocal(null)
	return p
}

// ownNames is remote.Store.Names for this cluster.
func (b *bucketImport) ownNames(ctx context.Context, prefix string) iter.Seq2[[]ownVersion, error] {
	return func(yield func([]ownVersion, error) bool) {
		var ofName []ownVersion
		pass := func() bool {
			done := ofName
			ofName = nil
			slices.Reverse(done)
			return len(done) == 0 || yield(done, nil)
		}
		for e, err := range b.Client.ListVersions(ctx, b.place.Into, client.WithPrefix(prefix)) {
			if err == nil && len(ofName) > remote.MaxVersionsOfName {
				err = protocol.Errorf(protocol.LimitExceeded, "%s has more than %d versions here; delete some", protocol.Quote(ofName[0].Name), remote.MaxVersionsOfName)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if len(ofName) > 0 && ofName[0].Name != e.Name && !pass() {
				return
			}
			ofName = append(ofName, ownVersion{imported: e.Imported, partTable: e.UserMetadata[keyPartTable], Version: remote.Version{
				Bucket: b.place.Bucket, Name: e.Name, ID: e.VersionID, ETag: strings.Trim(etagOf(e.Object), `"`), Size: e.Size, Modified: e.Modified, Marker: e.DeleteMarker,
			}})
		}
		pass()
	}
}

// pairNames calls fn for each name of either side, with its versions on both.
func (b *bucketImport) pairNames(ctx context.Context, fn func([]remote.Version, []ownVersion)) error {
	next, stop := iter.Pull2(b.ownNames(ctx, b.place.Prefix))
	defer stop()
	ours, ownErr, _ := next()
	highest := ""
	for theirs, err := range b.store.Names(ctx, b.place.Bucket, b.place.Prefix, b.versioning != client.VersioningOff) {
		if err != nil {
			return fmt.Errorf("listing the source: %w", err)
		}
		name := theirs[0].Name
		for ; len(ours) > 0 && ours[0].Name < name; ours, ownErr, _ = next() {
			fn(nil, ours)
		}
		var same []ownVersion
		switch {
		case ownErr != nil:
			return ownErr
		case len(ours) > 0 && ours[0].Name == name:
			same = ours
			ours, ownErr, _ = next()
		case name < highest: // Not every store sorts as S3 does.
			if same, err = b.findOwnName(ctx, name); err != nil {
				return err
			}
		}
		highest = max(highest, name)
		fn(theirs, same)
	}
	for ; len(ours) > 0; ours, ownErr, _ = next() {
		fn(nil, ours)
	}
	return ownErr
}

func (b *bucketImport) findOwnName(ctx context.Context, name string) ([]ownVersion, error) {
	if protocol.CheckName(name) == nil {
		for ours, err := range b.ownNames(ctx, name) {
			if err != nil || ours[0].Name == name {
				return ours, err
			}
			break
		}
	}
	return nil, nil
}

// bringObjects works on several names at the same time, and on the versions of each in order.
func (b *bucketImport) bringObjects(ctx context.Context) error {
	names, running := errgroup.WithContext(ctx)
	names.SetLimit(b.Parallel)
	var outages atomic.Int32
	err := b.pairNames(running, func(theirs []remote.Version, ours []ownVersion) {
		names.Go(func() error {
			switch err := b.bringName(running, planName(theirs, ours)); {
			case err == nil:
				outages.Store(0)
			case endsImport(running, err) || outages.Add(1) >= maxImportOutages:
				return err
			}
			return nil
		})
	})
	return cmp.Or(names.Wait(), err)
}

// isImportOutage reports whether err says nothing about one object or setting, so that the next would fail too.
func isImportOutage(ctx context.Context, err error) bool {
	if err == nil {
		return false
	}
	kinds := []protocol.Kind{protocol.Unavailable, protocol.NotLeader, protocol.Busy, protocol.UnknownOutcome, protocol.SessionExpired, protocol.ClaimsRefused, protocol.LayoutUnready}
	return ctx.Err() != nil || slices.Contains(kinds, protocol.KindOf(err))
}

func endsImport(ctx context.Context, err error) bool {
	return ctx.Err() != nil || slices.Contains([]protocol.Kind{protocol.Full, protocol.QuotaExceeded, protocol.NoSuchBucket}, protocol.KindOf(err))
}

// bringName reports what fails. It returns only an error that concerns other names too.
func (b *bucketImport) bringName(ctx context.Context, p namePlan) error {
	// check reports an error, and returns it if the name must be given up.
	check := func(v remote.Version, err error) error {
		switch {
		case err == nil:
			return nil
		case endsImport(ctx, err):
			return err
		}
		if b.fail(v, "%s", explainImport(err)); isImportOutage(ctx, err) {
			return err
		}
		return nil
	}
	for _, v := range p.present {
		b.count(func(p *ImportProgress) { p.Present++ })
		if err := check(v, cmp.Or(b.completePartTable(ctx, v, p.partTables[v.ID]), b.compareVersion(ctx, v))); err != nil {
			return err
		}
	}
	for _, v := range p.late {
		b.fail(v, "it is missing, and newer versions are here already; to bring it, delete those by their ids and import again")
	}
	if err := b.bringMissing(ctx, p, check); err != nil {
		return err
	}
	if len(p.surplus) > 0 && b.otherSource != "" {
		b.warn(remote.Version{}, "it has another source too (%s), so versions that this one lacks are not listed", b.otherSource)
		return nil
	}
	// A marker goes after the versions that it hides.
	for _, o := range p.surplus {
		if err := check(o.Version, b.dropVersion(ctx, o.Version)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bucketImport) bringMissing(ctx context.Context, p namePlan, check func(remote.Version, error) error) error {
	for i, v := range p.missing {
		var err error
		switch {
		case b.Verify:
			b.fail(v, "it is missing here, or has another date, size or ETag")
		case p.conflict && !b.Overwrite:
			b.fail(v, "an object with this name was written in this cluster; move it away, or import with --overwrite")
		case p.replaces && b.otherSource != "" && !b.Overwrite:
			b.fail(v, "it would replace an object that may be from the bucket's other source (%s); move that away, or import with --overwrite", b.otherSource)
		default:
			err = b.bringVersion(ctx, v)
		}
		if err := check(v, err); err != nil {
			return err
		}
		if newer := p.missing[i+1:]; err != nil && !b.SkipFailed && len(newer) > 0 {
			b.fail(newer[len(newer)-1], "it waits for an older version that has failed (%d versions wait); mend that, or import with --ignore-failed", len(newer))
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
	case !b.Delete || b.Verify:
		return errors.New("it is gone at the source, and still here; --delete removes it")
	case b.writes():
		if _, err := b.Client.ImportDelete(ctx, b.place.Into, v.Name, client.Import{VersionID: v.ID, Modified: v.Modified}); err != nil {
			return fmt.Errorf("it is gone at the source, and cannot be deleted here: %w", err)
		}
	}
	b.count(func(p *ImportProgress) { p.Deleted++ })
	return nil
}
