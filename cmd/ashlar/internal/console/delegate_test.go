package console_test

import (
	"cmp"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/ashlar/internal/console/web"
	"github.com/ashlar/ashlar/protocol"
)

func TestPoliciesSeeTheBrowser(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	// The console reaches the metaservers from 127.0.0.1, with TLS.
	conditions := map[string]string{
		"near": `{"NotIpAddress": {"aws:SourceIp": "127.0.0.1"}}`,
		"far":  `{"NotIpAddress": {"aws:SourceIp": ["127.0.0.2", "192.0.2.0/24"]}}`,
		"tls":  `{"Bool": {"aws:SecureTransport": "false"}}`,
	}
	for bucket, condition := range conditions {
		_, err := c.Client.CreateBucket(t.Context(), bucket, client.BucketChange{})
		must(t, err)
		_, err = c.Client.Put(t.Context(), bucket, "a", strings.NewReader("content"))
		must(t, err)
		must(t, c.Client.SetBucketPolicy(t.Context(), bucket, `{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", `+
			`"Action": ["s3:GetObject", "s3:PutObject"], "Resource": "arn:aws:s3:::`+bucket+`/*", "Condition": `+condition+`}]}`))
	}
	key := c.CreateKey("all,configure,purge:*")
	signIn := func(t *testing.T, url string, transport http.RoundTripper) *consoletest.Browser {
		b := consoletest.NewBrowser(t, url)
		b.HTTP.Transport = transport
		b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/signin").Expect(200)
		return b
	}
	expectOpen := func(t *testing.T, b *consoletest.Browser, open string, header ...string) {
		t.Helper()
		for bucket := range conditions {
			want := http.StatusForbidden
			if slices.Contains(strings.Fields(open), bucket) {
				want = http.StatusOK
			}
			read := b.Do("GET", web.BucketURL(bucket, "/content", "name", "a"), nil, header...)
			id := strings.Join(append(header, t.Name()), "")
			upload := web.BucketURL(bucket, "/upload", "name", id, "id", "1", "size", "1", "offset", "0", "replaces", "any")
			if written := b.Do("PUT", upload, strings.NewReader("x"), header...); read.Status != want || written.Status != want {
				t.Errorf("%s with %q: a download gets %d and an upload %d, not %d", bucket, header, read.Status, written.Status, want)
			}
		}
	}
	const forwardedFor, forwardedProto = "X-Forwarded-For", "X-Forwarded-Proto"
	serve := func(t *testing.T, cfg web.Config) *httptest.Server {
		s, err := web.New(cfg, console.Sections(nil)...)
		must(t, err)
		t.Cleanup(s.Close)
		server := httptest.NewUnstartedServer(s)
		t.Cleanup(server.Close)
		return server
	}

	t.Run("from 127.0.0.1, which is a trusted proxy too", func(t *testing.T) {
		b := signIn(t, c.URL, nil)
		expectOpen(t, b, "near")
		expectOpen(t, b, "far tls", forwardedFor, "192.0.2.7", forwardedProto, "https")
		expectOpen(t, b, "far", forwardedFor, "192.0.2.7")
		expectOpen(t, b, "", forwardedFor, "192.0.2.7, 198.51.100.1", forwardedProto, "https, http")
	})

	t.Run("from 127.0.0.2", func(t *testing.T) {
		probe, err := net.Listen("tcp", "127.0.0.2:0")
		if err != nil {
			t.Skip("this system has only one loopback address: ", err)
		}
		must(t, probe.Close())
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
		b := signIn(t, c.URL, &http.Transport{DialContext: dialer.DialContext})
		expectOpen(t, b, "far")
		expectOpen(t, b, "far", forwardedFor, "127.0.0.1", forwardedProto, "https")
	})

	t.Run("over HTTPS", func(t *testing.T) {
		server := serve(t, c.Config)
		server.StartTLS()
		expectOpen(t, signIn(t, server.URL, server.Client().Transport), "near tls")
	})

	t.Run("a console that is no gateway serves only its own machine", func(t *testing.T) {
		cfg := c.Config
		cfg.Key = c.CreateKey("all:*")
		var err error
		cfg.Client, err = cfg.OpenWithKey(t.Context(), cfg.Key)
		must(t, err)
		t.Cleanup(func() { _ = cfg.Client.Close() })
		server := serve(t, cfg)
		server.Start()
		b := signIn(t, server.URL, nil)
		expectOpen(t, b, "near tls")
		b.Do("GET", "/buckets", nil, forwardedFor, "192.0.2.7").Expect(403, "cannot tell the cluster your address")
	})

	t.Run("a key does not get the rights of the console", func(t *testing.T) {
		b := signIn(t, c.URL, nil)
		b.Post("/buckets/near/settings/copies", "value", "2").Expect(403)
		b.Post("/buckets/near/settings/trash", "value", "1h").Expect(403)
		b.Post("/buckets/near/trash/empty", "confirm", "near").Expect(403)
		backup := web.BucketURL(protocol.BackupBucket, "/upload", "name", "a", "id", "1", "size", "1", "offset", "0", "type", protocol.TypeBackup)
		b.Do("PUT", backup, strings.NewReader("x")).Expect(403)
		setting := web.BucketURL(protocol.GatewayBucket, "/upload", "name", "a", "id", "1", "size", "1", "offset", "0")
		c.SignIn(c.CreateKey("gateway")).Do("PUT", setting, strings.NewReader("x")).Expect(403, "the cluster's own")
		job, err := c.Client.DeletePrefix(t.Context(), "near", "a")
		must(t, err)
		c.SignIn(c.CreateKey("all:far")).Post(web.BucketURL("far", "/job/cancel", "job", job.String())).Expect(404)
	})
}

// With any other call, a key would get the rights of the console's process. Such a call belongs on Request.Direct.
func TestPagesOfKeysMakeOnlyDelegatedCalls(t *testing.T) {
	delegated := strings.Fields(`Bucket CheckQuota Copy CreateBucket CreateSnapshot Delete DeleteBucket DeletePrefix DeleteSnapshot DeleteVersions
		Find Get List ListBuckets ListDeleted ListVersions Move MovePrefix NewWriter Past PreviewLifecycle Put RestorePrefix Stat Undelete Usage`)
	// The first is for a job that the request has begun, and the second for changes that are not an operator's.
	reviewed := map[string]string{"WaitPrefix": "jobs.go", "SetBucket": "change.go"}
	call := regexp.MustCompile(`\br\.Client\.(\w+)`)
	browse, err := filepath.Glob("browse/*.go")
	settings, other := filepath.Glob("bucketsettings/*.go")
	must(t, cmp.Or(err, other))
	for _, file := range slices.Concat(browse, settings) {
		text, err := os.ReadFile(file)
		must(t, err)
		for _, m := range call.FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(delegated, m[1]) && reviewed[m[1]] != filepath.Base(file) {
				t.Errorf("%s calls %s; use r.Direct, unless the metaservers decide that call for a gateway's client", file, m[0])
			}
		}
	}
}
