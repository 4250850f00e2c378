package s3_test

import (
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestCutByContent: whichever way content arrives, it shares most blocks with content that differs by an insertion.
func TestCutByContent(t *testing.T) {
	tier.Need(t, tier.CI)
	const mib = 1 << 20
	w := newWorld(t).overTLS()
	if _, err := w.c.CreateBucket(t.Context(), "dumps", client.BucketChange{CutByContent: new(true)}); err != nil {
		t.Fatal(err)
	}
	noise := make([]byte, 8*mib)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	content := string(noise)
	w.must(200, "PUT", "/dumps/first", content)
	from, key := newWorld(t), sseKey(content[:32])
	from.must(200, "PUT", "/dumps", "")

	shares := func(way, path string, write func()) {
		t.Helper()
		content = way + content
		before := w.c.Stats()
		write()
		if shared := w.c.Stats().BytesDeduplicated - before.BytesDeduplicated; shared < 6*mib {
			t.Errorf("%s shares only %d bytes", way, shared)
		}
		if w.must(200, "GET", path, "").body != content || w.must(206, "GET", path, "", "Range", "bytes=5000000-5999999").body != content[5e6:6e6] {
			t.Errorf("%s has stored other bytes", way)
		}
	}
	shares("a PUT", "/dumps/put", func() {
		if got := w.must(200, "PUT", "/dumps/put", content).header.Get("ETag"); got != fmt.Sprintf(`"%x"`, md5.Sum([]byte(content))) {
			t.Errorf("the ETag is %s", got)
		}
	})
	shares("a form", "/dumps/form", func() {
		field := func(name, value string) string {
			return "--b\r\nContent-Disposition: form-data; name=\"" + name + "\"\r\n\r\n" + value + "\r\n"
		}
		form := w.signedFormFields("dumps", nil) + field("key", "form") + field("file", content) + "--b--\r\n"
		w.anonymous("POST", "/dumps", form, "Content-Type", "multipart/form-data; boundary=b")
	})
	shares("an import", "/dumps/imported", func() {
		from.must(200, "PUT", "/dumps/imported", content)
		m := s3.Import{Client: w.c, Source: s3.ImportSource{Endpoint: from.server.URL, Key: from.key}}
		if err := m.Run(t.Context(), s3.ImportPlace{Bucket: "dumps"}); err != nil {
			t.Fatal(err)
		}
	})
	shares("the SDK", "/dumps/sdk", func() {
		if _, err := w.c.Put(t.Context(), "dumps", "sdk", strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	})
	shares("a part that is copied out of SSE-C", "/dumps/copied", func() {
		w.must(200, "PUT", "/dumps/secret", content, key.and()...)
		id := w.beginUpload("/dumps/copied")
		w.must(200, "PUT", "/dumps/copied?partNumber=1&uploadId="+id, "", key.from("/dumps/secret")...)
		w.must(200, "POST", "/dumps/copied?uploadId="+id, completion(w.listETags("/dumps/copied", id)...))
	})
	if o, _ := w.storedAs("dumps", "secret"); o.Blocks != 9 {
		t.Errorf("with SSE-C, %d bytes have %d blocks, and not those of a fixed size", o.Size, o.Blocks)
	}
	shares("a copy out of SSE-C", "/dumps/decrypted", func() {
		w.must(200, "PUT", "/dumps/secret", content, key.and()...)
		w.must(200, "PUT", "/dumps/decrypted", "", key.from("/dumps/secret")...)
	})
	shares("parts that are ranges of another object", "/dumps/ranges", func() {
		w.must(200, "PUT", "/dumps/whole", content)
		id, before := w.beginUpload("/dumps/ranges"), w.c.Stats()
		for i, span := range []string{fmt.Sprintf("bytes=0-%d", 5*mib-1), fmt.Sprintf("bytes=%d-%d", 5*mib, len(content)-1)} {
			w.must(200, "PUT", fmt.Sprintf("/dumps/ranges?partNumber=%d&uploadId=%s", i+1, id), "", "X-Amz-Copy-Source", "/dumps/whole", "X-Amz-Copy-Source-Range", span)
		}
		w.must(200, "POST", "/dumps/ranges?uploadId="+id, completion(w.listETags("/dumps/ranges", id)...))
		if sent := w.c.Stats().BlocksSent - before.BlocksSent; sent != 2 {
			t.Errorf("one border has cost %d blocks", sent)
		}
	})
	w.putInParts(key, "/dumps/secret", content)
	w.mustRead(key, "/dumps/secret", content[5e6:6e6], "Range", "bytes=5000000-5999999")
	shares("parts in reverse order", "/dumps/parts", func() {
		id := w.beginUpload("/dumps/parts")
		second := w.putPart("/dumps/parts", id, 2, content[5*mib:])
		w.must(200, "POST", "/dumps/parts?uploadId="+id, completion(w.putPart("/dumps/parts", id, 1, content[:5*mib]), second))
	})

	if _, err := w.c.SetBucket(t.Context(), "dumps", client.BucketChange{CutByContent: new(false)}); err != nil {
		t.Fatal(err)
	}
	w.must(200, "GET", "/dumps?versioning", "") // A PUT would use the gateway's cache of buckets.
	w.must(200, "PUT", "/dumps/fixed", content[:2*mib])
	if o, _ := w.storedAs("dumps", "fixed"); o.Blocks != 2 {
		t.Errorf("after the way back, %d bytes have %d blocks", o.Size, o.Blocks)
	}
}
