package state_test

import (
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// buildImport reads `import NAME[@ID] inline=TEXT date=MS`, with cursor=NAME and from=VERSION.
func (s *scenario) buildImport(a *arguments) *record.Command {
	c := s.buildCommit(a)
	q := c.GetCommit()
	q.Import = &pb.Import{ModifiedUnixMs: int64(a.number("date", 1))}
	q.Name, q.Import.VersionId, _ = strings.Cut(q.Name, "@")
	if cursor, said := a.get("cursor"); said {
		q.Import.Cursor = &pb.CursorMove{Name: cursor}
	}
	if _, said := a.get("from"); said {
		q.Import.Cursor.From = s.versionArgument(a, "from")
	}
	return c
}
