package bench

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/xml"
	"errors"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// requestTimeout bounds one request to an S3 endpoint, with its bodies.
	requestTimeout = 10 * time.Minute
	// maxDocument bounds a response body other than object content, and maxErrorText the part of an error response that
	// is read, in bytes.
	maxDocument, maxErrorText = 16 << 20, 4 << 10
)

// Endpoint is an S3 endpoint. Buckets are addressed by path.
type Endpoint struct {
	URL string
	Key s3.OneKey
	// Token and Region may be empty, and TLS nil.
	Token, Region string
	TLS           *tls.Config
	// Bucket names an existing bucket. If it is empty, the run creates a bucket, and deletes it at the end.
	Bucket string
	// SignsBodies adds the SHA-256 of each body to its signature, as the AWS CLI and minio-go do without HTTPS.
	SignsBodies bool
}

// s3Store is the benchmark's S3 client. Like most clients over HTTPS, it signs headers but not bodies, unless
// Endpoint.SignsBodies is set. It never retries.
type s3Store struct {
	client s3test.Client
	bucket string
}

// newS3Store validates e and returns a client for it, without sending a request.
func newS3Store(e Endpoint) (*s3Store, error) {
	u, err := url.Parse(e.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		// The error omits the URL, which may contain a secret.
		return nil, protocol.Errorf(protocol.InvalidArgument, "--s3 must be a URL without a key and without a bucket, such as http://127.0.0.1:7480")
	}
	if e.Bucket != "" {
		if err := protocol.CheckBucket(e.Bucket); err != nil {
			return nil, err
		}
	}
	return &s3Store{
		bucket: cmp.Or(e.Bucket, sdkBucket+"-"+hex.EncodeToString(securerandom.Bytes(8))),
		client: s3test.Client{Endpoint: u.Scheme + "://" + u.Host, Key: e.Key, Token: e.Token, Region: e.Region, Unsigned: !e.SignsBodies, HTTP: &http.Client{
			Transport: &http.Transport{
				Proxy: http.ProxyFromEnvironment, TLSClientConfig: e.TLS, MaxIdleConnsPerHost: MaxConcurrency, DisableCompression: true,
			},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			Timeout:       requestTimeout,
		}},
	}, nil
}

func (s *s3Store) close() { s.client.HTTP.CloseIdleConnections() }

func (s *s3Store) pathOf(name string) string { return "/" + s.bucket + "/" + name }

// send fails unless the response has a status of success. The caller closes its body.
func (s *s3Store) send(ctx context.Context, q s3test.Request) (*http.Response, error) {
	response, err := s.client.Send(ctx, q)
	if err != nil || response.StatusCode/100 == 2 {
		return response, err
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(response.Body, maxErrorText)) // The status says enough.
	return nil, describeRefusal(q, response.StatusCode, text)
}

// fetch returns the whole response. It also checks the body for errors, because CompleteMultipartUpload and
// DeleteObjects report them with the status 200.
func (s *s3Store) fetch(ctx context.Context, q s3test.Request) ([]byte, http.Header, error) {
	response, err := s.send(ctx, q)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxDocument+1))
	switch {
	case err != nil:
	case len(text) > maxDocument:
		err = protocol.Errorf(protocol.TooLarge, "%s %s: the response has more than %d bytes", q.Method, q.Path, maxDocument)
	case q.Method == http.MethodPost && findElement(text, "Code") != "":
		err = describeRefusal(q, response.StatusCode, text)
	}
	return text, response.Header, err
}

// call is fetch for a request whose response body is not needed.
func (s *s3Store) call(ctx context.Context, q s3test.Request) error {
	_, _, err := s.fetch(ctx, q)
	return err
}

// refusal is an error that the endpoint has sent.
type refusal struct{ code, text string }

func (r *refusal) Error() string { return r.text }

func describeRefusal(q s3test.Request, status int, text []byte) error {
	code := findElement(text, "Code")
	said := cmp.Or(code, http.StatusText(status))
	if message := cmp.Or(findElement(text, "Explanation"), findElement(text, "Message")); message != "" {
		said += ": " + message
	}
	return &refusal{code, fmt.Sprintf("%s %s: the endpoint responded with %d %s", q.Method, q.Path, status, protocol.Quote(said))}
}

// findElement returns the text of the first XML element with this name, or "". encoding/xml would take longer
// for a page of a listing than the server that is measured.
func findElement(text []byte, name string) string {
	_, rest, _ := bytes.Cut(text, []byte("<"+name+">"))
	value, _, _ := bytes.Cut(rest, []byte("<"))
	return html.UnescapeString(string(value))
}

func (s *s3Store) createBucket(ctx context.Context) error {
	q := s3test.Request{Method: http.MethodPut, Path: "/" + s.bucket}
	if region := s.client.Region; region != "" && region != s3.DefaultRegion {
		q.Body = fmt.Appendf(nil, "<CreateBucketConfiguration><LocationConstraint>%s</LocationConstraint></CreateBucketConfiguration>",
			html.EscapeString(region))
	}
	return s.call(ctx, q)
}

func (s *s3Store) deleteBucket(ctx context.Context) error {
	return s.call(ctx, s3test.Request{Method: http.MethodDelete, Path: "/" + s.bucket})
}

// checkBucket fails if the bucket is unreachable, or is versioned and so would keep deleted objects. It succeeds if the
// key may not read the versioning state, or the store does not support versioning.
func (s *s3Store) checkBucket(ctx context.Context) error {
	text, _, err := s.fetch(ctx, s3test.Request{Method: http.MethodGet, Path: "/" + s.bucket, Query: url.Values{"versioning": {""}}})
	if r, isRefusal := errors.AsType[*refusal](err); isRefusal && slices.Contains([]string{"AccessDenied", "MethodNotAllowed", "NotImplemented"}, r.code) {
		return nil
	}
	if err == nil && findElement(text, "Status") != "" {
		return protocol.Errorf(protocol.InvalidArgument, "bucket %s has versioning, so it would keep the objects of this run; name another one", s.bucket)
	}
	return err
}

func (s *s3Store) put(ctx context.Context, name string, b []byte) error {
	return s.call(ctx, s3test.Request{Method: http.MethodPut, Path: s.pathOf(name), Body: b})
}

func (s *s3Store) open(ctx context.Context, name string, offset, length int) (io.ReadCloser, error) {
	q := s3test.Request{Method: http.MethodGet, Path: s.pathOf(name)}
	if length > 0 {
		q.Header = http.Header{"Range": {fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)}}
	}
	response, err := s.send(ctx, q)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}

func (s *s3Store) stat(ctx context.Context, name string) error {
	return s.call(ctx, s3test.Request{Method: http.MethodHead, Path: s.pathOf(name)})
}

func (s *s3Store) count(ctx context.Context, prefix string) (n int, err error) {
	query := url.Values{"list-type": {"2"}, "prefix": {prefix}, "max-keys": {"1000"}, "encoding-type": {"url"}}
	for {
		text, _, err := s.fetch(ctx, s3test.Request{Method: http.MethodGet, Path: "/" + s.bucket, Query: query})
		if err != nil {
			return n, err
		}
		if n += bytes.Count(text, []byte("<Contents>")); findElement(text, "IsTruncated") != "true" {
			return n, nil
		}
		token := findElement(text, "NextContinuationToken")
		if token == "" || token == query.Get("continuation-token") {
			return n, fmt.Errorf("the listing of %s does not continue after %d objects", s.pathOf(prefix), n)
		}
		query.Set("continuation-token", token)
	}
}

func (s *s3Store) deleteOne(ctx context.Context, name string) error {
	return s.call(ctx, s3test.Request{Method: http.MethodDelete, Path: s.pathOf(name)})
}

func (s *s3Store) deleteMany(ctx context.Context, names []string) error {
	type object struct{ Key string }
	wanted := struct {
		XMLName xml.Name `xml:"Delete"`
		Quiet   bool
		Object  []object
	}{Quiet: true}
	for _, name := range names {
		wanted.Object = append(wanted.Object, object{name})
	}
	body, err := xml.Marshal(wanted)
	if err != nil {
		return err
	}
	sum := md5.Sum(body)
	return s.call(ctx, s3test.Request{
		Method: http.MethodPost, Path: "/" + s.bucket, Query: url.Values{"delete": {""}}, Body: body,
		Header: http.Header{"Content-Md5": {base64.StdEncoding.EncodeToString(sum[:])}},
	})
}
