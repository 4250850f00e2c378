//go:build scenarios

package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

const replacedText = "has been deleted or replaced since it was loaded"

// formsWithoutSubject says why a form needs no id from its page.
var formsWithoutSubject = map[string]string{
	"/buckets": "it creates", "/users": "it creates", "/groups": "it creates", "/roles": "it creates", "/policies": "it creates",
	"/providers": "it creates", "/my-keys": "it creates for whoever has signed in", "/cluster/add": "it creates a join token",

	"/users/made-keys": "its address has the user's id",
	"/keys/edit":       "its address has the key's id",
	"/keys/rotate":     "its address has the key's id",
	"/keys/revoke":     "its address has the key's id",
	"/my-keys/revoke":  "its address has the key's id",

	"/cluster/nodes/{node}/remove":          "its address has the node's number, which is never used again",
	"/cluster/nodes/{node}/replace":         "its address has the node's number, which is never used again",
	"/cluster/nodes/{node}/replace-machine": "its address has the node's number, which is never used again",
	"/cluster/plan":                         "it carries the stamp of its plan",
}

// readShown returns the id that a page has given to its forms, and fails if one of them lacks it.
func readShown(t *testing.T, p *consoletest.Page) string {
	t.Helper()
	id := find(t, p.Expect(200), `name="shown" value="(.*?)"`)
	if forms, ids := strings.Count(p.Body, `method="post"`), strings.Count(p.Body, `name="shown" value="`+id+`"`); forms != ids {
		t.Errorf("%s has %d forms, and %d of them have the id", p.URL, forms, ids)
	}
	return id
}

func TestNoFormChangesANamesake(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op := c.SignInOperator()
	const name = "same"
	issuer := httptest.NewTLSServer(http.NotFoundHandler())
	defer issuer.Close()
	create := func(kinds string) {
		fields := []string{"name", name, "owner", "ashlar"}
		more := map[string][]string{
			"policies": {"document", keepPolicy}, "roles": {"trust", trustPolicy}, "providers": {"issuer", issuer.URL, "client-id", "console"},
		}
		op.Post("/"+kinds, append(fields, more[kinds]...)...).Expect(200, "Created")
	}

	// shown has the ids from pages of what was then deleted and made again, by the first part of their path.
	shown := map[string]string{}
	for _, kinds := range []string{"users", "groups", "roles", "policies", "providers"} {
		create(kinds)
		shown[kinds] = readShown(t, op.Get("/"+kinds+"/view?name="+name))
		if kinds == "users" {
			shown["keys"], shown["load"] = shown[kinds], readShown(t, op.Get("/load/limit?scope=user&name="+name))
		}
		op.Post("/"+kinds+"/delete?name="+name, "confirm", name, "shown", shown[kinds]).Expect(200, "Deleted")
		create(kinds)
	}
	create("buckets")
	for _, page := range []string{"", "/trash", "/snapshots", "/settings", "/settings/policy", "/settings/lifecycle", "/settings/rule"} {
		shown["buckets"] = readShown(t, op.Get(web.BucketURL(name, page)))
	}
	op.Post(web.BucketURL(name, "/remove"), "confirm", name, "shown", shown["buckets"]).Expect(200, "Deleted")
	create("buckets")

	checked, exempt := 0, 0
	for _, section := range console.Sections(nil) {
		for _, route := range section.Routes {
			method, path, _ := strings.Cut(route.Pattern, " ")
			if method == "GET" {
				continue
			}
			if formsWithoutSubject[path] != "" {
				exempt++
				continue
			}
			fields := web.URL("", "name", name, "user", name, "scope", "user", "confirm", name, "shown", shown[strings.Split(path, "/")[1]])
			address := strings.ReplaceAll(path, "{bucket}", name) + fields
			p := op.Do(method, address, strings.NewReader(fields[1:]), "Content-Type", "application/x-www-form-urlencoded")
			if p.Status != 412 || !strings.Contains(p.Text(), replacedText) {
				t.Errorf("%s takes a form for a deleted namesake (%d); give the route a Subject, or list it with a reason", route.Pattern, p.Status)
			}
			checked++
		}
	}
	t.Logf("%d forms are checked, and %d are exempt", checked, exempt)
	if exempt != len(formsWithoutSubject) {
		t.Errorf("only %d of the %d exempt forms exist", exempt, len(formsWithoutSubject))
	}
}

func TestAFormDeletesOnlyTheSnapshotThatItHasShown(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	op := c.SignInOperator()
	_, err := c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{})
	must(t, err)
	take := func() (removal string) {
		_, err := c.Client.Put(t.Context(), "docs", "a", strings.NewReader("a"))
		must(t, err)
		s, err := c.Client.CreateSnapshot(t.Context(), "docs", "daily")
		must(t, err)
		op.Await("/buckets/docs/snapshots", fmt.Sprint("taken=", s.At))
		return web.BucketURL("docs", "/snapshots/delete", "name", "daily", "taken", s.At.String())
	}
	first := take()
	op.Post(first).Expect(200, "Deleted")
	second := take()
	op.Post(first).Expect(412, replacedText)
	op.Post(second).Expect(200, "Deleted")
}
