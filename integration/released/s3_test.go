package released_test

import (
	"crypto/md5"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

// s3Key is the key with which the script `make` ran the gateway.
var s3Key = s3.OneKey{ID: "released", Secret: "a-secret-for-this-check-only"}

// gatewayRecords is the bucket with the gateway's own records. They may move; checkS3 reads what they mean.
const gatewayRecords = "ashlar.s3"

const lastPart = "the end"

func firstPart() string {
	var b strings.Builder
	for i := 0; b.Len() < 5<<20; i++ {
		fmt.Fprintf(&b, "part line %d\n", i%977)
	}
	return b.String()[:5<<20]
}

// s3Objects returns what s3.py stored in the bucket site.
func s3Objects() map[string]string {
	return map[string]string{
		"public.html": "<p>open</p>", "closed-later.html": "<p>closed</p>",
		"tagged-later.txt": "tags", "untagged-later.txt": "no tags", "parts.bin": firstPart() + lastPart,
	}
}

// gateway is a client of a gateway that runs until close is called.
type gateway struct {
	t      *testing.T
	client s3test.Client
	close  func()
}

func startGateway(t *testing.T, c *client.Client) *gateway {
	t.Helper()
	handler, err := s3.New(s3.Config{Client: c, Keys: s3Key, AllowPublic: true})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(handler)
	return &gateway{t: t, client: s3test.Client{Endpoint: server.URL, Key: s3Key, HTTP: server.Client()}, close: server.Close}
}

// do sends a signed request that must succeed.
func (g *gateway) do(method, target, body string) *s3test.Answer {
	g.t.Helper()
	u, err := url.Parse(target)
	if err != nil {
		g.t.Fatal(err)
	}
	answer, err := g.client.Do(g.t.Context(), s3test.Request{Method: method, Path: u.Path, Query: u.Query(), Body: []byte(body)})
	if err != nil {
		g.t.Fatalf("%s %s: %v", method, target, err)
	}
	if answer.Status != http.StatusOK {
		g.t.Fatalf("%s %s: status %d: %s", method, target, answer.Status, answer.Body)
	}
	return answer
}

func (g *gateway) getUnsigned(path string) (status int, body string) {
	g.t.Helper()
	r, err := g.client.HTTP.Get(g.client.Endpoint + path)
	if err != nil {
		g.t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		g.t.Fatal(err)
	}
	return r.StatusCode, string(text)
}

// checkS3 reads through a gateway what s3.py stored.
func checkS3(t *testing.T, c *client.Client) {
	t.Helper()
	g := startGateway(t, c)
	defer g.close()
	objects := s3Objects()
	for name, content := range objects {
		got := g.do("GET", "/site/"+name, "")
		etag := fmt.Sprintf(`"%x"`, md5.Sum([]byte(content)))
		if name == "parts.bin" {
			first, last := md5.Sum([]byte(firstPart())), md5.Sum([]byte(lastPart))
			etag = fmt.Sprintf(`"%x-2"`, md5.Sum(append(first[:], last[:]...)))
		}
		if string(got.Body) != content || got.Header.Get("ETag") != etag {
			t.Errorf("site/%s is not what was stored: %d bytes with ETag %s, not %d with %s", name, len(got.Body), got.Header.Get("ETag"), len(content), etag)
		}
	}
	for target, want := range map[string]string{
		"/":                              "<Name>empty</Name>",
		"/site?tagging":                  "<Key>cost</Key><Value>masons</Value>",
		"/site?cors":                     "<AllowedOrigin>https://example.org</AllowedOrigin>",
		"/site/public.html?tagging":      "<Key>stage</Key><Value>draft</Value>",
		"/site/tagged-later.txt?tagging": "<Key>stage</Key><Value>final</Value>",
	} {
		if got := g.do("GET", target, "").Body; !strings.Contains(string(got), want) {
			t.Errorf("GET %s has lost %s: %s", target, want, got)
		}
	}
	if got := g.do("GET", "/site/untagged-later.txt?tagging", "").Body; strings.Contains(string(got), "<Tag>") {
		t.Errorf("deleted tags are back: %s", got)
	}
	header := g.do("HEAD", "/site/public.html", "").Header
	for name, want := range map[string]string{"Content-Type": "text/html", "Cache-Control": "max-age=60", "X-Amz-Meta-Team": "masons"} {
		if got := header.Get(name); got != want {
			t.Errorf("site/public.html has %s %q, not %q", name, got, want)
		}
	}
	if status, body := g.getUnsigned("/site/public.html"); status != http.StatusOK || body != objects["public.html"] {
		t.Errorf("a public object is not public any more: %d %s", status, body)
	}
	if status, body := g.getUnsigned("/site/closed-later.html"); status != http.StatusForbidden {
		t.Errorf("an object that was made private is not refused: %d %s", status, body)
	}
}

// awaitAdoption waits until the leader has adopted all buckets, which it does without a gateway.
func awaitAdoption(t *testing.T, c *client.Client) {
	t.Helper()
	wait.Until(t, "the adoption", func() bool {
		createsRows, err := c.CreatesRows(t.Context(), "docs")
		for _, prefix := range []string{"bucket/", "setting/"} {
			for range c.List(t.Context(), gatewayRecords, client.WithPrefix(prefix)) {
				return false
			}
		}
		return err == nil && createsRows
	})
}

// finishUpload completes the multipart upload that s3.py left after its first part.
func finishUpload(t *testing.T, c *client.Client) {
	t.Helper()
	g := startGateway(t, c)
	defer g.close()
	var open struct {
		IDs []string `xml:"Upload>UploadId"`
	}
	list := g.do("GET", "/site?uploads", "").Body
	if err := xml.Unmarshal(list, &open); err != nil || len(open.IDs) != 1 {
		t.Fatalf("site does not have one unfinished upload (%v): %s", err, list)
	}
	upload := "/site/unfinished.bin?uploadId=" + url.QueryEscape(open.IDs[0])
	g.do("PUT", upload+"&partNumber=2", lastPart)
	parts := ""
	for i, part := range []string{firstPart(), lastPart} {
		parts += fmt.Sprintf(`<Part><PartNumber>%d</PartNumber><ETag>"%x"</ETag></Part>`, i+1, md5.Sum([]byte(part)))
	}
	g.do("POST", upload, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>")
	if got := g.do("GET", "/site/unfinished.bin", "").Body; string(got) != firstPart()+lastPart {
		t.Errorf("the finished upload is not its parts: %d bytes", len(got))
	}
}
