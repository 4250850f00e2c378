package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (w *world) limitedBucket(name string, bytes int64) {
	w.t.Helper()
	if _, err := w.c.CreateBucket(w.t.Context(), name, client.BucketChange{QuotaBytes: &bytes}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) wantUsed(bucket string, current, uploads client.Amount) {
	w.t.Helper()
	if u, err := w.c.Usage(w.t.Context(), bucket); err != nil || u.Current != current || u.Uploads != uploads {
		w.t.Errorf("%+v, want objects %v and uploads %v: %v", u, current, uploads, err)
	}
}

// testQuotaRace: of a hundred racing writers on two gateways, exactly those that fit succeed. Half of them use
// multipart uploads, whose completion never fails.
func testQuotaRace(t *testing.T, w *world) {
	tier.Need(t, tier.CI)
	const size, fit = 5000, 37
	w.limitedBucket("quota-race", fit*size)
	other := *w
	other.server = w.serve(s3.Config{})
	var stored atomic.Int64
	var writers sync.WaitGroup
	for i := range 100 {
		writers.Go(func() {
			w, path, id := []*world{w, &other}[i/2%2], fmt.Sprint("/quota-race/", i), ""
			target := path
			if i%2 == 1 {
				id = w.beginUpload(path)
				target += "?partNumber=1&uploadId=" + id
			}
			switch got := w.do("PUT", target, fmt.Sprintf("%*d", size, i)); {
			case got.status == 200:
				if stored.Add(1); id != "" {
					w.must(200, "POST", path+"?uploadId="+id, completion(got.header.Get("ETag")))
				}
			case got.status != 403 || got.code() != "QuotaExceeded":
				t.Errorf("status %d: %s", got.status, got.body)
			case id != "":
				w.must(204, "DELETE", path+"?uploadId="+id, "")
			}
		})
	}
	writers.Wait()
	if stored.Load() != fit {
		t.Errorf("%d writers have succeeded, want %d", stored.Load(), fit)
	}
	w.wantUsed("quota-race", client.Amount{Objects: fit, Bytes: fit * size}, client.Amount{})
}

func testQuotaAndParts(t *testing.T, w *world) {
	const bucket, path = "quota-parts", "/quota-parts/a"
	w.limitedBucket(bucket, 100)
	id := w.beginUpload(path)
	etag := w.putPart(path, id, 1, text(60))
	w.putPart(path, id, 2, text(40))
	w.wantUsed(bucket, client.Amount{}, client.Amount{Objects: 1, Bytes: 100})
	if got := w.must(403, "PUT", "/quota-parts/b", "x"); got.code() != "QuotaExceeded" || !strings.Contains(got.body, "multipart uploads: 100 B") {
		t.Error(got.body)
	}
	w.putPart(path, id, 2, text(40)) // A part that comes again is no growth.

	// Nor is the completion, even above a lowered quota. It frees the part that it leaves out.
	if _, err := w.c.SetBucket(t.Context(), bucket, client.BucketChange{QuotaBytes: new(int64(10))}); err != nil {
		t.Fatal(err)
	}
	w.must(200, "POST", path+"?uploadId="+id, completion(etag))
	w.wantUsed(bucket, client.Amount{Objects: 1, Bytes: 60}, client.Amount{})
	w.must(403, "PUT", "/quota-parts/b", "", "X-Amz-Copy-Source", path)
	w.must(200, "PUT", path, text(60))
	w.must(204, "DELETE", path, "")
}

// unwantedBody fails the test if anybody reads it.
type unwantedBody struct{ t *testing.T }

func (b unwantedBody) Read([]byte) (int, error) {
	b.t.Error("the gateway has asked for the body")
	return 0, io.ErrUnexpectedEOF
}

func testQuotaBeforeBody(t *testing.T, w *world) {
	w.limitedBucket("quota-early", 1<<20)
	w.wantRefusalBeforeBody(t, "/quota-early/a")
}

func TestOwnerQuotaBeforeBody(t *testing.T) {
	w := newWorld(t)
	if _, _, err := admin.New(w.c).SetLimit(t.Context(), identities.OwnerLimit(""), func(l *pb.Limit) { l.QuotaBytes = 1 << 20 }); err != nil {
		t.Fatal(err)
	}
	w.must(200, "PUT", "/quota-owner", "")
	w.wantRefusalBeforeBody(t, "/quota-owner/a")
}

func (w *world) wantRefusalBeforeBody(t *testing.T, path string) {
	waiting := &http.Transport{ExpectContinueTimeout: time.Hour}
	defer waiting.CloseIdleConnections()
	for _, target := range []string{path, path + "?partNumber=1&uploadId=" + w.beginUpload(path)} {
		r := w.request("PUT", target, "")
		sign(r, w.key, time.Now(), "")
		r.Header.Set("Expect", "100-continue")
		r.Body, r.GetBody, r.ContentLength = io.NopCloser(unwantedBody{t}), nil, 1<<20+1
		ans, err := waiting.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(ans.Body)
		if ans.Body.Close(); ans.StatusCode != 403 || !strings.Contains(string(body), "QuotaExceeded") {
			t.Errorf("%s: status %d: %s", target, ans.StatusCode, body)
		}
	}
}
