package importrecord

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// MoveObject is the object in protocol.GatewayBucket that a store has once `ashlar minio server` has begun to move in.
const MoveObject = "minio-move"

var (
	// The source of MinIO's folders is named after their deployment id, which the oldest formats lack.
	folderCursor = regexp.MustCompile(`^` + protocol.UnfinishedImportCursor + `minio-([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})?/`)
	importAdvice = regexp.MustCompile(`\bimport (again|from|with)\b|last import|--(accept-wider-access|delete|ignore-failed|into|overwrite|root-user)\b`)
)

// IsOfFolders reports whether the cursor with this name is about the folders of a stopped MinIO.
func IsOfFolders(cursor string) bool { return folderCursor.MatchString(cursor) }

// RewordForMove returns the text of a problem without the clauses that advise another import, or one of its flags. It
// works on text, because records have the texts of earlier releases.
func RewordForMove(problem string) string {
	clauses := strings.Split(problem, "; ")
	kept := slices.Concat(clauses[:1], slices.DeleteFunc(clauses[1:], importAdvice.MatchString))
	return strings.NewReplacer("not imported yet", "not moved in", "not imported", "not moved in").Replace(strings.Join(kept, "; "))
}
