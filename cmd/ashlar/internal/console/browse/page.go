package browse

import (
	"iter"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/web"
)

const (
	// pageRows bounds the rows of a page.
	pageRows = 100
	// scanTime is how long a page goes on to ask for rows before it shows what it has.
	scanTime = 100 * time.Millisecond
)

// takePage returns the first rows of a listing, and whether there are more.
func takePage[T any](all iter.Seq2[T, error]) (rows []T, more bool, err error) {
	for row, err := range all {
		if err != nil || len(rows) == pageRows {
			return rows, err == nil, err
		}
		rows = append(rows, row)
	}
	return rows, false, nil
}

// limitScan ends a listing after scanTime, and sets reached to the name behind which it continues.
func limitScan(reached *string) client.Option {
	end := time.Now().Add(scanTime)
	return client.OnPage(func(after string) bool {
		if time.Now().Before(end) {
			return true
		}
		*reached = after
		return false
	})
}

// pager has the addresses of the first and of the next page. Each is empty if there is no other such page.
type pager struct{ First, Next string }

// newPager keeps the query of the request. next is the cursor of the next page: after, and after-version if it has two parts.
func newPager(r *web.Request, next ...string) (p pager) {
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
