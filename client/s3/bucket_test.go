package s3_test

import (
	"context"
	"net/http"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/s3/slashes"
)

const ownedByYou = "BucketAlreadyOwnedByYou"

func testRepeatedCreation(t *testing.T, _, minio *granted) {
	g := minio.in(t)
	g.server = g.listen(g.gateway(s3.Config{AllowPublic: true}))
	refuses := func(w *world, code, path string) {
		t.Helper()
		w.responses(w.do("PUT", path, ""), 409, code)
	}

	t.Log("the key of the COSI driver may not list, and repeats each call")
	driver := g.as(g.newKey("apps", "write,delete:*"))
	driver.must(200, "PUT", "/again", "")
	driver.hasHeaders(driver.must(200, "PUT", "/again", ""), "Location", "/again")
	refuses(g.as(g.newKey("others", "write,delete:*")), "BucketAlreadyExists", "/again")
	refuses(minio.as(g.newKey("apps", "all:again")), ownedByYou, "/again")
	g.as(g.newKey("apps", "read,list:again")).must(403, "PUT", "/again", "")
	driver.must(200, "PUT", "/again/empty", "")
	refuses(driver, ownedByYou, "/again")
	driver.must(204, "DELETE", "/again/empty", "")
	id := driver.beginUpload("/again/parts")
	refuses(driver, ownedByYou, "/again")
	driver.must(204, "DELETE", "/again/parts?uploadId="+id, "")
	driver.must(200, "PUT", "/again", "")
	driver.must(204, "DELETE", "/again", "")
	driver.responses(driver.do("DELETE", "/again", ""), 404, "NoSuchBucket")

	t.Log("only the same request succeeds")
	requests := []struct {
		name, body string
		header     []string
	}{
		{name: "plain"},
		{name: "public", header: []string{"X-Amz-Acl", "public-read"}},
		{name: "writable", header: []string{"X-Amz-Acl", "public-read-write"}},
		{name: "enforced", header: []string{"X-Amz-Object-Ownership", "BucketOwnerEnforced"}},
		{name: "locked", header: []string{"X-Amz-Bucket-Object-Lock-Enabled", "true"}},
		{name: "tagged", body: creationWithTag("b")},
	}
	for _, first := range requests {
		path := "/again-" + first.name
		g.must(200, "PUT", path, first.body, first.header...)
		for _, second := range requests {
			if second.name != first.name {
				g.responses(g.do("PUT", path, second.body, second.header...), 409, ownedByYou)
			}
		}
		g.must(200, "PUT", path, first.body, first.header...)
	}

	t.Log("the trash does not count, but versions, delete markers and snapshots do")
	_, err := g.c.SetBucket(t.Context(), "again-plain", client.BucketChange{TrashKeep: new(time.Hour)})
	g.noError(err)
	g.must(200, "PUT", "/again-plain/a", "content")
	g.must(204, "DELETE", "/again-plain/a", "")
	g.must(200, "PUT", "/again-plain", "")

	g.must(200, "PUT", "/again-versions", "")
	g.must(200, "PUT", "/again-versions?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	g.must(200, "PUT", "/again-versions", "")
	g.must(204, "DELETE", "/again-versions/a", "")
	refuses(g.world, ownedByYou, "/again-versions")

	g.must(200, "PUT", "/again-snapshots", "")
	g.must(200, "PUT", "/again-snapshots/a", "content")
	g.publish("again-snapshots", "again-published")
	g.must(204, "DELETE", "/again-snapshots/a", "")
	refuses(g.world, ownedByYou, "/again-snapshots")
	refuses(g.world, ownedByYou, "/again-published")

	t.Log("a repetition finishes a creation that was cut off")
	record := slashes.RecordPrefix + "again-half"
	g.check(g.c.Put(t.Context(), s3.StateBucket, record, strings.NewReader("")))
	_, err = g.c.CreateBucket(t.Context(), "again-half", client.BucketChange{})
	g.noError(err)
	g.must(200, "PUT", "/again-half", "")
	if _, err := g.c.Stat(t.Context(), s3.StateBucket, record); err == nil {
		t.Error("the bucket has the rule for slashes of a deleted one")
	}
}

func creationWithTag(value string) string {
	return "<CreateBucketConfiguration><Tags><Tag><Key>a</Key><Value>" + value + "</Value></Tag></Tags></CreateBucketConfiguration>"
}

// A key that may only write cannot tell a right guess at a bucket's settings from a wrong one.
func testGuessedSettings(t *testing.T, _, minio *granted) {
	g := minio.in(t)
	g.server = g.listen(g.gateway(s3.Config{AllowPublic: true}))
	writer := g.as(g.newKey("", "write:*"))
	refuses := func(w *world, when, path, body string, header ...string) {
		t.Helper()
		got := w.do("PUT", path, body, header...)
		if got.code() != ownedByYou || between(got.body, "<Explanation>", "<") != "the bucket exists already" {
			t.Errorf("%s: %d %s", when, got.status, got.body)
		}
	}
	guess := func(w *world, when string) {
		t.Helper()
		for _, body := range []string{creationWithTag("right"), creationWithTag("wrong"), ""} {
			refuses(w, when, "/guessed", body)
		}
	}
	writer.must(403, "PUT", "/guessed", creationWithTag("right"))
	g.must(200, "PUT", "/guessed", creationWithTag("right"))
	guess(writer, "an empty bucket")
	g.must(200, "PUT", "/guessed/a", "content")
	guess(writer, "a full bucket")
	g.must(204, "DELETE", "/guessed/a", "")
	g.must(200, "PUT", "/guessed", creationWithTag("right"))
	denied := g.newKey("", "all:*")
	g.setPolicy("guessed", `{"Effect": "Deny", "Principal": {"AWS": "`+denied.ID+`"}, "Action": "s3:*", "Resource": ["BUCKET", "BUCKET/*"]}`)
	guess(g.as(denied), "a policy that denies everything")

	for bucket, header := range map[string][]string{
		"/guessed-acl":       {"X-Amz-Acl", "public-read"},
		"/guessed-ownership": {"X-Amz-Object-Ownership", "BucketOwnerEnforced"},
		"/guessed-lock":      {"X-Amz-Bucket-Object-Lock-Enabled", "true"},
	} {
		writer.must(403, "PUT", bucket, "", header...)
		g.must(200, "PUT", bucket, "", header...)
		refuses(writer, bucket, bucket, "", header...)
	}
}

// watchedContext calls onUse whenever it is asked for a value.
type watchedContext struct {
	context.Context
	onUse func()
}

func (c watchedContext) Value(key any) any {
	c.onUse()
	return c.Context.Value(key)
}

func testDeletionDuringRepetition(t *testing.T, _, minio *granted) {
	g := minio.in(t)
	key := g.newKey("apps", "all:*")
	deleter := g.as(key)
	deleter.must(200, "PUT", "/vanishing", "")
	deleteOnce := sync.OnceFunc(func() { deleter.do("DELETE", "/vanishing", "") })
	deleteBeforeUsage := func() {
		if strings.Contains(string(debug.Stack()), "(*Client).Usage(") {
			deleteOnce()
		}
	}
	gateway := g.gateway(s3.Config{})
	g.server = g.listen(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		gateway.ServeHTTP(w, r.WithContext(watchedContext{r.Context(), deleteBeforeUsage}))
	}))
	g.responses(g.as(key).do("PUT", "/vanishing", ""), 409, "OperationAborted")
}

// The upload is older than Bucket.Created, like one that a deleted bucket has left. A repetition must not end it.
func testUploadOfAdoptedBucket(t *testing.T, _, minio *granted) {
	g := minio.in(t)
	g.server = g.listen(g.gateway(s3.Config{}))
	g.check(g.c.Put(t.Context(), "adopted-later", "a", strings.NewReader("")))
	id := g.beginUpload("/adopted-later/parts")
	g.must(204, "DELETE", "/adopted-later/a", "")
	g.responses(g.do("PUT", "/adopted-later", ""), 409, ownedByYou)
	g.putPart("/adopted-later/parts", id, 1, "part")
}

// Those who ask for the same as the winner succeed, and nobody else.
func testSimultaneousCreations(t *testing.T, _, minio *granted) {
	g := minio.in(t)
	g.server = g.listen(g.gateway(s3.Config{AllowPublic: true}))
	owners := []*world{g.as(g.newKey("one", "all:*")), g.as(g.newKey("two", "all:*"))}
	acls := []string{"private", "public-read"}
	const kinds, repeats = 4, 3
	var statuses [kinds * repeats]int
	var all sync.WaitGroup
	for i := range statuses {
		all.Go(func() { statuses[i] = owners[i%2].do("PUT", "/at-once", "", "X-Amz-Acl", acls[i/2%2]).status })
	}
	all.Wait()
	successes := 0
	for i, status := range statuses {
		if status == 200 {
			successes++
		}
		if status != statuses[i%kinds] || status != 200 && status != 409 {
			t.Fatalf("the statuses are %v", statuses)
		}
	}
	if successes != repeats {
		t.Errorf("the statuses are %v", statuses)
	}
}
