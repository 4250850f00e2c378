//go:build scenarios

package distance

import (
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

const (
	// countedRoundTrip is long beside the time that a busy machine needs for a request.
	countedRoundTrip = 300 * time.Millisecond
	// slack is the share of a round trip that all other work may take.
	slack = 0.7
	// rest outlasts what a gateway caches.
	rest = 12 * time.Second
)

// counted is a kind of request with the most round trips that it may take. prepare is not timed.
type counted struct {
	name    string
	most    int
	prepare func(m *meter) s3test.Request
}

var (
	head     = counted{"HEAD", 1, func(m *meter) s3test.Request { return m.onStored(http.MethodHead) }}
	smallPut = counted{"PUT of 1 KiB", 2, func(m *meter) s3test.Request { return m.newPut(1 << 10) }}
	listing  = counted{"a page of a listing", 1, func(*meter) s3test.Request {
		return s3test.Request{Method: http.MethodGet, Path: "/" + bucket, Query: url.Values{"list-type": {"2"}, "max-keys": {"10"}}}
	}}
	allCounted = []counted{
		head,
		{"GET of 64 KiB", 1, func(m *meter) s3test.Request { return m.onStored(http.MethodGet) }},
		{"GET of the last bytes", 1, func(m *meter) s3test.Request {
			q := m.onStored(http.MethodGet)
			q.Header = http.Header{"Range": {"bytes=-100"}}
			return q
		}},
		{"GET of a missing key", 1, func(*meter) s3test.Request { return s3test.Request{Method: http.MethodGet, Path: missingPath} }},
		listing,
		smallPut,
		{"DELETE", 2, func(m *meter) s3test.Request {
			put := m.newPut(1 << 10)
			m.send(put)
			return s3test.Request{Method: http.MethodDelete, Path: put.Path}
		}},
		// Two are for the commit, and nearly two for the block, because TCP starts slowly.
		{"PUT of 64 KiB", 4, func(m *meter) s3test.Request { return m.newPut(64 << 10) }},
		{"copy", 4, func(m *meter) s3test.Request {
			return s3test.Request{Method: http.MethodPut, Path: m.newPath(), Header: http.Header{"X-Amz-Copy-Source": {m.stored}}}
		}},
		{"creating an upload", 4, (*meter).newUpload},
		{"completing an upload", 5, (*meter).newCompletion},
	}
	missingPath = objectPath("missing")
)

// meter counts the round trips of requests at one site.
type meter struct {
	t    *testing.T
	site *site
	// stored is the path of an object of 64 KiB.
	stored string
	made   int
}

func (m *meter) newPath() string {
	m.made++
	return objectPath(fmt.Sprint(m.site.name, m.made))
}

func (m *meter) onStored(method string) s3test.Request {
	return s3test.Request{Method: method, Path: m.stored}
}

func (m *meter) newPut(size int) s3test.Request {
	content := make([]byte, size)
	_, _ = rand.Read(content)
	return s3test.Request{Method: http.MethodPut, Path: m.newPath(), Body: content}
}

func (m *meter) newUpload() s3test.Request {
	return s3test.Request{Method: http.MethodPost, Path: m.newPath(), Query: url.Values{"uploads": {""}}}
}

func (m *meter) newCompletion() s3test.Request {
	var created struct {
		ID string `xml:"UploadId"`
	}
	upload, part := m.newUpload(), m.newPut(8<<10)
	if err := xml.Unmarshal(m.send(upload).Body, &created); err != nil {
		m.t.Error(err)
	}
	part.Path, part.Query = upload.Path, url.Values{"uploadId": {created.ID}, "partNumber": {"1"}}
	etag := m.send(part).Header.Get("Etag")
	return s3test.Request{
		Method: http.MethodPost, Path: upload.Path, Query: url.Values{"uploadId": {created.ID}},
		Body: []byte("<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag + "</ETag></Part></CompleteMultipartUpload>"),
	}
}

// send fails the test unless the request succeeds, because an error may come sooner.
func (m *meter) send(q s3test.Request) *s3test.Answer {
	answer, err := m.site.s3.Do(m.t.Context(), q)
	if err != nil {
		m.t.Errorf("%s %s: %v", q.Method, q.Path, err)
		return &s3test.Answer{}
	}
	isExpected := answer.Status < http.StatusMultipleChoices && answer.Code() == ""
	if q.Path == missingPath {
		isExpected = answer.Code() == "NoSuchKey"
	}
	if !isExpected {
		m.t.Errorf("%s %s: %d %s", q.Method, q.Path, answer.Status, answer.Body)
	}
	return answer
}

func (m *meter) count(c counted) float64 {
	q := c.prepare(m)
	began := time.Now()
	m.send(q)
	return float64(time.Since(began)) / float64(countedRoundTrip)
}

// holdCount tries a kind of request at all sites, each time after a pause, until it has been quick enough at each. Load only
// makes a request slower, so the quickest one counts. The sites take turns, because a commit waits for the one before it.
func holdCount(t *testing.T, meters []*meter, c counted, pause time.Duration) {
	limit := float64(c.most) + slack
	least := make([]float64, len(meters))
	for i := range least {
		least[i] = math.Inf(1)
	}
	holds := wait.For(func() bool {
		began := time.Now()
		wait.Until(t, "the pause ends", func() bool { return time.Since(began) >= pause })
		for i, m := range meters {
			if least[i] > limit {
				least[i] = min(least[i], m.count(c))
			}
		}
		return slices.Max(least) <= limit
	})
	report := t.Logf
	if !holds {
		report = t.Errorf
	}
	report("%s, after a pause of %v: %.1f round trips at the sites %v, of at most %d", c.name, pause, least, siteNames, c.most)
}

func TestRoundTrips(t *testing.T) {
	inEachDeployment(t, func(t *testing.T, deploy deployment) {
		b := newBed(t)
		b.setRoundTrip(countedRoundTrip)
		b.startCluster(deploy, ashlar)
		var meters []*meter
		for _, s := range b.sites {
			m := &meter{t: t, site: s}
			put := m.newPut(64 << 10)
			m.send(put)
			m.stored = put.Path
			meters = append(meters, m)
		}
		t.Logf("the leader is at %s", b.findLeader().name)
		for _, c := range allCounted {
			holdCount(t, meters, c, 0)
		}
		// The first write after a rest takes one round trip more, because it reads the row of its bucket again.
		firstPut := counted{smallPut.name, smallPut.most + 1, smallPut.prepare}
		for _, c := range []counted{head, listing, firstPut} {
			holdCount(t, meters, c, rest)
		}
	})
}
