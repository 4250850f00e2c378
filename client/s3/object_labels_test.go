package s3_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

const laterTags = "<Tagging><TagSet><Tag><Key>k</Key><Value>later</Value></Tag></TagSet></Tagging>"

var publicAndTagged = []string{"X-Amz-Acl", "public-read", "X-Amz-Tagging", "k=first"}

// mustHaveLabels checks the value of an object's only tag, and whether everybody can read the object.
func (w *world) mustHaveLabels(path, value string, public bool) {
	w.t.Helper()
	got, status := between(w.must(200, "GET", path+"?tagging", "").body, "<Value>", "<"), w.anonymous("GET", path, "").status
	counted := w.must(200, "HEAD", path, "").header.Get("X-Amz-Tagging-Count") == "1"
	if got != value || counted != (value != "") || (status == 200) != public {
		w.t.Errorf("%s: tag %q, counted %v, status %d without a key; want %q, public %v", path, got, counted, status, value, public)
	}
}

func (w *world) mustHaveSettings(bucket string, want int) {
	w.t.Helper()
	got := 0
	for e, err := range w.c.List(w.t.Context(), s3.StateBucket, client.WithPrefix("setting/"+bucket+"/object/")) {
		w.check(e.Object, err)
		got++
	}
	if got != want {
		w.t.Errorf("the objects of %s have %d settings, not %d", bucket, got, want)
	}
}

// testLabelsInOneChange: tags and access control lists come with their object, so nothing is left to store after it.
func testLabelsInOneChange(t *testing.T, w *world) {
	w = w.openBucket("labels")
	w.must(200, "PUT", "/labels/put", "x", publicAndTagged...)
	w.must(200, "PUT", "/labels/copy", "", "X-Amz-Copy-Source", "labels/put", "X-Amz-Acl", "public-read")
	id := w.beginUpload("/labels/parts", publicAndTagged...)
	w.must(200, "POST", "/labels/parts?uploadId="+id, completion(w.putPart("/labels/parts", id, 1, "x")))
	for _, name := range []string{"put", "copy", "parts"} {
		w.mustHaveLabels("/labels/"+name, "first", true)
	}
	longest := ""
	for i := range 10 {
		longest += fmt.Sprintf("%d%s=%s&", i, strings.Repeat("%3C", 127), strings.Repeat("%3C", 256))
	}
	w.must(200, "PUT", "/labels/longest", "x", "X-Amz-Tagging", longest, "X-Amz-Acl", "public-read-write")
	w.mustHaveSettings("labels", 0)
}

// testLabelsAndSDK: a renewed object keeps its current tags and access control list. No other object inherits them.
func testLabelsAndSDK(t *testing.T, w *world) {
	w = w.openBucket("renewed")
	ctx, content := t.Context(), text(5000)
	for _, name := range []string{"first", "closed"} {
		w.must(200, "PUT", "/renewed/"+name, content, publicAndTagged...)
	}
	w.must(200, "PUT", "/renewed/closed?acl", "", "X-Amz-Acl", "private")
	w.must(204, "DELETE", "/renewed/closed?tagging", "")
	w.check(w.c.Put(ctx, "renewed", "later", strings.NewReader(content)))
	w.must(200, "PUT", "/renewed/later?acl", "", "X-Amz-Acl", "public-read")
	w.must(200, "PUT", "/renewed/later?tagging", laterTags)
	for _, copies := range []int{1, 0} {
		if _, err := w.c.SetBucket(ctx, "renewed", client.BucketChange{Redundancy: &copies, TrashKeep: new(time.Hour)}); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"first", "closed", "later"} {
			if w.check(w.c.Stat(ctx, "renewed", name)).Version == w.check(w.c.Renew(ctx, "renewed", name)).Version {
				t.Fatalf("%s was not renewed", name)
			}
		}
		w.cleanUp()
		w.mustHaveLabels("/renewed/first", "first", true)
		w.mustHaveLabels("/renewed/closed", "", false)
		w.mustHaveLabels("/renewed/later", "later", true)
	}

	w.must(200, "PUT", "/renewed/s3-copy", "", "X-Amz-Copy-Source", "renewed/first")
	w.mustHaveLabels("/renewed/s3-copy", "first", false)
	w.check(w.c.Copy(ctx, client.Source{Bucket: "renewed", Name: "first"}, "renewed", "later"))
	w.check(w.c.Put(ctx, "renewed", "first", strings.NewReader("secret"), client.WithUserMetadata(w.check(w.c.Stat(ctx, "renewed", "first")).UserMetadata)))
	w.check(w.c.Move(ctx, client.Source{Bucket: "renewed", Name: "closed"}, "renewed", "moved"))
	w.cleanUp()
	w.mustHaveSettings("renewed", 0)
	if _, err := w.c.Undelete(ctx, "renewed", "closed"); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"first", "later", "moved", "closed"} {
		w.mustHaveLabels("/renewed/"+name, "", false)
	}
}

// testAttributesAndSDK: in a created bucket, what S3 clients have set goes along with moves, copies and the trash.
func testAttributesAndSDK(t *testing.T, w *world) {
	w = w.openBucket("along")
	ctx := t.Context()
	if _, err := w.c.SetBucket(ctx, "along", client.BucketChange{TrashKeep: new(time.Hour)}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"open", "closed"} {
		w.must(200, "PUT", "/along/"+name, "x", publicAndTagged...)
	}
	w.must(200, "PUT", "/along/closed?acl", "", "X-Amz-Acl", "private")
	w.must(200, "PUT", "/along/closed?tagging", laterTags)
	w.check(w.c.Move(ctx, client.Source{Bucket: "along", Name: "closed"}, "along", "moved"))
	w.check(w.c.Copy(ctx, client.Source{Bucket: "along", Name: "open"}, "along-too", "copy"))
	w.must(200, "PUT", "/along/s3-copy", "", "X-Amz-Copy-Source", "along/open")
	w.must(200, "PUT", "/along/untagged", "", "X-Amz-Copy-Source", "along/open", "X-Amz-Tagging-Directive", "REPLACE")
	w.must(204, "DELETE", "/along/open", "")
	if _, err := w.c.Undelete(ctx, "along", "open"); err != nil {
		t.Fatal(err)
	}
	w.mustHaveLabels("/along/open", "first", true)
	w.mustHaveLabels("/along/moved", "later", false)
	w.mustHaveLabels("/along-too/copy", "first", false)
	w.mustHaveLabels("/along/s3-copy", "first", false)
	w.mustHaveLabels("/along/untagged", "", false)
	w.mustHaveSettings("along", 0)

	w.check(w.c.Put(ctx, "along-implicit", "first", strings.NewReader("x")))
	w.must(200, "PUT", "/along-implicit/tagged", "x", "X-Amz-Tagging", "stage=draft")
	if o := w.check(w.c.Stat(ctx, "along-implicit", "tagged")); o.Tags["stage"] != "draft" {
		t.Errorf("in a bucket of the SDK, an upload has the tags %v", o.Tags)
	}
}

func (w *world) cleanUp() {
	w.t.Helper()
	if _, err := w.server.Config.Handler.(*s3.Gateway).EndAbandonedUploads(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

// testUnnamedSettings: settings without the name of their object are valid until that object is gone.
func testUnnamedSettings(t *testing.T, w *world) {
	w = w.openBucket("unnamed")
	ctx := t.Context()
	store := func(bucket, name string, version client.Version) {
		row, err := json.Marshal(map[string]any{"Version": version, "Value": json.RawMessage(`{"TagSet":{"Tag":[{"Key":"k","Value":"old"}]}}`)})
		if err != nil {
			t.Fatal(err)
		}
		w.check(w.c.Put(ctx, s3.StateBucket, "setting/"+bucket+"/object/"+hashHex(name)+"/tags", strings.NewReader(string(row))))
	}
	for _, name := range []string{"kept", "replaced", "deleted"} {
		store("unnamed", name, w.check(w.c.Put(ctx, "unnamed", name, strings.NewReader("x"))).Version)
	}
	id := w.beginUpload("/unnamed/parts")
	store(s3.StateBucket, "upload/unnamed/parts  "+id, client.Version{})
	w.check(w.c.Put(ctx, "unnamed", "replaced", strings.NewReader("y")))
	if err := w.c.Delete(ctx, "unnamed", "deleted"); err != nil {
		t.Fatal(err)
	}
	w.cleanUp()
	w.must(200, "POST", "/unnamed/parts?uploadId="+id, completion(w.putPart("/unnamed/parts", id, 1, "x")))
	w.cleanUp()
	w.mustHaveLabels("/unnamed/kept", "old", false)
	w.mustHaveLabels("/unnamed/parts", "old", false)
	w.mustHaveSettings("unnamed", 1)
	w.mustHaveSettings(s3.StateBucket, 0)
}

// testLongSweep: the sweep continues after a bucket that fails, and takes more settings than it checks at once.
func testLongSweep(t *testing.T, w *world) {
	ctx := t.Context()
	store := func(bucket, name string) client.Object {
		return w.check(w.c.Put(ctx, s3.StateBucket, "setting/"+bucket+"/object/"+hashHex(name)+"/tags", strings.NewReader("{}"), client.WithUserMetadata(map[string]string{"s3:name": name})))
	}
	bad := store("NO BUCKET", "name")
	w.check(w.c.Put(ctx, "swept", "7", strings.NewReader("x")))
	for i := range 40 {
		store("swept", fmt.Sprint(i))
	}
	if _, err := w.server.Config.Handler.(*s3.Gateway).EndAbandonedUploads(ctx); err == nil {
		t.Error("the bad setting was not reported")
	}
	w.check(bad, w.c.Delete(ctx, bad.Bucket, bad.Name))
	w.mustHaveSettings("swept", 1)
}
