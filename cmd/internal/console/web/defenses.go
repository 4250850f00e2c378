package web

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

const (
	// pagePolicy is the Content Security Policy of console pages. It allows only resources from the console's own
	// origin.
	pagePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; connect-src 'self'; frame-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	// storedPolicy is the Content Security Policy for object content. It sandboxes the content in a separate origin,
	// without scripts, forms and requests.
	storedPolicy = "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; media-src 'self'; frame-ancestors 'self'"
)

func setDefenses(h http.Header) {
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin") // with no-referrer, forms would have no Origin
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// Sandbox must be called before object content is written to the response. It keeps that content from running scripts
// in the console's origin.
func (r *Request) Sandbox() { r.W.Header().Set("Content-Security-Policy", storedPolicy) }

// checkSender prevents cross-site request forgery. SameSite cookies are not enough: the S3 gateway serves stored pages
// on another port of the same site.
func (s *Server) checkSender(r *http.Request) error {
	isWebsite := s.cfg.IsWebsite != nil && s.cfg.IsWebsite((&url.URL{Host: r.Host}).Hostname())
	if isWebsite || r.TLS == nil && !s.isOwnHost(r.Host) {
		return protocol.RefusedPage.Errorf("The console does not serve the name %s. Use %s, or start it with --console-url and that name.",
			protocol.Quote(r.Host), s.url)
	}
	site := r.Header.Get("Sec-Fetch-Site")
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	switch {
	case site == "same-origin":
	case isRead && (site == "" || site == "none" || r.Header.Get("Sec-Fetch-Dest") == "document"):
	case !isRead && site == "" && s.isOwnOrigin(r): // browsers send no Sec-Fetch-Site over plain HTTP
	default:
		return protocol.RefusedPage.Errorf("The console accepts this request only from its own pages.")
	}
	return nil
}

// isOwnHost reports whether a Host header is safe from DNS rebinding, in which an attacker points a name at this
// server. With TLS, the certificate rules that out.
func (s *Server) isOwnHost(header string) bool {
	host := (&url.URL{Host: header}).Hostname()
	_, err := netip.ParseAddr(host)
	return err == nil || strings.EqualFold(host, "localhost") || strings.EqualFold(host, s.url.Hostname())
}

func (s *Server) isOwnOrigin(r *http.Request) bool {
	scheme := "http://"
	if r.TLS != nil {
		scheme = "https://"
	}
	origin := r.Header.Get("Origin")
	return strings.EqualFold(origin, scheme+r.Host) || strings.EqualFold(origin, s.url.String())
}

// newCookie returns the session cookie. Browsers share cookies between all ports of a host, so the cookie's name
// includes the port.
func newCookie(r *http.Request, value string) *http.Cookie {
	c := &http.Cookie{Name: "ashlar-console", Value: value, Path: "/", HttpOnly: true, SameSite: http.SameSiteLaxMode}
	if _, port, err := net.SplitHostPort(r.Host); err == nil {
		c.Name += "-" + port
	}
	if r.TLS != nil {
		c.Name = "__Host-" + c.Name
	}
	c.Secure = r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://") // a proxy may have terminated TLS
	return c
}

// readCookie returns the value of the session cookie. It returns "" if several cookies have that name, because a page
// on another port could have injected one with a longer path.
func readCookie(r *http.Request) string {
	if found := r.CookiesNamed(newCookie(r, "").Name); len(found) == 1 {
		return found[0].Value
	}
	return ""
}
