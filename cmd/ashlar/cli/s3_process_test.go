package cli_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestS3: the gateway says where it is, answers there, and ends without an error at a signal.
func TestS3(t *testing.T) {
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	metrics, accessLog := freeAddress(t), filepath.Join(t.TempDir(), "access.log")
	cmd := command(t, "s3", "--listen", "127.0.0.1:0", "--endpoints", strings.Join(c.Endpoints(), ","), "-o", "json", "--metrics-listen", metrics, "--access-log", accessLog)
	cmd.Env = append(cmd.Env, "GOMEMLIMIT=2GiB", "GOGC=77")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var up struct {
		Endpoint  string
		AccessKey string `json:"access_key"`
		SecretKey string `json:"secret_key"`
	}
	if err := json.NewDecoder(out).Decode(&up); err != nil || up.AccessKey == "" || up.SecretKey == "" {
		t.Fatalf("printed %+v, %v", up, err)
	}
	get := func(url string) (*http.Response, string) {
		t.Helper()
		ans, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer ans.Body.Close()
		body, err := io.ReadAll(ans.Body)
		if err != nil {
			t.Fatal(err)
		}
		return ans, string(body)
	}
	// The name of the object tries to look like a line of the log.
	refused, body := get(up.Endpoint + "/docs/a%0A%7B%22status%22%3A200%7D?secret")
	if refused.StatusCode != http.StatusForbidden || !strings.Contains(body, "<Code>AccessDenied</Code>") {
		t.Errorf("without a signature: %d %s", refused.StatusCode, body)
	}
	if _, body := get("http://" + metrics + "/metrics"); !strings.Contains(body, `ashlar_s3_requests_total{code="AccessDenied",operation="none"} 1`) {
		t.Errorf("metrics: %s", body)
	}
	text, err := os.ReadFile(accessLog)
	if err != nil {
		t.Fatal(err)
	}
	var line struct {
		Request, Path, Code string
		Status              int
	}
	if err := json.Unmarshal(text, &line); err != nil || strings.Count(string(text), "\n") != 1 || strings.Contains(string(text), "secret") ||
		line.Request != refused.Header.Get("X-Amz-Request-Id") || line.Path != "/docs/a\n{\"status\":200}" || line.Code != "AccessDenied" || line.Status != 403 {
		t.Errorf("access log: %s, %v", text, err)
	}
	signed := s3test.Client{Endpoint: up.Endpoint, Key: s3.OneKey{ID: up.AccessKey, Secret: up.SecretKey}}
	content := bytes.Repeat([]byte("read again "), 1000)
	for _, r := range []s3test.Request{
		{Method: http.MethodPut, Path: "/docs"},
		{Method: http.MethodPut, Path: "/docs/a", Body: content},
		{Method: http.MethodGet, Path: "/docs/a"},
		{Method: http.MethodGet, Path: "/docs/a"},
		{Method: http.MethodGet, Path: "/docs/a"},
	} {
		ans, err := signed.Do(t.Context(), r)
		if err != nil || ans.Status != http.StatusOK || r.Method == http.MethodGet && !bytes.Equal(ans.Body, content) {
			t.Fatalf("%s %s: %+v, %v", r.Method, r.Path, ans, err)
		}
	}
	_, body = get("http://" + metrics + "/metrics")
	for _, line := range []string{"ashlar_s3_cache_hits_total 1", "ashlar_s3_cache_misses_total 2", "ashlar_s3_connections 1", "go_gc_gomemlimit_bytes 2.147483648e+09", "go_gc_gogc_percent 77"} {
		if !strings.Contains(body, "\n"+line+"\n") {
			t.Errorf("the metrics lack %s: %s", line, body)
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after a signal: %v", err)
	}
}

// TestS3TLS: in a cluster with TLS, the gateway makes no key. It speaks HTTPS, and accepts nobody without a signature.
func TestS3TLS(t *testing.T) {
	tier.Need(t, tier.CI)
	a := trusttest.New(t)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	c, err := embedded.Start(ctx, embedded.Config{Dir: t.TempDir(), Metaservers: 1, Blockservers: 1, MetaTLS: a.Issue(trust.Meta), BlockTLS: a.Issue(trust.Block)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	shown := a.Issue(trust.Client)
	start := func(role trust.Roles) *exec.Cmd {
		files := a.Issue(role)
		return command(t, "s3", "--listen", "127.0.0.1:0", "--endpoints", strings.Join(c.Endpoints(), ","), "-o", "json",
			"--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA, "--https-cert", shown.Cert, "--https-key", shown.Key)
	}
	if out, err := start(trust.Client).CombinedOutput(); err == nil || !strings.Contains(string(out), "--key-file") {
		t.Errorf("without the rights of an operator: %v: %s", err, out)
	}
	cmd := start(trust.Admin)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var up map[string]string
	if err := json.NewDecoder(out).Decode(&up); err != nil || len(up) != 1 || !strings.HasPrefix(up["endpoint"], "https://127.0.0.1:") {
		t.Fatalf("printed %+v, %v", up, err)
	}
	ans, err := a.HTTP().Get(up["endpoint"])
	if err != nil {
		t.Fatal(err)
	}
	_ = ans.Body.Close()
	if ans.StatusCode != http.StatusForbidden || ans.ProtoMajor != 1 {
		t.Errorf("without a signature: %s %s", ans.Proto, ans.Status)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after a signal: %v", err)
	}
}

// TestS3WaitsForCluster: a gateway that starts before its cluster says so, is alive but not ready, and serves later.
func TestS3WaitsForCluster(t *testing.T) {
	tier.Need(t, tier.CI)
	// While the metaserver is down, any connection could take a port that the kernel has chosen.
	reserved := func(cfg *embedded.Config) { cfg.BasePort = cluster.ReserveBasePort(t) }
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), reserved)
	endpoints, address := strings.Join(c.Endpoints(), ","), freeAddress(t)
	if err := c.KillMetaserver(0); err != nil {
		t.Fatal(err)
	}
	if out, err := command(t, "s3", "--listen", "127.0.0.1:0", "--endpoints", endpoints, "--connect-timeout", "10ms").CombinedOutput(); err == nil {
		t.Errorf("with --connect-timeout: %s", out)
	}
	// In a file, it is a setting for all commands, and only shortens each attempt.
	config := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(config, []byte("connect-timeout: 1s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := command(t, "s3", "--listen", address, "--endpoints", endpoints, "--config", config)
	log, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(log); !strings.Contains(lines.Text(), "waits for the cluster"); {
		if !lines.Scan() {
			t.Fatalf("the gateway has ended: %v", cmd.Wait())
		}
	}
	status := func(path string) int {
		ans, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		_ = ans.Body.Close()
		return ans.StatusCode
	}
	if live, ready := status("/minio/health/live"), status("/minio/health/ready"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("without a cluster: live %d, ready %d", live, ready)
	}
	if err := c.RestartMetaserver(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if got := status("/docs/a"); got != http.StatusForbidden {
		t.Errorf("a request without a signature, while the gateway connects: %d", got)
	}
	wait.Until(t, "the gateway is ready", func() bool { return status("/minio/health/ready") == http.StatusOK })
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("after a signal: %v", err)
	}
}
