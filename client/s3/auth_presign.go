package s3

import (
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

// MaxShare is how long a presigned URL may be valid.
const MaxShare = sigv4.MaxExpires

// Share returns a presigned URL with which everybody can read an object for some time, without a key. endpoint is the URL of a
// gateway. Share tests the URL with client, or with http.DefaultClient if that is nil, before it returns it. So it fails with protocol.NotFound if there is no such object, and
// with protocol.Unauthorized if the key may not read it.
func Share(ctx context.Context, client *http.Client, endpoint string, key OneKey, bucket, name string, valid time.Duration) (string, error) {
	return ShareTemporary(ctx, client, endpoint, key, "", bucket, name, valid)
}

// ShareTemporary is Share for credentials that may have a session token. The URL then expires no later than the STS
// session.
func ShareTemporary(ctx context.Context, client *http.Client, endpoint string, key OneKey, token, bucket, name string, valid time.Duration) (string, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return "", protocol.Errorf(protocol.InvalidArgument, "the address of a gateway must be a URL such as https://s3.example.com, not %s",
			protocol.Quote(endpoint))
	}
	if valid < time.Second || valid > MaxShare {
		return "", protocol.Errorf(protocol.InvalidArgument, "a presigned URL must be valid for 1 second to 7 days, as in S3, not for %s", valid)
	}
	if slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return part == "." || part == ".." }) {
		return "", protocol.Errorf(protocol.InvalidArgument,
			"no presigned URL can lead to %s: browsers and curl remove the parts . and .. of a path; give the object another name with `ashlar mv`",
			protocol.Quote(bucket+"/"+name))
	}
	u.Host = hostHeader(u)
	u.Path = strings.TrimSuffix(u.Path, "/") + "/" + bucket + "/" + name
	if u.RawQuery = ""; token != "" {
		u.RawQuery = sigv4.TokenHeader + "=" + sigv4.Escape(token, false)
	}
	link := sigv4.Presign(http.MethodGet, *u, key.ID, key.Secret, DefaultRegion, time.Now(), valid)
	return link, open(ctx, cmp.Or(client, http.DefaultClient), link)
}

// hostHeader returns the host as browsers and curl send it, because it is signed: in lower case, and without the
// usual port.
func hostHeader(u *url.URL) string {
	host := strings.ToLower(u.Host)
	if usual := map[string]string{"http": "80", "https": "443"}; u.Port() == "" || u.Port() == usual[u.Scheme] {
		host = strings.TrimSuffix(host, ":"+u.Port())
	}
	return host
}

// open reads the first byte of a presigned URL.
func open(ctx context.Context, client *http.Client, link string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, link, nil)
	if err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "%w", err)
	}
	r.Header.Set("Range", "bytes=0-0")
	ans, err := client.Do(r)
	if err != nil {
		return protocol.Errorf(protocol.Unavailable, "the gateway does not respond: %w", hideLink(err))
	}
	defer ans.Body.Close()
	switch ans.StatusCode {
	case http.StatusOK, http.StatusPartialContent, http.StatusRequestedRangeNotSatisfiable: // An empty object has no first byte.
		return nil
	}
	var refused errorResponse
	if err := xml.NewDecoder(io.LimitReader(ans.Body, maxXML)).Decode(&refused); err != nil {
		return protocol.Errorf(protocol.Unavailable, "%s is not an S3 gateway: it responds with %s; check the address", r.URL.Host, protocol.Quote(ans.Status))
	}
	kind := protocol.InvalidArgument
	switch {
	case ans.StatusCode == http.StatusNotFound:
		kind = protocol.NotFound
	case ans.StatusCode == http.StatusForbidden:
		kind = protocol.Unauthorized
	case ans.StatusCode >= http.StatusInternalServerError:
		kind = protocol.Unavailable
	}
	return protocol.Errorf(kind, "the gateway responds with %s", protocol.Quote(refused.Code+": "+cmp.Or(refused.Explanation, refused.Message)))
}

// hideLink removes the presigned URL from an error of net/http, because whoever reads a log could use it.
func hideLink(err error) error {
	if e, ok := err.(*url.Error); ok {
		return e.Err
	}
	return err
}
