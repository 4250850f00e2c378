package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/s3/remote"
	"github.com/ashlar/ashlar/protocol"
)

// A listing can omit names or versions, or have them in the wrong order. This file cross-checks it with independent
// requests: lookups of single names, a version listing with another page size, and a listing of the current objects
// folder by folder.

// maxNotedNames bounds each set of names that an import keeps in memory.
const maxNotedNames = 1 << 18

const (
	bringByName   = "name it as the prefix of an import"
	hiddenByMinIO = "it lists no a/b while there is an object a; to import such an object, " + bringByName
)

// hasFailed reports whether this run has already reported a problem for the named object.
func (b *bucketImport) hasFailed(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failed[name]
}

// isCurrent reports whether o matches v, the source's current object of that name.
func (b *bucketImport) isCurrent(o ownVersion, v remote.Version) bool {
	return !o.Marker && (v.ETag == "" || o.ETag == v.ETag) && (v.ID == "" || b.versioning == client.VersioningOff || o.ID == v.ID)
}

// newestImported returns the newest imported version, or a delete marker if there is none.
func newestImported(ours []ownVersion) ownVersion {
	for _, o := range slices.Backward(ours) {
		if o.imported {
			return o
		}
	}
	return ownVersion{Version: remote.Version{Marker: true}}
}

// askCurrent looks up the current version of an object at the source. known is false if the source does not support
// HEAD.
func (b *bucketImport) askCurrent(ctx context.Context, name string) (v remote.Version, found, known bool, err error) {
	v, found, err = b.store.Current(ctx, b.place.Bucket, name)
	if status := remote.StatusOf(err); status == http.StatusNotImplemented || status == http.StatusMethodNotAllowed {
		b.warn(remote.Version{}, "its objects are not checked by name: %s", explainImport(err))
		return v, false, false, nil
	} else if err != nil {
		return v, false, false, fmt.Errorf("requesting the object by name: %w", err)
	}
	return v, found, true, nil
}

// verifyCurrent checks that an object's current version is the same in the source and the destination.
func (b *bucketImport) verifyCurrent(ctx context.Context, name string, ours []ownVersion) error {
	if b.hasFailed(name) {
		return nil
	}
	v, found, known, err := b.askCurrent(ctx, name)
	switch newest := newestImported(ours); {
	case !known:
		return err
	case !found && !newest.Marker && b.isWholeSource():
		return errors.New("the object is deleted at the source, and can be read here; import again")
	case !found || b.isCurrent(newest, v) || len(ours) > 0 && b.isCurrent(ours[len(ours)-1], v):
		return nil
	case b.otherSource != "" && slices.ContainsFunc(ours, func(o ownVersion) bool { return v.ID != "" && b.isCurrent(o, v) }):
		return nil
	}
	return errors.New("the source has a current object that is missing here, or is not current here; " + bringByName)
}

// bringUnlisted checks objects that the source may have but did not list: those imported earlier, and the one named
// exactly like the import's prefix. For example, MinIO omits "a/b" from all listings while an object "a" exists.
func (b *bucketImport) bringUnlisted(ctx context.Context, names map[string]bool) error {
	work := b.newNameGroup(ctx)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if !b.hasFailed(name) {
			work.start(func(ctx context.Context) error {
				return b.check(ctx, remote.Version{Name: name}, b.bringUnlistedName(ctx, name))
			})
		}
	}
	return work.wait()
}

func (b *bucketImport) bringUnlistedName(ctx context.Context, name string) error {
	ours, err := b.findOwnName(ctx, name)
	if err != nil {
		return err
	}
	v, found, known, err := b.askCurrent(ctx, name)
	newest := newestImported(ours)
	switch {
	case remote.IsRefusal(err) && len(ours) == 0: // A prefix need not be a name that the source allows.
		return nil
	case !known:
		return err
	case !found && !newest.Marker && b.isWholeSource() && (b.writes() || !b.Delete):
		return errors.New("the source does not list it and has deleted it, but it can be read here; delete it by hand")
	case !found:
		b.goneNames.Add(1)
		return nil
	}
	b.names.Add(1)
	b.leave("the source has objects that it does not list; an import finds one only if it is here already, or is named as the prefix, and then only its current version")
	if b.versioning == client.VersioningOff {
		v.ID = ""
	} else {
		v.ID = cmp.Or(v.ID, protocol.NullVersionID)
	}
	if b.isCurrent(newest, v) {
		v.Modified, v.Size = newest.Modified, newest.Size
		return b.compareVersion(ctx, v, newest)
	}
	if v.Modified.IsZero() {
		return errors.New("the source has it, but neither lists it nor reports its date; copy it by hand")
	}
	p := planName([]remote.Version{v}, ours)
	if len(p.missing) == 0 {
		return errors.New("the source does not list it, and another version is current there; delete the newer ones here by their ids")
	}
	p.surplus = nil // Only the current version is known.
	return b.bringName(ctx, p)
}

// compareCount warns if the source listed fewer objects than MinIO's usage statistics show. It is only a warning,
// because objects may have been deleted since MinIO counted them. There is none if this run has seen just as many go.
func (b *bucketImport) compareCount() {
	if b.place.Prefix != "" || b.online == nil {
		return
	}
	u := b.usage()
	if unlisted := u.Buckets[b.place.Bucket].Names - b.names.Load(); unlisted > 0 && unlisted != b.goneNames.Load() {
		b.leave("MinIO has counted %d objects at %s, and shows %d now; unless the others were deleted since, it hides them: %s",
			u.Buckets[b.place.Bucket].Names, u.Counted.UTC().Format(time.RFC3339), b.names.Load(), hiddenByMinIO)
	}
}

// crossCheck lists the source in two other ways, to find objects that the main listing omitted.
func (b *bucketImport) crossCheck(ctx context.Context) error {
	if b.store.IsMinIO() {
		b.warn(remote.Version{}, "no check can name the objects that MinIO hides: %s", hiddenByMinIO)
	}
	for _, check := range []func(context.Context) error{b.crossCheckBorders, b.crossCheckFolders} {
		if err := check(ctx); isInterrupted(ctx, err) {
			return err
		} else if err != nil {
			b.warn(remote.Version{}, "its listing is not checked against another one: %s", explainImport(err))
		}
	}
	return nil
}

func (b *bucketImport) crossCheckBorders(ctx context.Context) error {
	listing := b.listing()
	listing.OtherBorders = true
	return b.pairNames(ctx, listing, func(theirs []remote.Version, ours []ownVersion) {
		if len(theirs) == 0 || b.hasFailed(theirs[0].Name) {
			return
		}
		p := planName(theirs, ours)
		for _, v := range slices.Concat(p.late, p.missing) {
			b.lose(v, "the object is missing here, and the source lists it only with another page size; "+bringByName)
		}
	})
}

func (b *bucketImport) crossCheckFolders(ctx context.Context) (err error) {
	work := b.newNameGroup(ctx)
	var v remote.Version
	for v, err = range b.online.Walk(work.ctx, b.place.Bucket, b.place.Prefix) {
		if listed := v; err == nil {
			work.start(func(ctx context.Context) error { return b.check(ctx, listed, b.verifyListed(ctx, listed)) })
		}
	}
	return cmp.Or(work.wait(), err)
}

// verifyListed checks an entry of the source's listing against the local object. It looks the object up at the source
// only if the two differ.
func (b *bucketImport) verifyListed(ctx context.Context, v remote.Version) error {
	if b.hasFailed(v.Name) {
		return nil
	}
	if o, err := b.Client.Stat(ctx, b.place.Into, v.Name); err == nil && strings.Trim(etagOf(o), `"`) == v.ETag {
		return nil
	}
	ours, err := b.findOwnName(ctx, v.Name)
	if err == nil && len(ours) == 0 {
		return errors.New("the object is missing here, and only a listing of its folder shows it; " + bringByName)
	} else if err != nil {
		return err
	}
	return b.verifyCurrent(ctx, v.Name, ours)
}
