//go:build scenarios

package product

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

var loadSteps = []step{{name: "limit-flood", weight: 1, most: 1, run: limitFlood}}

// limitFlood limits a new key, which top must then show as refused. Another key of the same owner must not notice.
func limitFlood(w *world) bool {
	s, key := w.active, fmt.Sprint("flood", w.next())
	s.run("key", "import", s.writeKey(key), "--owner", "web", "--allow", "list:*")
	s.run("limit", "set", "--key", key, "--requests", "1")
	w.await(func() string {
		if !s.isLimited(key) {
			return s.name + ": the limit of the key " + key + " refuses no request"
		}
		type row struct {
			Name    string
			Refused float64 `json:"refused_per_second"`
		}
		load := s.run("top", "--once")
		if !slices.ContainsFunc(decode[struct{ Keys []row }](w, load).Keys, func(r row) bool { return r.Name == key && r.Refused > 0 }) {
			return fmt.Sprintf("%s: top shows no refusals of the key %s: %v", s.name, key, load)
		}
		return ""
	})
	if s.isLimited(oneOwnerKey) {
		w.fail("%s: the limit of the key %s applies to another key", s.name, key)
	}
	s.run("limit", "rm", "--key", key)
	s.run("key", "revoke", key)
	return true
}

// isLimited sends a few requests at once, and reports whether a rate limit has refused one.
func (s *site) isLimited(key string) bool {
	var clients sync.WaitGroup
	var refused atomic.Bool
	for range 8 {
		clients.Go(func() {
			if a, err := s.send(request{key: key, method: "GET"}); err == nil && strings.Contains(string(a.Body), "rate limit exceeded") {
				refused.Store(true)
			}
		})
	}
	clients.Wait()
	return refused.Load()
}
