package s3_test

import (
	"crypto/md5"
	"crypto/rand"
	"fmt"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

// TestCodedWrites: each way to write through the gateway brings stripes.
func TestCodedWrites(t *testing.T) {
	tier.Need(t, tier.CI)
	const mib = 1 << 20
	cluster := ashlartest.Start(t, ashlartest.WithMetaservers(1))
	w := &world{t: t, cluster: cluster, c: cluster.Client(), key: s3.OneKey{ID: "main", Secret: "mainsecret"}}
	w.server = w.serve(s3.Config{MaxMemory: s3.MinMemory})
	w = w.overTLS()
	w.must(200, "PUT", "/coded", "")
	set := func(change client.BucketChange) {
		wait.Until(t, "the change is accepted", func() bool {
			_, err := w.c.SetBucket(t.Context(), "coded", change)
			return err == nil
		})
	}
	set(client.BucketChange{Code: new(protocol.Code(2<<8 | 1))})
	noise := func(n int) string {
		b := make([]byte, n)
		_, _ = rand.Read(b)
		return string(b)
	}
	var before client.Stats
	wantCoded := func(what string, blocks int64) {
		t.Helper()
		now := w.c.Stats()
		if got := (now.BytesCoded - before.BytesCoded) / mib; got != blocks {
			t.Errorf("%s: %d blocks were coded, not %d; %+v", what, got, blocks, now)
		}
		before = now
	}
	w.must(200, "PUT", "/coded/before", noise(2*mib))
	if wantCoded("without the setting", 0); before.BytesUncoded != (client.Uncoded{}) {
		t.Errorf("%+v", before)
	}

	set(client.BucketChange{CodeWrites: new(true)})
	content := noise(9 * mib)
	w.must(200, "PUT", "/coded/whole", content)
	wantCoded("one request, whose tail is cut in two", 9)
	w.must(200, "PUT", "/coded/copy", "", "X-Amz-Copy-Source", "/coded/whole")
	if w.must(200, "GET", "/coded/copy", "").body != content || w.c.Stats().BytesSent != before.BytesSent {
		t.Error("the copy has other bytes, or has stored them again")
	}

	content, id := noise(8*mib), w.beginUpload("/coded/parts")
	w.must(200, "POST", "/coded/parts?uploadId="+id, completion(w.putPart("/coded/parts", id, 1, content[:6*mib]), w.putPart("/coded/parts", id, 2, content[6*mib:])))
	if w.must(200, "GET", "/coded/parts", "").body != content || w.c.Stats().BlocksSent != before.BlocksSent+8 {
		t.Error("the parts have other bytes, or were stored again")
	}
	wantCoded("parts", 8)

	key := sseKey(noise(32))
	w.must(200, "PUT", "/coded/secret", content[:2*mib], key.and()...)
	w.mustRead(key, "/coded/secret", content[:2*mib])
	wantCoded("SSE-C", 2)
	w.putInParts(key, "/coded/secret", content)
	w.mustRead(key, "/coded/secret", content)
	wantCoded("SSE-C in parts", 8)

	photo := content[:3*mib/2]
	for what, write := range map[string]func(){
		"a PUT":  func() { w.must(200, "PUT", "/coded/photo", photo, key.and()...) },
		"a copy": func() { w.must(200, "PUT", "/coded/photo", "", key.and("X-Amz-Copy-Source", "/coded/plain")...) },
		"a part": func() {
			id := w.beginUpload("/coded/photo", key.and()...)
			w.must(200, "POST", "/coded/photo?uploadId="+id, completion(w.putPart("/coded/photo", id, 1, photo, key.and()...)))
		},
	} {
		if got := w.must(200, "PUT", "/coded/plain", photo).header.Get("ETag"); got != fmt.Sprintf(`"%x"`, md5.Sum([]byte(photo))) {
			t.Errorf("a tail in two blocks has the ETag %s", got)
		}
		before = w.c.Stats()
		write()
		if now := w.c.Stats(); now.BytesCoded-before.BytesCoded < int64(len(photo)+len(photo)>>12) {
			t.Errorf("%s with SSE-C: the stripe lacks the end of the ciphertext: %+v, and before %+v", what, now, before)
		}
		w.mustRead(key, "/coded/photo", photo)
		w.mustRead(key, "/coded/photo", photo[700_000:900_000], "Range", "bytes=700000-899999")
	}
	before = w.c.Stats()

	from := newWorld(t)
	from.must(200, "PUT", "/coded", "")
	from.must(200, "PUT", "/coded/imported", noise(5*mib))
	m := s3.Import{Client: w.c, Source: s3.ImportSource{Endpoint: from.server.URL, Key: from.key}}
	if err := m.Run(t.Context(), s3.ImportPlace{Bucket: "coded"}); err != nil {
		t.Fatal(err)
	}
	wantCoded("an import", 5)

	// The request itself takes more than half of the memory for transfers.
	set(client.BucketChange{BlockSize: new(6 * mib)})
	w.must(200, "PUT", "/coded/large-blocks", noise(12*mib))
	if wantCoded("beyond the memory limit", 0); before.BytesUncoded.Memory < 12*mib {
		t.Errorf("%+v", before)
	}
	wait.Until(t, "all memory is free", func() bool { return w.server.Config.Handler.(*s3.Gateway).MemoryUsed() == 0 })
}
