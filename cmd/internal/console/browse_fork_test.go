//go:build scenarios

package console_test

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestFork(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	fork := func(name string) *site { return &site{s.Console, s.Browser, t, name} }
	s.put("a", "first")
	_, err := s.Client.CreateSnapshot(t.Context(), "docs", "monday")
	must(t, err)
	s.put("a", "second")
	for at, want := range map[string]string{"": "second", "monday": "first"} {
		f := fork("fork-" + want)
		s.Post(s.link(s.Get(s.url("", "at", at)), "/fork"), "name", f.bucket).Expect(200, "docs into "+f.bucket)
		s.Await(f.url(""), "Fork bucket…")
		f.expect("a", want)
	}
	s.Post(s.url("/fork"), "name", "fork-first").Expect(409, "exists already")
	s.Post(s.url("/fork"), "name", "No Name").Expect(400)
}

// TestForkHasTheRightsOfItsKey: the console's own key may do all of this.
func TestForkHasTheRightsOfItsKey(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("secret/a", "text")
	for _, grants := range [][]string{
		{"read,list:docs"},
		{"read,list:docs", "all:other"},
		{"list:docs", "all:mine"},
		{"list:docs", "read:docs/public/", "all:mine"},
	} {
		s.as(grants...).Post(s.url("/fork"), "name", "mine").Expect(403)
	}
	if b, err := s.Client.Bucket(t.Context(), "mine"); err == nil && b.State == client.BucketCreated {
		t.Fatal("a refused fork has made its bucket")
	}
	key := s.as("read,list:docs", "all:mine")
	key.Post(s.url("/fork"), "name", "mine").Expect(412, "could read or list") // Two of the keys above could.
	key.Post(s.url("/fork"), "name", "mine", "accept-wider-access", "on").Expect(200, "docs into mine")
}

// TestUnfinishedFork: the job waits, because the name asks for more copies and none are made.
func TestUnfinishedFork(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Redundancy: new(1)})
	_, err := s.Client.SetBucket(t.Context(), "slow", client.BucketChange{Redundancy: new(3)})
	must(t, err)
	must(t, s.Client.Ask(t.Context(), protocol.PathWorkSet, &pb.WorkSetRequest{Pause: 1 << 1}, &pb.WorkSetAnswer{})) // the class redundancy
	s.put("large", strings.Repeat("content ", 10_000))
	s.put("small", "text")
	s.Post(s.url("/fork"), "name", "slow").Expect(200, "Began to fork")
	f := &site{s.Console, s.Browser, t, "slow"}
	page := s.Await(f.url(""), "1 of 2 objects so far").Expect(200, "read-only").ExpectNo("Fork bucket…")
	s.Get("/buckets").Expect(200, "forking")
	s.Post(f.url("/zip"), "item", "folder:").Expect(412, "could lack objects")
	s.Post(s.link(page, "/job/cancel")).Expect(200, "Canceled")
	s.Get(f.url("")).Expect(200, "an incomplete fork of docs", "Delete all objects")
	s.Get("/buckets").Expect(200, "incomplete fork")
	s.Post(f.url("/zip"), "item", "folder:").Expect(412, "could lack objects")
}
