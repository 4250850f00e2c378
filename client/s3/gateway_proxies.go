package s3

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// Proxies are the addresses of reverse proxies.
type Proxies []netip.Prefix

// ParseProxies reads IP addresses and CIDR ranges. The error is InvalidArgument.
func ParseProxies(list []string) (Proxies, error) {
	var proxies Proxies
	for _, text := range list {
		text = strings.TrimSpace(text)
		prefix, err := netip.ParsePrefix(text)
		if one, bad := netip.ParseAddr(text); bad == nil {
			one = one.Unmap()
			prefix, err = one.Prefix(one.BitLen())
		}
		if err != nil {
			return nil, protocol.Errorf(protocol.InvalidArgument, "%s is neither an IP address nor a CIDR range such as 10.0.0.0/24", protocol.Quote(text))
		}
		proxies = append(proxies, prefix)
	}
	return proxies, nil
}

// Contains reports whether addr is one of the proxies.
func (p Proxies) Contains(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
}

// ClientOf returns the address of the client for which one of the proxies has sent r. It returns false if r comes from
// elsewhere, or names no client.
func (p Proxies) ClientOf(r *http.Request) (netip.Addr, bool) {
	if !p.Contains(parseAddress(r.RemoteAddr)) {
		return netip.Addr{}, false
	}
	client, _ := p.findClient(r.Header)
	return client, client.IsValid()
}

// maxUnverifiedClients bounds the addresses that UnverifiedClients takes from each header.
const maxUnverifiedClients = 8

// UnverifiedClients returns the addresses that r's forwarding headers name, and for which none of the proxies vouches.
// They may be true or forged, so they can only restrict the request. The result is "unknown" if an untrusted peer acts
// for a client whose address it hides.
func (p Proxies) UnverifiedClients(r *http.Request) (clients []string) {
	lists := [][]string{forwardedValues(r.Header, "X-Forwarded-For", "for")}
	if _, isVouchedFor := p.ClientOf(r); isVouchedFor {
		_, hops := p.findClient(r.Header)
		lists[0] = lists[0][:len(lists[0])-1-hops]
	} else {
		// A proxy that sets one of these headers passes the others on as the client has sent them.
		lists = append(lists, forwardedValues(r.Header, "", "for"), r.Header["X-Real-Ip"])
	}
	hidesClient := false
	for _, list := range lists {
		// Proxies append, so a client cannot push its own address out of the last ones.
		for _, text := range list[max(len(list)-maxUnverifiedClients, 0):] {
			if address := parseAddress(text); address.IsValid() {
				clients = append(clients, address.String())
			} else if text != "" {
				hidesClient = true
			}
		}
	}
	if len(clients) == 0 && hidesClient && !p.Contains(parseAddress(r.RemoteAddr)) {
		return []string{"unknown"}
	}
	slices.Sort(clients)
	return slices.Compact(clients)
}

// findClient returns the last address in the forwarding headers that is not a trusted proxy, and the number of proxies
// listed after it. Each proxy appends its peer's address, so any earlier entry could be forged by the client.
func (p Proxies) findClient(h http.Header) (client netip.Addr, hops int) {
	seen := forwardedValues(h, "X-Forwarded-For", "for")
	for i, text := range slices.Backward(seen) {
		client, hops = parseAddress(text), len(seen)-1-i
		if !p.Contains(client) {
			break
		}
	}
	return client, hops
}

// followProxy restores the client's address, scheme and host from a reverse proxy's forwarding headers. It must run
// early, because a form upload replaces the headers with its fields.
func (q *request) followProxy() {
	r, cfg := q.http, &q.gateway.cfg
	q.secure, q.isTLSProven = r.TLS != nil, r.TLS != nil
	q.forwardedFor = cfg.TrustedProxies.UnverifiedClients(r)
	if len(cfg.TrustedProxies) == 0 {
		if !q.secure && !cfg.OnlyTrustedProxies {
			schemes := forwardedValues(r.Header, "X-Forwarded-Proto", "proto")
			q.secure = len(schemes) > 0 && strings.EqualFold(schemes[0], "https")
		}
		return
	}
	if !cfg.TrustedProxies.Contains(parseAddress(r.RemoteAddr)) {
		return
	}
	client, hops := cfg.TrustedProxies.findClient(r.Header)
	if client.IsValid() {
		r.RemoteAddr = client.String()
	}
	// A proxy may either replace X-Forwarded-Proto and X-Forwarded-Host or append to them. Take the value from the
	// trusted proxy nearest to the client.
	atEdge := func(values []string) string {
		if len(values) == 0 {
			return ""
		}
		return values[max(len(values)-1-hops, 0)]
	}
	if scheme := atEdge(forwardedValues(r.Header, "X-Forwarded-Proto", "proto")); scheme != "" {
		q.secure = strings.EqualFold(scheme, "https")
	}
	q.isTLSProven, q.isProxied = q.secure, true
	// Keep Host if it only adds a port. Many proxies omit the port from X-Forwarded-Host, but the signature covers it.
	if host := atEdge(forwardedValues(r.Header, "X-Forwarded-Host", "host")); isHost(host) &&
		!strings.HasPrefix(strings.ToLower(r.Host), strings.ToLower(host)+":") {
		r.Host = host
	}
}

// forwardedValues returns what each proxy says, the one next to the client first. It reads header, or if there is none,
// a parameter of Forwarded (RFC 7239). It ignores quoting: no valid value has a comma or semicolon, and a client's open
// quote must not hide what a proxy has appended.
func forwardedValues(h http.Header, header, parameter string) (values []string) {
	for _, line := range h[header] {
		for value := range strings.SplitSeq(line, ",") {
			values = append(values, strings.TrimSpace(value))
		}
	}
	if values != nil {
		return values
	}
	for _, line := range h["Forwarded"] {
		for hop := range strings.SplitSeq(line, ",") {
			found := ""
			for pair := range strings.SplitSeq(hop, ";") {
				if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); strings.EqualFold(name, parameter) {
					found = strings.Trim(value, `"`)
				}
			}
			values = append(values, found)
		}
	}
	return values
}

// parseAddress reads an IP address with or without a port. It returns the zero Addr for anything else.
func parseAddress(text string) netip.Addr {
	if at, err := netip.ParseAddrPort(text); err == nil {
		return at.Addr().Unmap().WithZone("")
	}
	addr, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	return addr.Unmap().WithZone("")
}

// isHost reports whether text has only the characters of a host and its port.
func isHost(text string) bool {
	return text != "" && len(text) <= protocol.MaxAddressLength && !strings.ContainsFunc(text, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-._:[]", r)
	})
}
