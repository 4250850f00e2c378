//go:build scenarios

package console_test

import (
	"archive/zip"
	"bytes"
	"crypto/rand"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/browse"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// expectZip compares a download with paths and contents.
func (s *site) expectZip(p *consoletest.Page, filename string, pairs ...string) {
	s.t.Helper()
	archive, err := zip.NewReader(strings.NewReader(p.Expect(200).Body), int64(len(p.Body)))
	must(s.t, err)
	var found []string
	for _, f := range archive.File {
		r, err := f.Open()
		must(s.t, err)
		content, err := io.ReadAll(r)
		must(s.t, err)
		found = append(found, f.Name, string(content))
	}
	if header := p.Header.Get("Content-Disposition"); !slices.Equal(found, pairs) || header != "attachment; filename*=UTF-8''"+filename {
		s.t.Fatalf("%s has %.80q, not %.80q", header, found, pairs)
	}
}

func TestZip(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", withHistory)
	large := strings.Repeat(rand.Text(), 20_000)
	s.put("a/b/large", large)
	s.put("a/empty/", "")
	s.put("a/note", "old")
	_, err := s.Client.CreateSnapshot(t.Context(), "docs", "monday")
	must(t, err)
	s.put("a/note", "new")
	s.put("odd/../x", "up")

	s.expectZip(s.Post(s.url("/zip"), "item", "folder:a/"), "a.zip", "a/b/large", large, "a/empty/", "", "a/note", "new")
	s.expectZip(s.Post(s.url("/zip", "at", "monday"), "item", "folder:"), "docs.zip", "a/b/large", large, "a/empty/", "", "a/note", "old")
	s.expectZip(s.Post(s.url("/zip"), "item", "folder:odd/"), "odd.zip",
		"odd/.%2E/x", "up", "ashlar-renamed.txt", `"odd/.%2E/x" is the object "odd/../x"`+"\n")

	reader := s.as("read,list:docs/a/")
	page := reader.Get(s.url("", "prefix", "a/"))
	items := findAll(page, itemPattern)
	s.expectZip(reader.Post(s.link(page, "/zip"), "item", items[0], "item", items[2]), "a.zip", "b/large", large, "note", "new")
	reader.Post(s.url("/zip"), "item", "folder:").Expect(403).ExpectNo("odd")
	s.as("list:docs", "read:docs/a/b/").Post(s.url("/zip"), "item", "folder:a/").Expect(403, `"a/note" cannot be read`)

	s.Post(s.url("/zip")).Expect(400, "Select 1 to 100")
	s.Post(s.url("/zip"), "item", "folder:none/").Expect(404, "has no objects")
	s.Post(s.url("/zip", "prefix", "odd/"), "item", items[2]).Expect(400, "is not in the folder")
	s.put("a/secret", "ciphertext", client.WithUserMetadata(map[string]string{protocol.EncryptedKey: "1"}))
	s.Post(s.url("/zip"), "item", "folder:a/").Expect(400, `"a/secret" is encrypted`)
}

// onWrite calls a function before each write of a response.
type onWrite struct {
	http.ResponseWriter
	call func()
}

func (w onWrite) Write(p []byte) (int, error) {
	w.call()
	return w.ResponseWriter.Write(p)
}

// serveZips starts a console that calls before ahead of each write of a zip file.
func (s *site) serveZips(before func(*web.Request)) *consoletest.Browser {
	section := browse.Section()
	route := &section.Routes[slices.IndexFunc(section.Routes, func(r web.Route) bool { return strings.HasSuffix(r.Pattern, "/zip") })]
	send := route.Handle
	route.Handle = func(r *web.Request) error {
		r.W = onWrite{r.W, func() { before(r) }}
		return send(r)
	}
	return s.Serve(s.Config, section)
}

// expectInvalidZip downloads the bucket, whose first object consists of valid zip files.
func (s *site) expectInvalidZip(b *consoletest.Browser, key access.Key) {
	t := s.t
	var inner bytes.Buffer
	must(t, zip.NewWriter(&inner).Close())
	s.put("a.zip", strings.Repeat(inner.String(), 20_000))
	s.put("b", "never sent")
	b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/buckets").Expect(200)
	r, err := http.NewRequest(http.MethodPost, b.Header.Get("Origin")+s.url("/zip")+"?item="+url.QueryEscape("folder:"), nil)
	must(t, err)
	r.Header = b.Header.Clone()
	resp, err := b.HTTP.Do(r)
	must(t, err)
	defer resp.Body.Close()
	received, err := io.ReadAll(resp.Body)
	if err == nil || len(received) == 0 {
		t.Errorf("the response has %d bytes, and ends with %v", len(received), err)
	}
	if _, err := zip.NewReader(bytes.NewReader(received), int64(len(received))); err == nil {
		t.Error("the incomplete download opens as a zip file")
	}
}

func TestAFailedZipIsInvalid(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	b := s.serveZips(func(*web.Request) { _ = s.Client.Delete(t.Context(), "docs", "b") })
	s.expectInvalidZip(b, s.CreateKey("all:docs"))
	if alert := findAll(b.Get("/buckets"), `data-alert="([^"]*)"`); !strings.Contains(alert[0], `"b" cannot be read`) {
		t.Errorf("the next page says %q", alert)
	}
}

func TestARateLimitedZipIsInvalidAfterSignOut(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	key := s.CreateKey("all:docs")
	_, _, err := admin.New(s.Client).SetLimit(t.Context(), identities.KeyLimit(key.ID), func(l *pb.Limit) { l.BytesPerSecond = 32 << 10 })
	must(t, err)
	var b *consoletest.Browser
	b = s.serveZips(func(r *web.Request) {
		if r.Context().Err() == nil {
			b.Post("/signout")
			<-r.Context().Done()
		}
	})
	s.expectInvalidZip(b, key)
}

func TestZipsCountForTheUserOfAKey(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	s.put("a", "text")
	ann := &pb.Identity{Kind: identities.User, Name: "ann", Grants: []*pb.Grant{{Verbs: uint32(access.Read | access.List), Bucket: "docs"}}}
	_, err := admin.New(s.Client).PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: ann})
	must(t, err)
	b := s.serveZips(func(r *web.Request) { r.W.Header().Set("Principal", r.Principal()) })
	key := s.CreateKeyAs(&pb.KeyCreateRequest{Name: "test", User: "ann"})
	b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/buckets").Expect(200)
	if got := b.Post(s.url("/zip"), "item", "folder:").Expect(200).Header.Get("Principal"); got != "user/ann/ashlar" {
		t.Errorf("the download counts for %q", got)
	}
}
