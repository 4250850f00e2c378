package consoletest

import (
	"html"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/wait"
)

// Browser keeps cookies, follows redirects, and sends the headers of a page of the console.
type Browser struct {
	HTTP *http.Client
	// Header is sent with every request.
	Header http.Header
	t      testing.TB
	base   string
}

// NewBrowser returns a browser that has not signed in at the console with this URL.
func NewBrowser(t testing.TB, base string) *Browser {
	jar, _ := cookiejar.New(nil)
	return &Browser{&http.Client{Jar: jar}, http.Header{"Accept": {"text/html"}, "Origin": {base}, "Sec-Fetch-Site": {"same-origin"}}, t, base}
}

// Page is a response.
type Page struct {
	Status int
	Header http.Header
	Body   string
	// URL is the path and the query after all redirects.
	URL string
	t   testing.TB
}

// Get opens a page.
func (b *Browser) Get(path string) *Page {
	b.t.Helper()
	return b.Do(http.MethodGet, path, nil)
}

// Await opens a page until its text or its markup has all the texts.
func (b *Browser) Await(path string, texts ...string) (p *Page) {
	b.t.Helper()
	if !wait.For(func() bool {
		p = b.Get(path)
		return !slices.ContainsFunc(texts, func(text string) bool { return !p.has(text) })
	}) {
		b.t.Fatalf("%s never had %q: %s", path, texts, p.Text())
	}
	return p.Expect(http.StatusOK)
}

// Post sends a form with these names and values.
func (b *Browser) Post(path string, fields ...string) *Page {
	b.t.Helper()
	form := url.Values{}
	for i := 0; i+1 < len(fields); i += 2 {
		form.Add(fields[i], fields[i+1])
	}
	return b.Do(http.MethodPost, path, strings.NewReader(form.Encode()), "Content-Type", "application/x-www-form-urlencoded")
}

// Do sends any request. header has names and values; an empty value removes one.
func (b *Browser) Do(method, path string, body io.Reader, header ...string) *Page {
	b.t.Helper()
	r, err := http.NewRequestWithContext(b.t.Context(), method, b.base+path, body)
	Must(b.t, err)
	r.Header = b.Header.Clone()
	for i := 0; i+1 < len(header); i += 2 {
		if r.Header.Set(header[i], header[i+1]); header[i+1] == "" {
			r.Header.Del(header[i])
		}
	}
	r.Host = r.Header.Get("Host")
	resp, err := b.HTTP.Do(r)
	Must(b.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	Must(b.t, err)
	return &Page{Status: resp.StatusCode, Header: resp.Header, Body: string(text), URL: resp.Request.URL.RequestURI(), t: b.t}
}

var (
	inlineTag = regexp.MustCompile(`</?(bdi|code|time)\b[^>]*>`)
	toastTag  = regexp.MustCompile(`<[^>]* data-toast="([^"]*)">`)
	anyTag    = regexp.MustCompile(`<[^>]*>`)
)

// Text returns the text of the page and of its toast, with single spaces.
func (p *Page) Text() string {
	text := anyTag.ReplaceAllString(inlineTag.ReplaceAllString(toastTag.ReplaceAllString(p.Body, "$1"), ""), " ")
	return html.UnescapeString(strings.Join(strings.Fields(text), " "))
}

func (p *Page) has(text string) bool {
	return strings.Contains(p.Body, text) || strings.Contains(p.Text(), text)
}

// Expect fails the test unless the page has this status and shows these texts.
func (p *Page) Expect(status int, texts ...string) *Page {
	p.t.Helper()
	if p.Status != status {
		p.t.Fatalf("%s has the status %d, not %d: %s", p.URL, p.Status, status, p.Text())
	}
	for _, text := range texts {
		if !strings.Contains(p.Text(), text) {
			p.t.Fatalf("%s does not show %q: %s", p.URL, text, p.Text())
		}
	}
	return p
}

// ExpectNo fails the test if one of the texts is in the page or its markup.
func (p *Page) ExpectNo(texts ...string) *Page {
	p.t.Helper()
	for _, text := range texts {
		if p.has(text) {
			p.t.Fatalf("%s shows %q: %s", p.URL, text, p.Text())
		}
	}
	return p
}
