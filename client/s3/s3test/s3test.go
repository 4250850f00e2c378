// Package s3test is a small S3 client for tests and measurements. It signs its requests, and never repeats one: a test
// wants to see every response.
//
// This package serves the tests of Ashlar's own servers. It is not a supported API for other programs.
package s3test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

// Client sends requests to one gateway. It is safe for concurrent use.
type Client struct {
	// Endpoint is the address of the gateway, such as http://127.0.0.1:7480.
	Endpoint string
	Key      s3.OneKey
	// Token is the session token, if Key is temporary.
	Token string
	// HTTP sends the requests; nil means http.DefaultClient.
	HTTP *http.Client
	// Unsigned leaves the bodies out of the signatures, as clients do that use HTTPS.
	Unsigned bool
	// Region is the one in the signatures; empty means s3.DefaultRegion.
	Region string
}

// Request describes a request.
type Request struct {
	Method string
	// Path is /BUCKET or /BUCKET/NAME, without escapes.
	Path   string
	Query  url.Values
	Header http.Header
	Body   []byte
	// CutAfter sends only this many bytes of Body and then cuts the connection, unless it is 0.
	CutAfter int
}

// Answer is the whole response to a request.
type Answer struct {
	Status int
	Header http.Header
	Body   []byte
}

// Code returns the code of an error, such as NoSuchKey.
func (a *Answer) Code() string {
	var e struct{ Code string }
	_ = xml.Unmarshal(a.Body, &e)
	return e.Code
}

// Send sends a request. The caller closes the body of the response.
func (c *Client) Send(ctx context.Context, q Request) (*http.Response, error) {
	var body io.Reader = bytes.NewReader(q.Body)
	if q.CutAfter > 0 {
		body = io.MultiReader(bytes.NewReader(q.Body[:q.CutAfter]), brokenReader{})
	}
	r, err := http.NewRequestWithContext(ctx, q.Method, c.Endpoint, body)
	if err != nil {
		return nil, err
	}
	r.ContentLength = int64(len(q.Body))
	r.URL.Path, r.URL.RawPath, r.URL.RawQuery = q.Path, sigv4.Escape(q.Path, true), q.Query.Encode()
	for name, values := range q.Header {
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	if c.Token != "" {
		r.Header.Set(sigv4.TokenHeader, c.Token)
	}
	payload := ""
	if !c.Unsigned {
		sum := sha256.Sum256(q.Body)
		payload = hex.EncodeToString(sum[:])
	}
	sigv4.Sign(r, c.Key.ID, c.Key.Secret, cmp.Or(c.Region, s3.DefaultRegion), payload, time.Now())
	client := c.HTTP
	if client == nil {
		client = http.DefaultClient
	}
	return client.Do(r)
}

// Do sends a request and reads the response.
func (c *Client) Do(ctx context.Context, q Request) (*Answer, error) {
	r, err := c.Send(ctx, q)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	return &Answer{Status: r.StatusCode, Header: r.Header, Body: text}, err
}

// brokenReader makes net/http cut the connection.
type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }
