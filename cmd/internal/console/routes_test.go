//go:build scenarios

package console_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/console"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
)

var wildcard = regexp.MustCompile(`\{\w+(\.\.\.)?\}`)

// forEachRoute calls try with a request for the object private/plan and a key on every route of every page.
func forEachRoute(b *consoletest.Browser, keyID string, try func(pattern string, send func(header ...string) *consoletest.Page)) {
	fields := web.URL("", "bucket", "private", "name", "plan", "confirm", "private", "to", "other", "for", "1h", "id", keyID)
	for _, section := range console.Sections(nil) {
		for _, route := range section.Routes {
			method, path, _ := strings.Cut(route.Pattern, " ")
			path = wildcard.ReplaceAllString(strings.NewReplacer("{bucket}", "private", "{$}", "").Replace(path), "1")
			try(route.Pattern, func(header ...string) *consoletest.Page {
				return b.Do(method, path+fields, strings.NewReader(fields[1:]), append(header, "Content-Type", "application/x-www-form-urlencoded")...)
			})
		}
	}
}

func TestEveryRoute(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	const canary = "canary"
	for _, name := range [][2]string{{"private", "plan"}, {"private", canary}, {canary, "a"}, {"docs", "a"}} {
		_, err := c.Client.Put(t.Context(), name[0], name[1], strings.NewReader(canary), client.WithUserMetadata(map[string]string{"note": canary}))
		must(t, err)
	}
	before, err := c.Client.Stat(t.Context(), "private", "plan")
	must(t, err)
	other, unnamed := c.CreateKey("all:private"), c.CreateKey("all:private")
	key, err := admin.New(c.Client).Key(t.Context(), other.ID)
	must(t, err)

	t.Run("needs a sign-in", func(t *testing.T) {
		forEachRoute(consoletest.NewBrowser(t, c.URL), other.ID, func(pattern string, send func(...string) *consoletest.Page) {
			if p := send(); !strings.HasPrefix(p.URL, "/signin") || send("Accept", "*/*").Status != 401 {
				t.Errorf("%s: %d at %s", pattern, p.Status, p.URL)
			}
		})
	})

	t.Run("refuses other pages", func(t *testing.T) {
		forEachRoute(c.SignInOperator(), other.ID, func(pattern string, send func(...string) *consoletest.Page) {
			forged := [][]string{
				{"Sec-Fetch-Site", "cross-site"},
				{"Sec-Fetch-Site", "same-site", "Origin", c.S3},
				{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "iframe"},
				{"Host", "rebound.invalid", "Origin", "http://rebound.invalid"},
			}
			if !strings.HasPrefix(pattern, "GET ") {
				forged = append(forged, []string{"Sec-Fetch-Site", "same-site", "Sec-Fetch-Dest", "document"})
				for _, origin := range []string{c.S3, "null", ""} {
					forged = append(forged, []string{"Sec-Fetch-Site", "", "Origin", origin})
				}
			}
			for _, header := range forged {
				if p := send(header...); p.Status != 403 || !strings.HasPrefix(p.Body, "The console ") {
					t.Errorf("%s with %q: %d", pattern, header, p.Status)
				}
			}
		})
	})

	t.Run("shows a key for one bucket nothing else", func(t *testing.T) {
		hidden := append(append([]string{canary, unnamed.ID, "all:private"}, c.Cluster.Endpoints()...), c.Cluster.BlockEndpoints()...)
		forEachRoute(c.SignIn(c.CreateKey("all,configure,history,purge:docs")), other.ID, func(pattern string, send func(...string) *consoletest.Page) {
			p := send().ExpectNo(hidden...)
			if p.Status >= 500 || !strings.Contains(p.Header.Get("Content-Security-Policy"), "default-src 'none'") {
				t.Errorf("%s: %d with %v: %s", pattern, p.Status, p.Header, p.Text())
			}
		})
	})

	if after, err := c.Client.Stat(t.Context(), "private", "plan"); err != nil || after.Version != before.Version {
		t.Errorf("the object was changed: %+v, %v", after, err)
	}
	if after, err := admin.New(c.Client).Key(t.Context(), other.ID); err != nil || !proto.Equal(after.GetVersion(), key.GetVersion()) {
		t.Errorf("the key was changed: %v, %v", after, err)
	}

	// The same requests do reach the key.
	forEachRoute(c.SignInOperator(), other.ID, func(pattern string, send func(...string) *consoletest.Page) {
		if pattern == "POST /keys/revoke" {
			send().Expect(200)
		}
	})
	if _, err := admin.New(c.Client).Key(t.Context(), other.ID); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("after an operator's request: %v", err)
	}
}

// Without TLS, the metaservers would take any secret.
func TestAnOpenClusterTakesNoKeys(t *testing.T) {
	t.Parallel()
	cfg := web.Config{Client: ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client(), URL: "https://console.invalid", Logger: slog.New(slog.DiscardHandler)}
	cfg.OwnKey.ID, cfg.OwnKey.Secret = "own", "its secret"
	s, err := web.New(cfg)
	must(t, err)
	defer s.Close()
	server := httptest.NewServer(s)
	defer server.Close()
	b := consoletest.NewBrowser(t, server.URL)
	b.Post("/signin", "id", "any", "secret", "its secret").Expect(403)
	b.Post("/signin", "id", "own", "secret", "another secret").Expect(403)
	b.Post("/signin", "link", "own:its secret").Expect(403)
	b.Post("/signin", "id", "own", "secret", "its secret").Expect(404, "Operator")

	// As behind a proxy that ends TLS.
	p := b.Do("POST", "/signin", strings.NewReader("id=own&secret=its+secret"), "Content-Type", "application/x-www-form-urlencoded",
		"Accept", "*/*", "Host", "console.invalid", "Origin", cfg.URL).Expect(200)
	if cookie := p.Header.Get("Set-Cookie"); !strings.Contains(cookie, "; Secure") {
		t.Errorf("the cookie is %s", cookie)
	}
}

// The policy would block these in a browser, and only on the page that has them.
func TestPagesHaveNothingInlineOrForeign(t *testing.T) {
	forbidden := regexp.MustCompile(`<script>|<style|\s(style|on[a-z]+)="|(src|href)="(https?:)?//|\.(inner|outer)HTML\s*\+?=|insertAdjacentHTML`)
	for _, section := range console.Sections(nil) {
		must(t, fs.WalkDir(section.Files, ".", func(path string, _ fs.DirEntry, err error) error {
			text, _ := fs.ReadFile(section.Files, path)
			if found := forbidden.Find(text); found != nil {
				t.Errorf("%s has %s", path, found)
			}
			return err
		}))
	}
}
