// Package remote is the client of another S3 store, for imports and exports. A [Store] sends only GET and HEAD, and a
// [Writer] also changes objects. Both send only to the endpoint that they were given. They pass on names, ids, headers
// and documents as the store sends them, and outlast outages as package outage lays out. [Folders] gives an import
// the same view of a stopped MinIO.
package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ashlar/ashlar/internal/pacing/outage"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol"
)

const (
	// maxProbeBytes bounds what a probe reads of an object.
	maxProbeBytes = 1 << 20
	// maxSilence is the idle timeout: how long the store may send nothing.
	maxSilence = 2 * time.Minute
	// maxDocument bounds a listing or a setting, and maxErrorText the body of a refusal, in bytes.
	maxDocument  = 16 << 20
	maxErrorText = 16 << 10
	// maxIdleConnections is large enough for all concurrent requests of an import to reuse their connections.
	maxIdleConnections = 256

	hashOfNothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// Config says how to reach a store.
type Config struct {
	// Endpoint has a scheme and a host. Buckets are addressed by path.
	Endpoint string
	// Token is the session token of a temporary key, or empty.
	KeyID, Secret, Token string
	// Region is the signing region to try first. If the store's response names a different one, that is used instead.
	Region string
	// TLS may be nil, and Backoff zero.
	TLS     *tls.Config
	Backoff time.Duration
	// Role is the word for the store in errors and flags. The default is "source".
	Role string
	// SigningDate, unless it is nil, gives each request its date. Its error ends the request.
	SigningDate func(context.Context) (time.Time, error)
}

// Store is a read-only client of another S3 store. It is safe for concurrent use.
type Store struct {
	cfg      Config
	endpoint url.URL
	region   atomic.Pointer[string]
	isMinIO  atomic.Bool
	date     atomic.Pointer[time.Time]
	http     *http.Client
	// hasGenerations is set by the first listing of versions in the form of Google Cloud Storage.
	hasGenerations atomic.Bool
	// ignored has the subresources of objects to which the store has responded with the object.
	ignored sync.Map

	budget       outage.Budget
	hasResponded atomic.Bool
	// lastRead and lastDownload are requests that have succeeded, for probes.
	lastRead, lastDownload atomic.Pointer[call]
}

// New checks cfg, and sends nothing.
func New(cfg Config) (*Store, error) {
	u, err := url.Parse(cfg.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		// The error does not quote the URL, because it may contain credentials.
		return nil, protocol.Errorf(protocol.InvalidArgument,
			"the source must be a URL without credentials and without a bucket, such as https://minio.example.com:9000")
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: cfg.TLS, MaxIdleConnsPerHost: maxIdleConnections, IdleConnTimeout: maxSilence,
		DisableCompression: true, // Otherwise an object with Content-Encoding: gzip would arrive unpacked.
	}
	cfg.Role = cmp.Or(cfg.Role, "source")
	s := &Store{cfg: cfg, endpoint: url.URL{Scheme: u.Scheme, Host: u.Host}}
	s.http = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	s.region.Store(&cfg.Region)
	s.budget = outage.Budget{Side: "the " + cfg.Role + " " + u.Host, Probe: s.probe, HasResponded: s.hasResponded.Load, FirstPause: cfg.Backoff}
	return s, nil
}

// Close ends the idle connections.
func (s *Store) Close() { s.http.CloseIdleConnections() }

// Host returns the host and the port of the endpoint.
func (s *Store) Host() string { return s.endpoint.Host }

// IsMinIO reports whether a response has said that it comes from MinIO.
func (s *Store) IsMinIO() bool { return s.isMinIO.Load() }

// Reached returns the header Date of the last response.
func (s *Store) Reached() time.Time {
	if date := s.date.Load(); date != nil {
		return *date
	}
	return time.Time{}
}

// Refusal is an error response of the store.
type Refusal struct {
	Status                int `xml:"-"`
	Code, Message, Region string
	// Explanation is a more detailed message, present only if the source is an Ashlar cluster.
	Explanation string
	role        string
}

// Error shows what the store has said.
func (r *Refusal) Error() string {
	text := fmt.Sprintf("the %s responds with %d %s", r.role, r.Status, cmp.Or(r.Code, http.StatusText(r.Status)))
	if message := cmp.Or(r.Explanation, r.Message); message != "" {
		text += ": " + strings.TrimSuffix(message, ".")
	}
	if r.Status/100 == 3 && r.Region != "" {
		text += "; use the endpoint of the region " + r.Region
	}
	return text
}

// StatusOf returns the status of the Refusal in err, or 0.
func StatusOf(err error) int {
	if r, refused := errors.AsType[*Refusal](err); refused {
		return r.Status
	}
	return 0
}

// IsRefusal reports whether err is an error response that a retry would get again.
func IsRefusal(err error) bool { return StatusOf(err) != 0 && !mayPass(err) }

// call is one request.
type call struct {
	method, bucket, name string
	// query has pairs of keys and values, and header pairs of names and values.
	query, header []string
	// acceptsGzip allows a gzip response. The Accept-Encoding header is left unsigned, because proxies change it.
	acceptsGzip bool
	body        []byte
	// result, if set, is the XML element that means success. Slow operations report a failure after the status 200.
	result string
	// onServerError, if set, runs before the retry of a status 500. Its error replaces that of the request.
	onServerError func() error
	// isDone, if set, runs before the retry of a change that has got no response.
	isDone func() (bool, error)
	// isUnwanted, if set, sees the headers of a successful response. If it returns true, the body counts as empty.
	isUnwanted func(*http.Response) bool
	// date is that of the signature. Zero means the usual one.
	date time.Time
}

// send sends a request once, or twice if the store names its region. The caller closes the body of the response.
func (s *Store) send(ctx context.Context, c call) (*http.Response, error) {
	if c.date.IsZero() && s.cfg.SigningDate != nil {
		var err error
		if c.date, err = s.cfg.SigningDate(ctx); StatusOf(err) != 0 {
			return nil, lasting{errors.New(err.Error())} // It must not be taken for the response to this request.
		} else if err != nil {
			return nil, lasting{err}
		}
	}
	region := *s.region.Load()
	response, err := s.sendIn(ctx, c, region)
	if r, refused := errors.AsType[*Refusal](err); refused && r.Status == http.StatusBadRequest && r.Region != "" && r.Region != region {
		s.region.Store(&r.Region)
		return s.sendIn(ctx, c, r.Region)
	}
	return response, err
}

func (s *Store) sendIn(ctx context.Context, c call, region string) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	body := &watchedBody{cancel: cancel, silence: time.AfterFunc(maxSilence, func() {
		cancel(fmt.Errorf("the %s has sent nothing for %s", s.cfg.Role, maxSilence))
	})}
	defer body.silence.Stop()
	request := s.sign(ctx, c, region)
	if len(c.body) > 0 {
		sent := &requestBody{rest: c.body, silence: body.silence}
		defer sent.Close()
		request.Body, request.ContentLength = io.NopCloser(sent), int64(len(c.body))
	}
	response, err := s.http.Do(request)
	if err != nil {
		cancel(nil)
		if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
			err = fmt.Errorf("%w; --%s-ca names the file with the %[2]s's certificate authority (CA)", err, s.cfg.Role)
		}
		return nil, err
	}
	s.hasResponded.Store(true)
	body.ReadCloser, response.Body = response.Body, body
	if strings.HasPrefix(response.Header.Get("Server"), "MinIO") || response.Header.Get("X-Minio-Error-Code") != "" {
		s.isMinIO.Store(true)
	}
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		s.date.Store(&date)
	}
	if response.StatusCode/100 == 2 {
		return response, nil
	}
	defer body.Close()
	refusal := &Refusal{Status: response.StatusCode, Region: response.Header.Get("X-Amz-Bucket-Region"), role: s.cfg.Role}
	text, _ := io.ReadAll(io.LimitReader(body, maxErrorText)) // The status says enough.
	// HEAD and proxies send no XML. A server that wants HTTPS says so in plain text.
	if plain := strings.TrimSpace(string(text)); xml.Unmarshal(text, refusal) != nil && plain != "" && plain[0] != '<' {
		refusal.Message = protocol.Quote(plain)
	}
	return nil, refusal
}

func (s *Store) sign(ctx context.Context, c call, region string) *http.Request {
	u := s.endpoint
	if u.Path = "/" + c.bucket; c.name != "" {
		u.Path += "/" + c.name
	}
	var query []string
	for pair := range slices.Chunk(c.query, 2) {
		key := pair[0]
		if s.hasGenerations.Load() {
			key = cmp.Or(ofGenerations[key], key)
		}
		query = append(query, key+"="+sigv4.Escape(pair[1], false))
	}
	u.RawPath, u.RawQuery = sigv4.Escape(u.Path, true), strings.Join(query, "&")
	r := (&http.Request{Method: cmp.Or(c.method, http.MethodGet), URL: &u, Host: u.Host, Header: http.Header{}}).WithContext(ctx)
	for pair := range slices.Chunk(c.header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	if s.cfg.Token != "" {
		r.Header.Set("X-Amz-Security-Token", s.cfg.Token)
	}
	payload := hashOfNothing
	if len(c.body) > 0 {
		payload = "" // The signed Content-MD5 protects the body.
	}
	sigv4.Sign(r, s.cfg.KeyID, s.cfg.Secret, region, payload, cmp.Or(c.date, time.Now()))
	if c.acceptsGzip {
		r.Header.Set("Accept-Encoding", "gzip")
	}
	return r
}

// watchedBody ends its request when a Read gets nothing for maxSilence. The time between two Reads does not count.
type watchedBody struct {
	io.ReadCloser
	cancel  context.CancelCauseFunc
	silence *time.Timer
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.silence.Reset(maxSilence)
	defer b.silence.Stop()
	return b.ReadCloser.Read(p)
}

func (b *watchedBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}

// fetch returns the whole body of a response.
func (s *Store) fetch(ctx context.Context, c call) (text []byte, header http.Header, err error) {
	err = s.retry(ctx, c, func() error {
		response, err := s.send(ctx, c)
		if c.onServerError != nil && StatusOf(err) == http.StatusInternalServerError {
			return cmp.Or(c.onServerError(), err)
		}
		if err != nil {
			return err
		}
		defer response.Body.Close()
		header = response.Header
		if c.isUnwanted != nil && c.isUnwanted(response) {
			return nil
		}
		if text, err = io.ReadAll(io.LimitReader(response.Body, maxDocument+1)); len(text) > maxDocument {
			return lasting{protocol.Errorf(protocol.TooLarge, "the %s sends a document of more than %d bytes", s.cfg.Role, maxDocument)}
		}
		if err == nil && c.result != "" && rootOf(text) != c.result {
			failure := &Refusal{Status: http.StatusInternalServerError, Message: "the response has no " + c.result, role: s.cfg.Role}
			_ = xml.Unmarshal(text, failure) // The message above stays.
			return failure
		}
		return err
	})
	if err == nil && c.isRead() && c.date.IsZero() {
		s.lastRead.Store(&c)
	}
	return text, header, err
}

// Document returns a subresource, such as "tagging", of a version, or of the bucket if v has no name. It returns nil
// if the store has none, or does not know the feature.
func (s *Store) Document(ctx context.Context, v Version, subresource string) ([]byte, error) {
	// A store that ignores an unknown subresource sends the object, or the listing.
	get := v.call(http.MethodGet, subresource, "")
	if v.Name != "" {
		if _, isIgnored := s.ignored.Load(subresource); isIgnored {
			return nil, nil
		}
		get.isUnwanted = func(r *http.Response) bool {
			isObject := r.Header.Get("Last-Modified") != "" && etagIn(r.Header) == v.ETag && r.ContentLength == v.Size
			if isObject && v.Size > 0 {
				s.ignored.Store(subresource, true)
			}
			return isObject
		}
	}
	text, _, err := s.fetch(ctx, get)
	if r, refused := errors.AsType[*Refusal](err); refused {
		switch {
		case r.Code == "NoSuchBucket":
		case r.Code == "NoSuchKey" || r.Code == "NoSuchVersion":
			return nil, ErrGone
		case r.Status == http.StatusNotFound, r.Status == http.StatusNotImplemented, r.Status == http.StatusMethodNotAllowed,
			r.Code == "NotImplemented", r.Code == "NoSuchObjectLockConfiguration":
			return nil, nil
		}
	}
	if v.Name == "" && rootOf(text) == "ListBucketResult" || len(text) == 0 {
		return nil, err
	}
	return text, err
}

// CodeOfWrongDate is the Refusal's code for a signature whose date is too far from the store's clock.
const CodeOfWrongDate = "RequestTimeTooSkewed"

// RefusesDate reports whether the store refuses a request for an object because of this date in its signature.
func (s *Store) RefusesDate(ctx context.Context, bucket, name string, date time.Time) bool {
	_, _, err := s.fetch(ctx, call{bucket: bucket, name: name, date: date})
	r, refused := errors.AsType[*Refusal](err)
	return refused && r.Code == CodeOfWrongDate
}

func rootOf(text []byte) string {
	var root struct{ XMLName xml.Name }
	_ = xml.Unmarshal(text, &root) // A policy is no XML.
	return root.XMLName.Local
}
