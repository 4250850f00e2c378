package s3_test

import (
	"encoding/xml"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestManyParts makes an object of parts that repeat a few contents, copies it, and reads every byte of the copy.
// With `make scale` it has 10,000 parts and 50 GiB. To save time, only one part of ten is sent. The others are
// part copies.
func TestManyParts(t *testing.T) {
	if tier.Raced {
		t.Skip("the other tests of this package send the same kinds of requests")
	}
	const (
		size    = 50<<30/10_000 + 1
		senders = 8
		path    = "/scale/large"
	)
	parts, contents := 3, 2
	if tier.Includes(tier.Release) {
		parts, contents = 10_000, 7
	}
	w := newWorld(t)
	w.must(200, "PUT", "/scale", "")
	all := text(size + contents)
	contentOf := func(part int) string { return all[part%contents:][:size] }
	sourceOf := func(part int) string { return fmt.Sprint("/scale/source", part%contents) }
	for i := range contents {
		w.must(200, "PUT", sourceOf(i), contentOf(i))
	}
	stored, begun := w.countStoredBytes(), time.Now()
	endStep := func(what string) {
		t.Helper()
		t.Logf("%-22s %6.2f s", what, time.Since(begun).Seconds())
		if now := w.countStoredBytes(); now != stored {
			t.Errorf("%s: %d bytes of blocks became %d", what, stored, now)
		}
		if t.Failed() {
			t.FailNow()
		}
		begun = time.Now()
	}
	t.Logf("%d parts, %d bytes; one part of ten is sent, the others are part copies", parts, int64(parts)*size)

	id := w.beginUpload(path)
	var group sync.WaitGroup
	for first := range senders {
		group.Go(func() {
			for i := first * parts / senders; i < (first+1)*parts/senders; i++ {
				to := fmt.Sprintf("%s?partNumber=%d&uploadId=%s", path, i+1, id)
				r := w.request("PUT", to, "", "X-Amz-Copy-Source", sourceOf(i))
				if i%10 == 0 {
					r = w.request("PUT", to, contentOf(i))
				}
				sign(r, w.key, time.Now(), "")
				if got := w.send(r); got.status != 200 {
					t.Errorf("part %d: %s", i+1, got.body)
					return
				}
			}
		})
	}
	group.Wait()
	endStep("store the parts")

	etags := w.listETags(path, id)
	if len(etags) != parts {
		t.Errorf("%d parts are listed", len(etags))
	}
	body := completion(etags...)
	endStep("list the parts")

	w.must(200, "POST", path+"?uploadId="+id, body)
	endStep("complete")
	w.mustLeaveNothing(id)
	last := w.must(206, "GET", fmt.Sprint(path, "?partNumber=", parts), "")
	if last.body != contentOf(parts-1) || last.header.Get("X-Amz-Mp-Parts-Count") != strconv.Itoa(parts) || !strings.HasSuffix(last.header.Get("ETag"), fmt.Sprintf(`-%d"`, parts)) {
		t.Errorf("the last part: %d bytes, %v", len(last.body), last.header)
	}
	endStep("read the last part")

	w.must(200, "PUT", "/scale/copy", "", "X-Amz-Copy-Source", path)
	endStep("copy")

	r := w.request("GET", "/scale/copy", "")
	sign(r, w.key, time.Now(), "")
	ans, err := w.server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer ans.Body.Close()
	if ans.ContentLength != int64(parts)*size {
		t.Fatalf("status %d, %d bytes", ans.StatusCode, ans.ContentLength)
	}
	got := make([]byte, size)
	for i := range parts {
		if _, err := io.ReadFull(ans.Body, got); err != nil || string(got) != contentOf(i) {
			t.Fatalf("part %d differs; error %v", i+1, err)
		}
	}
	endStep("read every byte")
}

// listETags returns the ETags of an upload's parts, which must be numbered from 1 without a gap.
func (w *world) listETags(path, id string) (etags []string) {
	w.t.Helper()
	for {
		var page struct {
			IsTruncated bool
			Part        []struct{ ETag string }
		}
		got := w.must(200, "GET", fmt.Sprintf("%s?uploadId=%s&part-number-marker=%d", path, id, len(etags)), "")
		if err := xml.Unmarshal([]byte(got.body), &page); err != nil || len(page.Part) == 0 {
			w.t.Fatalf("the parts after %d: %v: %s", len(etags), err, got.body)
		}
		for _, p := range page.Part {
			etags = append(etags, p.ETag)
		}
		if !page.IsTruncated {
			return etags
		}
	}
}

func (w *world) countStoredBytes() uint64 {
	w.t.Helper()
	status, err := w.c.Status(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return status.GetCounters().GetLiveStoredBytes()
}
