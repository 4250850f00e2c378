package s3

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/internal/minio/miniofolder"
	"github.com/ashlar/ashlar/protocol"
)

// A page of a moving bucket merges Ashlar's listing with MinIO's folders. One view of the ownership holds for the whole page, and
// each name comes from its owner. So a name that moves meanwhile is listed once, and a copy in progress is not seen.

// afterAllNames sorts after every name, since names are UTF-8.
const afterAllNames = "\xff"

var errPageFull = errors.New("the page is full")

// pageQuery selects a page of objects, or of versions.
type pageQuery struct {
	bucket string
	listQuery
	// after and afterID are as the SDK takes them (forSDK).
	after, afterID string
	withVersions   bool
}

// list iterates over what Ashlar has, from the start of the page on.
func (p pageQuery) list(ctx context.Context, c *client.Client) iter.Seq2[client.VersionEntry, error] {
	opts := []client.Option{client.WithPrefix(p.prefix), client.WithDelimiter(p.delimiter), client.WithPageSize(p.limit)}
	if p.withVersions {
		return c.ListVersions(ctx, p.bucket, append(opts, client.StartAfterVersion(p.after, p.afterID))...)
	}
	return func(yield func(client.VersionEntry, error) bool) {
		for e, err := range c.List(ctx, p.bucket, append(opts, client.StartAfter(p.after))...) {
			if !yield(client.VersionEntry{Entry: e}, err) {
				return
			}
		}
	}
}

// pageMerger builds one page.
type pageMerger struct {
	pageQuery
	ctx     context.Context
	client  *client.Client
	store   *miniofolder.Store
	view    *moving.View
	listing miniofolder.Listing

	// ours is Ashlar's next entry, if hasOurs is set.
	nextOurs func() (client.VersionEntry, error, bool)
	ours     client.VersionEntry
	hasOurs  bool
	// doubted is the last common prefix with a deleted name of MinIO. In Ashlar it may have only a half-copied history.
	doubted string
	page    []client.VersionEntry
}

// listMoving returns at most p.limit entries, and whether more follow. Ashlar's listing authorizes the page.
func (g *Gateway) listMoving(ctx context.Context, view *moving.View, p pageQuery) (page []client.VersionEntry, more bool, err error) {
	if p.limit == 0 {
		return nil, false, nil
	}
	m := &pageMerger{
		pageQuery: p, ctx: ctx, client: g.client, store: g.cfg.Move.Store(), view: view,
		listing: miniofolder.Listing{Bucket: p.bucket, Prefix: p.prefix, Delimiter: p.delimiter, After: p.after},
	}
	next, stop := iter.Pull2(p.list(ctx, g.client))
	defer stop()
	m.nextOurs = next
	err = m.merge()
	if errors.Is(err, errPageFull) {
		return m.page, true, nil
	}
	return m.page, false, explainUnreadable(err)
}

// findFirstMoving is takeFirstName for a moving bucket.
func (g *Gateway) findFirstMoving(ctx context.Context, view *moving.View, p pageQuery) (string, error) {
	page, _, err := g.listMoving(ctx, view, p)
	if len(page) == 1 && page[0].Key() == "/" {
		p.after = "/"
		page, _, err = g.listMoving(ctx, view, p)
	}
	if len(page) == 0 {
		return "", err
	}
	return page[0].Key(), err
}

func (m *pageMerger) advanceOurs() (err error) {
	m.ours, err, m.hasOurs = m.nextOurs()
	return err
}

// merge visits MinIO's names in order: the one in which the last page has ended, those that the move has left behind, and those
// that it has not reached.
func (m *pageMerger) merge() error {
	if err := m.advanceOurs(); err != nil {
		return err
	}
	if m.after != "" && m.listing.CommonPrefix(m.after) == m.after {
		m.listing.SkipPrefix(m.after)
	} else if m.afterID != "" && strings.HasPrefix(m.after, m.prefix) {
		if err := m.addName(m.after); err != nil {
			return err
		}
	}
	if err := m.addKept(); err != nil {
		return err
	}
	if err := m.addUnreached(); err != nil {
		return err
	}
	return m.addOursBefore(afterAllNames)
}

func (m *pageMerger) addKept() error {
	kept := m.view.Kept(m.prefix)
	for {
		i, _ := slices.BinarySearch(kept, m.listing.After+"\x00")
		if i == len(kept) {
			return nil
		}
		if err := m.addName(kept[i]); err != nil {
			return err
		}
		kept = kept[i+1:]
	}
}

func (m *pageMerger) addUnreached() error {
	passed, isAll := m.view.Passed()
	if isAll {
		return nil
	}
	// A page that ends before the cursor needs none of MinIO's files.
	if err := m.addOursBefore(cmp.Or(m.listing.CommonPrefix(passed), passed)); err != nil {
		return err
	}
	m.listing.After, m.listing.Omits = max(m.listing.After, passed), m.view.IsAshlars
	for o, err := range m.store.List(m.ctx, &m.listing) {
		if err == nil {
			err = m.addTheirs(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findTheirs returns the zero Object if Ashlar owns the name.
func (m *pageMerger) findTheirs(name string) (miniofolder.Object, error) {
	if m.view.IsAshlars(name) {
		return miniofolder.Object{}, nil
	}
	o, err := m.store.Object(m.ctx, m.bucket, name)
	if errors.Is(err, miniofolder.ErrNotFound) {
		return o, nil
	}
	return o, err
}

func (m *pageMerger) addName(name string) error {
	o, err := m.findTheirs(name)
	if err != nil {
		return err
	}
	return m.addTheirs(o)
}

// addTheirs adds Ashlar's entries before o, and then o or its common prefix.
func (m *pageMerger) addTheirs(o miniofolder.Object) error {
	o = m.view.Apply(o)
	if !o.Exists() {
		return nil
	}
	prefix := m.listing.CommonPrefix(o.Name)
	key := cmp.Or(prefix, o.Name)
	if err := m.addOursBefore(key); err != nil {
		return err
	}
	isDeleted := o.Err == nil && !m.withVersions && o.Versions[len(o.Versions)-1].Marker
	var err error
	switch {
	case prefix != "" && isDeleted:
		m.doubted = prefix
		return nil
	case prefix != "":
		m.listing.SkipPrefix(prefix)
		err = m.add(client.VersionEntry{Entry: client.Entry{Prefix: prefix}})
	case errors.Is(o.Err, miniofolder.ErrUnlisted) && len(m.page) == m.limit:
		return errPageFull
	case errors.Is(o.Err, miniofolder.ErrUnlisted):
		return o.Err
	case !isDeleted:
		err = m.addVersions(o)
	}
	for err == nil && m.hasOurs && m.ours.Key() == key {
		err = m.advanceOurs()
	}
	return err
}

// addVersions lists a name even if its metadata cannot be read. Otherwise a sync would take it for deleted.
func (m *pageMerger) addVersions(o miniofolder.Object) error {
	versions := o.Versions
	if o.Err != nil {
		versions = []miniofolder.Version{{Bucket: m.bucket, Name: o.Name, ID: protocol.NullVersionID}}
	}
	latest := len(versions) - 1
	if o.Name == m.after {
		versions = listOlder(versions, o.Removed, m.afterID)
	}
	for i, v := range slices.Backward(versions) {
		listed, _ := translateListed(v, client.Object{}) // The name, size and date are there anyway, and a read reports the error.
		err := m.add(client.VersionEntry{Entry: client.Entry{Object: listed}, DeleteMarker: v.Marker, Latest: i == latest})
		if err != nil || !m.withVersions {
			return err
		}
	}
	return nil
}

// listOlder returns the versions before the one with id, which the client may have deleted since the last page.
func listOlder(versions, removed []miniofolder.Version, id string) []miniofolder.Version {
	hasID := func(v miniofolder.Version) bool { return v.ID == id }
	end := slices.IndexFunc(versions, hasID)
	if at := slices.IndexFunc(removed, hasID); end < 0 && at >= 0 {
		end = slices.IndexFunc(versions, func(v miniofolder.Version) bool { return v.Modified.After(removed[at].Modified) })
	}
	if end < 0 {
		return versions
	}
	return versions[:end]
}

func (m *pageMerger) addOursBefore(key string) (err error) {
	for err == nil && m.hasOurs && m.ours.Key() < key {
		isShown := true
		if m.ours.IsPrefix() && m.ours.Prefix == m.doubted {
			isShown, err = m.hasOwnName(m.doubted)
		}
		if err == nil && isShown {
			err = m.add(m.ours)
		}
		if err == nil {
			err = m.advanceOurs()
		}
	}
	return err
}

// hasOwnName reports whether Ashlar owns one of its objects with this prefix.
func (m *pageMerger) hasOwnName(prefix string) (bool, error) {
	for e, err := range m.client.List(asGateway(m.ctx), m.bucket, client.WithPrefix(prefix)) {
		if errors.Is(err, client.ErrUnauthorized) { // A policy can keep the gateway out. The client may see the prefix anyway.
			return true, nil
		} else if err != nil {
			return false, err
		}
		if theirs, err := m.findTheirs(e.Name); err != nil || !theirs.Exists() {
			return true, err
		}
	}
	return false, nil
}

func (m *pageMerger) add(e client.VersionEntry) error {
	if len(m.page) == m.limit {
		return errPageFull
	}
	m.page = append(m.page, e)
	return nil
}

// positionOf returns the version id marker that continues a listing after e. An unmoved version has no place in the log yet,
// but its id leads to it before and after its move.
func positionOf(e client.VersionEntry) string {
	if e.Version.IsZero() {
		return e.VersionID
	}
	return e.Position()
}
