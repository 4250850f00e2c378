//go:build scenarios

package console_test

import (
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

var reviewLink = regexp.MustCompile(`href="([^"]*/changes/restore[^"]*)"`)

// TestChanges has a bucket with only snapshots. Package integration/browser has those with versions and with a trash.
func TestChanges(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	key := c.CreateKeyAs(&pb.KeyCreateRequest{Name: "<i>laptop"}, "all:docs")
	own := c.Connection
	own.Key = key
	thief := c.Cluster.Open(own)
	for _, name := range []string{"<i>a", "b", "c"} {
		_, err := thief.Put(t.Context(), "docs", name, strings.NewReader(name))
		must(t, err)
	}
	snapshot := func(name string) {
		_, err := c.Client.CreateSnapshot(t.Context(), "docs", name)
		must(t, err)
	}
	snapshot("older")
	snapshot("good")
	must(t, thief.Delete(t.Context(), "docs", "<i>a"))
	snapshot("damaged")
	later := time.Now().UTC().Truncate(time.Second).Add(time.Second)
	wait.Until(t, "the next second", func() bool { return time.Now().After(later) })
	_, err := thief.DeleteBatch(t.Context(), "docs", []string{"b", "c"})
	must(t, err)

	tenant, op := c.SignIn(key), c.SignInOperator()
	tenant.Get("/buckets/docs").Expect(200).ExpectNo("/changes")
	tenant.Get("/buckets/docs/changes").Expect(403).ExpectNo("delete: 3")
	page := op.Get("/buckets/docs/changes").Expect(200, "Key <i>laptop", "delete: 3", "docs/<i>a", "Revoke key").ExpectNo("before this period", "largest", "Preview an undo")
	if strings.Contains(page.Body, "<i>") {
		t.Error("a name has become markup")
	}
	op.Get(html.UnescapeString(reviewLink.FindStringSubmatch(page.Body)[1])).Expect(200, "snapshot good", "3 to restore")
	op.Get(web.BucketURL("docs", "/changes", "since", later.Format(time.RFC3339))).Expect(200, "delete: 2", "before this period")
	op.Get("/buckets/docs/changes?since=2999-01-01").Expect(200, "future")
	op.Get("/buckets/other/changes").Expect(200, "No changes")
	op.Get("/buckets/docs/changes/restore?time=x").Expect(400, "not valid")

	op.Post(web.URL("/keys/revoke", "id", key.ID), "next", "/buckets/docs/changes").Expect(200, "Key <i>laptop revoked").ExpectNo("Revoke key")
	if p := op.Post(web.URL("/keys/revoke", "id", c.CreateKey("read:docs").ID), "next", "//other.invalid/"); p.URL != "/" {
		t.Errorf("the form leads to %s", p.URL)
	}
}
