package server

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/server/gateway"
)

// listenForWebsites opens the port of --website-listen, after that of S3. It has the same certificate, and the same rules for
// plain HTTP.
func (g *Gateway) listenForWebsites(place gatewayPlace, address string) error {
	if address == "" {
		return nil
	}
	if g.cfg.Certificate == nil && !g.cfg.AllowHTTP {
		if err := gateway.CheckAddress(address, ", name a certificate with --https-cert, or accept plain HTTP with --allow-http"); err != nil {
			return BlameFlag("website-listen", err)
		}
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	g.cfg.Website, g.closers = listener, append(g.closers, listener)
	if g.reserveHostOf(g.publicURL); g.isBeyondLoopback() && !g.hasOwnCertificate() {
		g.reserveHostOf(g.url)
	}
	sites := &g.cfg.S3.Websites
	if sites.Reserved = append(sites.Reserved, g.cfg.S3.Domain); place.machine != nil {
		sites.Reserved = append(sites.Reserved, place.machine.host)
	}
	return nil
}

// reserveHostOf prevents a bucket website from being served at the URL's host name. Otherwise anyone who can create a
// bucket of that name would have access to the host's cookies.
func (g *Gateway) reserveHostOf(address string) {
	g.cfg.S3.Websites.Reserved = append(g.cfg.S3.Websites.Reserved, hostOf(address))
}

func hostOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

func (g *Gateway) isBeyondLoopback() bool { return !g.listener.Addr().(*net.TCPAddr).IP.IsLoopback() }

// hasOwnCertificate reports whether the operator supplied a certificate with --https-cert. The listeners' URLs then
// take their host name from the certificate, although that name may be intended for a bucket website.
func (g *Gateway) hasOwnCertificate() bool {
	_, is := g.cfg.Certificate.(*gateway.Certificate)
	return is
}

// excludedHosts returns the reserved host names that could otherwise be websites.
func (g *Gateway) excludedHosts() []string {
	reserved := slices.DeleteFunc(slices.Clone(g.cfg.S3.Websites.Reserved), func(host string) bool { return s3.Websites{}.BucketOf(host) == "" })
	slices.Sort(reserved)
	return slices.Compact(reserved)
}

// logWebsites logs the URL of bucket websites and the host names excluded from them, because a visitor to an excluded
// host sees only a 404.
func (g *Gateway) logWebsites() {
	if g.cfg.Website == nil {
		return
	}
	g.cfg.S3.Logger.Info("serves websites", "url", g.WebsiteURL(), "excluded_hosts", strings.Join(g.excludedHosts(), ","))
}

// isWebsite reports whether a bucket's website could be served at a host name.
func (g *Gateway) isWebsite(host string) bool {
	return g.cfg.Website != nil && g.cfg.S3.Websites.BucketOf(host) != ""
}

// WebsiteURL returns the URL of the website of a bucket named BUCKET, or "" if none are served.
func (g *Gateway) WebsiteURL() string {
	if g.cfg.Website == nil {
		return ""
	}
	if g.websiteURL != "" {
		return strings.Replace(g.websiteURL, "://", "://BUCKET.", 1)
	}
	at := g.cfg.Website.Addr().(*net.TCPAddr)
	_, port, _ := net.SplitHostPort(at.String())
	scheme, host := "http://", "BUCKET"
	if g.cfg.Certificate != nil {
		scheme = "https://"
	}
	if domain := g.cfg.S3.Websites.Domain; domain != "" {
		host += "." + domain
	} else if at.IP.IsLoopback() {
		host += ".localhost"
	}
	return scheme + net.JoinHostPort(host, port)
}
