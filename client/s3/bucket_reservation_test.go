package s3_test

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestUploadsReserveQuota: each kind of upload is refused while another put has reserved the quota, and works afterwards.
func TestUploadsReserveQuota(t *testing.T) {
	tier.Need(t, tier.CI)
	const bucket, quota, size = "reserved", 4 << 20, 8 << 10
	w, body := newWorld(t).openBucket(bucket), strings.Repeat("x", size)
	if _, err := w.c.SetBucket(t.Context(), bucket, client.BucketChange{QuotaBytes: new(int64(quota))}); err != nil {
		t.Fatal(err)
	}
	reserve := func(r *pb.QuotaReservation, wanted uint64) bool {
		q, ans := &pb.QuotaCheckRequest{Bucket: bucket, Name: "running", Size: wanted, Reservation: r}, &pb.QuotaCheckAnswer{}
		if err := w.c.Ask(t.Context(), protocol.PathQuotaCheck, q, ans); err != nil {
			t.Fatal(err)
		}
		return ans.GetConflict() == ""
	}
	part := "/reserved/parts?partNumber=1&uploadId=" + w.beginUpload("/reserved/parts")
	const field = "--b\r\nContent-Disposition: form-data; name="
	form := field + "key\r\n\r\nform\r\n" + field + "file; filename=f\r\n\r\n" + body + "\r\n--b--\r\n"
	uploads := map[string]func() reply{
		"a put":  func() reply { return w.do("PUT", "/reserved/put", body) },
		"a part": func() reply { return w.do("PUT", part, body) },
		"a form": func() reply {
			return w.send(w.request("POST", "/reserved", form, "Content-Type", "multipart/form-data; boundary=b"))
		},
	}
	w.limitedBucket("neighbor", size)
	w.must(200, "PUT", "/reserved/first", body)
	running := &pb.QuotaReservation{Id: securerandom.IDBytes()}
	wait.Until(t, "the rest of the quota is reserved", func() bool { return reserve(running, quota-size) })
	w.must(200, "PUT", "/neighbor/a", body)

	var refused sync.WaitGroup
	for name, upload := range uploads {
		refused.Go(func() {
			if got := upload(); got.code() != "QuotaExceeded" || !strings.Contains(got.body, "running uploads") {
				t.Errorf("%s: status %d: %s", name, got.status, got.body)
			}
		})
	}
	long := bytes.NewReader(make([]byte, quota/2))
	_, err := w.c.Put(t.Context(), bucket, "long", long, client.WithBlockSize(64<<10))
	if !errors.Is(err, client.ErrQuotaExceeded) || long.Len() < quota/4 {
		t.Errorf("a put has read all but %d bytes into memory while it waited for quota: %v", long.Len(), err)
	}
	refused.Wait()

	running.Ended = true
	reserve(running, 0)
	for name, upload := range uploads {
		if got := upload(); got.status/100 != 2 {
			t.Errorf("%s after the release: status %d: %s", name, got.status, got.body)
		}
	}
	w.must(200, "PUT", "/reserved/rest", strings.Repeat("x", quota-4*size))
}
