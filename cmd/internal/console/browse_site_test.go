//go:build scenarios

package console_test

import (
	"encoding/json"
	"html"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

// site is a console with an operator's browser and one bucket.
type site struct {
	*consoletest.Console
	*consoletest.Browser
	t      testing.TB
	bucket string
}

func openSite(t testing.TB, bucket string, settings client.BucketChange) *site {
	c := consoletest.Start(t)
	_, err := c.Client.CreateBucket(t.Context(), bucket, settings)
	must(t, err)
	return &site{c, c.SignInOperator(), t, bucket}
}

// as returns the site for a new key.
func (s *site) as(grants ...string) *site {
	return &site{s.Console, s.SignIn(s.CreateKey(grants...)), s.t, s.bucket}
}

func (s *site) url(suffix string, query ...string) string {
	return web.BucketURL(s.bucket, suffix, query...)
}

func (s *site) put(name, content string, opts ...client.Option) client.Object {
	s.t.Helper()
	o, err := s.Client.Put(s.t.Context(), s.bucket, name, strings.NewReader(content), opts...)
	must(s.t, err)
	return o
}

// expect compares the current objects of the bucket with names and contents.
func (s *site) expect(pairs ...string) {
	s.t.Helper()
	var found []string
	for e, err := range s.Client.List(s.t.Context(), s.bucket, client.AcceptIncomplete()) {
		must(s.t, err)
		r, err := s.Client.Get(s.t.Context(), s.bucket, e.Name)
		must(s.t, err)
		content, err := io.ReadAll(r)
		must(s.t, err)
		must(s.t, r.Close())
		found = append(found, e.Name, string(content))
	}
	if strings.Join(found, "\x00") != strings.Join(pairs, "\x00") {
		s.t.Fatalf("the bucket has %.80q, not %.80q", found, pairs)
	}
}

type partAnswer struct {
	Received int
	Done     bool
	Exists   *struct{ Version string }
}

func (s *site) tryPart(id, name string, size, offset int, part string, query ...string) *consoletest.Page {
	s.t.Helper()
	query = append(query, "id", id, "name", name, "size", strconv.Itoa(size), "offset", strconv.Itoa(offset))
	return s.Do(http.MethodPut, s.url("/upload", query...), strings.NewReader(part), "Accept", "application/json")
}

func (s *site) sendPart(id, name string, size, offset int, part string, query ...string) (a partAnswer) {
	s.t.Helper()
	must(s.t, json.Unmarshal([]byte(s.tryPart(id, name, size, offset, part, query...).Expect(200).Body), &a))
	return a
}

// findAll returns the first group of each match in a page, as a browser reads an attribute.
func findAll(p *consoletest.Page, pattern string) (values []string) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(p.Body, -1) {
		values = append(values, html.UnescapeString(match[1]))
	}
	return values
}

// link returns the first address in a page that contains text.
func (s *site) link(p *consoletest.Page, text string) string {
	s.t.Helper()
	for _, address := range findAll(p, `(?:href|action)="([^"]*)"`) {
		if strings.Contains(address, text) {
			return address
		}
	}
	s.t.Fatalf("%s has no address with %q: %s", p.URL, text, p.Text())
	return ""
}

const (
	entryPattern = `<a class="entry[^"]*" href="([^"]*)"`
	itemPattern  = `type="(?:checkbox" form="selection|hidden)" name="item" value="([^"]*)"`
)

// walk follows the pages of a listing, and returns the links of their rows.
func (s *site) walk(address string) (entries []string, pages int) {
	s.t.Helper()
	for next := []string{address}; len(next) > 0 && pages < 50; pages++ {
		p := s.Get(next[0]).Expect(200)
		entries, next = append(entries, findAll(p, entryPattern)...), findAll(p, `href="([^"]*)" rel="next"`)
	}
	return entries, pages
}
