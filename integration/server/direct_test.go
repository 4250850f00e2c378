//go:build scenarios

package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/securerandom"
)

// A direct call that is refused goes over HTTP without a word, so only the metrics show whether the short cut works.
func TestTheGatewayReachesItsDiskWithoutASocket(t *testing.T) {
	t.Parallel()
	const blocks, blockSize = 3, 4 << 20
	m := NewMachine(t, ashlar, nil)
	started := m.Start("a")
	var address string
	awaitStatus(m, "the disk is up", func(s status) bool {
		if len(s.Blockservers) == 0 {
			return false
		}
		address = s.Blockservers[0].Address
		return s.Blockservers[0].State == "up"
	})
	c := m.S3(started, started.Key())
	NewLoad(t, c)
	login := filepath.Join(m.Dir, "a", "login.pem")
	content := securerandom.Bytes(blocks * blockSize)
	for _, q := range []s3test.Request{{Method: http.MethodPut, Body: content}, {Method: http.MethodGet}} {
		q.Path = "/" + loadBucket + "/large"
		before := countDirectRequests(t, login, address)
		got, err := send(t.Context(), c, q)
		must(t, err)
		if q.Method == http.MethodGet && !bytes.Equal(got, content) {
			t.Error("the object has other bytes than were written")
		}
		if countDirectRequests(t, login, address) == before {
			t.Errorf("%s: all %d blocks went through a socket", q.Method, blocks)
		}
	}
}

// A long name would be in every lookup that the process writes to a socket, and is not in the response to a HEAD.
func TestTheGatewayReachesItsMetaserverWithoutASocket(t *testing.T) {
	tier.NeedLinux(t, "/proc")
	t.Parallel()
	const requests, nameLength = 500, 1000
	m := NewMachine(t, ashlar, nil)
	started := m.Start("a")
	c := m.S3(started, started.Key())
	NewLoad(t, c)
	path := "/" + loadBucket + "/" + strings.Repeat("n", nameLength)
	_, err := send(t.Context(), c, s3test.Request{Method: http.MethodPut, Path: path})
	must(t, err)
	countWritten := func() int {
		found := regexp.MustCompile(`wchar: (\d+)`).FindStringSubmatch(readFile(t, fmt.Sprintf("/proc/%d/io", m.PID())))
		n, err := strconv.Atoi(found[1])
		must(t, err)
		return n
	}
	before := countWritten()
	for range requests {
		_, err := send(t.Context(), c, s3test.Request{Method: http.MethodHead, Path: path})
		must(t, err)
	}
	if each := (countWritten() - before) / requests; each >= nameLength {
		t.Errorf("the server has written %d bytes for each HEAD", each)
	}
}

func countDirectRequests(t *testing.T, login, address string) int {
	t.Helper()
	return readCounter(t, login, address, "ashlar_blockserver_direct_requests_total")
}

// readCounter returns the first series of a blockserver's metric.
func readCounter(t *testing.T, login, address, name string) int {
	t.Helper()
	c := newHTTPClient(t, login)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+address+"/metrics", nil)
	must(t, err)
	a, err := c.Do(r)
	must(t, err)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	must(t, err)
	found := regexp.MustCompile(`(?m)^` + name + `\S* (\S+)$`).FindSubmatch(text)
	if found == nil {
		t.Fatalf("the metric is not in:\n%s", text)
	}
	n, err := strconv.ParseFloat(string(found[1]), 64)
	must(t, err)
	return int(n)
}

// newHTTPClient returns a client with the certificate and the CA in the file of a login.
func newHTTPClient(t *testing.T, login string) *http.Client {
	t.Helper()
	pair, err := tls.LoadX509KeyPair(login, login)
	must(t, err)
	cfg := &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS13}
	cfg.RootCAs.AppendCertsFromPEM([]byte(readFile(t, login)))
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: cfg}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}
