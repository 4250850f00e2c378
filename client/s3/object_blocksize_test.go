package s3_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/protocol"
)

// watchedBody calls onRead before each read.
type watchedBody struct {
	*strings.Reader
	onRead func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.onRead()
	return b.Reader.Read(p)
}

func (watchedBody) Close() error { return nil }

// TestBlockSizeOfBucket: objects and parts get the blocks of their bucket, and count for the memory of those.
func TestBlockSizeOfBucket(t *testing.T) {
	w := newWorld(t)
	const size = 4 << 20
	if _, err := w.c.CreateBucket(t.Context(), "films", client.BucketChange{BlockSize: new(size)}); err != nil {
		t.Fatal(err)
	}
	wantBlock := func(content string) {
		t.Helper()
		if s, err := w.c.StatBlock(t.Context(), protocol.HashOf([]byte(content))); err != nil || len(s.Copies) == 0 {
			t.Errorf("no block has the %d bytes %.3s...: %v", len(content), content, err)
		}
	}

	g := w.newGateway(s3.Config{MaxMemory: s3.MinMemory})
	content, most := strings.Repeat("o", size+1), int64(0)
	r := w.request("PUT", "/films/whole", content)
	sign(r, w.key, time.Now(), hashHex(content))
	r.Body = watchedBody{strings.NewReader(content), func() { most = max(most, g.MemoryUsed()) }}
	response := httptest.NewRecorder()
	if g.ServeHTTP(response, r); response.Code != http.StatusOK {
		t.Fatalf("%d %s", response.Code, response.Body)
	}
	wantBlock(content[:size])
	if most < 2*size || g.MemoryUsed() != 0 {
		t.Errorf("the upload has counted for %d bytes, and %d are still taken", most, g.MemoryUsed())
	}

	id := regexp.MustCompile(`<UploadId>(.*)</UploadId>`).FindStringSubmatch(w.must(200, "POST", "/films/parts?uploads", "").body)[1]
	part := strings.Repeat("p", size/2)
	w.must(200, "PUT", "/films/parts?partNumber=1&uploadId="+id, part)
	wantBlock(part)

	const small = protocol.MinBucketBlockSize
	if _, err := w.c.CreateBucket(t.Context(), "tables", client.BucketChange{BlockSize: new(small)}); err != nil {
		t.Fatal(err)
	}
	table := strings.Repeat("a", small) + strings.Repeat("b", small) + "c"
	w.must(200, "PUT", "/tables/whole", table)
	wantBlock(table[small : 2*small])
	if got := w.must(206, "GET", "/tables/whole", "", "Range", fmt.Sprintf("bytes=%d-%d", small-1, small)).body; got != "ab" {
		t.Errorf("the range has %q", got)
	}
}
