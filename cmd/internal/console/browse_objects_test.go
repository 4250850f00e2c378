//go:build scenarios

package console_test

import (
	"fmt"
	"mime"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/tier"
)

var withHistory = client.BucketChange{TrashKeep: new(time.Hour)}

func TestBuckets(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("a", strings.Repeat("a", 2048))
	s.Post("/buckets", "name", "Not_S3").Expect(400)
	s.Post("/buckets", "name", "docs").Expect(409)
	s.Post("/buckets", "name", "photos", "versioning", "on", "trash", "on").Expect(200, "Created the bucket photos", "No objects here yet")
	s.Get("/buckets").Expect(200, "docs 1 2.0 KiB", "photos versioning trash 0")
	s.Get("/buckets?q=ph").Expect(200, "photos").ExpectNo("docs")
	s.as("list:doc", "list:photos", "read:photos/a").Get("/buckets").Expect(200, "Actions photos").ExpectNo("docs")
	s.as("list:*").Get("/buckets").Expect(200, "docs", "photos")
	s.Get("/buckets/missing").Expect(404, "no bucket missing")

	s.Post(s.url("/remove"), "confirm", "docs").Expect(409, "ashlar rm -r")
	s.Post("/buckets/photos/remove", "confirm", "docs").Expect(400)
	s.Post("/buckets/photos/remove", "confirm", "photos").Expect(200, "Deleted the bucket")
	s.Get("/buckets").ExpectNo("photos")
}

// TestOddNames takes each name through its life by the addresses that the pages have.
func TestOddNames(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	for i, name := range []string{
		"<script>alert(1)</script>", `"><img src=x onerror=alert(1)>`, strings.Repeat("é", 512), "مرحبا/שלום.txt", "a\u202etxt.exe",
		"..", "../../up", "a//b", "/rooted", "100%", "%2F", "what?a=b&c#d", "two\nlines/and\r\nmore", " a+b ", "{{.}}",
	} {
		content := "content " + strconv.Itoa(i)
		s.sendPart("id", name, len(content), 0, content)
		p := s.Get(s.url(""))
		for range strings.Count(name, "/") + 1 {
			p = s.Get(findAll(p.Expect(200), entryPattern)[0])
			if strings.Contains(p.Body, "<script>") || strings.Contains(p.Body, "<img src=x") {
				t.Fatalf("%q has become markup in %s", name, p.URL)
			}
		}
		download := s.Get(s.link(p.Expect(200, content), "/content")).Expect(200, content)
		if _, params, err := mime.ParseMediaType(download.Header.Get("Content-Disposition")); err != nil || params["filename"] == "" || !strings.HasSuffix(name, params["filename"]) {
			t.Fatalf("%q is downloaded as %v", name, download.Header)
		}
		s.Post(s.link(p, "/delete")).Expect(200, "Deleted")
		s.expect()
		s.Post(s.link(s.Get(s.url("/trash", "q", name)), "/trash/restore")).Expect(200, "Restored")
		s.expect(name, content)
		s.Post(s.link(s.Get(p.URL), "/rename"), "to", "plain").Expect(200, "Renamed")
		s.expect("plain", content)
		s.Post(s.url("/delete"), "item", findAll(s.Get(s.url("")), itemPattern)[0]).Expect(200)
		s.Post(s.url("/trash/empty"), "confirm", "docs").Expect(200, "permanently")
	}
}

func TestStoredContentNeverRuns(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	const page = "<script>alert(1)</script>"
	for stored, sent := range map[string]string{
		"text/html": "application/octet-stream", "application/xhtml+xml": "application/octet-stream", "text/javascript": "application/octet-stream",
		"application/pdf": "application/octet-stream", "image/png, text/html": "application/octet-stream", "": "application/octet-stream",
		"image/svg+xml": "image/svg+xml", "IMAGE/PNG; a=b": "image/png",
	} {
		s.put("page.html", page, client.WithContentType(stored), client.WithTags(client.Tags{"k": "v"}), client.WithUserMetadata(map[string]string{page: page}))
		h := s.Get(s.url("/content", "name", "page.html")).Expect(200).Header
		if h.Get("Content-Type") != sent || !strings.HasPrefix(h.Get("Content-Disposition"), "attachment") ||
			!strings.HasPrefix(h.Get("Content-Security-Policy"), "sandbox;") || h.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%q is sent with %v", stored, h)
		}
		if p := s.Get(s.url("/object", "name", "page.html")).Expect(200, page); strings.Contains(p.Body, page) {
			t.Errorf("%q has become markup", stored)
		}
	}
}

func TestRangesAndPreviews(t *testing.T) {
	t.Parallel()
	s, content := openSite(t, "docs", client.BucketChange{}), randomText(3<<20)
	s.put("big", content)
	address := s.url("/content", "name", "big")
	p := s.Do(http.MethodGet, address, nil, "Range", "bytes=1048570-2100000").Expect(206)
	if p.Body != content[1048570:2100001] {
		t.Fatalf("the range has %d other bytes", len(p.Body))
	}
	s.Get(s.url("/object", "name", "big")).Expect(200, "No preview")

	s.put("big", "a"+strings.Repeat("é", 40_000))
	s.Do(http.MethodGet, address, nil, "Range", "bytes=5-", "If-Range", p.Header.Get("Etag")).Expect(200)
	s.Get(s.url("/object", "name", "big")).Expect(200, "aééé", "This is the beginning")
	s.Get(s.url("/content", "name", "missing")).Expect(404)
}

func TestSearch(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("a/report[1].pdf", "12345", client.WithTags(client.Tags{"project": "apollo"}))
	s.put("a/b/photo.jpg", "123")
	s.put("apple", "1")
	for query, want := range map[string]int{
		"q=ap": 1, "q=a": 2, "prefix=a/&q=rep": 1, "name=*.jpg": 1, "name=ort[1": 1, "tag=project%3Dapollo": 1, "tag=project%3Dother": 0,
		"larger=2": 2, "larger=2&smaller=5": 1, "newer-than=1d": 3, "older-than=1d": 0, "prefix=a/b/&newer-than=1d": 1,
	} {
		if found, _ := s.walk(s.url("") + "?" + query); len(found) != want {
			t.Errorf("%s finds %q", query, found)
		}
	}
	s.Get(s.url("", "newer-than", "6m")).Expect(400, "6m is ambiguous")
	s.Get(s.url("", "newer-than", "2020-01-01 01:00:00+01:00")).Expect(200, "a/b/photo.jpg")
	s.Get(s.url("", "larger", "much")).Expect(200, "larger: ")
	s.Get(s.link(s.Get(s.url("", "q", "photo")), "name=")).Expect(200, "a/b/photo.jpg")
}

// inParallel calls fn with the numbers below n.
func inParallel(t testing.TB, n int, fn func(i int) error) {
	var group errgroup.Group
	group.SetLimit(64)
	for i := range n {
		group.Go(func() error { return fn(i) })
	}
	must(t, group.Wait())
}

func TestPagesLeaveOutNothing(t *testing.T) {
	t.Parallel()
	const n = 105
	s, ctx := openSite(t, "docs", withHistory), t.Context()
	put := func(name string) error {
		_, err := s.Client.Put(ctx, "docs", name, strings.NewReader("x"))
		return err
	}
	check := func(address string, want int, pattern string) {
		t.Helper()
		var rows []string
		for next := []string{address}; len(next) > 0 && len(rows) <= want; {
			p := s.Get(next[0]).Expect(200)
			found := findAll(p, pattern)
			if len(found) > 100 {
				t.Errorf("%s has %d rows", p.URL, len(found))
			}
			rows, next = append(rows, found...), findAll(p, `href="([^"]*)" rel="next"`)
		}
		if slices.Sort(rows); len(rows) != want || len(slices.Compact(rows)) != want {
			t.Errorf("%s has %d rows, not %d different ones", address, len(rows), want)
		}
	}
	const rowPattern = `<tr id="([^"]*)"`
	inParallel(t, n+1, func(int) error { return put("often") })
	check(s.url("/trash"), n, rowPattern)
	_, err := s.Client.SetBucket(ctx, "docs", client.BucketChange{Versioning: client.VersioningEnabled})
	must(t, err)
	inParallel(t, n, func(int) error { return put("often") })
	check(s.url("", "versions", "1"), n+1, rowPattern)
	check(s.url("/object", "name", "often"), n+1, `data-action="([^"]*/purge[^"]*)"`)
	inParallel(t, 2*n, func(i int) error { return put(fmt.Sprintf("%d/%d", i/2, i)) })
	check(s.url(""), n+1, rowPattern)
	check(s.url("", "name", "*"), 2*n+1, rowPattern)
	inParallel(t, n, func(i int) error {
		_, err := s.Client.CreateSnapshot(ctx, "docs", fmt.Sprint("s", i))
		return err
	})
	check(s.url("/snapshots"), n, rowPattern)
	check(s.url("", "at", "s0"), n+1, rowPattern)
	inParallel(t, n, func(i int) error {
		_, err := s.Client.CreateBucket(ctx, fmt.Sprint("bucket-", i), client.BucketChange{})
		return err
	})
	check("/buckets", n+1, rowPattern)
}

func TestDeleteAndRename(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("a", "old")
	s.put("b", "b")
	s.put("f/1", "12")
	s.put("f/g/2", "345")
	s.put("f2", "stays")
	listing := s.Get(s.url(""))
	items := findAll(listing, itemPattern)
	s.put("a", "new")
	s.Post(s.url("/delete"), "item", items[0]).Expect(412, "changed after this page")
	s.Post(s.url("/rename", "item", items[0]), "to", "c").Expect(412, "changed after this page")
	s.Post(s.url("/rename", "item", items[1]), "to", "a").Expect(412, "already")
	s.Post(s.url("/folder"), "name", "taken").Expect(200, "No objects here yet")
	s.Post(s.url("/rename", "item", items[2]), "to", "taken").Expect(412, "already")

	s.Post(s.url("/delete/review"), "item", items[1], "item", items[2]).Expect(200, "these 2 items", "f/ 2 objects, 5 B", "cannot undo")
	s.Post(s.url("/delete"), "item", items[1], "item", items[2]).Expect(400, "to confirm")
	s.Post(s.url("/rename", "item", items[2]), "to", "h").Expect(200)
	s.awaitJobs()
	s.expect("a", "new", "b", "b", "f2", "stays", "h/1", "12", "h/g/2", "345", "taken/", "")

	items = findAll(s.Get(s.url("")), itemPattern)
	for range 2 {
		s.Post(s.url("/delete"), "item", items[1], "item", items[3], "confirm", "docs").Expect(200)
		s.awaitJobs()
		s.expect("a", "new", "f2", "stays", "taken/", "")
	}
}

func (s *site) awaitJobs() {
	deletes, err := s.Client.PrefixJobs(s.t.Context(), false)
	must(s.t, err)
	copies, err := s.Client.CopyJobs(s.t.Context(), false)
	must(s.t, err)
	for _, job := range slices.Concat(deletes, copies) {
		_, err := s.Client.WaitPrefix(s.t.Context(), job.ID, nil)
		must(s.t, err)
	}
}

func TestShare(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	const name = "a b/two\nlines?.txt"
	s.put(name, "shared")
	s.put(name+"2", "private")
	for _, who := range []*site{s, s.as("read:docs")} {
		link := findAll(who.Post(s.url("/object/share", "name", name), "for", "1h").Expect(200, "Presigned URL"), `<pre>(http[^<]*)`)[0]
		if _, body := fetch(t, link); body != "shared" {
			t.Errorf("the URL gives %q", body)
		}
		if resp, _ := fetch(t, strings.Replace(link, ".txt?", ".txt2?", 1)); resp.StatusCode != 403 {
			t.Errorf("the URL opens another object: %s", resp.Status)
		}
		who.Post(s.url("/object/share", "name", name), "for", "8d").Expect(400, "7 days")
	}
	s.as("list:docs").Post(s.url("/object/share", "name", name), "for", "1h").Expect(403)

	// The key of this sign-in expires with it, and the URL must not.
	link, err := web.CreateLink(t.Context(), s.Client, s.Console.URL)
	must(t, err)
	b := consoletest.NewBrowser(t, s.Console.URL)
	b.Post("/signin", "link", consoletest.TokenOf(link), "next", "/signin").Expect(200)
	link = findAll(b.Post(s.url("/object/share", "name", name), "for", "7d").Expect(200), `<pre>(http[^<]*)`)[0]
	s.Console.Close()
	keys, err := s3.NewClusterKeys(t.Context(), s.Client) // the first gateway remembers keys for a while
	must(t, err)
	gateway, err := s3.New(s3.Config{Client: s.Client, Keys: keys})
	must(t, err)
	resp := httptest.NewRecorder()
	if gateway.ServeHTTP(resp, httptest.NewRequest("GET", link, nil)); resp.Body.String() != "shared" {
		t.Errorf("after the sign-in has ended, the URL gives %q", resp.Body)
	}
}

func TestKeyForOnePrefix(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{TrashKeep: new(time.Hour), Versioning: client.VersioningEnabled})
	_, err := s.Client.Put(t.Context(), "secret-bucket", "a", strings.NewReader("a"))
	must(t, err)
	s.put("inbox/own", "own")
	s.put("other/secret-name", "old secret-content")
	foreign := s.put("other/secret-name", "secret-content", client.WithTags(client.Tags{"k": "v"}))
	_, err = s.Client.CreateSnapshot(t.Context(), "docs", "monday")
	must(t, err)

	key := s.as("all,history:docs/inbox/")
	root := key.Get(key.link(key.Get("/buckets").Expect(200, "docs visibility unknown versioning trash – –"), "/buckets/docs")).Expect(200, "Choose a folder")
	key.Get(key.link(root, "prefix=inbox")).Expect(200, "own").ExpectNo("in the bucket")
	key.Get(s.url("/object", "name", "inbox/own")).Expect(200, "Versions")
	key.Get(key.link(key.Get(s.url("/trash")), "q=inbox")).Expect(200)
	key.sendPart("id", "inbox/new", 2, 0, "a")
	key.sendPart("id", "inbox/new", 2, 1, "b")
	for _, address := range []string{
		"/buckets", s.url(""), s.url("", "q", "o"), s.url("", "prefix", "other/"), s.url("", "name", "*"), s.url("", "tag", "k=v"),
		s.url("", "prefix", "other/", "versions", "1"), s.url("", "prefix", "other/", "at", "monday"), s.url("/restore", "at", "monday"), s.url("/trash"), s.url("/snapshots"),
	} {
		key.Get(address).ExpectNo("secret-")
	}
	item := foreign.Version.String() + ":" + foreign.Name
	for _, page := range []string{"/object", "/content"} {
		key.Get(s.url(page, "name", foreign.Name)).Expect(403).ExpectNo("secret-content")
		key.Get(s.url(page, "name", foreign.Name, "at", foreign.Version.String())).Expect(403)
	}
	key.tryPart("id", "other/new", 1, 0, "a").Expect(403)
	key.Post(s.url("/delete", "item", item)).Expect(403)
	key.Post(s.url("/delete/review"), "item", "folder:other/").Expect(403)
	key.Post(s.url("/rename", "item", item), "to", "inbox/taken").Expect(403)
	s.expect("inbox/new", "ab", "inbox/own", "own", foreign.Name, "secret-content")
}

func TestAPolicyLeadsToItsFolder(t *testing.T) {
	t.Parallel()
	policy := client.PolicySetting(`{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::docs",
		"Condition":{"StringLike":{"s3:prefix":"shared/*"}}}}`)
	s := openSite(t, "docs", client.BucketChange{Settings: &client.Settings{policy}})
	s.put("shared/plan", "text")
	key := s.as("all:docs/inbox/")
	key.Get(key.link(key.Get(s.url("")).Expect(200, "inbox/"), "prefix=shared")).Expect(200, "plan")
}

func TestSearchFindsFoldersAndSurvivesADeletion(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	for _, name := range []string{"video/raw/a.mp4", "video/raw/b.mp4", "video/cut/c.mp4"} {
		s.put(name, "text")
	}
	search := find(t, s.Get(s.url("", "q", "raw")), `href="([^"]*)">Search all folders`)
	found := s.Get(search).Expect(200, "video/raw/a.mp4").ExpectNo("c.mp4")
	s.Get(s.url("", "prefix", "video/", "name", "video")).Expect(200, "Nothing found")
	s.Post(s.link(found, "/delete?")).Expect(200, "Deleted", "video/raw/b.mp4").ExpectNo("raw/a.mp4")
}

func TestShareAdvisesToRevokeOnlyItsOwnKey(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("a", "text")
	share := s.url("/object/share", "name", "a")
	s.Post(share, "for", "1h").Expect(200, "revoke the key")
	s.as("all:*").Post(share, "for", "1h").Expect(200, "rename the object").ExpectNo("revoke")
}
