package s3_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol/pb"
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

	w.check(w.c.Put(ctx, "along-implicit", "first", strings.NewReader("x")))
	w.must(200, "PUT", "/along-implicit/tagged", "x", "X-Amz-Tagging", "stage=draft")
	if o := w.check(w.c.Stat(ctx, "along-implicit", "tagged")); o.Tags["stage"] != "draft" {
		t.Errorf("in a bucket of the SDK, an upload has the tags %v", o.Tags)
	}
}

// testOldLabels: what gateways have stored as labels holds in an implicit bucket, and in a multipart upload.
func testOldLabels(t *testing.T, w *world) {
	open := *w
	open.server = w.serve(s3.Config{AllowPublic: true})
	w = &open
	w.putLabeled("old-labels", "name")
	w.check(w.c.Put(t.Context(), "old-labels", "private", strings.NewReader("x")))
	w.has(w.must(200, "GET", "/old-labels/name?acl", ""), "AllUsers")
	w.has(w.must(200, "GET", "/old-labels/name?tagging", ""), "first")
	w.has(w.must(200, "GET", "/old-labels?list-type=2&metadata=true", ""), "k=first")
	w.must(200, "PUT", "/old-labels-copy", "")
	w.must(200, "PUT", "/old-labels-copy/name", "", "X-Amz-Copy-Source", "old-labels/name")
	w.mustHaveLabels("/old-labels-copy/name", "first", false)
	w.responses(w.anonymous("GET", "/old-labels/private", ""), 403, "AccessDenied")
	if state := w.stateOf("old-labels"); state != client.BucketImplicit {
		t.Errorf("reads of the owner and refused ones have made the bucket %s", state)
	}
	w.mustHaveLabels("/old-labels/name", "first", true)

	id := w.beginUpload("/old-labels/parts")
	for record, err := range w.c.List(t.Context(), s3.StateBucket, client.WithPrefix("upload/old-labels/")) {
		w.check(record.Object, err)
		w.commitLabeled(&pb.CommitRequest{Bucket: s3.StateBucket, Name: record.Name})
	}
	w.must(200, "POST", "/old-labels/parts?uploadId="+id, completion(w.putPart("/old-labels/parts", id, 1, "x")))
	w.mustHaveLabels("/old-labels/parts", "first", true)
}
