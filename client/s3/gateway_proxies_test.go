package s3_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// forwarded returns a request with these lines of headers.
func forwarded(from, lines string) *http.Request {
	r := &http.Request{RemoteAddr: from, Host: "inner:7480", Header: http.Header{}}
	for line := range strings.Lines(lines) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
		r.Header.Add(name, value)
	}
	return r
}

func TestProxies(t *testing.T) {
	proxies, err := s3.ParseProxies([]string{"10.0.0.0/24", " ::1"})
	if err != nil {
		t.Fatal(err)
	}
	const (
		proxy, stranger = "10.0.0.1:5", "192.0.2.9:5"
		all             = "X-Forwarded-For: 192.0.2.1\nX-Forwarded-Proto: https\nX-Forwarded-Host: outer"
	)
	named := s3.Config{TrustedProxies: proxies}
	for name, c := range map[string]struct {
		cfg                           s3.Config
		from, lines, remote, endpoint string
	}{
		"a proxy":                   {named, proxy, all, "192.0.2.1", "https://outer"},
		"a stranger":                {named, stranger, all, stranger, "http://inner:7480"},
		"no list: only the scheme":  {s3.Config{}, stranger, all, stranger, "https://inner:7480"},
		"no list: nothing":          {s3.Config{OnlyTrustedProxies: true}, stranger, all, stranger, "http://inner:7480"},
		"no headers":                {named, proxy, "", proxy, "http://inner:7480"},
		"RFC 7239":                  {named, "[::1]:5", `Forwarded: For="[2001:db8::1]:9";proto=https;host="outer:8443"`, "2001:db8::1", "https://outer:8443"},
		"the client's own claim":    {named, proxy, "X-Forwarded-For: 10.0.0.7\nX-Forwarded-For: 192.0.2.1\nX-Forwarded-Proto: https, http", "192.0.2.1", "http://inner:7480"},
		"an open quote":             {named, proxy, `Forwarded: for=10.0.0.7;host="x, for=192.0.2.1`, "192.0.2.1", "http://inner:7480"},
		"two proxies":               {named, proxy, "Forwarded: for=192.0.2.1;proto=https, for=10.0.0.2;proto=http", "192.0.2.1", "https://inner:7480"},
		"two proxies, one scheme":   {named, proxy, "X-Forwarded-For: 192.0.2.1, 10.0.0.2\nX-Forwarded-Proto: https", "192.0.2.1", "https://inner:7480"},
		"a hidden client":           {named, proxy, "Forwarded: for=192.0.2.1, for=unknown", proxy, "http://inner:7480"},
		"a host without its port":   {named, proxy, "X-Forwarded-Host: inner", proxy, "http://inner:7480"},
		"a host that is not a host": {named, proxy, "X-Forwarded-Host: outer/path", proxy, "http://inner:7480"},
	} {
		if remote, endpoint := s3.FollowProxy(c.cfg, forwarded(c.from, c.lines)); remote != c.remote || endpoint != c.endpoint {
			t.Errorf("%s: from %s to %s", name, remote, endpoint)
		}
	}
	for _, bad := range []string{"", "proxy", "10.0.0.1:80", "10.0.0.0/33"} {
		if _, err := s3.ParseProxies([]string{bad}); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// FuzzProxies: whatever a client sends, the address that the proxy appends counts.
func FuzzProxies(f *testing.F) {
	f.Add(`for="[::1]:2";proto=https, "`)
	proxies, _ := s3.ParseProxies([]string{"10.0.0.1"})
	f.Fuzz(func(t *testing.T, claim string) {
		for name, appended := range map[string]string{"Forwarded": ", for=192.0.2.1", "X-Forwarded-For": ", 192.0.2.1"} {
			r := forwarded("10.0.0.1:5", "")
			r.Header.Set(name, claim+appended)
			if remote, _ := s3.FollowProxy(s3.Config{TrustedProxies: proxies}, r); remote != "192.0.2.1" {
				t.Errorf("%s: %s", name, remote)
			}
		}
	})
}
