//go:build scenarios

package query_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/report/query"
)

func TestRecentWritesKeepTheNewestAndTheOldest(t *testing.T) {
	w := query.RecentWrites{Before: time.Unix(1_000_000, 0)}
	for _, minutes := range []int{7, 61, 1, 59, 4, 3, 20, 2, 5} {
		w.Add(query.Unchanged, &client.Object{Name: fmt.Sprint(minutes), Modified: w.Before.Add(-time.Duration(minutes) * time.Minute)})
	}
	w.Add(query.Delete, &client.Object{Name: "later", Modified: w.Before})
	var names []string
	for _, o := range w.Samples() {
		names = append(names, o.Name)
	}
	if got := strings.Join(names, " "); w.Count != 8 || got != "1 2 3 4 5 59" {
		t.Errorf("%d objects: %s", w.Count, got)
	}
}
