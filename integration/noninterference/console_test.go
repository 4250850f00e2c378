//go:build scenarios

package noninterference

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

var (
	routePattern = regexp.MustCompile(`Pattern: "([A-Z]+) (/[^"]*)"`)
	wildcard     = regexp.MustCompile(`\{\w+\}`)
)

// consoleRoutes reads the routes from the source, because only the command can import the console. It has no table of
// effects: it acts as the key that has signed in.
var consoleRoutes = sync.OnceValues(func() (routes [][]string, err error) {
	files, err := filepath.Glob("../../cmd/internal/console/*/*.go")
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") || filepath.Base(filepath.Dir(file)) == "web" { // that has the sign-in
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		routes = append(routes, routePattern.FindAllStringSubmatch(string(text), -1)...)
	}
	return routes, err
})

func versionText(at *target) string {
	return fmt.Sprintf("%d.%d", at.snapshot.GetGeneration(), at.snapshot.GetCounter())
}

func (v *visit) browse(method, path string, fields url.Values) (status int, page []byte) {
	console := v.w.started.Console
	r, err := http.NewRequestWithContext(v.w.t.Context(), method, console+path+"?"+fields.Encode(), strings.NewReader(fields.Encode()))
	v.w.must(err)
	r.Header = http.Header{"Accept": {"text/html"}, "Origin": {console}, "Sec-Fetch-Site": {"same-origin"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response, err := v.browser.Do(r)
	v.w.must(err)
	defer response.Body.Close()
	page, err = io.ReadAll(response.Body)
	v.w.must(err)
	return response.StatusCode, fmt.Append(page, response.Header, response.Request.URL)
}

func (v *visit) signIn() {
	jar, _ := cookiejar.New(nil)
	v.browser = &http.Client{Jar: jar}
	if status, page := v.browse("POST", "/signin", url.Values{"id": {v.key.id}, "secret": {secretOf(v.key.id)}}); status != http.StatusOK {
		v.w.t.Fatalf("%s cannot sign in: %s", v.key, page)
	}
}

func (v *visit) walkConsole(at *target, changes bool) {
	if v.browser == nil || !slices.Contains(v.fewTargets, at.bucket) {
		return
	}
	routes, err := consoleRoutes()
	v.w.must(err)
	for _, route := range routes {
		method, path := route[1], strings.NewReplacer("{bucket}", at.bucket, "{$}", "").Replace(route[2])
		u, queries := writes, []string{"prefix=" + closed}
		switch {
		case method == http.MethodGet:
			u, queries = reads, []string{"prefix=", "prefix=" + closed, "prefix=" + closed + "&at=snap", "prefix=" + closed + "&at=" + versionText(at), "prefix=" + closed + "&version=" + at.versionID}
		case strings.HasSuffix(path, "/settings/"):
			u, path = alters, path+"versioning"
		case strings.Contains(path, "/settings/"), strings.HasSuffix(path, "/fork"):
			u = alters
		case strings.HasSuffix(path, "/remove") && at.bucket == reused: // Its owner may do that, and the next key needs it.
			continue
		}
		if !v.sends(u, at, changes) {
			continue
		}
		for _, query := range queries {
			fields, _ := url.ParseQuery(query + "&name=" + secret + "&item=" + secret + "&bucket=" + at.bucket + "&confirm=" + at.bucket + "&to=moved&for=1h&versioning=enabled&id=control")
			if strings.HasSuffix(path, "/fork") {
				fields.Set("name", forkOf(v.key.ownBucket()))
			}
			_, page := v.browse(method, wildcard.ReplaceAllString(path, "1"), fields)
			v.judge(method+" "+path+"?"+query, page)
		}
	}
}
