//go:build scenarios

package secure_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
)

var gatewayKey = s3.OneKey{ID: "upgrade", Secret: "a-secret-for-this-test-only"}

const finalTags = "<Tagging><TagSet><Tag><Key>stage</Key><Value>final</Value></Tag></TagSet></Tagging>"

// s3Door sends requests to the process of a gateway.
type s3Door struct {
	t   *testing.T
	ctx context.Context
	*cluster.Member
}

// try returns the status 0 if the gateway does not answer. header has pairs of names and values.
func (g s3Door) try(method, target, body string, header ...string) *s3test.Answer {
	path, rawQuery, _ := strings.Cut(target, "?")
	query, _ := url.ParseQuery(rawQuery)
	r := s3test.Request{Method: method, Path: path, Query: query, Header: http.Header{}, Body: []byte(body)}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	answer, err := (&s3test.Client{Endpoint: "http://" + g.Address, Key: gatewayKey}).Do(g.ctx, r)
	if err != nil {
		return &s3test.Answer{Body: []byte(err.Error())}
	}
	return answer
}

func (g s3Door) must(status int, method, target, body string, header ...string) string {
	g.t.Helper()
	answer := g.try(method, target, body, header...)
	if answer.Status != status {
		g.t.Fatalf("%s: %s %s: status %d, not %d: %s", g.Name, method, target, answer.Status, status, answer.Body)
	}
	return string(answer.Body)
}

// getUnsigned returns the status of a request without a key, or 0.
func (g s3Door) getUnsigned(path string) int {
	r, err := http.NewRequestWithContext(g.ctx, http.MethodGet, "http://"+g.Address+path, nil)
	if err != nil {
		return 0
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0
	}
	defer func() { _ = answer.Body.Close() }()
	_, _ = io.Copy(io.Discard, answer.Body)
	return answer.StatusCode
}

func (g s3Door) await() {
	g.t.Helper()
	wait.Within(g.t, g.ctx, g.Name+" to serve", func() bool { return g.try("GET", "/", "").Status == http.StatusOK })
}

// fill makes a bucket with settings that override labels, more than one step of an adoption takes.
func (g s3Door) fill(bucket string) {
	g.t.Helper()
	g.must(200, "PUT", "/"+bucket, "")
	g.must(200, "PUT", "/"+bucket+"?tagging", finalTags)
	g.must(200, "PUT", "/"+bucket+"/open", "content", "X-Amz-Acl", "public-read", "X-Amz-Tagging", "stage=draft")
	g.must(200, "PUT", "/"+bucket+"/open?tagging", finalTags)
	var all errgroup.Group
	all.SetLimit(16)
	for i := range protocol.MaxAdoptItems {
		all.Go(func() error { return g.putClosed(fmt.Sprint("/", bucket, "/closed", i)) })
	}
	if err := all.Wait(); err != nil {
		g.t.Fatal(err)
	}
}

// putClosed stores a public object, and makes it private.
func (g s3Door) putClosed(path string) error {
	answer := g.try("PUT", path, path, "X-Amz-Acl", "public-read")
	if answer.Status == http.StatusOK {
		answer = g.try("PUT", path+"?acl", "", "X-Amz-Acl", "private")
	}
	if answer.Status != http.StatusOK {
		return fmt.Errorf("%s: %s: status %d: %s", g.Name, path, answer.Status, answer.Body)
	}
	return nil
}

// check reads what fill has stored.
func (g s3Door) check(bucket string) {
	g.t.Helper()
	for _, target := range []string{"/" + bucket + "?tagging", "/" + bucket + "/open?tagging"} {
		if got := g.must(200, "GET", target, ""); !strings.Contains(got, "<Value>final<") {
			g.t.Errorf("%s: %s: %s", g.Name, target, got)
		}
	}
	if status := g.getUnsigned("/" + bucket + "/open"); status != http.StatusOK {
		g.t.Errorf("%s: the public object of %s has status %d", g.Name, bucket, status)
	}
	for i := range protocol.MaxAdoptItems {
		if status := g.getUnsigned(fmt.Sprint("/", bucket, "/closed", i)); status != http.StatusForbidden {
			g.t.Fatalf("%s: private object %d of %s has status %d", g.Name, i, bucket, status)
		}
	}
}

// TestAdoptBucketsOfSecondRelease upgrades a crashed cluster of release 0.2, with backups off, and kills its leaders while
// they adopt the buckets. Nothing becomes public or gets lost.
func TestAdoptBucketsOfSecondRelease(t *testing.T) {
	tier.Need(t, tier.Full)
	cluster.SkipRaced(t)
	c, ctx := cluster.StartTest(t, cluster.Config{
		Binary: cluster.BuildReleased(t, t.Context(), cluster.SecondRelease), Released: true, MetaFlags: []string{"--backup-every", "0"},
	})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyFile := writeFile(t, "aws_access_key_id = "+gatewayKey.ID+"\naws_secret_access_key = "+gatewayKey.Secret+"\n")
	m, err := c.AddGateway(keyFile, "--allow-public")
	must(err)
	g := s3Door{t, ctx, m}
	g.await()
	buckets := []string{"one", "two", "three"}
	for _, bucket := range buckets {
		g.fill(bucket)
	}
	_, id, _ := strings.Cut(g.must(200, "POST", "/one/parts?uploads", "", "X-Amz-Tagging", "stage=final", "X-Amz-Acl", "public-read"), "<UploadId>")
	id, _, _ = strings.Cut(id, "<")
	etag := g.try("PUT", "/one/parts?partNumber=1&uploadId="+id, "content").Header.Get("Etag")
	// JSON needs six bytes for an ampersand.
	header := "<ExposeHeader>" + strings.Repeat("&amp;", 1000) + "</ExposeHeader>"
	g.must(200, "PUT", "/two?cors", "<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>*</AllowedOrigin>"+
		strings.Repeat(header, 40)+"</CORSRule></CORSConfiguration>")
	if out, err := c.Command(ctx, "put", writeFile(t, "content"), "implicit/name").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	g.must(200, "PUT", "/implicit/labeled", "content", "X-Amz-Acl", "public-read")

	servers := slices.Concat(c.Meta, c.Block)
	for _, m := range append(servers, g.Member) {
		m.Kill()
	}
	for _, m := range servers {
		must(m.Upgrade(binary))
	}
	must(c.WaitReady(ctx))
	sdk, err := c.Client(ctx)
	must(err)
	defer func() { _ = sdk.Close() }()
	for _, bucket := range buckets[:2] {
		wait.Within(t, ctx, "the adoption of "+bucket+" to begin", func() bool {
			b, err := sdk.Bucket(ctx, bucket)
			return err == nil && b.State != client.BucketMarked
		})
		leader, err := c.Leader(ctx)
		must(err)
		must(leader.Restart())
	}
	wait.Within(t, ctx, "the adoption to end without a gateway", func() bool {
		createsRows, err := sdk.CreatesRows(ctx, "one")
		for range sdk.List(ctx, s3.StateBucket, client.WithPrefix("setting/")) {
			return false
		}
		return err == nil && createsRows
	})

	must(g.Upgrade(binary))
	g.await()
	for _, bucket := range buckets {
		g.check(bucket)
	}
	g.must(200, "POST", "/one/parts?uploadId="+id,
		"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	if got := g.must(200, "GET", "/one/parts?tagging", ""); !strings.Contains(got, "<Value>final<") {
		t.Errorf("the upload has lost its tag: %s", got)
	}
	for path, want := range map[string]int{"/one/parts": 200, "/implicit/labeled": 200, "/implicit/name": 403} {
		if got := g.getUnsigned(path); got != want {
			t.Errorf("%s has status %d without a key, not %d", path, got, want)
		}
	}

	const folder = "ashlar.s3/not-adopted/two/"
	if out, _ := ashlarOf(ctx, c, "doctor"); !strings.Contains(out, "ashlar rm -r --force "+folder) {
		t.Errorf("doctor does not report the CORS rules: %s", out)
	}
	for _, args := range [][]string{{"ls", "-r", folder}, {"get", folder + "bucket/cors", "-"}, {"rm", "-r", "--force", folder}} {
		if out, err := ashlarOf(ctx, c, args...); err != nil {
			t.Fatalf("%v: %v: %.500s", args, err, out)
		}
	}
	wait.Within(t, ctx, "the finding to end", func() bool {
		out, _ := ashlarOf(ctx, c, "doctor")
		return !strings.Contains(out, "adopt")
	})
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// ashlarOf runs today's command.
func ashlarOf(ctx context.Context, c *cluster.Cluster, args ...string) (string, error) {
	cmd := c.Command(ctx, args...)
	cmd.Path = binary
	out, err := cmd.CombinedOutput()
	return string(out), err
}
