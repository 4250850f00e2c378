package findings

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/backup/importrecord"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/internal/text"
)

// importKind has the words for one kind of import, and what to do in each state.
type importKind struct {
	subject, name                  string
	incomplete, warned, unfinished string
	reword                         func(example string) string
}

var (
	plainImport = importKind{
		name: "the import",
		incomplete: "the same `ashlar import`, without --quick, lists everything that is missing and copies what it can; " +
			"differences found by --verify are reported until --verify passes",
		warned:     "the same `ashlar import` with --dry-run lists the warnings",
		unfinished: "if it is not running, the same `ashlar import` resumes it, and may bring back what clients have deleted here since it began",
		reword:     func(example string) string { return example },
	}
	moveFromMinIO = importKind{
		subject: "minio-move",
		name:    "the move from MinIO",
		incomplete: "the log of the move lists everything, and it is still in MinIO's files; set missing settings by hand, " +
			"because copying the folders again would bring back what clients have deleted",
		warned:     "the log of the move lists the warnings",
		unfinished: "`ashlar minio server` resumes its move by itself; repeat an interrupted copy of MinIO's folders only if clients have deleted nothing here since",
		reword:     importrecord.RewordForMove,
	}
)

// noteImports reports buckets with an incomplete import, which look usable but contain only some of the source's
// objects.
func (j *judge) noteImports() {
	kinds := map[string]*importKind{}
	for _, bucket := range j.Importing {
		kinds[bucket] = &plainImport
	}
	for _, c := range j.ImportCursors {
		if j.HasMoved && importrecord.IsOfFolders(c.GetName()) {
			kinds[c.GetBucket()] = &moveFromMinIO
		} else if kinds[c.GetBucket()] == nil {
			kinds[c.GetBucket()] = &plainImport
		}
	}
	for _, kind := range []*importKind{&moveFromMinIO, &plainImport} {
		j.noteImportsOf(kind, func(bucket string) bool { return kinds[bucket] == kind })
	}
	if buckets := j.ClosedBuckets; len(buckets) > 0 {
		next := steps{advice.Read("if it is not running, repeat the same `ashlar import`, which finishes each bucket or says why it stays closed; or delete the bucket")}
		j.add(advice.ImportClosed, "", next,
			"the import of an export has closed %s to all but operators: %s", text.Count(len(buckets), "bucket"), nameBuckets(buckets))
	}
}

func (j *judge) noteImportsOf(kind *importKind, isOfKind func(bucket string) bool) {
	var incomplete, warned []string
	var problem, caution string
	ended := map[string]bool{}
	for _, c := range j.ImportCursors {
		r, bucket := importrecord.Decode(c.GetValue()), c.GetBucket()
		all, seen := ended[bucket]
		ended[bucket] = r.Ended && (all || !seen)
		switch {
		case !isOfKind(bucket):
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
		next := steps{advice.Read(kind.incomplete), j.adviseToForget("if you do not need the rest, accept that", buckets).Else()}
		j.add(advice.ImportIncomplete, kind.subject, next, "%s into %s has left something out: %s; for example %q",
			kind.name, text.Count(len(buckets), "bucket"), nameBuckets(buckets), kind.reword(problem))
	}
	if buckets := slices.Compact(warned); len(buckets) > 0 {
		next := steps{advice.Read(kind.warned), j.adviseToForget("then accept them", buckets)}
		j.add(advice.ImportWarned, kind.subject, next, "%s into %s has ended with warnings: %s; for example %q",
			kind.name, text.Count(len(buckets), "bucket"), nameBuckets(buckets), kind.reword(caution))
	}
	if buckets := slices.DeleteFunc(slices.Clone(j.Importing), func(bucket string) bool { return ended[bucket] || !isOfKind(bucket) }); len(buckets) > 0 {
		next := steps{advice.Read(kind.unfinished), j.adviseToForget("or give it up", buckets).Else()}
		j.add(advice.ImportUnfinished, kind.subject, next,
			"%s into %s is not finished: %s", kind.name, text.Count(len(buckets), "bucket"), nameBuckets(buckets))
	}
}

// adviseToForget names no bucket that is still moving, for which the command would be refused.
func (j *judge) adviseToForget(purpose string, buckets []string) advice.Step {
	for _, bucket := range buckets {
		if !slices.Contains(j.Moving, bucket) {
			return advice.Run(purpose, "import", "--forget", bucket)
		}
	}
	return advice.Read("wait until the bucket has moved; `ashlar doctor` then prints the command that clears this finding")
}

func nameBuckets(buckets []string) string {
	return strings.Join(buckets[:min(len(buckets), maxNamed)], ", ")
}
