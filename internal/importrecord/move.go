package importrecord

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

var (
	// The source of MinIO's folders is named after their deployment id, which the oldest formats lack.
	folderCursor = regexp.MustCompile(`^` + protocol.UnfinishedImportCursor + `minio-([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})?/`)
	importAdvice = regexp.MustCompile(`\bimport (again|from|with)\b|last import|--(accept-wider-access|delete|ignore-failed|into|overwrite|root-user)\b`)
)

// IsOfMove reports whether the cursor with this name is about the folders of a stopped MinIO. Clients then use this
// cluster, so another import would bring back what they have deleted.
func IsOfMove(cursor string) bool { return folderCursor.MatchString(cursor) }

// RewordForMove returns the text of a problem without the clauses that advise another import, or one of its flags. It
// works on text, because records have the texts of earlier releases.
func RewordForMove(problem string) string {
	clauses := strings.Split(problem, "; ")
	kept := slices.Concat(clauses[:1], slices.DeleteFunc(clauses[1:], importAdvice.MatchString))
	return strings.NewReplacer("not imported yet", "not moved in", "not imported", "not moved in").Replace(strings.Join(kept, "; "))
}
