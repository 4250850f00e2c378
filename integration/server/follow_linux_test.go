//go:build scenarios

package server

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/logging/trace"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func TestASlowRequestIsLogged(t *testing.T) {
	tier.Need(t, tier.Full)
	m := NewMachine(t, ashlar, nil)
	started := m.Start("one")
	m.Run("put", "start1.out", "docs/taken")
	sdk, err := client.Open(t.Context(), client.Config{Endpoints: started.Endpoints, TLS: join.Names(filepath.Join(m.Dir, "one", "login.pem"))})
	must(t, err)
	t.Cleanup(func() { _ = sdk.Close() })
	var log bytes.Buffer
	key := s3.OneKey{ID: "id", Secret: "secret"}
	handler, err := s3.New(s3.Config{Client: sdk, Keys: key, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	must(t, err)
	gateway := httptest.NewServer(handler)
	c := &s3test.Client{Endpoint: gateway.URL, Key: key}

	m.signal(syscall.SIGSTOP)
	pid := m.PID()
	time.AfterFunc(3*trace.Slow, func() { _ = syscall.Kill(pid, syscall.SIGCONT) })
	a, err := c.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/docs/taken"})
	gateway.Close()
	must(t, err)
	pattern := `slow S3 request" request=` + a.Header.Get("X-Amz-Request-Id") + ` .* in\.metaservers=(\S+)`
	spent, err := time.ParseDuration(findMatch(t, log.String(), pattern))
	if err != nil || spent < trace.Slow {
		t.Errorf("%v in %s", err, &log)
	}
}
