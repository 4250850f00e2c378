package browse

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

// maxSorted is the most rows that a sorted folder, or the sorted list of buckets, may have. The cluster lists only by
// name, so each page in another order reads all rows.
const maxSorted = 10_000

// sortColumns has the values of the parameter sort. A leading "-" reverses the order.
var sortColumns = map[string]func(a, b *client.Entry) int{
	"name":     func(a, b *client.Entry) int { return cmp.Compare(a.Key(), b.Key()) },
	"size":     func(a, b *client.Entry) int { return cmp.Compare(a.Size, b.Size) },
	"modified": func(a, b *client.Entry) int { return a.Modified.Compare(b.Modified) },
}

// columnHead is the head of a column. URL is empty if the listing cannot be sorted, and Order is the value of aria-sort.
type columnHead struct{ Text, Class, URL, Order string }

func (v objectsView) canSort() bool {
	return !v.AllVersions && len(v.Conditions) == 0 && v.Moving == nil
}

// MaxSorted returns the limit for the page's texts.
func (objectsView) MaxSorted() int { return maxSorted }

// Head returns the head of a column.
func (v objectsView) Head(text, class string) columnHead {
	if !v.canSort() || v.IsTooLargeToSort {
		return columnHead{Text: text, Class: class}
	}
	return sortableHead(text, class, v.Sort, func(order string) string { return v.URL("", "prefix", v.Prefix, "q", v.Query, "sort", order) })
}

// sortableHead returns a head whose link shows the largest or the newest rows first, and then reverses the order.
func sortableHead(text, class, order string, urlOf func(order string) string) columnHead {
	h, column := columnHead{Text: text, Class: class}, strings.ToLower(text)
	next := "-" + column
	switch current := cmp.Or(order, "name"); {
	case current == column:
		h.Order = "ascending"
	case current == next:
		h.Order, next = "descending", column
	case column == "name":
		next = column
	}
	h.URL = urlOf(next)
	return h
}

// parseOrder returns the comparison for a value of the parameter sort. choices names the columns in its error.
func parseOrder[T any](order string, columns map[string]func(a, b T) int, choices string) (func(a, b T) int, error) {
	column, isReversed := strings.CutPrefix(order, "-")
	compare := columns[column]
	switch {
	case compare == nil:
		return nil, protocol.Errorf(protocol.InvalidArgument, "the sort order must be %s, not %s", choices, protocol.Quote(order))
	case isReversed:
		return func(a, b T) int { return compare(b, a) }, nil
	}
	return compare, nil
}

// cutPage returns one page of sorted rows. The parameter after is the number of rows to skip.
func cutPage[T any](r *web.Request, all []T) ([]T, web.Pager) {
	start, err := strconv.Atoi(param(r, "after"))
	if err != nil || start < 0 || start >= len(all) {
		start = 0
	}
	if end := start + web.PageRows; end < len(all) {
		return all[start:end], r.Pager(strconv.Itoa(end))
	}
	return all[start:], r.Pager()
}

// readSortedRows fills the page in the order v.Sort, folders first.
func (v *objectsView) readSortedRows(r *web.Request) error {
	compare, err := parseOrder(v.Sort, sortColumns, "name, size or modified")
	if err != nil {
		return err
	}
	var folders, objects []*client.Entry
	for e, err := range r.Client.List(r.Context(), v.Bucket,
		client.WithPrefix(v.Prefix+v.Query), client.WithDelimiter("/"), client.At(v.Moment.Version), client.AcceptIncomplete()) {
		switch {
		case err != nil:
			return err
		case v.isOwnMarker(e):
		case len(folders)+len(objects) == maxSorted:
			v.IsTooLargeToSort = true
			dropOrder(r)
			return v.readRows(r)
		case e.IsPrefix():
			folders = append(folders, &e)
		default:
			e.UserMetadata = nil // it can be large, and no row shows it
			objects = append(objects, &e)
		}
	}
	slices.SortStableFunc(folders, compare)
	slices.SortStableFunc(objects, compare)
	page, pager := cutPage(r, slices.Concat(folders, objects))
	for _, e := range page {
		v.addRow(client.VersionEntry{Entry: *e})
	}
	v.Pager = pager
	return nil
}

// dropOrder turns r into a request for the first page by name. The pager's links then continue in that order.
func dropOrder(r *web.Request) {
	query := r.URL.Query()
	query.Del("sort")
	query.Del("after")
	r.Request = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
}
