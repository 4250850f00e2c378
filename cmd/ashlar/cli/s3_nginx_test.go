package cli_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// nginxMain is the configuration around ours. Debian's has gzip on too.
const nginxMain = `daemon off; master_process off; pid nginx.pid; events {}
http {
	gzip on; access_log off;
	client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
	include ashlar.conf;
}`

// startNginx runs nginx with the configuration that the manual shows, and returns its address.
func startNginx(t *testing.T, gateway string, certificate trust.Files) string {
	text, err := os.ReadFile("../../../deploy/nginx/ashlar.conf")
	if err != nil {
		t.Fatal(err)
	}
	dir, address, conf := t.TempDir(), freeAddress(t), string(text)
	for theirs, ours := range map[string]string{
		"listen 443 ": "listen " + address + " ", "server 127.0.0.1:7480;": "server " + gateway + ";",
		"/etc/ssl/ashlar/fullchain.pem": certificate.Cert, "/etc/ssl/ashlar/privkey.pem": certificate.Key,
	} {
		if !strings.Contains(conf, theirs) {
			t.Fatalf("the configuration lacks %q", theirs)
		}
		conf = strings.Replace(conf, theirs, ours, 1)
	}
	trusttest.Write(t, filepath.Join(dir, "ashlar.conf"), []byte(conf))
	trusttest.Write(t, filepath.Join(dir, "nginx.conf"), []byte(nginxMain))
	nginx := exec.CommandContext(t.Context(), "nginx", "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Stderr = t.Output()
	if err := nginx.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nginx.Wait() })
	wait.Until(t, "nginx listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

// TestBehindNginx: uploads, presigned URLs, forms and refusals work through nginx, and the log names the client.
func TestBehindNginx(t *testing.T) {
	tier.Need(t, tier.Full)
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not installed; .ci/tools installs it")
	}
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1))
	dir, address := t.TempDir(), freeAddress(t)
	accessLog, bundle := filepath.Join(dir, "access.log"), filepath.Join(dir, "ca.pem")
	gateway := command(t, "s3", "--listen", address, "--endpoints", strings.Join(c.Endpoints(), ","), "-o", "json", "--access-log", accessLog,
		"--trusted-proxies", "127.0.0.1", "--domain", "s3.example.com")
	out, err := gateway.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := gateway.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = gateway.Process.Kill(), gateway.Wait() })
	var up map[string]string
	if err := json.NewDecoder(out).Decode(&up); err != nil {
		t.Fatal(err)
	}
	ca := trusttest.New(t)
	trusttest.Write(t, bundle, ca.PEM())
	signed := s3test.Client{Endpoint: "https://" + startNginx(t, address, ca.Issue(trust.Block)), Key: s3.OneKey{ID: up["access_key"], Secret: up["secret_key"]}, HTTP: ca.HTTP()}
	large := make([]byte, 64<<20)
	_, _ = rand.Read(large)
	for _, r := range []s3test.Request{
		{Method: http.MethodPut, Path: "/docs"},
		{Method: http.MethodPut, Path: "/docs/large", Body: large},
		{Method: http.MethodGet, Path: "/docs/large"},
	} {
		if ans, err := signed.Do(t.Context(), r); err != nil || ans.Status != http.StatusOK || r.Method == http.MethodGet && !bytes.Equal(ans.Body, large) {
			t.Fatalf("%s %s: %.300s, %v", r.Method, r.Path, fmt.Sprint(ans), err)
		}
	}

	// The gateway refuses these long before their bodies have arrived.
	stranger := signed
	stranger.Key.Secret = "wrong"
	for code, client := range map[string]s3test.Client{"NoSuchBucket": signed, "SignatureDoesNotMatch": stranger} {
		for range 5 {
			if ans, err := client.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/missing/large", Body: large}); err != nil || ans.Code() != code {
				t.Fatalf("want %s: %+v, %v", code, ans, err)
			}
		}
	}
	token := strings.Repeat("t", access.MaxToken)
	long, err := http.NewRequestWithContext(t.Context(), http.MethodGet, signed.Endpoint+"/missing/"+strings.Repeat("%20", 1024)+"?X-Amz-Security-Token="+token, nil)
	if err != nil {
		t.Fatal(err)
	}
	long.Header.Set("X-Amz-Security-Token", token)
	if ans, err := signed.HTTP.Do(long); err != nil || ans.Body.Close() != nil || ans.Header.Get("X-Amz-Request-Id") == "" {
		t.Fatalf("the largest session token does not reach the gateway: %v, %.200v", ans, err)
	}
	claim, err := http.NewRequestWithContext(t.Context(), http.MethodGet, signed.Endpoint+"/docs/large", nil)
	if err != nil {
		t.Fatal(err)
	}
	claim.Header = http.Header{"X-Forwarded-For": {"192.0.2.1"}, "Forwarded": {"for=192.0.2.1"}}
	if ans, err := signed.HTTP.Do(claim); err != nil || ans.Body.Close() != nil || ans.StatusCode != http.StatusForbidden {
		t.Fatalf("without a signature: %v, %v", ans, err)
	}
	// Only an address from the proxy's header has no port.
	var text []byte
	wait.Until(t, "the log has the last request", func() bool {
		text, _ = os.ReadFile(accessLog)
		return regexp.MustCompile(`large.*AccessDenied|AccessDenied.*large`).Match(text) && bytes.HasSuffix(text, []byte("\n"))
	})
	if bytes.Count(text, []byte(`"remote":"127.0.0.1"`)) != bytes.Count(text, []byte(`"remote":`)) {
		t.Errorf("access log: %s", text)
	}

	t.Run("boto3", func(t *testing.T) {
		t.Setenv("PATH", strings.TrimPrefix(os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"), ":"))
		if exec.Command("python3", "-c", "import boto3").Run() != nil {
			t.Skip("boto3 is not installed; .ci/tools installs it")
		}
		script := exec.CommandContext(t.Context(), "python3", "testdata/behind_nginx.py")
		script.Env = []string{
			"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "AWS_EC2_METADATA_DISABLED=true", "AWS_ENDPOINT_URL=" + signed.Endpoint, "AWS_CA_BUNDLE=" + bundle,
			"AWS_DEFAULT_REGION=" + s3.DefaultRegion, "AWS_ACCESS_KEY_ID=" + signed.Key.ID, "AWS_SECRET_ACCESS_KEY=" + signed.Key.Secret,
		}
		if out, err := script.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
}
