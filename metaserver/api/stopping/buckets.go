package stopping

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/internal/text"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
)

// maxNamedBuckets bounds the names in one refusal.
const maxNamedBuckets = 5

// NameBuckets returns a clause on the buckets whose settings may not survive the stop of so many nodes, or "". If there
// is none, it names those with an erasure code, whose stripes may lack shards.
func NameBuckets(r state.Reader, nodes int) (string, error) {
	cluster, err := state.ClusterRow(r)
	if err != nil {
		return "", err
	}
	names, err := state.FindBuckets(r, func(b *record.Bucket) bool {
		return int(state.WorthOf(cmp.Or(b.GetCode(), b.GetRedundancy(), cluster.GetSettings().GetRedundancy()))) <= nodes
	})
	if err == nil && len(names) == 0 && len(cluster.GetCounters().GetStripesByStrength()) > 0 {
		names, err = state.FindBuckets(r, func(b *record.Bucket) bool { return b.GetCode() != 0 })
	}
	if len(names) == 0 {
		return "", err
	}
	listed := strings.Join(names[:min(len(names), maxNamedBuckets)], ", ")
	if more := len(names) - maxNamedBuckets; more > 0 {
		listed += fmt.Sprintf(" and %d more", more)
	}
	return "; this can affect the " + text.Plural(len(names), "bucket") + " " + listed, err
}
