//go:build scenarios

package console_test

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/protocol/pb"
)

// findUndoLink returns the link to the undo of a sender whose id begins with who.
func findUndoLink(t *testing.T, page *consoletest.Page, who string) string {
	t.Helper()
	found := regexp.MustCompile(`href="([^"]*/undo\?[^"]*who=id%2F` + who + `[^"]*)"`).FindStringSubmatch(page.Body)
	if found == nil {
		t.Fatalf("no undo is offered for %s: %s", who, page.Text())
	}
	return html.UnescapeString(found[1])
}

// The sender of a change in the console is the signed-in key, and not the console's own.
func TestUndoOfAConsoleUser(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	_, err := c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{Versioning: client.VersioningEnabled})
	must(t, err)
	put := func(name string) client.Object {
		o, err := c.Client.Put(t.Context(), "docs", name, strings.NewReader(name))
		must(t, err)
		return o
	}
	gone := put("<i>gone")
	key := c.CreateKeyAs(&pb.KeyCreateRequest{Name: "<i>intern"}, "all,history:docs")
	intern, op := c.SignIn(key), c.SignInOperator()
	intern.Post(web.BucketURL("docs", "/delete", "item", gone.Version.String()+":"+gone.Name)).Expect(200, "Deleted")
	for _, name := range []string{"new", "shared"} {
		intern.Post(web.BucketURL("docs", "/folder"), "name", name).Expect(200)
	}
	put("shared/")

	object := web.BucketURL("docs", "/object", "name", gone.Name)
	op.Get(object).Expect(200, "by <i>intern")
	intern.Get(object).Expect(200, "delete marker").ExpectNo("by <i>intern")
	changes := op.Get("/buckets/docs/changes")
	op.Get(findUndoLink(t, changes, "certificate")).Expect(200, "changes of certificate/admin")
	link := findUndoLink(t, changes, key.ID)
	intern.Get(link).Expect(403).ExpectNo("to restore")
	intern.Post(link, "confirm", "docs").Expect(403)
	page := op.Get(link).Expect(200, "changes of <i>intern", "1 to restore", "1 to delete", "1 changed by others since", "somebody else has changed it")
	if strings.Contains(page.Body, "<i>") {
		t.Error("a name has become markup")
	}
	op.Get(web.BucketURL("docs", "/undo", "at", "1h")).Expect(400, "needs a sender")
	op.Get(web.BucketURL("docs", "/undo", "at", "1h", "who", "nobody")).Expect(404, "nobody")
	op.Post(link, "confirm", "other").Expect(400)
	op.Post(link, "confirm", "docs").Expect(200, "restore the snapshot before-restore-")
	op.Await(link, "0 to restore", "0 to delete")
	op.Get("/buckets/docs").Expect(200, "<i>gone", "shared").ExpectNo("prefix=new")
}
