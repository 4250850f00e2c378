package cli_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestHealth: health finds the port in the server's settings, and exits with 0 or 1, as Docker wants.
func TestHealth(t *testing.T) {
	tier.Need(t, tier.CI)
	waiting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/minio/health/live" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer waiting.Close()
	_, port, _ := net.SplitHostPort(waiting.Listener.Addr().String())
	config := filepath.Join(t.TempDir(), "config.yaml")
	number, _ := strconv.Atoi(port)
	byS3, byServer, byBase := "s3:\n  listen: 0.0.0.0:"+port, "server:\n  s3-listen: host1:"+port, "server:\n  base-port: "+strconv.Itoa(number-80)
	for _, c := range []struct {
		settings string
		args     []string
		code     int
		says     string
	}{
		{byS3, []string{"--live"}, 0, "127.0.0.1:" + port + " is live"},
		{byServer, []string{"--live"}, 0, "127.0.0.1:" + port + " is live"},
		{byBase, nil, 1, "is not ready: it responds with \"503"},
		{byBase, []string{"--address", "127.0.0.1:0"}, 1, "start the server"},
	} {
		if err := os.WriteFile(config, []byte(c.settings+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := command(t, append([]string{"health", "--config", config}, c.args...)...)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.says) {
			t.Errorf("%v: %v: %s", c.args, cmd.ProcessState, out)
		}
	}
}
