package serve

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/setup/bucketsetting"
	"github.com/ashlar/ashlar/protocol"
)

// checkURLs validates --s3-url and --website-url, and normalizes them to the form that clients send.
func (f *gatewayFlags) checkURLs() error {
	if f.s3URL != "" {
		u, err := parsePublicURL("s3-url", f.s3URL)
		if err != nil {
			return err
		}
		if bucket, below := strings.CutSuffix(u.Hostname(), "."+strings.ToLower(f.domain)); below && f.domain != "" {
			return protocol.Errorf(protocol.InvalidArgument, "with --domain %s, the host of --s3-url would name the bucket %s; use --domain %s",
				f.domain, bucket, u.Hostname())
		}
		f.s3URL = u.String()
	}
	if f.websiteURL == "" {
		return nil
	}
	// Accept the URL as the server prints it, with the placeholder BUCKET.
	u, err := parsePublicURL("website-url", strings.Replace(f.websiteURL, "://BUCKET.", "://", 1))
	if err != nil {
		return err
	}
	f.websiteURL, f.websiteDomain = u.String(), cmp.Or(f.websiteDomain, u.Hostname())
	switch {
	case f.websiteListen == "":
		return protocol.Errorf(protocol.InvalidArgument, "--website-url needs --website-listen; name the address to which the proxy forwards")
	case net.ParseIP(u.Hostname()) != nil:
		return protocol.Errorf(protocol.InvalidArgument,
			"--website-url needs a domain name, because each website is at BUCKET.DOMAIN; %s is an IP address", u.Hostname())
	case !strings.EqualFold(f.websiteDomain, u.Hostname()):
		return protocol.Errorf(protocol.InvalidArgument, "--website-url has the domain %s, and --website-domain is %s; remove --website-domain",
			u.Hostname(), f.websiteDomain)
	}
	return nil
}

// parsePublicURL parses the gateway's external URL. It refuses a path prefix: a proxy would have to strip it, which
// would invalidate S3 signatures.
func parsePublicURL(flag, input string) (*url.URL, error) {
	u, err := url.Parse(strings.ToLower(strings.TrimSpace(input)))
	if err != nil || !isOrigin(u) {
		return nil, protocol.Errorf(protocol.InvalidArgument, "--%s must look like https://example.com or http://192.0.2.1:9000, without a path, not %s",
			flag, protocol.Quote(input))
	}
	usualPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	return &url.URL{Scheme: u.Scheme, Host: strings.TrimSuffix(u.Host, usualPort)}, nil
}

// isOrigin reports whether u has only a scheme, a host and maybe a port, to which a browser can connect.
func isOrigin(u *url.URL) bool {
	host, ip := u.Hostname(), net.ParseIP(u.Hostname())
	port, err := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	isHost := host != "" && !ip.IsUnspecified() && (ip != nil || plainHostName.MatchString(host)) && !strings.HasSuffix(u.Host, ":")
	return isHost && err == nil && port > 0 && (u.Scheme == "http" || u.Scheme == "https") && strings.TrimSuffix(u.String(), "/") == u.Scheme+"://"+u.Host
}

// checkOrigins rewrites --cors-origins as browsers send them, and refuses a value that no Origin header can match.
func (f *gatewayFlags) checkOrigins() error {
	for i, input := range f.corsOrigins {
		origin, err := bucketsetting.ParseOrigin(input)
		if err != nil {
			return protocol.Errorf(protocol.InvalidArgument, "--cors-origins: %w", err)
		}
		f.corsOrigins[i] = origin
	}
	return nil
}
