//go:build scenarios

package server

import (
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestPublicAddresses: links use the public URLs, at which nothing responds to the server itself.
func TestPublicAddresses(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first, file := m.Start("a", "--buckets", "docs"), filepath.Join(t.TempDir(), "a.txt")
	must(t, os.WriteFile(file, []byte("hello"), 0o600))
	m.Run("put", file, "docs/a.txt")
	share := func() string {
		var browser http.Client
		browser.Jar, _ = cookiejar.New(nil)
		postForm(t, browser, first.Console, "/signin", url.Values{"id": {first.AccessKey}, "secret": {first.SecretKey}})
		return postForm(t, browser, first.Console, "/buckets/docs/object/share?name=a.txt", url.Values{"for": {"1h"}})
	}
	expect(t, share(), first.Endpoint+"/docs/a.txt?", "--s3-url")
	m.Stop()

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer silent.Close()
	public := "https://" + silent.Addr().String()
	second := m.Start("a", "--s3-url", public+"/", "--console-url", "https://console.test",
		"--allow-public", "--website-listen", "127.0.0.1:0", "--website-url", "https://BUCKET.sites.test:443")
	page := share()
	link := html.UnescapeString(regexp.MustCompile(public + `/docs/[^<" ]+`).FindString(page))
	if second.Endpoint != public || link == "" || strings.Contains(page, "--s3-url") {
		t.Fatalf("the server prints %s, and the page is %s", second.Endpoint, page)
	}
	forwarded, err := http.NewRequestWithContext(t.Context(), http.MethodGet, strings.Replace(link, public, first.Endpoint, 1), nil)
	must(t, err)
	forwarded.Host = silent.Addr().String()
	response, err := http.DefaultClient.Do(forwarded)
	must(t, err)
	defer response.Body.Close()
	got, err := io.ReadAll(response.Body)
	must(t, err)
	expect(t, string(got), "hello")
	expect(t, m.Run("console", "link"), "https://console.test/signin#link=")
	m.Run("bucket", "set", "docs", "--website", "index=a.txt")
	expect(t, m.Run("website", "publish", "docs"), "at https://docs.sites.test\n")
}
