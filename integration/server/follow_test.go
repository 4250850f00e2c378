//go:build scenarios

package server

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"math/bits"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/logging/loglimit"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func TestARequestCanBeFollowed(t *testing.T) {
	tier.Need(t, tier.Full)
	m := NewMachine(t, ashlar, nil)
	started := m.Start("one", "two", "three", "--log-format", "json")
	awaitStatus(m, "three copies", func(s status) bool { return s.hasCopies(3) })
	gateway := m.S3(started, started.Key())
	m.Run("put", "start1.out", "docs/taken")
	sdk, err := client.Open(t.Context(), client.Config{Endpoints: started.Endpoints, TLS: join.Names(filepath.Join(m.Dir, "one", "login.pem"))})
	must(t, err)
	t.Cleanup(func() { _ = sdk.Close() })

	t.Run("S3", func(t *testing.T) {
		wrongDigest := http.Header{"Content-Md5": {"1B2M2Y8AsgTpgAmY7PhCfg=="}}
		a, err := gateway.Do(t.Context(), s3test.Request{Method: http.MethodPut, Path: "/docs/new", Header: wrongDigest, Body: randomBytes(1 << 20)})
		must(t, err)
		awaitLogged(t, m, findMatch(t, string(a.Body), `BadDigest.*<RequestId>(\w+)<`), map[string]int{"": 1})
	})
	t.Run("SDK", func(t *testing.T) {
		// The put fails only at its end, when three blockservers have done their part without an error.
		fail := client.WithFinalMetadata(func() (map[string]string, error) { return nil, protocol.Errorf(protocol.HashMismatch, "other bytes") })
		_, err := sdk.Put(t.Context(), "docs", "new", bytes.NewReader(randomBytes(1<<20)), fail)
		awaitLogged(t, m, protocol.AsError(err).RequestID, map[string]int{"metaserver": 1, "blockserver": 3})
	})
	t.Run("repeated", func(t *testing.T) {
		begun, stranger := time.Now(), m.S3(started, s3.OneKey{ID: started.AccessKey, Secret: "mistyped"})
		for i := range 200 {
			_, err := stranger.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: fmt.Sprint("/docs/missing", i)})
			must(t, err)
		}
		most := loglimit.DefaultBurst + bits.Len(uint(time.Since(begun)/time.Second))
		count := func() int { return strings.Count(m.Log(), `"path":"/docs/missing`) }
		wait.Until(t, "the first failures are logged", func() bool { return count() >= loglimit.DefaultBurst })
		if count() > most {
			t.Errorf("200 failures have %d lines", count())
		}
	})
}

func randomBytes(n int) []byte {
	content := make([]byte, n)
	_, _ = rand.Read(content)
	return content
}

func findMatch(t *testing.T, text, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		t.Fatalf("%s is not in:\n%s", pattern, text)
	}
	return found[1]
}

// awaitLogged waits until so many servers of each role have logged id. The role of the gateway is "".
func awaitLogged(t *testing.T, m *Machine, id string, least map[string]int) {
	t.Helper()
	for role, n := range least {
		wait.Until(t, fmt.Sprintf("%d servers of the role %q log %s", n, role, id), func() bool {
			disks := map[string]bool{}
			for text := range strings.Lines(m.Log()) {
				var line struct{ Request, Server, Disk string }
				if json.Unmarshal([]byte(text), &line) == nil && line.Request == id && id != "" && line.Server == role {
					disks[line.Disk] = true
				}
			}
			return len(disks) >= n
		})
	}
}
