package s3_test

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
)

func testBucketInHost(t *testing.T, w *world) {
	w.must(200, "PUT", "/hosted", "")
	w.must(200, "PUT", "/hosted-empty", "")
	send := func(host, method, path, body string, header ...string) reply {
		r := w.request(method, path, body, header...)
		r.Host = host
		sign(r, w.key, time.Now(), "")
		return w.send(r)
	}
	const host = "hosted.store.test:7480"
	for i, got := range []reply{
		send(host, "PUT", "/orders.json", `{"orders": []}`),
		send(host, "PUT", "/orders.json?x-id=PutObject", ""),
		send(host, "PUT", "/orders.json", "", "X-Amz-Checksum-Crc32", "AAAAAA=="),
		send(host, "PUT", "/Orders 2.json", "content"),
		send(host, "PUT", "/folder/orders.json", "content"),
		send(host, "POST", "/orders.json?uploads", ""),
		send(host, "DELETE", "/hosted-empty?x-id=DeleteObject", ""),
		send(host, "GET", "/?list-type=2&prefix=a", ""),
		send(host, "GET", "/?delimiter=%2F&prefix=a", ""),
		send(host, "GET", "/?versioning", ""),
		send("new.store.test", "PUT", "/", ""),
	} {
		if got.status < 400 {
			t.Errorf("request %d gets %d", i, got.status)
		}
		w.has(got, "--domain store.test")
	}
	w.must(404, "HEAD", "/orders.json", "")
	w.must(200, "HEAD", "/hosted-empty", "")

	// A gateway may have the name of one of its buckets.
	for _, path := range []string{"/hosted-too", "/hosted/a"} {
		w.responses(send(host, "PUT", path, "", "Content-Md5", base64Of(md5Of(""))), 200, "")
	}
	w.has(send(host, "GET", "/", ""), "hosted-too")
	w.lacks(send("gateway.store.test", "GET", "/hosted-none/a", ""), "--domain")
	w.server = w.serve(s3.Config{Domain: "hosted.store.test"})
	w.has(send(host, "GET", "/?encoding-type=url", ""), "hosted-too")

	// It changes other buckets only if it knows that name, and the refusal says how it learns it.
	for advice, cfg := range map[string]s3.Config{"--domain hosted.store.test": {}, "--https-hosts hosted.store.test": {Domain: "s3.test"}} {
		w.server = w.serve(cfg)
		w.has(send(host, "PUT", "/hosted-too/a", "content"), advice)
		w.responses(send("hosted", "PUT", "/hosted-too/a", "content"), 200, "")
	}
	const name = "hosted.store.test"
	for _, cfg := range []s3.Config{{Domain: name}, {MachineName: name}, {Domain: "s3.test", Hosts: []string{name}}} {
		w.server = w.serve(cfg)
		w.responses(send(host, "PUT", "/hosted-too/a", "content"), 200, "")
	}
}

func TestBucketBeforeAKnownHost(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.server = w.serve(s3.Config{Hosts: []string{"store.test", "inner.store.test"}})
	for _, bucket := range []string{"photos", "logs", "inner", "gateway"} {
		w.must(200, "PUT", "/"+bucket, "")
	}
	if _, err := w.c.CreateBucket(t.Context(), "tenants", client.BucketChange{Owner: new("eve")}); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ host, path, stored string }{
		{"photos.store.test:7480", "/logs/a", "/photos/logs/a"},
		{"Photos.Inner.store.test", "/logs/b", "/photos/logs/b"},
		{"store.test", "/logs/c", "/logs/c"},
		// No bucket can take the requests for a name of the gateway, whether it knows that name or not.
		{"inner.store.test", "/logs/d", "/logs/d"},
		{"tenants.other.test", "/logs/e", "/logs/e"},
		{"gw1.store.test", "/logs/f", "/logs/f"},
		{"tenants.store.test", "/logs/g", "/logs/g"},
	} {
		r := w.request("PUT", c.path, c.host)
		r.Host = c.host
		sign(r, w.key, time.Now(), "")
		w.responses(w.send(r), 200, "")
		w.has(w.must(200, "GET", c.stored, ""), c.host)
	}
	w.must(404, "HEAD", "/logs/a", "")

	// An unknown host that begins with one of the caller's buckets changes no other bucket.
	for _, method := range []string{"PUT", "DELETE"} {
		r := w.request(method, "/logs/c", "")
		r.Host = "photos.other.test"
		sign(r, w.key, time.Now(), "")
		w.has(w.send(r), "--domain other.test")
		w.has(w.must(200, "GET", "/logs/c", ""), "store.test")
	}

	r := w.request("GET", "/?list-type=2", "")
	r.Host = "photos.store.test"
	sign(r, w.key, time.Now(), "")
	w.has(w.send(r), "<Key>logs/a</Key>")
}
