package web

import (
	"net/netip"
	"net/url"
	"strings"
)

// ConsoleURL returns where browsers reach the console.
func (r *Request) ConsoleURL() string { return r.server.url.String() }

// findOrigin returns the address at which this browser reaches the console. Behind a tunnel or a container's port
// mapping, it differs from ConsoleURL.
func (r *Request) findOrigin() string {
	switch {
	case r.server.isProxied(r.Request):
		return r.ConsoleURL()
	case r.TLS != nil:
		return "https://" + r.Host
	case strings.EqualFold(r.Host, r.server.url.Host): // another proxy may have terminated TLS
		return r.ConsoleURL()
	}
	return "http://" + r.Host
}

// WarnOfEndpoint returns a warning if S3.Endpoint is only the address of a listener that others may not reach, or else "".
func (r *Request) WarnOfEndpoint() string {
	u, err := url.Parse(r.S3.Endpoint)
	if err != nil || !r.S3.LacksPublicURL {
		return ""
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	switch {
	case ip.IsLoopback() || u.Hostname() == "localhost":
		return "Only the server's own machine reaches " + r.S3.Endpoint + ". For others, start the server with `--s3-url` and the public URL of S3."
	case !strings.EqualFold(u.Hostname(), (&url.URL{Host: r.Host}).Hostname()):
		return "The server listens at " + r.S3.Endpoint + ". If clients reach S3 at another URL, start it with `--s3-url`."
	}
	return ""
}
