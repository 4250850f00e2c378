package gateway

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// farListener makes its connections look as if they had not come over loopback.
type farListener struct{ net.Listener }

type farConn struct{ net.Conn }

func (l farListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return farConn{c}, err
}

func (farConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// TestSchemes: one port speaks HTTPS, and plain HTTP where that is allowed. Health checks always work.
func TestSchemes(t *testing.T) {
	ca := trusttest.New(t)
	files := ca.Issue(trust.Block)
	certificate, err := OpenCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, allowHTTP := range []bool{false, true} {
		local, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		g := startGateway(t, Config{Certificate: certificate, AllowHTTP: allowHTTP, AllowLocalHTTP: true, Loopback: local}, func(l net.Listener) net.Listener { return farListener{l} })
		plain := g.signed
		g.signed.Endpoint, g.signed.HTTP = "https://"+g.address, ca.HTTP()
		film := g.putFilm(1 << 20)
		for endpoint, allowed := range map[string]bool{plain.Endpoint: allowHTTP, "http://" + local.Addr().String(): true} {
			plain.Endpoint = endpoint
			resp, err := plain.Do(t.Context(), s3test.Request{Method: http.MethodGet, Path: "/media/film"})
			if err != nil || bytes.Equal(resp.Body, film) != allowed || !allowed && (resp.Status != http.StatusBadRequest || !bytes.Contains(resp.Body, []byte("--allow-http"))) {
				t.Fatalf("AllowHTTP %v, %s: %.300s, %v", allowHTTP, endpoint, fmt.Sprint(resp), err)
			}
		}
		if _, status := g.get("/minio/health/live"); status != "200" {
			t.Errorf("AllowHTTP %v: the health check has the status %s", allowHTTP, status)
		}
		if location := g.completeUpload(); !strings.HasPrefix(location, "https://") {
			t.Errorf("the location of an upload over HTTPS is %s", location)
		}
		g.stop()
	}
}

// completeUpload returns the Location of a multipart upload.
func (g *running) completeUpload() string {
	send := func(method string, query url.Values, body, element string) (string, http.Header) {
		resp, err := g.signed.Do(g.t.Context(), s3test.Request{Method: method, Path: "/media/parts", Query: query, Body: []byte(body)})
		if err != nil || resp.Status != http.StatusOK {
			g.t.Fatalf("%s %v: %+v, %v", method, query, resp, err)
		}
		_, text, _ := strings.Cut(string(resp.Body), "<"+element+">")
		text, _, _ = strings.Cut(text, "<")
		return text, resp.Header
	}
	id, _ := send(http.MethodPost, url.Values{"uploads": {""}}, "", "UploadId")
	_, part := send(http.MethodPut, url.Values{"uploadId": {id}, "partNumber": {"1"}}, "x", "")
	location, _ := send(http.MethodPost, url.Values{"uploadId": {id}}, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+part.Get("ETag")+"</ETag></Part></CompleteMultipartUpload>", "Location")
	return location
}

// TestProxiedLimit: behind a trusted proxy, the limit for one address holds for each client, and not for the proxy.
func TestProxiedLimit(t *testing.T) {
	proxies := s3.Proxies{netip.MustParsePrefix("127.0.0.1/32")}
	g := startGateway(t, Config{S3: s3.Config{TrustedProxies: proxies, StallTimeout: time.Hour}, Limits: Limits{ConnsPerAddress: 1}, drain: time.Millisecond}, nil)
	g.putFilm(16 << 20)
	for _, c := range [][2]string{{"192.0.2.1", "200"}, {"192.0.2.2", "200"}, {"192.0.2.1", "503"}} {
		conn, err := net.Dial("tcp", g.address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, _ = fmt.Fprintf(conn, "GET /media/film HTTP/1.1\r\nHost: s3\r\nX-Forwarded-For: %s\r\n\r\n", c[0])
		line := make([]byte, len("HTTP/1.1 200"))
		if _, err := io.ReadFull(conn, line); err != nil || !bytes.HasSuffix(line, []byte(c[1])) {
			t.Errorf("%s gets %q, not %s: %v", c[0], line, c[1], err)
		}
	}
}
