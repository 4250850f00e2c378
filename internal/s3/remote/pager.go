package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/protocol"
)

// A store's continuation markers can skip entries, repeat them or loop. So the pager requests each page of a listing to
// overlap the previous one, which proves that there is no gap, and uses the store's marker only where that fails. It
// drops duplicates, and requests one more page after the last.

const (
	// maxIdlePages bounds the consecutive listing pages without new entries. S3 returns empty pages while it skips over
	// delete markers.
	maxIdlePages = 10_000
	// minRecentNames is the least number of names that the pager remembers, to detect duplicates.
	minRecentNames = 10_000
)

// pager goes through one listing.
type pager struct {
	Listing
	store   *Store
	decoder *nameDecoder
	// kind holds the query parameters that select the listing API.
	kind []string

	// open holds the versions of the last object on the previous listing page, which may continue on the next. openIDs
	// holds their version ids.
	open    []Version
	openIDs map[string]bool
	// recent and older hold object names already returned, to detect duplicates. highest is the greatest name so far.
	recent, older map[string]bool
	highest       string
	// followed holds the continuation markers already used, to detect loops.
	followed map[string]bool
}

func (p pager) names(ctx context.Context) iter.Seq2[[]Version, error] {
	return func(yield func([]Version, error) bool) {
		p := p
		p.recent, p.openIDs, p.followed = map[string]bool{}, map[string]bool{}, map[string]bool{}
		current, err := p.fetch(ctx)
		for idle := 0; err == nil && current != nil; {
			if idle++; p.hasNews(current) {
				idle = 0
			}
			order := oldestFirst
			if current.hasGenerations {
				order = orderGenerations
			}
			for _, lines := range p.take(current) {
				if strings.HasPrefix(lines[0].Name, p.Prefix) && !yield(order(lines), nil) {
					return
				}
			}
			switch {
			case len(p.open) > MaxVersionsOfName:
				err = protocol.Errorf(protocol.LimitExceeded, "%s has more than %d versions; expire some at the source",
					protocol.Quote(p.open[0].Name), MaxVersionsOfName)
			case idle > maxIdlePages:
				err = protocol.Errorf(protocol.LimitExceeded, "the store's listing has nothing new in %d pages after %s",
					maxIdlePages, protocol.Quote(p.highest))
			case current.IsTruncated:
				current, err = p.fetchNext(ctx, current)
			default:
				current, err = p.fetchBehindEnd(ctx)
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}

func (p *pager) fetch(ctx context.Context, from ...string) (*page, error) {
	query := slices.Concat(p.kind, from, []string{"encoding-type", "url", "prefix", p.Prefix})
	if p.OtherBorders {
		query = append(query, "max-keys", strconv.Itoa(otherPageSize))
	}
	if p.Attributes && p.store.IsMinIO() {
		// With metadata, a page can be refused, too large, or invalid XML, because MinIO makes an element of each header.
		got, err := p.fetchPage(ctx, append(slices.Clip(query), "metadata", "true"))
		if err == nil || errors.Is(err, outage.ErrGaveUp) {
			return got, err
		}
	}
	return p.fetchPage(ctx, query)
}

func (p *pager) fetchPage(ctx context.Context, query []string) (*page, error) {
	text, _, err := p.store.fetch(ctx, call{bucket: p.Bucket, query: query})
	if err != nil {
		return nil, err
	}
	got, err := parsePage(text, p.Bucket, p.Versions)
	if err != nil {
		return nil, err
	}
	if got.hasGenerations {
		p.store.hasGenerations.Store(true)
	}
	return got, p.decoder.decodePage(ctx, p.store, got)
}

// after returns the query that continues after all entries of a name.
func (p *pager) after(name string) []string {
	switch p.kind[0] {
	case "versions":
		return []string{"key-marker", name}
	case "list-type":
		return []string{"start-after", name}
	}
	return []string{"marker", name}
}

func (p *pager) isOpen(name string) bool { return len(p.open) > 0 && p.open[0].Name == name }

func (p *pager) isNew(v Version) bool {
	return !p.recent[v.Name] && !p.older[v.Name] && !(p.isOpen(v.Name) && p.openIDs[v.ID])
}

func (p *pager) hasNews(got *page) bool { return slices.ContainsFunc(got.lines, p.isNew) }

// names returns the names of a page, sorted.
func (p *page) names() []string {
	names := make([]string, len(p.lines))
	for i, v := range p.lines {
		names[i] = v.Name
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// lastName returns the object name at which a non-empty listing page ends. That need not be the greatest name, because
// not every store sorts as S3 does.
func (p *page) lastName() string {
	names := p.names()
	if marker := readMarker(cmp.Or(p.NextKeyMarker, p.NextMarker), names); slices.Contains(names, marker) {
		return marker
	}
	if last := p.lines[len(p.lines)-1]; !slices.ContainsFunc(p.lines, func(v Version) bool { return v.Marker != last.Marker || v.isFolder != last.isFolder }) {
		return last.Name
	}
	return names[len(names)-1]
}

// take consumes a listing page, and returns the versions of each object that is now completely listed.
func (p *pager) take(got *page) (complete [][]Version) {
	byName, listsApart := map[string][]Version{}, turnsOf(got.lines) == 1
	for _, v := range got.lines {
		if p.isNew(v) && (p.Versions || byName[v.Name] == nil) {
			byName[v.Name] = append(byName[v.Name], v)
		}
	}
	if listsApart {
		for name, lines := range byName {
			byName[name] = interleave(lines)
		}
	}
	last := ""
	if len(p.open) > 0 {
		last = p.open[0].Name
	}
	if !got.IsTruncated {
		last = ""
	} else if len(byName) > 0 {
		last = got.lastName()
	}
	if !p.isOpen(last) {
		clear(p.openIDs)
	}
	for _, v := range byName[last] {
		p.openIDs[v.ID] = true
	}
	if len(p.open) > 0 {
		byName[p.open[0].Name] = append(p.open, byName[p.open[0].Name]...)
	}
	p.open = byName[last]
	delete(byName, last)
	if len(p.recent) > minRecentNames {
		p.older, p.recent = p.recent, map[string]bool{}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		complete, p.recent[name], p.highest = append(complete, byName[name]), true, max(p.highest, name)
	}
	return complete
}

// fetchNext returns the page after a truncated one.
func (p *pager) fetchNext(ctx context.Context, before *page) (*page, error) {
	// Do not request overlapping pages from MinIO: without its own continuation marker, it rescans the folder from the
	// start for each page.
	if len(p.open) > 0 && len(before.lines) > 1 && !p.OtherBorders && !p.store.IsMinIO() {
		if got, err := p.fetchOverlap(ctx, before); got != nil || err != nil {
			return got, err
		}
	}
	from := p.markerOf(before)
	key := strings.Join(from, "\x00")
	if p.followed[key] {
		return nil, fmt.Errorf("the store's listing does not advance, or loops, at %q", from)
	}
	p.followed[key] = true
	return p.fetch(ctx, from...)
}

// fetchOverlap requests a page that overlaps the end of the previous one. It returns nil unless the result continues
// the listing.
func (p *pager) fetchOverlap(ctx context.Context, before *page) (*page, error) {
	name, names := p.open[0].Name, before.names()
	at := slices.Index(names, name)
	if at == 0 && len(names) == 1 {
		return p.fetchOverlapInName(ctx, before)
	} else if at < 1 {
		return nil, nil
	}
	got, err := p.fetch(ctx, p.after(names[at-1])...)
	switch {
	case IsRefusal(err):
		return nil, nil
	case err != nil:
		return nil, err
	case !slices.Contains(got.names(), name) || got.IsTruncated && !p.hasNews(got):
		return nil, nil
	}
	// Drop the pending versions: the new page lists this object again from its start, perhaps with a version written in
	// the meantime.
	p.open = nil
	clear(p.openIDs)
	return got, nil
}

// fetchOverlapInName requests an overlapping listing page when the previous page held only versions of a single object.
func (p *pager) fetchOverlapInName(ctx context.Context, before *page) (*page, error) {
	last := p.lastID(before)
	others := slices.DeleteFunc(slices.Clone(before.lines), func(v Version) bool { return v.ID == last })
	if len(others) == 0 || len(others) == len(before.lines) {
		return nil, nil
	}
	from := others[len(others)-1]
	got, err := p.fetch(ctx, "key-marker", from.Name, "version-id-marker", from.ID)
	switch {
	case IsRefusal(err):
		return nil, nil
	case err != nil:
		return nil, err
	case !slices.ContainsFunc(got.lines, func(v Version) bool { return v.Name == from.Name }):
		return nil, fmt.Errorf("the store's listing does not advance within the versions of %s; import again, or expire some at the source",
			protocol.Quote(from.Name))
	case got.IsTruncated && !p.hasNews(got):
		return nil, nil
	}
	return got, nil
}

// lastID returns the version id at which a listing page ends. Some stores omit NextVersionIdMarker, and without it
// would skip to the next object.
func (p *pager) lastID(before *page) string {
	if before.NextVersionID != "" || len(p.open) == 0 {
		return before.NextVersionID
	}
	return p.open[len(p.open)-1].ID
}

// markerOf returns the query parameters that continue a listing from the store's own continuation token or marker.
func (p *pager) markerOf(before *page) []string {
	if !p.Versions && before.NextContinuationToken != "" {
		return []string{"continuation-token", before.NextContinuationToken}
	}
	marker := readMarker(cmp.Or(before.NextKeyMarker, before.NextMarker), before.names())
	if before.NextKeyMarker+before.NextMarker == "" && len(before.lines) > 0 {
		marker = before.lastName()
	}
	switch id := p.lastID(before); {
	case !p.Versions: // A store without ListObjectsV2 responds as to ListObjects.
		return []string{"marker", marker}
	case before.NextVersionID != "" || p.isOpen(marker):
		return []string{"key-marker", marker, "version-id-marker", id}
	}
	return p.after(marker)
}

// fetchBehindEnd requests a page after the last one. It returns nil unless the store has truncated its listing without saying so.
func (p *pager) fetchBehindEnd(ctx context.Context) (*page, error) {
	if p.highest == "" || p.OtherBorders {
		return nil, nil
	}
	got, err := p.fetch(ctx, p.after(p.highest)...)
	switch {
	case IsRefusal(err):
		return nil, nil
	case err != nil:
		return nil, err
	case !slices.ContainsFunc(got.lines, func(v Version) bool { return v.Name > p.highest }):
		return nil, nil
	}
	return got, nil
}
