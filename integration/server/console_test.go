//go:build scenarios

package server

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/machines"
)

// signIn sends the form of a console's first page. It returns the status and the text of the page that follows.
func signIn(t *testing.T, c http.Client, console string, form url.Values) string {
	t.Helper()
	c.Jar, _ = cookiejar.New(nil)
	return postForm(t, c, console, "/signin", form)
}

func postForm(t *testing.T, c http.Client, console, path string, form url.Values) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, console+path, strings.NewReader(form.Encode()))
	must(t, err)
	r.Header = http.Header{"Origin": {console}, "Accept": {"text/html"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	ans, err := c.Do(r)
	must(t, err)
	defer ans.Body.Close()
	text, err := io.ReadAll(ans.Body)
	must(t, err)
	return ans.Status + " " + ans.Request.URL.Path + "\n" + string(text)
}

func createLink(t *testing.T, m *Machine, console string) url.Values {
	t.Helper()
	var printed struct{ Link string }
	must(t, json.Unmarshal([]byte(m.Run("console", "link", console, "-o", "json")), &printed))
	return url.Values{"link": {strings.TrimPrefix(printed.Link, console+"/signin#link=")}}
}

func TestConsole(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("a")
	NewLoad(t, m.S3(first, first.Key()))
	expect(t, signIn(t, http.Client{}, first.Console, url.Values{"id": {first.AccessKey}, "secret": {first.SecretKey}}), " /buckets\n", first.AccessKey)
	link := createLink(t, m, first.Console)
	expect(t, signIn(t, http.Client{}, first.Console, link), "200 OK /\n", "console transfers on this machine")
	expect(t, signIn(t, http.Client{}, first.Console, link), "403 Forbidden", "used already")
	if strings.Contains(m.Output()+m.Log(), "#link=") {
		t.Error("the log has a link that signs in")
	}
	m.Stop()

	address := strings.TrimPrefix(first.Console, "http://")
	busy, err := net.Listen("tcp", address)
	must(t, err)
	defer busy.Close()
	expect(t, m.Refused("a", "--console-listen", address), "is in use", "--console-listen")
	if second := m.Start("a"); second.Console != "" {
		t.Errorf("the port is busy, and the server prints %s", second.Console)
	}
	m.Stop()
	expect(t, m.Log(), "the console is not served")
}

func TestConsoleBeyondLoopback(t *testing.T) {
	bays := newBays(t, 1)
	network, err := machines.New()
	must(t, err)
	t.Cleanup(func() { _ = network.Close() })
	host, err := network.Add("one")
	must(t, err)
	m := NewMachine(t, ashlar, host)
	first := m.Start(bays[0].dir, "--listen", m.Address)
	if first.Console != "https://"+m.Address+":7490" {
		t.Fatalf("the console is at %s", first.Console)
	}
	browser := *m.S3(first, first.Key()).HTTP
	expect(t, signIn(t, browser, first.Console, createLink(t, m, first.Console)), "200 OK /\n", "Overview")
	testTokenEndsWithKey(t, m, browser, first.Console)
	browser.Jar, _ = cookiejar.New(nil)
	expect(t, postForm(t, browser, first.Console, "/signin", createLink(t, m, first.Console)), "200 OK /\n")
	expect(t, postForm(t, browser, first.Console, "/cluster/add", nil), "200 OK", "ASHLAR_SERVER_TOKEN=ashlar-join", "Stay signed in")
	ans, err := browser.Get("http://" + m.Address + ":7490/signin")
	must(t, err)
	defer ans.Body.Close()
	if at := ans.Request.URL.String(); at != first.Console+"/signin" {
		t.Errorf("plain HTTP ends at %s", at)
	}
	m.Stop()
	if second := m.Start(bays[0].dir, "--listen", m.Address, "--s3-listen", "127.0.0.1:7480", "--allow-http"); second.Console != "http://127.0.0.1:7490" {
		t.Errorf("S3 is on loopback, and the console at %s", second.Console)
	}
}

// testTokenEndsWithKey: a stolen admin key leaves no join token behind when it is revoked.
func testTokenEndsWithKey(t *testing.T, m *Machine, browser http.Client, console string) {
	var key struct{ ID, Secret string }
	must(t, json.Unmarshal([]byte(m.Run("key", "create", "--allow", "admin", "-o", "json")), &key))
	browser.Jar, _ = cookiejar.New(nil)
	expect(t, postForm(t, browser, console, "/signin", url.Values{"id": {key.ID}, "secret": {key.Secret}}), "200 OK /\n")
	listTokens := func() (ids []string) {
		var tokens []struct{ ID string }
		must(t, json.Unmarshal([]byte(m.Run("token", "list", "-o", "json")), &tokens))
		for _, token := range tokens {
			ids = append(ids, token.ID)
		}
		return ids
	}
	before := listTokens()
	expect(t, postForm(t, browser, console, "/cluster/add", nil), "200 OK", "ASHLAR_SERVER_TOKEN=ashlar-join", "It expires if the key")
	made := slices.DeleteFunc(listTokens(), func(id string) bool { return slices.Contains(before, id) })
	m.Run("key", "revoke", key.ID)
	if after := listTokens(); len(made) != 1 || slices.Contains(after, made[0]) {
		t.Errorf("the key has made the tokens %v, and %v are left after its revocation", made, after)
	}
}
