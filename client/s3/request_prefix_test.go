package s3_test

import (
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/chance"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// serveWithoutRecords starts a gateway that neither follows nor leaves a bucket's rule for slashes.
// integration/miniowire has the real releases.
func (g *granted) serveWithoutRecords() *httptest.Server {
	gateway := g.gateway(s3.Config{AllowPublic: true})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		forget := func() {
			bucket, name, _ := strings.Cut(r.URL.Path[1:], "/")
			if !slashes.IsLong(name) {
				return
			}
			if err := g.c.Delete(g.t.Context(), s3.StateBucket, slashes.RecordPrefix+bucket); err != nil && !errors.Is(err, client.ErrNotFound) {
				g.t.Error(err)
			}
		}
		response := httptest.NewRecorder()
		forget()
		gateway.ServeHTTP(response, r)
		forget()
		maps.Copy(w.Header(), response.Result().Header)
		w.WriteHeader(response.Code)
		_, _ = response.Body.WriteTo(w)
	}))
	g.t.Cleanup(server.Close)
	return server
}

// listByPages lists with one entry in each page. It returns the code of a refusal.
func (w *world) listByPages(bucket, kind, prefix string) (names []string, code string) {
	w.t.Helper()
	const maxPages = 100
	next := ""
	for range maxPages {
		got := w.do("GET", "/"+bucket+"?max-keys=1&max-uploads=1&prefix="+url.QueryEscape(prefix)+"&"+kind+next, "")
		if got.status != http.StatusOK {
			return nil, got.code()
		}
		var page struct {
			Prefix, NextMarker, NextKeyMarker, NextContinuationToken string
			IsTruncated                                              bool
			Contents, Version, Upload, CommonPrefixes                []struct{ Key, Prefix string }
		}
		if err := xml.Unmarshal([]byte(got.body), &page); err != nil || page.Prefix != prefix {
			w.t.Fatalf("the listing of %q: %v: %s", prefix, err, got.body)
		}
		for _, e := range slices.Concat(page.Contents, page.Version, page.Upload, page.CommonPrefixes) {
			names = append(names, e.Key+e.Prefix)
		}
		if !page.IsTruncated {
			return names, ""
		}
		next = "&" + url.Values{"marker": {page.NextMarker}, "key-marker": {page.NextKeyMarker}, "continuation-token": {page.NextContinuationToken}}.Encode()
	}
	return names, "endless"
}

var listingKinds = []string{"list-type=1", "list-type=2", "versions"}

func (w *world) listsExactly(bucket, kind, prefix string, want ...string) {
	w.t.Helper()
	if got, code := w.listByPages(bucket, kind, prefix); code != "" || !slices.Equal(got, want) {
		w.t.Errorf("?%s with the prefix %q shows %q %s, not %q", kind, prefix, got, code, want)
	}
}

func (w *world) putNames(bucket string, names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.must(200, "PUT", "/"+bucket+"/"+name, name)
	}
}

func testPrefixWithSlash(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/prefixes", "")
	minio.putNames("prefixes", "other")
	minio.hasContent("/prefixes//other", "other")
	minio.listsExactly("prefixes", "list-type=2", "/") // Programs test their connection in this way.
	minio.putNames("prefixes", "/a/1", "/a/2", "/a/b/3")
	for _, kind := range listingKinds {
		minio.listsExactly("prefixes", kind, "/a/", "/a/1", "/a/2", "/a/b/3")
		minio.listsExactly("prefixes", kind, "a/", "a/1", "a/2", "a/b/3")
		minio.listsExactly("prefixes", kind, "//a//b", "//a//b/3")
		minio.listsExactly("prefixes", kind+"&delimiter=/", "/a/", "/a/1", "/a/2", "/a/b/")
		minio.has(minio.must(400, "GET", "/prefixes?prefix=/&"+kind, ""), "without a prefix")
	}
	minio.must(200, "POST", "/prefixes//new/1?uploads", "")
	minio.must(200, "POST", "/prefixes//new/2?uploads", "")
	minio.listsExactly("prefixes", "uploads", "/new/", "/new/1", "/new/2")

	narrow := minio.as(plain.newKey("", "list:prefixes/a/b/"))
	narrow.listsExactly("prefixes", "list-type=2", "/a/b/", "/a/b/3")
	narrow.listsExactly("prefixes", "list-type=2", "/a/b/none/")
	narrow.must(403, "GET", "/prefixes?prefix=/a/", "")
	narrow.must(403, "GET", "/prefixes?prefix=/", "")
	minio.as(plain.newKey("", "list:prefixes//")).listsNothing("prefixes", "/a/")
}

func (w *world) listsNothing(bucket, prefix string) {
	w.t.Helper()
	if got, _ := w.listByPages(bucket, "list-type=2", prefix); got != nil {
		w.t.Errorf("the prefix %q shows %q", prefix, got)
	}
}

func testOldFolders(_ *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/old-folders", "")
	plain.putNames("old-folders", "/laptop/deep/config", "uploads/a", "flat")
	minio.must(404, "HEAD", "/old-folders//laptop/none", "")
	minio.must(404, "GET", "/old-folders//laptop/none?uploadId=gone", "")
	minio.putNames("old-folders", "/laptop/locks/1", "/desktop/config", "/top")
	narrow := minio.as(plain.newKey("", "read,write,delete,list:old-folders//laptop/deep/"))
	narrow.putNames("old-folders", "/laptop/deep/data/1")
	narrow.listsExactly("old-folders", "list-type=2", "/laptop/deep/locks/")
	long := []string{"/desktop/config", "/laptop/deep/config", "/laptop/deep/data/1", "/laptop/locks/1", "/top"}
	minio.listsExactly("old-folders", "list-type=2", "/", long...)

	// Release 0.7 has stored these for another application.
	minio.hasContent("/old-folders//flat", "flat")
	minio.putNames("old-folders", "/zone")
	minio.listsExactly("old-folders", "list-type=2", "/", append(long, "/zone")...)
	minio.putNames("old-folders", "/uploads/b")
	minio.listsExactly("old-folders", "list-type=2", "uploads/", "uploads/a", "uploads/b")
	minio.putNames("old-folders", "/laptop/locks/2")
	minio.listsExactly("old-folders", "list-type=2", "laptop/")
	narrow.must(404, "HEAD", "/old-folders//laptop/deep/none", "")
	narrow.lacks(narrow.must(200, "POST", "/old-folders?delete", deletionOf("/laptop/deep/none")), "<Error>")
	minio.reports("names-in-two-forms", "old-folders", true)
}

func (g *granted) reports(code, bucket string, want bool) {
	g.t.Helper()
	var ans pb.FindingsAnswer
	g.noError(g.c.Ask(g.t.Context(), protocol.PathFindings, &pb.FindingsRequest{}, &ans))
	if slices.ContainsFunc(ans.Findings, func(f *pb.Finding) bool { return f.Code == code && strings.Contains(f.What, bucket) }) != want {
		g.t.Errorf("%s for %s must be %v: %v", code, bucket, want, ans.Findings)
	}
}

func testFolderInTwoForms(t *testing.T, plain, minio *granted) {
	plain.must(200, "PUT", "/both-forms", "")
	plain.putNames("both-forms", "/laptop/old", "laptop/new")
	minio.reports("folder-in-two-forms", "both-forms", false) // In S3 these are two folders.
	minio.hasContent("/both-forms//laptop/old", "/laptop/old")
	minio.hasContent("/both-forms//laptop/new", "laptop/new")
	for _, kind := range listingKinds {
		minio.has(minio.must(409, "GET", "/both-forms?prefix=/laptop/&"+kind, ""), "ashlar mv")
	}
	minio.server = minio.listen(minio.gateway(s3.Config{Client: plain.c, MinIORequests: true}))
	minio.as(plain.newKey("", "write:both-forms", "list:both-forms//laptop/")).must(409, "GET", "/both-forms?prefix=/laptop/", "")
	minio.reports("folder-in-two-forms", "both-forms", true)
	plain.check(plain.c.Move(t.Context(), client.Source{Bucket: "both-forms", Name: "/laptop/old"}, "both-forms", "laptop/old"))
	minio.listsExactly("both-forms", "list-type=2", "/laptop/", "/laptop/new", "/laptop/old")
	minio.reports("folder-in-two-forms", "both-forms", false)
}

func testChangedFlags(_ *testing.T, plain, minio *granted) {
	plain.server = plain.listen(plain.gateway(s3.Config{AllowPublic: true}))
	for _, bucket := range []string{"keeps", "drops", "only-read"} {
		plain.must(200, "PUT", "/"+bucket, "")
		plain.putNames(bucket, "a")
	}
	// Requests that are refused decide nothing.
	plain.as(plain.newKey("", "read:drops")).must(403, "PUT", "/drops//b", "")
	minio.hasContent("/keeps/a", "a")
	minio.responses(minio.anonymous("GET", "/keeps//a", ""), 403, "AccessDenied")

	plain.putNames("keeps", "/b")
	minio.must(204, "DELETE", "/keeps//b", "")
	minio.putNames("keeps", "/a")
	minio.listsExactly("keeps", "list-type=2", "", "/a", "a")
	minio.reports("names-in-two-forms", "keeps", false)
	for range 2 {
		minio.lacks(minio.must(200, "POST", "/keeps?delete", deletionOf("/a")), "<Error>")
	}
	minio.must(404, "PUT", "/drops/copy", "", "X-Amz-Copy-Source", "keeps//a")
	minio.hasContent("/keeps/a", "a")

	minio.putNames("drops", "/f/b")
	plain.must(200, "PUT", "/keeps/copy", "", "X-Amz-Copy-Source", "drops//f/b")
	plain.putNames("drops", "/f/c")
	plain.listsExactly("drops", "list-type=2", "/f/", "/f/b", "/f/c")
	plain.must(200, "POST", "/drops?delete", deletionOf("/f/b"))
	plain.listsExactly("drops", "list-type=2", "", "a", "f/c")

	minio.hasContent("/only-read//a", "a")
	plain.hasContent("/only-read//a", "a")
}

func testRuleOfDeletedBucket(t *testing.T, plain, minio *granted) {
	plain.server = plain.listen(plain.gateway(s3.Config{}))
	plain.check(plain.c.Put(t.Context(), "again", "first", strings.NewReader("")))
	minio.putNames("again", "/a")
	plain.must(204, "DELETE", "/again/first", "") // Only this creates the bucket's row.
	plain.must(204, "DELETE", "/again//a", "")
	plain.must(204, "DELETE", "/again", "")
	minio.must(200, "PUT", "/again", "")
	plain.putNames("again", "/a")
	minio.putNames("again", "b", "/b")
	plain.listsExactly("again", "list-type=2", "", "/a", "/b", "b")
}

func testPoliciesOnOldFolders(_ *testing.T, plain, minio *granted) {
	minio.server = minio.listen(minio.gateway(s3.Config{Client: plain.c, MinIORequests: true}))
	plain.must(200, "PUT", "/office", "")
	plain.putNames("office", "/laptop/a", "/sealed/a")
	stranger := minio.as(plain.newKey("", "list:office/sealed/"))
	stranger.must(stranger.do("GET", "/office?prefix=/sealed/b", "").status, "GET", "/office?prefix=/sealed/a", "")
	plain.setPolicy("office", `{"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "BUCKET//sealed/*"}`,
		`{"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "BUCKET", "Condition": {"Null": {"aws:UserAgent": "true"}}}`)
	minio.putNames("office", "/laptop/b")
	minio.must(403, "PUT", "/office//sealed/b", "")
	minio.listsExactly("office", "list-type=2", "/laptop/", "/laptop/a", "/laptop/b")
	minio.listsExactly("office", "list-type=2", "", "/laptop/a", "/laptop/b", "/sealed/a")
}

// testStoredIsListed begins with any names of earlier releases, and changes the gateway's flags at each request.
func testStoredIsListed(t *testing.T, old, minio *granted) {
	random := chance.New(t)
	gateways := []*world{minio.world}
	for _, cfg := range []s3.Config{{}, {Client: old.c, MinIORequests: true}} {
		w := old.world.in(t)
		w.server = old.listen(old.gateway(cfg))
		gateways = append(gateways, w)
	}
	draw := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	drawName := func() string { return draw("", "/", "/") + draw("", "a/", "ab/", "a/b/") + draw("a", "x", "y") }
	shown := 0
	for round := range tier.Sample(6, 30, 300) {
		bucket := fmt.Sprint("stored-", round)
		old.must(200, "PUT", "/"+bucket, "")
		var stored []string
		for range random.IntN(4) {
			stored = append(stored, drawName())
		}
		old.putNames(bucket, stored...)
		for range 8 {
			name := drawName()
			gateways[random.IntN(len(gateways))].putNames(bucket, name)
			stored = append(stored, name)
			w := gateways[random.IntN(len(gateways))]
			w.hasContent("/"+bucket+"/"+name, name)
			name = draw(stored...)
			prefix := name[:1+random.IntN(len(name))]
			switch got, code := w.listByPages(bucket, draw(listingKinds...), prefix); {
			case slices.Contains(got, name):
				shown++
			case code != "InvalidBucketState" && code != "InvalidArgument":
				t.Fatalf("after %q, the prefix %q of %s shows %q %s", stored, prefix, bucket, got, code)
			}
		}
	}
	if shown == 0 {
		t.Error("all listings were refused")
	}
}
