package findings

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/advice"
	"github.com/ashlar/ashlar/internal/importrecord"
	"github.com/ashlar/ashlar/internal/text"
)

// noteImports reports buckets with an incomplete import, which look usable but contain only some of the source's
// objects.
func (j *judge) noteImports() {
	var incomplete, warned []string
	var problem, caution string
	ended := map[string]bool{}
	for _, c := range j.ImportCursors {
		r, bucket := importrecord.Decode(c.GetValue()), c.GetBucket()
		all, seen := ended[bucket]
		switch ended[bucket] = r.Ended && (all || !seen); {
		case r.Problems > 0:
			if incomplete = append(incomplete, bucket); len(incomplete) == 1 {
				problem = r.Example
			}
		case r.Warnings > 0:
			if warned = append(warned, bucket); len(warned) == 1 {
				caution = r.Example
			}
		}
	}
	if buckets := slices.Compact(incomplete); len(buckets) > 0 {
		next := steps{
			advice.Read("the same `ashlar import`, without --quick, lists everything that is missing and copies what it can; differences found by --verify are reported until --verify passes"),
			advice.Run("if you do not need the rest, accept that", "import", "--forget", buckets[0]).Else(),
		}
		j.add(advice.ImportIncomplete, "", next,
			"the import into %s has left something out: %s; for example %q", text.Count(len(buckets), "bucket"), nameBuckets(buckets), problem)
	}
	if buckets := slices.Compact(warned); len(buckets) > 0 {
		next := steps{
			advice.Read("the same `ashlar import` with --dry-run lists the warnings"),
			advice.Run("then accept them", "import", "--forget", buckets[0]),
		}
		j.add(advice.ImportWarned, "", next,
			"the import into %s has ended with warnings: %s; for example %q", text.Count(len(buckets), "bucket"), nameBuckets(buckets), caution)
	}
	if buckets := slices.DeleteFunc(slices.Clone(j.Importing), func(bucket string) bool { return ended[bucket] }); len(buckets) > 0 {
		next := steps{
			advice.Read("if it is not running, the same `ashlar import` resumes it"),
			advice.Run("or give it up", "import", "--forget", buckets[0]).Else(),
		}
		j.add(advice.ImportUnfinished, "", next,
			"the import into %s is not finished: %s", text.Count(len(buckets), "bucket"), nameBuckets(buckets))
	}
	if buckets := j.ClosedBuckets; len(buckets) > 0 {
		next := steps{advice.Read("if it is not running, repeat the same `ashlar import`, which finishes each bucket or says why it stays closed; or delete the bucket")}
		j.add(advice.ImportClosed, "", next,
			"the import of an export has closed %s to all but operators: %s", text.Count(len(buckets), "bucket"), nameBuckets(buckets))
	}
}

func nameBuckets(buckets []string) string {
	return strings.Join(buckets[:min(len(buckets), maxNamed)], ", ")
}
