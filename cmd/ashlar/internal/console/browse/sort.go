package browse

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

// maxSorted is the most objects and folders that a sorted folder may have. The cluster lists only by name, so each page
// in another order reads the whole folder.
const maxSorted = 10_000

// sortColumns has the values of the parameter sort. A leading "-" reverses the order.
var sortColumns = map[string]func(a, b *client.Entry) int{
	"name":     func(a, b *client.Entry) int { return cmp.Compare(a.Key(), b.Key()) },
	"size":     func(a, b *client.Entry) int { return cmp.Compare(a.Size, b.Size) },
	"modified": func(a, b *client.Entry) int { return a.Modified.Compare(b.Modified) },
}

// columnHead is the head of a column. URL is empty if the listing cannot be sorted, and Order is the value of aria-sort.
type columnHead struct{ Text, Class, URL, Order string }

func (v objectsView) canSort() bool { return !v.AllVersions && len(v.Conditions) == 0 }

// MaxSorted returns the limit for the page's texts.
func (objectsView) MaxSorted() int { return maxSorted }

// Head returns the head of a column. Its link shows the largest or the newest objects first, and then reverses the order.
func (v objectsView) Head(text, class string) columnHead {
	h, column := columnHead{Text: text, Class: class}, strings.ToLower(text)
	if !v.canSort() || v.IsTooLargeToSort {
		return h
	}
	next := "-" + column
	switch current := cmp.Or(v.Sort, "name"); {
	case current == column:
		h.Order = "ascending"
	case current == next:
		h.Order, next = "descending", column
	case column == "name":
		next = column
	}
	h.URL = v.URL("", "prefix", v.Prefix, "q", v.Query, "sort", next)
	return h
}

// readSortedRows fills the page in the order v.Sort, folders first. The parameter after is the number of rows to skip.
func (v *objectsView) readSortedRows(r *web.Request) error {
	column, isReversed := strings.CutPrefix(v.Sort, "-")
	compare := sortColumns[column]
	if compare == nil {
		return protocol.Errorf(protocol.InvalidArgument, "the sort order must be name, size or modified, not %s", protocol.Quote(v.Sort))
	}
	var folders, objects []*client.Entry
	for e, err := range r.Client.List(r.Context(), v.Bucket,
		client.WithPrefix(v.Prefix+v.Query), client.WithDelimiter("/"), client.At(v.Moment.Version)) {
		switch {
		case err != nil:
			return err
		case v.isOwnMarker(e):
		case len(folders)+len(objects) == maxSorted:
			return v.fallBackToNames(r)
		case e.IsPrefix():
			folders = append(folders, &e)
		default:
			e.UserMetadata = nil // it can be large, and no row shows it
			objects = append(objects, &e)
		}
	}
	for _, entries := range [][]*client.Entry{folders, objects} {
		slices.SortStableFunc(entries, func(a, b *client.Entry) int {
			if isReversed {
				return compare(b, a)
			}
			return compare(a, b)
		})
	}
	all := slices.Concat(folders, objects)
	start, err := strconv.Atoi(param(r, "after"))
	if err != nil || start < 0 || start >= len(all) {
		start = 0
	}
	end := min(start+web.PageRows, len(all))
	for _, e := range all[start:end] {
		v.addRow(client.VersionEntry{Entry: *e})
	}
	if v.Pager = r.Pager(); end < len(all) {
		v.Pager = r.Pager(strconv.Itoa(end))
	}
	return nil
}

// fallBackToNames shows the first page by name. The pager's links then continue in that order.
func (v *objectsView) fallBackToNames(r *web.Request) error {
	query := r.URL.Query()
	query.Del("sort")
	query.Del("after")
	r.Request = r.Clone(r.Context())
	r.URL.RawQuery, v.IsTooLargeToSort = query.Encode(), true
	return v.readRows(r)
}
