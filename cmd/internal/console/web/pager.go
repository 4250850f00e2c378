package web

import "iter"

// PageRows is the maximum number of table rows on one web page.
const PageRows = 100

// TakePage returns the first rows of a listing, and whether there are more.
func TakePage[T any](all iter.Seq2[T, error]) (rows []T, more bool, err error) {
	for row, err := range all {
		if err != nil || len(rows) == PageRows {
			return rows, err == nil, err
		}
		rows = append(rows, row)
	}
	return rows, false, nil
}

// Pager has the addresses of the first and of the next page. Each is empty if there is no other such page.
type Pager struct{ First, Next string }

// Pager returns pagination links that preserve the request's query. next is the cursor of the next page: the value of
// the parameter "after", and optionally of "after-version".
func (r *Request) Pager(next ...string) (p Pager) {
	query := r.URL.Query()
	isLater := query.Get("after") != ""
	for _, name := range []string{"after", "after-version", "open"} {
		query.Del(name)
	}
	if isLater {
		p.First = r.URL.EscapedPath() + "?" + query.Encode()
	}
	if len(next) > 0 {
		if query.Set("after", next[0]); len(next) > 1 {
			query.Set("after-version", next[1])
		}
		p.Next = r.URL.EscapedPath() + "?" + query.Encode()
	}
	return p
}
