package state_test

import (
	"strings"

	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/pb"
)

// buildLabelled is `labelled NAME`, the put of a released gateway with the tag k=label.
func buildLabelled(a *arguments) *record.Command {
	return commitCommand(&pb.CommitRequest{Bucket: parseBucket(a), Name: a.word(0), Labels: &pb.Labels{Data: []byte(publicLabels)}})
}

// printSearch is `search tags=KEY=VALUE`.
func (s *scenario) printSearch(a *arguments) string {
	return "found [" + strings.Join(findNames(s.m.tb, s.m.table, &pb.FindRequest{Bucket: parseBucket(a), Tags: tagsPB(a.list("tags")...).Tags}), " ") + "]\n"
}

// findNames returns the names on all pages of a search.
func findNames(t interface{ Fatal(...any) }, r state.Reader, q *pb.FindRequest) (names []string) {
	defer func(after string) { q.After = after }(q.After)
	for {
		page, err := state.FindObjects(r, q)
		if err != nil || page.Next != "" && page.Next <= q.After || q.Limit > 0 && len(page.Objects) > int(q.Limit) {
			t.Fatal(q, page, err)
		}
		for _, o := range page.Objects {
			names = append(names, o.Name)
		}
		if q.After = page.Next; page.Next == "" {
			return names
		}
	}
}
