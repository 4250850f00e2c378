//go:build scenarios

package console_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/cmd/internal/console"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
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
		// What an untrusted peer forwards can only close a bucket.
		expectOpen(t, b, "", forwardedFor, "127.0.0.1", forwardedProto, "https")
		expectOpen(t, b, "far", forwardedFor, "192.0.2.7", forwardedProto, "https")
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
		b.Post("/buckets/near/settings/code", "value", "2+1").Expect(403)
		b.Post("/buckets", "name", "fresh", "trash", "on").Expect(200)
		if fresh, err := c.Client.Bucket(t.Context(), "fresh"); err != nil || fresh.TrashKeep != 0 {
			t.Errorf("a key has made a bucket with a trash: %+v, %v", fresh, err)
		}
		backup := web.BucketURL(protocol.BackupBucket, "/upload", "name", "a", "id", "1", "size", "1", "offset", "0", "type", protocol.TypeBackup)
		b.Do("PUT", backup, strings.NewReader("x")).Expect(403)
		setting := web.BucketURL(protocol.GatewayBucket, "/upload", "name", "a", "id", "1", "size", "1", "offset", "0")
		c.SignIn(c.CreateKey("gateway")).Do("PUT", setting, strings.NewReader("x")).Expect(403, "internal to the cluster")
		job, err := c.Client.DeletePrefix(t.Context(), "near", "a")
		must(t, err)
		c.SignIn(c.CreateKey("all:far")).Post(web.BucketURL("far", "/job/cancel", "job", job.String())).Expect(404)
	})
}

// With any other call, or another context, a key would get the rights of the console's process. Such a call belongs on
// Request.Direct.
func TestPagesOfKeysMakeOnlyDelegatedCalls(t *testing.T) {
	delegated := strings.Fields(`Bucket CheckQuota Copy CreateBucket CreateSnapshot Delete DeleteBucket DeletePrefix DeleteSnapshot DeleteVersions
		Find ForkBucket Get List ListBuckets ListDeleted ListUsage ListVersions Move MovePrefix NewWriter Past PlanRedundancy PreviewLifecycle Put RestorePrefix SetBucket Stat Undelete UndoPrefix Usage`)
	// The first is for a job that the request has begun. The others get the client, and make only delegated calls.
	reviewed := strings.Fields("jobs.go:r.Client.WaitPrefix object.go:query.Versions place.go:m.Resolve restore.go:preview.Run restore.go:query.NameUndo restore.go:query.KeepVersion restore.go:query.WarnOfExpiry trash.go:query.ListExpiry sizes.go:scan.Run undo.go:m.ResolveSince undo.go:query.NameUndo")
	for _, folder := range []string{"browse", "bucketsettings"} {
		files, err := filepath.Glob(folder + "/*.go")
		must(t, err)
		calls := 0
		for _, file := range slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") }) {
			tree, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
			must(t, err)
			ast.PreorderStack(tree, nil, func(n ast.Node, outer []ast.Node) bool {
				selector, ok := n.(*ast.SelectorExpr)
				if !ok {
					return true
				}
				switch name := types.ExprString(selector); {
				case slices.Contains([]string{"context.Background", "client.ForDelegate"}, name):
					t.Errorf("%s uses %s; a context must come from the request", file, name)
				case name == "r.DirectContext":
					if !slices.ContainsFunc(slices.Collect(ast.Preorder(outer[len(outer)-2])), isDirect) {
						t.Errorf("%s uses %s without r.Direct", file, name)
					}
				case selector.Sel.Name == "Client" && name != "client.Client":
					calls++
					use := findUse(outer)
					if method, _ := strings.CutPrefix(use, "r.Client."); use != "!=" && !slices.Contains(delegated, method) && !slices.Contains(reviewed, filepath.Base(file)+":"+use) {
						t.Errorf("%s has %s in %s; use r.Direct, unless the metaservers decide that call for a gateway's client", file, name, use)
					}
				}
				return true
			})
		}
		if calls == 0 {
			t.Errorf("%s has no call to check", folder)
		}
	}
}

func isDirect(n ast.Node) bool {
	selector, ok := n.(*ast.SelectorExpr)
	return ok && types.ExprString(selector) == "r.Direct"
}

// findUse names the method, the function or the operator that takes a value. outer has the nodes around that value.
func findUse(outer []ast.Node) string {
	switch parent := outer[len(outer)-1].(type) {
	case *ast.SelectorExpr:
		return types.ExprString(parent)
	case *ast.CallExpr:
		return types.ExprString(parent.Fun)
	case *ast.BinaryExpr:
		return parent.Op.String()
	}
	return "another statement"
}
