package website

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// Request is what a redirect depends on.
type Request struct {
	// Origin is the scheme and host of the request. Both must be set.
	Origin
	// Key is the decoded path without its first slash, and Query is encoded.
	Key, Query string
}

// FindRedirect returns the status and the location of the first redirect that applies, or 0. isMissing means that the site
// has no public object for the request. A site does not tell private objects from missing ones, so that meets the
// conditions 403 and 404 alike.
func (c Config) FindRedirect(q Request, isMissing bool) (status int, location string) {
	if all := c.RedirectAllRequestsTo; all != nil {
		return http.StatusMovedPermanently, q.locate(*all, escape(q.Key))
	}
	for _, r := range c.RoutingRules {
		when := *cmp.Or(r.Condition, &Condition{})
		rest, hasPrefix := strings.CutPrefix(q.Key, when.KeyPrefix)
		if !hasPrefix || when.ErrorCode != "" && (!isMissing || when.ErrorCode != "403" && when.ErrorCode != "404") {
			continue
		}
		path := escape(q.Key)
		if with := r.Redirect.ReplaceKeyWith; with != nil {
			path = escapeReplacement(*with)
		} else if with := r.Redirect.ReplaceKeyPrefixWith; with != nil {
			path = escapeReplacement(*with) + escape(rest)
		}
		status, _ = strconv.Atoi(r.Redirect.Code)
		return cmp.Or(status, http.StatusMovedPermanently), q.locate(r.Redirect.Origin, path)
	}
	return 0, ""
}

// FolderLocation returns the location of the request with a slash after its path.
func (q Request) FolderLocation() string {
	path := "/" + escape(q.Key) + "/"
	if strings.HasPrefix(path, "//") { // A browser would take what follows for a host.
		path = "/." + path
	}
	return q.withQuery(path)
}

func (q Request) locate(to Origin, path string) string {
	return q.withQuery(cmp.Or(to.Protocol, q.Protocol) + "://" + strings.TrimSuffix(cmp.Or(to.HostName, q.HostName), "/") + "/" + path)
}

// withQuery keeps the query of the request, unless the location has its own or a fragment.
func (q Request) withQuery(location string) string {
	if q.Query == "" || strings.ContainsAny(location, "?#") {
		return location
	}
	return location + "?" + q.Query
}

func escape(key string) string { return (&url.URL{Path: "/" + key}).EscapedPath()[1:] }

// escapeReplacement leaves a query or a fragment as it is. Single-page applications redirect to "#!/".
func escapeReplacement(text string) string {
	if at := strings.IndexAny(text, "?#"); at >= 0 {
		return escape(text[:at]) + text[at:]
	}
	return escape(text)
}
