//go:build scenarios && linux

package soak

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/internal/pacing/sleep"
)

const (
	// A failed request is retried at any gateway, as behind a load balancer, for at most requestLimit. An attempt has no
	// limit of its own, so a gateway that never responds fails the soak.
	requestLimit = 2 * time.Minute
	retryPause   = 100 * time.Millisecond
	partSize     = 8 << 20
)

// digest stands for the content of an object. The zero value means that there is none.
type digest [sha256.Size]byte

// totals counts the work of all ledgers.
type totals struct{ requests, retries, reads, forks, bytesWritten atomic.Int64 }

// ledger is one S3 client. It alone writes the names below its prefix, and so knows what each read must return.
type ledger struct {
	t        *testing.T
	random   *rand.Rand
	gateways []*s3test.Client
	totals   *totals
	checker  *partial.Checker
	// bucket and prefix say which names are the ledger's.
	bucket, prefix string

	// names has the live objects, the oldest first.
	names   []string
	current map[string]digest
	// late has the writes of which an attempt got no response. That attempt may take effect after later writes.
	late map[string][]digest
}

// waitForResponse sends a request until a gateway gives a definite response, which must have one of these statuses.
func (l *ledger) waitForResponse(q s3test.Request, statuses ...int) (a *s3test.Answer, wasRetried bool) {
	ctx, cancel := context.WithTimeout(l.t.Context(), requestLimit)
	defer cancel()
	l.totals.requests.Add(1)
	for {
		gateway, began := l.gateways[l.random.IntN(len(l.gateways))], time.Now()
		a, err := gateway.Do(ctx, q)
		// As in S3, a slow completion has sent the status 200 before it fails.
		if err == nil && (a.Status >= http.StatusInternalServerError || q.Method == http.MethodPost && a.Status == http.StatusOK && a.Code() != "") {
			err = fmt.Errorf("%d %s", a.Status, a.Body)
		}
		l.checker.Record(gateway.Endpoint, partial.Classify(q.Method, len(q.Body)), began, err)
		if err == nil {
			if !slices.Contains(statuses, a.Status) {
				l.t.Errorf("%s %s?%s: %d %.500s", q.Method, q.Path, q.Query.Encode(), a.Status, a.Body)
			}
			return a, wasRetried
		}
		wasRetried = true
		l.totals.retries.Add(1)
		if !sleep.For(ctx, retryPause) {
			l.t.Errorf("%s %s has failed for %v: %v", q.Method, q.Path, requestLimit, err)
			return &s3test.Answer{}, true
		}
	}
}

func (l *ledger) path(name string) string { return "/" + l.bucket + "/" + l.prefix + name }

func (l *ledger) record(name string, d digest, wasRetried bool) {
	if wasRetried {
		l.late[name] = append(l.late[name], d)
	}
	l.names = slices.DeleteFunc(l.names, func(n string) bool { return n == name })
	if delete(l.current, name); d != (digest{}) {
		l.names, l.current[name] = append(l.names, name), d
	}
}

// put stores an object, a large one in parts.
func (l *ledger) put(name string, content []byte, header http.Header) {
	q := s3test.Request{Method: http.MethodPut, Path: l.path(name), Header: header, Body: content}
	statuses := []int{http.StatusOK}
	if len(content) > partSize {
		// The retry of a completion finds no upload.
		q, statuses = l.uploadParts(q), append(statuses, http.StatusNotFound)
	}
	a, wasRetried := l.waitForResponse(q, statuses...)
	if a.Status == http.StatusNotFound && !wasRetried {
		l.t.Errorf("%s: the upload is gone: %.500s", q.Path, a.Body)
	}
	l.totals.bytesWritten.Add(int64(len(content)))
	l.record(name, sha256.Sum256(content), wasRetried)
}

// uploadParts returns the request that completes the upload.
func (l *ledger) uploadParts(q s3test.Request) s3test.Request {
	var upload struct {
		ID string `xml:"UploadId"`
	}
	l.decode(s3test.Request{Method: http.MethodPost, Path: q.Path, Query: url.Values{"uploads": {""}}, Header: q.Header}, &upload)
	var parts strings.Builder
	for i, part := range slices.Collect(slices.Chunk(q.Body, partSize)) {
		query := url.Values{"uploadId": {upload.ID}, "partNumber": {fmt.Sprint(i + 1)}}
		a, _ := l.waitForResponse(s3test.Request{Method: http.MethodPut, Path: q.Path, Query: query, Body: part}, http.StatusOK)
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, a.Header.Get("ETag"))
	}
	body := "<CompleteMultipartUpload>" + parts.String() + "</CompleteMultipartUpload>"
	return s3test.Request{Method: http.MethodPost, Path: q.Path, Query: url.Values{"uploadId": {upload.ID}}, Body: []byte(body)}
}

func (l *ledger) decode(q s3test.Request, into any) {
	if a, _ := l.waitForResponse(q, http.StatusOK); a.Status == http.StatusOK {
		if err := xml.Unmarshal(a.Body, into); err != nil {
			l.t.Errorf("%s %s: %v", q.Method, q.Path, err)
		}
	}
}

func (l *ledger) delete(name string) {
	_, wasRetried := l.waitForResponse(s3test.Request{Method: http.MethodDelete, Path: l.path(name)}, http.StatusNoContent)
	l.record(name, digest{}, wasRetried)
}

// keep deletes all but the newest objects, and sees that they are gone.
func (l *ledger) keep(objects int) {
	for len(l.names) > objects {
		name := l.names[0]
		l.delete(name)
		l.verify(name)
	}
}

func (l *ledger) verify(name string) {
	var got digest
	a, _ := l.waitForResponse(s3test.Request{Method: http.MethodGet, Path: l.path(name)}, http.StatusOK, http.StatusNotFound)
	if a.Status == http.StatusOK {
		got = sha256.Sum256(a.Body)
	}
	l.totals.reads.Add(1)
	if got != l.current[name] && !slices.Contains(l.late[name], got) {
		l.t.Errorf("wrong read: %s has the status %d and %d bytes with the digest %.4x, not %.4x", l.path(name), a.Status, len(a.Body), got, l.current[name])
	}
}

func (l *ledger) pick() string { return l.names[l.random.IntN(len(l.names))] }

// verifyListing needs all names to fit into one page.
func (l *ledger) verifyListing() {
	var page struct {
		Keys []string `xml:"Contents>Key"`
	}
	l.decode(s3test.Request{Method: http.MethodGet, Path: "/" + l.bucket, Query: url.Values{"list-type": {"2"}, "prefix": {l.prefix}}}, &page)
	l.totals.reads.Add(1)
	missing := maps.Clone(l.current)
	for _, key := range page.Keys {
		name := strings.TrimPrefix(key, l.prefix)
		hasLatePut := slices.ContainsFunc(l.late[name], func(d digest) bool { return d != digest{} })
		if _, isLive := missing[name]; !isLive && !hasLatePut {
			l.t.Errorf("wrong read: %s is listed", l.path(name))
		}
		delete(missing, name)
	}
	for name := range missing {
		if !slices.Contains(l.late[name], digest{}) {
			l.t.Errorf("wrong read: %s is not listed", l.path(name))
		}
	}
}

type version struct {
	Key string
	ID  string `xml:"VersionId"`
}

// listVersions returns the first page, with its delete markers.
func (l *ledger) listVersions() []version {
	var page struct{ Version, DeleteMarker []version }
	l.decode(s3test.Request{Method: http.MethodGet, Path: "/" + l.bucket, Query: url.Values{"versions": {""}, "prefix": {l.prefix}}}, &page)
	return append(page.Version, page.DeleteMarker...)
}

// purge deletes a version, unless it is locked.
func (l *ledger) purge(v version) {
	q := s3test.Request{Method: http.MethodDelete, Path: "/" + l.bucket + "/" + v.Key, Query: url.Values{"versionId": {v.ID}}}
	l.waitForResponse(q, http.StatusNoContent, http.StatusForbidden, http.StatusBadRequest)
}

// abortUploads ends the uploads that retries have begun.
func (l *ledger) abortUploads() {
	var page struct {
		Upload []struct {
			Key string
			ID  string `xml:"UploadId"`
		}
	}
	l.decode(s3test.Request{Method: http.MethodGet, Path: "/" + l.bucket, Query: url.Values{"uploads": {""}, "prefix": {l.prefix}}}, &page)
	for _, u := range page.Upload {
		l.waitForResponse(s3test.Request{Method: http.MethodDelete, Path: "/" + l.bucket + "/" + u.Key, Query: url.Values{"uploadId": {u.ID}}}, http.StatusNoContent, http.StatusNotFound)
	}
}
