package s3_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
)

func (w *world) listIDs(bucket, query string) (ids []string) {
	for _, rest := range strings.Split(w.must(200, "GET", "/"+bucket+"?versions&"+query, "").body, "<VersionId>")[1:] {
		ids = append(ids, between(">"+rest, ">", "<"))
	}
	return ids
}

func TestDeletesOfVersionsCopyNothing(t *testing.T) {
	b := newMoveBed(t, func(b *moveBed) { b.duplicate("versioned/a", "versioned/emptied") })
	ids := b.listIDs("versioned", "prefix=a")
	b.must(204, "DELETE", "/versioned/a?versionId="+ids[1], "")
	older := b.listIDs("versioned", "prefix=a&key-marker=a&version-id-marker="+ids[1])
	if fmt.Sprint(older) != fmt.Sprint(ids[2:]) {
		t.Errorf("of %s, a listing goes on after the deleted %s with %s", ids, ids[1], older)
	}
	marked := b.must(204, "DELETE", "/versioned/a", "").header
	if marked.Get("X-Amz-Delete-Marker") != "true" || b.listIDs("versioned", "prefix=a")[0] != marked.Get("X-Amz-Version-Id") {
		t.Errorf("the response %v does not name the marker", marked)
	}
	for _, id := range ids {
		b.must(204, "DELETE", "/versioned/emptied?versionId="+id, "")
	}
	if n := b.countCopies("/versioned/"); n > 0 {
		t.Errorf("deletes have copied %d versions", n)
	}
	want := fmt.Sprint(append([]string{marked.Get("X-Amz-Version-Id"), ids[0]}, ids[2:]...))
	for _, step := range []func(){b.restart, b.copyAll, b.restart, b.finish} {
		step()
		b.must(404, "GET", "/versioned/a", "")
		b.must(404, "GET", "/versioned/a?versionId="+ids[1], "")
		if got := fmt.Sprint(b.listIDs("versioned", "prefix=a")); got != want || len(b.listIDs("versioned", "prefix=emptied")) > 0 {
			t.Fatalf("the versions are %s, not %s, or the emptied name is back", got, want)
		}
	}
}

func TestDeletedVersionLeavesAPartialCopy(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	ctx := moving.Context(t.Context())
	ids := b.listIDs("versioned", "prefix=a")
	b.copyBucket("versioned")
	_, err := b.c.DeleteVersions(ctx, "versioned", []client.Deletion{{Name: "a", VersionID: ids[0]}})
	b.succeed(err)
	oldest := len(ids) - 1
	b.must(204, "DELETE", "/versioned/a?versionId="+ids[oldest], "")
	if n := b.countCopies("/versioned/a"); n != len(ids)-2 {
		t.Errorf("of %d versions, %d have a copy", len(ids), n)
	}
	b.copyAll()
	b.finish()
	if got := b.listIDs("versioned", "prefix=a"); fmt.Sprint(got) != fmt.Sprint(ids[:oldest]) {
		t.Errorf("the versions are %s, not %s", got, ids[:oldest])
	}
}

// The cursor passes a name that its batch has copied without another look at the marks.
func TestDeleteAfterAWholeCopyReachesIt(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	b.copyBucket("versioned")
	b.must(204, "DELETE", "/versioned/a", "")
	b.succeed(b.move.Pass(t.Context(), moving.Position{Bucket: "versioned", Name: "a"}))
	b.must(404, "GET", "/versioned/a", "")
}

// The request's own look at MinIO's files may have failed, so the lock must be found under the lock of the name.
func TestNoMarkDeletesALockedVersion(t *testing.T) {
	b := newMoveBed(t, func(*moveBed) {})
	for _, name := range []string{"default", "held", "strict"} {
		ids := b.listIDs("locked", "prefix="+name)
		if done, err := b.move.Delete(t.Context(), "locked", client.Deletion{Name: name, VersionID: ids[0]}, false); done != nil || err != nil {
			t.Errorf("the delete of %s is not left to the metaservers: %+v, %v", name, done, err)
		}
		b.must(204, "DELETE", "/locked/"+name, "")
		b.must(403, "DELETE", "/locked/"+name+"?versionId="+ids[0], "")
		b.must(200, "GET", "/locked/"+name+"?versionId="+ids[0], "")
	}
}

// copyBucket leaves the cursor where it is.
func (b *moveBed) copyBucket(bucket string) {
	b.succeed(s3.Import{Client: b.c, Move: b.move}.Run(b.t.Context(), s3.ImportPlace{Bucket: bucket}))
}

func TestDeleteOfAVersionByMarkNeedsItsRight(t *testing.T) {
	u := newUnmoved(t, "one-drive")
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:Get*","s3:DeleteObject"],"Resource":"arn:aws:s3:::*"}]}`
	ids := u.listIDs("versioned", "prefix=a")
	for _, key := range []s3.OneKey{u.newKeyWithPolicy("", policy), u.newKey("", "all:*")} {
		u.as(key).must(403, "DELETE", "/versioned/a?versionId="+ids[0], "")
		u.as(key).do("POST", "/versioned?delete", "<Delete><Object><Key>a</Key><VersionId>"+ids[0]+"</VersionId></Object></Delete>")
		u.as(key).must(204, "DELETE", "/versioned/a", "")
	}
	u.as(u.newKey("", "read:*")).must(403, "DELETE", "/versioned/a", "")
	if got := u.listIDs("versioned", "prefix=a"); fmt.Sprint(got[2:]) != fmt.Sprint(ids) || !u.move.HasDeletions("versioned", "a") {
		t.Errorf("%s have become %s", ids, got)
	}
}
