//go:build scenarios

package console_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

var must = consoletest.Must

func isSignedIn(b *consoletest.Browser) bool {
	return !strings.HasPrefix(b.Get("/nothing").URL, "/signin")
}

// losingConn breaks in place of a response whenever loses says so.
type losingConn struct {
	net.Conn
	loses func() bool
}

func (c losingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.loses() {
		return 0, cmp.Or(c.Close(), io.ErrUnexpectedEOF)
	}
	return n, err
}

// startLosingRelay returns an address whose connections lead to a server through a losingConn.
func startLosingRelay(t *testing.T, server string, loses func() bool) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", server)
			if err != nil {
				_ = near.Close()
				continue
			}
			go forward(far, near)
			go forward(near, losingConn{far, loses})
		}
	}()
	return ln.Addr().String()
}

// The parts share a console, and each leaves its clock so that no failure counts for the next.
func TestSignIn(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator := admin.New(c.Client)
	run := func(name string, test func(t *testing.T, b *consoletest.Browser)) {
		t.Run(name, func(t *testing.T) { test(t, consoletest.NewBrowser(t, c.URL)) })
		c.Advance(web.FailureWindow)
	}

	run("leads back, but not to another site", func(t *testing.T, b *consoletest.Browser) {
		if got := b.Get("/nothing?a=b").Expect(200, "Access key ID").URL; got != web.URL("/signin", "next", "/nothing?a=b") {
			t.Errorf("a stranger is sent to %s", got)
		}
		for next, want := range map[string]string{"/nothing?a=b": "/nothing?a=b", "//elsewhere.invalid": "/", `/\elsewhere.invalid`: "/", "https://elsewhere.invalid": "/", "/\t/elsewhere.invalid": "/"} {
			form := web.URL("", "link", consoletest.TokenOf(c.NewLink()), "next", next)[1:]
			p := b.Do("POST", "/signin", strings.NewReader(form), "Content-Type", "application/x-www-form-urlencoded", "Accept", "*/*")
			if p.Body != fmt.Sprintf(`{"location":%q}`, want) {
				t.Errorf("%q leads to %s", next, p.Body)
			}
			if cookie := p.Header.Get("Set-Cookie"); !strings.Contains(cookie, "HttpOnly") || !strings.Contains(cookie, "SameSite=Lax") {
				t.Errorf("the cookie is %s", cookie)
			}
		}
	})

	run("a link works once, and not for long", func(t *testing.T, b *consoletest.Browser) {
		used, old := consoletest.TokenOf(c.NewLink()), consoletest.TokenOf(c.NewLink())
		b.Post("/signin", "link", used).Expect(200, "Overview")
		b.Post("/signin", "link", used).Expect(403, "used already")
		c.Advance(web.LinkLifetime)
		b.Post("/signin", "link", old).Expect(403, "used already")
		c.Advance(web.SignInLifetime)
		if isSignedIn(b) {
			t.Error("the sign-in does not expire")
		}
	})

	run("the link of another process works once, and leaves no key", func(t *testing.T, _ *consoletest.Browser) {
		link, err := web.CreateLink(t.Context(), c.Client, c.URL)
		must(t, err)
		var tries sync.WaitGroup
		var winners atomic.Int32
		var winner *consoletest.Browser
		for range 4 {
			tries.Go(func() {
				b := consoletest.NewBrowser(t, c.URL)
				if b.Post("/signin", "link", consoletest.TokenOf(link), "next", "/signin").Status == 200 && winners.Add(1) == 1 {
					winner = b
				}
			})
		}
		if tries.Wait(); winners.Load() != 1 {
			t.Fatalf("one link has signed in %d browsers", winners.Load())
		}
		winner.Get("/").Expect(200, "Overview")
		winner.Post("/signout").Expect(200, "Sign in")
		wait.Until(t, "no key is left", func() bool {
			for _, err := range operator.Keys(t.Context()) {
				must(t, err)
				return false
			}
			return true
		})
	})

	run("such a link works if an answer is lost", func(t *testing.T, _ *consoletest.Browser) {
		link, err := web.CreateLink(t.Context(), c.Client, c.URL)
		must(t, err)
		id, _, _ := strings.Cut(consoletest.TokenOf(link), ":")
		unused, err := operator.Key(t.Context(), id)
		must(t, err)
		var isLost atomic.Bool
		losesAnswer := func() bool {
			now, _ := operator.Key(t.Context(), id)
			return !proto.Equal(now.GetVersion(), unused.GetVersion()) && !isLost.Swap(true)
		}
		relay := startLosingRelay(t, c.Connection.Endpoints[0], losesAnswer)
		cfg := c.Config
		cfg.OpenWithKey = func(ctx context.Context, key access.Key) (*client.Client, error) {
			own := c.Connection
			own.Key, own.Endpoints = key, []string{relay}
			return client.Open(ctx, own)
		}
		b := c.Serve(cfg)
		b.Post("/signin", "link", consoletest.TokenOf(link), "next", "/signin").Expect(200)
		if !isLost.Load() || !isSignedIn(b) {
			t.Errorf("an answer was lost: %v", isLost.Load())
		}
		b.Post("/signin", "link", consoletest.TokenOf(link)).Expect(403, "used already")
	})

	run("no wait is shorter than the timeout", func(t *testing.T, _ *consoletest.Browser) {
		cfg, key := c.Config, c.CreateKey("all:docs")
		cfg.CheckTimeout = time.Hour
		check := func(ctx context.Context, what string) {
			if end, _ := ctx.Deadline(); time.Until(end) < cfg.CheckTimeout/2 {
				t.Errorf("%s ends in %v", what, time.Until(end))
			}
		}
		cfg.OpenWithKey = func(ctx context.Context, key access.Key) (*client.Client, error) {
			check(ctx, "a sign-in")
			return c.Config.OpenWithKey(ctx, key)
		}
		c.Serve(cfg).Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/signin").Expect(200)
	})

	run("another key is no link, and is not revoked as one", func(t *testing.T, b *consoletest.Browser) {
		key := c.CreateKey("admin")
		b.Post("/signin", "link", key.Text()).Expect(403)
		b.Post("/signin", "id", key.ID, "secret", key.SecretText()).Expect(200, "Overview").ExpectNo(key.SecretText())
	})

	run("ends with its key", func(t *testing.T, _ *consoletest.Browser) {
		revoked, rotated := c.CreateKey("admin"), c.CreateKey("all:docs")
		one, two := c.SignIn(revoked), c.SignIn(rotated)
		must(t, operator.RevokeKey(t.Context(), revoked.ID))
		one.Get("/").Expect(200, "You were signed out")
		if !isSignedIn(two) {
			t.Fatal("the sign-in of another key has ended")
		}
		_, err := operator.RotateKey(t.Context(), rotated.ID, 0)
		must(t, err)
		two.Do("GET", "/nothing", nil, "Accept", "*/*").Expect(401)
	})

	run("ends with the sessions of its user", func(t *testing.T, _ *consoletest.Browser) {
		ann := &pb.IdentityRef{Kind: identities.User, Name: "ann"}
		_, err := operator.PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: ann.Kind, Name: ann.Name}})
		must(t, err)
		key := c.CreateKeyAs(&pb.KeyCreateRequest{User: "ann"})
		before, other := c.SignIn(key), c.SignIn(c.CreateKey("admin"))
		must(t, operator.RevokeSessions(t.Context(), &pb.SessionsRevokeRequest{Identity: ann}))
		after := c.SignIn(key)
		if isSignedIn(before) || !isSignedIn(after) || !isSignedIn(other) {
			t.Error("the revocation has not ended exactly the earlier sign-in of its user")
		}
		must(t, operator.RevokeSessions(t.Context(), &pb.SessionsRevokeRequest{All: true}))
		if isSignedIn(after) || isSignedIn(other) {
			t.Error("a sign-in has outlasted the revocation of all sessions")
		}
	})

	run("a copy of the cookie ends with the sign-out", func(t *testing.T, thief *consoletest.Browser) {
		b := c.SignInOperator()
		r, _ := http.NewRequestWithContext(t.Context(), "GET", c.URL, nil)
		thief.HTTP.Jar.SetCookies(r.URL, b.HTTP.Jar.Cookies(r.URL))
		thief.Get("/").Expect(200, "Overview")
		b.Post("/signout")
		if isSignedIn(thief) {
			t.Error("the cookie still works")
		}
	})

	run("one key has a limited number", func(t *testing.T, _ *consoletest.Browser) {
		first, other := c.SignInOperator(), c.SignIn(c.CreateKey("all:docs"))
		for range 16 {
			c.SignInOperator()
		}
		if isSignedIn(first) || !isSignedIn(other) {
			t.Error("the wrong sign-in has ended")
		}
	})

	run("a pasted secret may have spaces around it", func(t *testing.T, b *consoletest.Browser) {
		key := c.CreateKey("all:docs")
		b.Post("/signin", "id", key.ID, "secret", " "+key.SecretText()+" \t").Expect(200, "Buckets")
	})

	run("a restart is not blamed on the key", func(t *testing.T, b *consoletest.Browser) {
		key := c.CreateKey("all:docs")
		b.Post("/signin", "id", key.ID, "secret", key.SecretText()).Expect(200)
		b.Get("/signin?ended=1").Expect(200, "key may have expired").ExpectNo("restarted")
		address, err := url.Parse(c.URL)
		must(t, err)
		next := c.Serve(c.Config)
		next.Header.Set("Host", address.Host)
		next.Header.Set("Cookie", b.HTTP.Jar.Cookies(address)[0].String())
		next.Get("/signin?ended=1").Expect(200, "the console has restarted").ExpectNo("key may have expired")
	})

	run("failures are limited, and do not tell which ids exist", func(t *testing.T, b *consoletest.Browser) {
		key, other := c.CreateKey("admin"), c.CreateKey("admin")
		for i := range web.MaxFailures {
			id := []string{key.ID, "ASHKAEBAGBAFAYDQQCIK", "", "<b>"}[i%4]
			b.Post("/signin", "id", id, "secret", other.SecretText()).Expect(403, "The access key ID or the secret is wrong")
		}
		if p := b.Post("/signin", "id", key.ID, "secret", key.SecretText()); p.Status < 400 || !strings.Contains(p.Text(), "Too many") {
			t.Errorf("after the limit: %d %s", p.Status, p.Text())
		}
		c.SignInOperator()
		b.Post("/signin", "link", key.Text()).Expect(429)
		link, err := web.CreateLink(t.Context(), c.Client, c.URL)
		must(t, err)
		b.Post("/signin", "link", consoletest.TokenOf(link), "next", "/keys").Expect(200, "Create key")
		c.Advance(web.FailureWindow)
		c.SignIn(key)
	})
}
