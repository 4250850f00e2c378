package state_test

import (
	"fmt"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// versionVerbs are `versioned`, which creates a bucket with versioning, `versioning enabled|suspended`, and
// `purge NAME@ID...`.
func (s *scenario) versionVerbs() map[string]func(*arguments) *record.Command {
	return map[string]func(*arguments) *record.Command{
		"versioned": func(a *arguments) *record.Command {
			return createBucketCommand(parseBucket(a), &pb.BucketChange{Versioning: versioningEnabled})
		},
		"versioning": func(a *arguments) *record.Command {
			return updateBucketCommand(parseBucket(a), &pb.BucketChange{Versioning: map[string]pb.Versioning{"enabled": versioningEnabled, "suspended": versioningSuspended}[a.word(0)]})
		},
		"purge": func(a *arguments) *record.Command {
			c := deleteVersionsCommand(parseBucket(a))
			q := c.GetDeleteVersions()
			q.Call = s.parseCall(a)
			for _, word := range a.words {
				name, id, _ := strings.Cut(word, "@")
				q.Items = append(q.Items, &pb.DeleteItem{Name: name, VersionId: id, Precondition: s.parsePrecondition(a)})
			}
			return c
		},
	}
}

func (s *scenario) printVersions(a *arguments) (out string) {
	ans, err := state.ListVersions(s.m.table, &pb.VersionListRequest{Bucket: parseBucket(a)})
	if err != nil {
		s.m.tb.Fatal(err)
	}
	for _, v := range ans.Versions {
		what := fmt.Sprintf("blocks %d", v.BlockCount)
		if v.DeleteMarker {
			what = "marker"
		}
		if v.Noncurrent {
			what += " noncurrent"
		}
		out += fmt.Sprintf("%s@%s at %s %s\n", v.Name, v.VersionId, versionText(v.Version), what)
	}
	return out
}
