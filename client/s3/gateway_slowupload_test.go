package s3_test

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// testSlowUploads: objects and parts whose clients pause in the middle of a block do not hold up other uploads, even
// if they are more than the SDK has memory for.
func testSlowUploads(t *testing.T, w *world) {
	g, err := s3.New(s3.Config{Client: w.c, Keys: w.key})
	if err != nil {
		t.Fatal(err)
	}
	w.must(200, "PUT", "/slow-uploads", "")
	var upload struct {
		ID string `xml:"UploadId"`
	}
	if err := xml.Unmarshal([]byte(w.must(200, "POST", "/slow-uploads/parts?uploads", "").body), &upload); err != nil {
		t.Fatal(err)
	}
	defer w.must(204, "DELETE", "/slow-uploads/parts?uploadId="+upload.ID, "")
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	put := func(path string, body io.ReadCloser) int {
		defer body.Close()
		r := w.request("PUT", path, "").WithContext(ctx)
		sign(r, w.key, time.Now(), "")
		r.Body, r.ContentLength = body, -1
		ans := httptest.NewRecorder()
		g.ServeHTTP(ans, r)
		return ans.Code
	}
	content := strings.Repeat("x", 2*protocol.MaxInlineSizeLevel2)
	var slow sync.WaitGroup
	defer slow.Wait()
	for _, path := range []string{"/slow-uploads/object", "/slow-uploads/parts?partNumber=1&uploadId=" + upload.ID} {
		for n := range client.DefaultMemoryBudget / protocol.DefaultBlockSize {
			body, sender := io.Pipe()
			defer sender.CloseWithError(io.ErrUnexpectedEOF)
			slow.Go(func() { put(path, body) })
			// Write returns when the gateway has read everything.
			if _, err := io.WriteString(sender, content); err != nil {
				t.Fatalf("upload %d to %s was not read: %v", n, path, err)
			}
		}
	}
	if status := put("/slow-uploads/quick", io.NopCloser(strings.NewReader(content))); status != http.StatusOK {
		t.Errorf("an upload beside the slow ones has status %d", status)
	}
}
