package s3_test

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/securerandom"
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
	if most <= size || g.MemoryUsed() != 0 {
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

// newLargeBlockWorld has the block size of new clusters, and the buckets "copies" and "coded", which codes its writes 4+2.
func newLargeBlockWorld(t *testing.T) *world {
	tier.Need(t, tier.CI)
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(6), func(c *embedded.Config) {
		c.BlockSize = protocol.NewClusterBlockSize
	})
	w := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	w.server = w.serve(s3.Config{})
	w.must(200, "PUT", "/copies", "")
	w.must(200, "PUT", "/coded", "")
	wait.Until(t, "the code is accepted", func() bool {
		_, err := w.c.SetBucket(t.Context(), "coded", client.BucketChange{Code: new(protocol.Code(4<<8 | 2)), CodeWrites: new(true)})
		return err == nil
	})
	return w
}

func TestPartsWithLargeBlocks(t *testing.T) {
	tier.Need(t, tier.CI)
	w := newLargeBlockWorld(t)
	upload := func(bucket, content string) (blocks, sent, coded int64) {
		path := "/" + bucket + "/object"
		id, before := w.beginUpload(path), w.c.Stats()
		w.must(200, "POST", path+"?uploadId="+id, completion(w.putPart(path, id, 1, content)))
		if w.must(200, "GET", path, "").body != content {
			t.Errorf("%s has other bytes", path)
		}
		now := w.c.Stats()
		return now.BlocksSent - before.BlocksSent, now.BytesSent - before.BytesSent, now.BytesCoded - before.BytesCoded
	}
	text := func(size int) string {
		var b strings.Builder
		for b.Len() < size {
			b.WriteString("the id of this line is " + hex.EncodeToString(securerandom.Bytes(16)))
		}
		return b.String()[:size]
	}
	for _, content := range []string{text(5 << 20), text(8 << 20), string(securerandom.Bytes(5 << 20)), string(securerandom.Bytes(8 << 20)), text(10 << 20)} {
		if blocks, sent, coded := upload("coded", content); blocks != 4 || coded != sent {
			t.Errorf("a part of %d bytes: %d blocks, and %d of %d bytes coded", len(content), blocks, coded, sent)
		}
	}
	for _, c := range []client.Compression{client.CompressionOff, client.CompressionBetter} {
		if _, err := w.c.SetBucket(t.Context(), "copies", client.BucketChange{Compression: &c}); err != nil {
			t.Fatal(err)
		}
		if blocks, sent, _ := upload("copies", text(5<<20)); blocks != 2 || (sent > 5<<20) != (c == client.CompressionOff) {
			t.Errorf("compression %s: %d blocks with %d bytes", c, blocks, sent)
		}
	}
}

// TestTwentyUploadsIn256MiB stalls each upload of one client after 4 MiB, until all have got there.
func TestTwentyUploadsIn256MiB(t *testing.T) {
	tier.Need(t, tier.Full)
	const uploads, size = 20, 5 << 20
	w, content := newLargeBlockWorld(t), string(securerandom.Bytes(size+2*uploads))
	g := w.newGateway(s3.Config{MaxMemory: 256 << 20})
	for round, bucket := range []string{"copies", "coded"} {
		var all sync.WaitGroup
		var stalled atomic.Int32
		resume := make(chan struct{})
		for i := range uploads {
			own := content[round*uploads+i:][:size]
			r, body := w.request("PUT", fmt.Sprintf("/%s/%d", bucket, i), own), strings.NewReader(own)
			sign(r, w.key, time.Now(), hashHex(own))
			stall := sync.OnceFunc(func() { stalled.Add(1); <-resume })
			r.Body = watchedBody{body, func() {
				if body.Len() <= size-protocol.NewClusterBlockSize {
					stall()
				}
			}}
			all.Go(func() {
				response := httptest.NewRecorder()
				if g.ServeHTTP(response, r); response.Code != http.StatusOK {
					t.Errorf("%s: %d %s", r.URL.Path, response.Code, response.Body)
				}
			})
		}
		if !wait.For(func() bool { return stalled.Load() == uploads }) {
			t.Errorf("%s: %d uploads run at once, and count for %d bytes", bucket, stalled.Load(), g.MemoryUsed())
		}
		close(resume)
		all.Wait()
	}
	if s := w.c.Stats(); s.BytesCoded == 0 {
		t.Errorf("no stripe has fit: %+v", s)
	}
}
