package miniotest

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/ashlar/ashlar/internal/s3/sigv4"
)

var httpClient = &http.Client{
	Timeout:   2 * time.Minute,
	Transport: &http.Transport{DisableCompression: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
}

type client struct {
	t                *testing.T
	url, key, secret string
}

func (s *Server) client() client { return client{s.t, s.URL, RootUser, RootPassword} }

// Do sends a request as root, which must succeed. target is an escaped path without its first slash, and a query. header
// has names and values in turn.
func (s *Server) Do(method, target string, body []byte, header ...string) (http.Header, []byte) {
	s.t.Helper()
	return s.client().do(method, target, body, header...)
}

func (c client) do(method, target string, body []byte, header ...string) (http.Header, []byte) {
	c.t.Helper()
	h, text, err := c.try(method, target, body, header...)
	check(c.t, err)
	return h, text
}

func (c client) try(method, target string, body []byte, header ...string) (http.Header, []byte, error) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.url+"/"+target, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	if bytes.HasPrefix(body, []byte("<")) {
		sum := md5.Sum(body)
		r.Header.Set("Content-Md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	sigv4.Sign(r, c.key, c.secret, "us-east-1", fmt.Sprintf("%x", sha256.Sum256(body)), time.Now())
	response, err := httpClient.Do(r)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= http.StatusMultipleChoices {
		return nil, nil, fmt.Errorf("%s %s %q: %s, %v: %.500q", method, target, header, response.Status, err, text)
	}
	return response.Header, text, nil
}

func escape(path string) string { return sigv4.Escape(path, true) }
