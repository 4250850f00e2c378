package cli_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var sourceKey = s3.OneKey{ID: "source", Secret: "source-secret"}

// importTest is a cluster with a gateway, which has the key of the source too.
type importTest struct {
	*testing.T
	gateway *httptest.Server
	// flags lead to the cluster.
	flags   []string
	keyFile string
}

func newImportTest(t *testing.T) *importTest {
	tier.Need(t, tier.CI)
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	g, err := s3.New(s3.Config{Client: c.Client(), Keys: sourceKey})
	if err != nil {
		t.Fatal(err)
	}
	it := &importTest{t, httptest.NewServer(g), []string{"--endpoints", strings.Join(c.Endpoints(), ",")}, filepath.Join(t.TempDir(), "minio")}
	t.Cleanup(it.gateway.Close)
	if err := os.WriteFile(it.keyFile, []byte("MINIO_ROOT_USER="+sourceKey.ID+"\nMINIO_ROOT_PASSWORD="+sourceKey.Secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return it
}

// expect runs a command, and returns what it prints. A negative code stands for any.
func (t *importTest) expect(code int, part string, args ...string) string {
	t.Helper()
	cmd := command(t.T, append(args, t.flags...)...)
	out, err := cmd.CombinedOutput()
	t.Logf("ashlar %s\n%s", strings.Join(args, " "), out)
	if got := cmd.ProcessState.ExitCode(); got != code && code >= 0 || !strings.Contains(string(out), part) {
		t.Fatalf("exit %d (%v); want %d and %q", got, err, code, part)
	}
	return string(out)
}

// TestImportCommand copies a bucket of the cluster into another one, through its gateway.
func TestImportCommand(plain *testing.T) {
	t := newImportTest(plain)
	from := func(more ...string) []string {
		return append([]string{"import", t.gateway.URL, "--source-key", t.keyFile}, more...)
	}
	t.expect(0, "", "put", t.keyFile, "docs/a")
	t.expect(0, "copy: would copy 1 version", from("docs", "--into", "copy", "--dry-run")...)
	t.expect(app.ExitPartial, "does not exist here", from("docs", "--into", "copy", "--verify")...)
	t.expect(0, `"copied":1`, from("docs", "--into", "copy", "-o", "json")...)
	t.expect(0, "copy: compared 1 version", from("docs", "--into", "copy", "--verify")...)
	t.expect(app.ExitPartial, "NoSuchBucket", from("missing")...)
	t.expect(app.ExitUsage, "--into renames one bucket", from("--into", "copy")...)
	t.expect(app.ExitUsage, "--source-key", "import", t.gateway.URL)
	if said := t.expect(app.ExitUsage, "without credentials", "import", "http://id:hidden@127.0.0.1", "--source-key", t.keyFile); strings.Contains(said, "hidden") {
		t.Error("the error shows a secret")
	}
	if said := t.expect(app.ExitUsage, "must be a URL", "import", "id:hidden@"+t.gateway.Listener.Addr().String()); strings.Contains(said, "hidden") {
		t.Error("the error for a URL without a scheme shows a secret")
	}
	for _, end := range []string{"/", "/#/"} {
		t.expect(0, "would copy", "import", t.gateway.URL+end, "--source-key", t.keyFile, "docs", "--into", "other", "--dry-run")
	}
	secure := httptest.NewTLSServer(t.gateway.Config.Handler)
	defer secure.Close()
	t.expect(app.ExitFailed, "--source-ca", "import", secure.URL, "--source-key", t.keyFile)
	t.expect(app.ExitFailed, "HTTPS server", "import", "http://"+secure.Listener.Addr().String(), "--source-key", t.keyFile)
	t.expect(0, "", "put", t.keyFile, "docs/b")
	t.expect(0, "", "put", t.keyFile, "copy/b")
	t.expect(app.ExitPartial, "never copies a bucket's owner", from("docs", "--into", "copy")...)
	if said := t.expect(-1, "has left something out: copy", "doctor"); strings.Contains(said, "is not finished") {
		t.Error("doctor takes an import that has ended for one that runs")
	}
	t.expect(0, "cursor import ", "audit", "--kind", "import")
	t.expect(0, "has forgotten", "import", "--forget", "copy")
	if strings.Contains(t.expect(-1, "", "doctor"), "import") {
		t.Error("doctor still names the import")
	}
}

// findTool looks in the folders of .ci/tools, and then in PATH. It returns "" if there is no such program.
func findTool(name string) string {
	for _, dir := range filepath.SplitList(os.Getenv("ASHLAR_S3_CLIENTS")) {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	path, _ := exec.LookPath(name)
	return path
}

// startMinIO starts a server whose webhook PRIMARY has this URL. Where .ci/tools can install MinIO, its absence is a failure.
func startMinIO(t *testing.T, webhook string) (address string) {
	program, home := findTool("minio"), t.TempDir()
	if program == "" && findTool("micromamba") == "" {
		t.Skip("MinIO comes from conda-forge, and this machine has no micromamba")
	} else if program == "" {
		t.Fatal("there is no minio; set ASHLAR_S3_CLIENTS=$(.ci/tools full)")
	}
	address = freeAddress(t)
	server := exec.Command(program, "server", "--quiet", "--address", address, filepath.Join(home, "data"))
	server.Env = []string{"HOME=" + home, "MINIO_ROOT_USER=" + sourceKey.ID, "MINIO_ROOT_PASSWORD=" + sourceKey.Secret, "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_SCANNER_SPEED=fastest"}
	server.Env = append(server.Env, "MINIO_NOTIFY_WEBHOOK_ENABLE_PRIMARY=on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_PRIMARY="+webhook)
	server.Stdout, server.Stderr = t.Output(), t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = server.Process.Kill(), server.Wait() })
	wait.Until(t, "MinIO is ready", func() bool {
		ans, err := http.Get("http://" + address + "/minio/health/cluster")
		return err == nil && ans.Body.Close() == nil && ans.StatusCode == http.StatusOK
	})
	return address
}

func (t *importTest) boto3(job, endpoint string) []string {
	t.Helper()
	script := exec.CommandContext(t.Context(), findTool("python3"), filepath.Join("testdata", "minio.py"), job, endpoint)
	script.Env = []string{
		"HOME=" + t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", "AWS_DEFAULT_REGION=us-east-1", "AWS_ACCESS_KEY_ID=" + sourceKey.ID, "AWS_SECRET_ACCESS_KEY=" + sourceKey.Secret,
	}
	script.Stderr = t.Output()
	out, err := script.Output()
	if err != nil {
		t.Fatalf("minio.py %s %s: %v", job, endpoint, err)
	}
	return strings.Split(string(out), "\n")
}

// TestImportFromMinIO kills an import in the middle of a history, resumes it and catches up. boto3 compares both sides.
func TestImportFromMinIO(plain *testing.T) {
	if tier.Raced {
		plain.Skip("TestImport of package s3 runs the same code")
	}
	tier.Need(plain, tier.Full)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	plain.Cleanup(receiver.Close)
	minio, t := startMinIO(plain, receiver.URL), newImportTest(plain)
	t.boto3("fill", "http://"+minio)

	var reads atomic.Int32
	var imports atomic.Bool // A dry run reads versions too.
	reached := make(chan struct{})
	transport := &http.Transport{DisableCompression: true}
	defer transport.CloseIdleConnections()
	proxy := &httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", minio }}
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if imports.Load() && r.URL.Path == "/history/many" && strings.HasPrefix(r.URL.RawQuery, "versionId=") && reads.Add(1) == 5 {
			close(reached)
			<-r.Context().Done()
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	defer source.Close()
	from := func(more ...string) []string {
		return append([]string{"import", source.URL, "--source-key", t.keyFile}, more...)
	}
	wantSame := func() {
		t.Helper()
		there := t.boto3("show", "http://"+minio)
		if diff := cmp.Diff(there, t.boto3("show", t.gateway.URL)); diff != "" || len(there) < 1000 {
			t.Errorf("MinIO shows %d lines (-), and Ashlar (+):\n%s", len(there), diff)
		}
		t.expect(0, "compared", from("--verify")...)
	}

	t.expect(app.ExitPartial, "ashlar webhook set PRIMARY URL", from("plain", "--dry-run")...)
	t.expect(0, "", "webhook", "set", "PRIMARY", receiver.URL)
	t.expect(0, "would copy", from("--dry-run")...)
	imports.Store(true)
	first := command(plain, from(t.flags...)...)
	first.Stdout, first.Stderr = t.Output(), t.Output()
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- first.Wait() }()
	select {
	case err := <-ended:
		t.Fatalf("the import has ended before its kill: %v", err)
	case <-reached:
		_, _ = first.Process.Kill(), <-ended
	}
	t.expect(-1, "is not finished: history", "doctor")
	if said := t.expect(0, "here already", from()...); strings.Contains(said, "without an ETag") {
		t.Error("some content was not checked")
	}
	wantSame()

	t.boto3("change", "http://"+minio)
	t.expect(app.ExitPartial, "plain/a+b: it is gone at the source", from("--verify")...)
	t.expect(0, "plain: copied 1 version", from("--delete")...)
	wantSame()
	if strings.Contains(t.expect(-1, "", "doctor"), "is not finished") {
		t.Error("doctor still names an import")
	}
}
