//go:build scenarios

package console_test

import (
	"crypto/md5"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/pb"
)

func randomText(n int) string {
	content := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	return string(content)
}

// fetch reads an address without a sign-in.
func fetch(t *testing.T, address string) (*http.Response, string) {
	t.Helper()
	resp, err := http.Get(address)
	must(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(t, err)
	return resp, string(body)
}

func TestUploadInParts(t *testing.T) {
	t.Parallel()
	const part = 1<<20 + 7
	s, content := openSite(t, "docs", client.BucketChange{}), randomText(3*part)
	for _, step := range []struct {
		what               string
		from, to, received int
	}{
		{"a later part of an unknown upload", part, 2 * part, 0},
		{"the first part", 0, part, part},
		{"the first part again", 0, part, part},
		{"a part behind a gap", 2 * part, 3 * part, part},
		{"half a part", part, part + 1000, part + 1000},
		{"that part whole", part, 2 * part, 2 * part},
		{"the last part", 2 * part, 3 * part, 3 * part},
		{"the last part again", 2 * part, 3 * part, 3 * part},
	} {
		a := s.sendPart("id", "film", len(content), step.from, content[step.from:step.to], "type", "video/mp4")
		if a.Received != step.received || a.Done != (step.received == len(content)) || a.Exists != nil {
			t.Fatalf("after %s: %+v", step.what, a)
		}
		if !a.Done {
			s.expect()
		}
	}
	s.expect("film", content)

	key := s.CreateKey("read:docs")
	link, err := s3.Share(t.Context(), nil, s.S3, s3.OneKey{ID: key.ID, Secret: key.SecretText()}, "docs", "film", time.Hour)
	must(t, err)
	resp, body := fetch(t, link)
	etag := fmt.Sprintf("%x", md5.Sum([]byte(content)))
	if body != content || resp.Header.Get("Etag") != `"`+etag+`"` || resp.Header.Get("Content-Type") != "video/mp4" {
		t.Fatalf("an S3 client gets %d bytes with %v", len(body), resp.Header)
	}
	s.Get(s.url("/object", "name", "film")).Expect(200, etag, "video/mp4").ExpectNo("ashlar-gateway")
}

// TestUploadCutsByContent: the bucket has got its setting from another client, after the console has started.
func TestUploadCutsByContent(t *testing.T) {
	t.Parallel()
	const part = 1 << 20
	s, content := openSite(t, "docs", client.BucketChange{}), randomText(3*part)
	_, err := s.Cluster.Open(s.Connection).SetBucket(t.Context(), "docs", client.BucketChange{CutByContent: new(true)})
	must(t, err)
	s.Get(s.url("")).Expect(200)
	for at := 0; at < len(content); at += part {
		s.sendPart("id", "dump", len(content), at, content[at:at+part])
	}
	s.expect("dump", content)
	var stats client.Stats
	if s.put("same", content, client.CutLikeBucket(), client.WithStats(&stats)); stats.BytesDeduplicated != int64(len(content)) {
		t.Errorf("the upload has other blocks than a put: %+v", stats)
	}
}

func TestUploadReplacesOnlyWhatWasShown(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	first := s.put("a", "first")
	for _, part := range []string{"new", "n"} {
		if a := s.sendPart("id", "a", 3, 0, part); a.Exists == nil || a.Exists.Version != first.Version.String() {
			t.Fatalf("an upload to a name that is taken gets %+v", a)
		}
	}
	s.sendPart("id", "a", 3, 0, "n", "replaces", first.Version.String())
	second := s.put("a", "second")
	if a := s.sendPart("id", "a", 3, 1, "ew"); a.Exists == nil || a.Exists.Version != second.Version.String() {
		t.Fatalf("an upload that was overtaken gets %+v", a)
	}
	s.expect("a", "second")
	s.sendPart("id", "a", 3, 0, "new", "replaces", second.Version.String())
	s.sendPart("id", "empty", 0, 0, "")
	s.expect("a", "new", "empty", "")
}

func TestUploadsEndWithTheirSignIn(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{})
	key := s.CreateKey("all:docs")
	for _, signIn := range []func() *consoletest.Browser{s.SignInOperator, func() *consoletest.Browser { return s.SignIn(key) }} {
		leaving, staying := &site{s.Console, signIn(), t, s.bucket}, &site{s.Console, signIn(), t, s.bucket}
		for i := range 32 {
			leaving.sendPart(strconv.Itoa(i), "a", 2, 0, "a")
		}
		leaving.Post("/signout").Expect(200)
		wait.Until(t, "its uploads have left their places", func() bool { return staying.tryPart("next", "a", 2, 0, "a").Status == 200 })
		if a := staying.sendPart("0", "a", 2, 1, "b"); a.Received != 0 {
			t.Fatalf("an upload continues after its sign-in: %+v", a)
		}
	}
	s.expect()
}

func TestUploadGuards(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{QuotaBytes: new(int64(100))})
	s.tryPart("id", "a", 2, 0, "abc").Expect(400)
	s.tryPart("id", "a", -1, 0, "").Expect(400)
	s.tryPart("id", "", 1, 0, "a").Expect(400)
	if p := s.tryPart("id", "a", 1000, 0, "a"); p.Status == 200 {
		t.Fatal("a file beyond the quota is accepted")
	}
	s.as("read:docs").tryPart("id", "a", 2, 0, "a").Expect(403)
	// The metaservers refuse this one as NoSuchBucket.
	stranger := s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: "stranger"}, "read:*"))
	(&site{s.Console, stranger, t, "missing"}).tryPart("id", "a", 2, 0, "a").Expect(404)

	s.sendPart("id", "a", 2, 0, "a")
	if a := s.as("all:docs").sendPart("id", "a", 2, 1, "b"); a.Received != 0 {
		t.Fatalf("another key continues the upload: %+v", a)
	}
	s.Post(s.url("/upload/cancel", "id", "id", "name", "a", "size", "2")).Expect(200)
	if a := s.sendPart("id", "a", 2, 1, "b"); a.Received != 0 {
		t.Fatalf("a canceled upload continues: %+v", a)
	}

	key := s.CreateKey("all:docs")
	first, second := &site{s.Console, s.SignIn(key), t, s.bucket}, &site{s.Console, s.SignIn(key), t, s.bucket}
	for i := range 32 {
		first.sendPart(strconv.Itoa(i), "a", 2, 0, "a")
	}
	if p := second.tryPart("one more", "a", 2, 0, "a"); p.Status == 200 {
		t.Fatal("the uploads of a key have no limit")
	}
	s.sendPart("0", "a", 2, 0, "a")
	s.Post(s.url("/remove"), "confirm", "docs").Expect(200)
	s.tryPart("0", "a", 2, 1, "b").Expect(404)
	s.expect()
}
