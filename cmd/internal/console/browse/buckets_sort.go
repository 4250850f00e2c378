package browse

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

// sizedBucket has a zero usage if the key may not list the whole bucket, so its position reveals nothing.
type sizedBucket struct {
	client.Bucket
	objects, bytes int64
}

var bucketColumns = map[string]func(a, b *sizedBucket) int{
	"name":    func(a, b *sizedBucket) int { return cmp.Compare(a.Name, b.Name) },
	"objects": func(a, b *sizedBucket) int { return cmp.Compare(a.objects, b.objects) },
	"size":    func(a, b *sizedBucket) int { return cmp.Compare(a.bytes, b.bytes) },
}

// MaxSorted returns the limit for the page's texts.
func (bucketsView) MaxSorted() int { return maxSorted }

// Head returns the head of a column.
func (v bucketsView) Head(text, class string) columnHead {
	if v.IsTooLargeToSort {
		return columnHead{Text: text, Class: class}
	}
	return sortableHead(text, class, v.Sort, func(order string) string { return web.URL("/buckets", "q", v.Query, "sort", order) })
}

// readSortedPage returns the page in the order v.Sort. The parameter after is the number of rows to skip.
func (v *bucketsView) readSortedPage(r *web.Request) ([]client.Bucket, error) {
	compare, err := parseOrder(v.Sort, bucketColumns, "name, objects or size")
	if err != nil {
		return nil, err
	}
	var all []*sizedBucket
	for b, err := range r.Client.ListBuckets(r.Context(), client.WithPrefix(v.Query)) {
		if err != nil {
			return nil, err
		}
		if len(all) == maxSorted {
			v.IsTooLargeToSort = true
			dropOrder(r)
			return v.readPage(r)
		}
		all = append(all, &sizedBucket{Bucket: b})
	}
	if err := addSizes(r, v.Query, all); err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, compare)
	all, v.Pager = cutPage(r, all)
	page := make([]client.Bucket, len(all))
	for i, b := range all {
		page[i] = b.Bucket
	}
	return page, nil
}

// addSizes takes buckets in the order of their names.
func addSizes(r *web.Request, prefix string, buckets []*sizedBucket) error {
	for u, err := range r.Client.ListUsage(r.Context(), client.WithPrefix(prefix), client.WithLevel(client.Session)) {
		if isRefusal(err) {
			return nil
		}
		if err != nil {
			return err
		}
		at, found := slices.BinarySearchFunc(buckets, u.Bucket, func(b *sizedBucket, name string) int { return cmp.Compare(b.Name, name) })
		if found {
			buckets[at].objects, buckets[at].bytes = u.Current.Objects, u.Total.Bytes
		}
	}
	return nil
}
