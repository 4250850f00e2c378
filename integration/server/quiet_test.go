//go:build scenarios

package server

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/wait"
)

var (
	failureInLog = regexp.MustCompile(`(?i)level=(WARN|ERROR)|fail|invalid-argument| err(or)?=`)
	// aboutTheTestMachine matches true warnings: all folders share a disk, and a busy machine can stand still.
	aboutTheTestMachine = regexp.MustCompile(`slow|file system|failed to (contact|heartbeat)|heartbeat timeout`)
)

// quietCluster is a new cluster whose logs a test reads.
type quietCluster struct {
	t        *testing.T
	operator *Machine
	servers  []*Machine
	gateway  *s3test.Client
}

func TestTheLogOfOneServerIsQuiet(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	started := m.Start("data")
	c := quietCluster{t, m, []*Machine{m}, m.S3(started, started.Key())}
	c.checkRefusals()

	// The same refusal names a flag for the command, and a field for the SDK.
	_, err := NewMachine(t, ashlar, nil).Try("ls", "--endpoints", started.Endpoints[0])
	expect(t, fmt.Sprint(err), "--tls-cert")
	_, err = client.Open(t.Context(), client.Config{Endpoints: started.Endpoints})
	expect(t, fmt.Sprint(err), "Config.TLS")
}

func (c *quietCluster) readLogs() (all string) {
	for _, m := range c.servers {
		all += m.Log()
	}
	return all
}

// request returns the id of a request, whose response must have this status.
func (c *quietCluster) request(from *s3test.Client, status int, r s3test.Request) string {
	c.t.Helper()
	a, err := from.Do(c.t.Context(), r)
	if err != nil || a.Status != status {
		c.t.Fatalf("%s %s: want status %d: %+v, %v", r.Method, r.Path, status, a, err)
	}
	return a.Header.Get("X-Amz-Request-Id")
}

// checkRefusals makes the mistakes of every day, and checks the logs since the start.
func (c *quietCluster) checkRefusals() {
	t, content := c.t, randomBytes(1<<20)
	c.request(c.gateway, http.StatusOK, s3test.Request{Method: http.MethodPut, Path: "/docs"})
	c.request(c.gateway, http.StatusOK, s3test.Request{Method: http.MethodPut, Path: "/docs/taken", Body: content})
	lines := map[string]int{}
	for _, tc := range []struct {
		status, lines int
		method, path  string
		header        http.Header
	}{
		{404, 0, http.MethodGet, "/docs/missing", nil},
		{404, 0, http.MethodHead, "/docs/missing", nil},
		{404, 0, http.MethodGet, "/missing", nil},
		{409, 0, http.MethodDelete, "/docs", nil},
		{412, 0, http.MethodPut, "/docs/taken", http.Header{"If-None-Match": {"*"}}},
		{416, 0, http.MethodGet, "/docs/taken", http.Header{"Range": {"bytes=9999999-"}}},
		{400, 1, http.MethodPut, "/docs/new", http.Header{"Content-Md5": {"1B2M2Y8AsgTpgAmY7PhCfg=="}}},
	} {
		r := s3test.Request{Method: tc.method, Path: tc.path, Header: tc.header}
		if tc.method == http.MethodPut {
			r.Body = content
		}
		lines[c.request(c.gateway, tc.status, r)] = tc.lines
	}
	for _, key := range []s3.OneKey{{ID: c.gateway.Key.ID, Secret: "mistyped"}, {ID: "mistyped", Secret: c.gateway.Key.Secret}} {
		stranger := &s3test.Client{Endpoint: c.gateway.Endpoint, Key: key, HTTP: c.gateway.HTTP}
		lines[c.request(stranger, http.StatusForbidden, s3test.Request{Method: http.MethodGet, Path: "/docs/taken"})] = 1
	}
	must(t, os.WriteFile(filepath.Join(c.operator.Dir, "file"), content, 0o600))
	for _, args := range [][]string{{"stat", "docs/missing"}, {"get", "docs/missing", "-"}, {"put", "file", "docs/taken", "--if-absent"}} {
		_, err := c.operator.Try(args...)
		lines[findMatch(t, fmt.Sprint(err), `\(request (\S+)\)`)] = 0
	}
	if text := c.operator.Run("status"); strings.Contains(text, "go back") {
		t.Errorf("a new cluster has no earlier release:\n%s", text)
	}

	// Servers write their logs in the background.
	wait.Until(t, "the last refusal is logged", func() bool { return strings.Contains(c.readLogs(), "code=InvalidAccessKeyId") })
	log := c.readLogs()
	for id, want := range lines {
		if got := strings.Count(log, "request="+id); got != want {
			t.Errorf("request %s has %d lines, want %d", id, got, want)
		}
	}
	if got := strings.Count(log, "was refused"); got != 3 {
		t.Errorf("%d refusals are logged, want 3", got)
	}
	for line := range strings.Lines(log) {
		if failureInLog.MatchString(line) && !aboutTheTestMachine.MatchString(line) {
			t.Errorf("a healthy cluster logs %s", line)
		}
	}
}
