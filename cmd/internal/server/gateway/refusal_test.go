package gateway

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/s3/sigv4"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// offerUpload sends the headers of an upload that expects 100 Continue, and checks the status of its refusal.
func (g *running) offerUpload(target string, want int) net.Conn {
	g.t.Helper()
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { _ = conn.Close() })
	_, _ = fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: 1000000000\r\nExpect: 100-continue\r\n\r\n", target, g.address)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.StatusCode != want {
		g.t.Fatalf("the upload has the response %+v, %v; want the status %d", response, err, want)
	}
	return conn
}

func (g *running) awaitConnections(open int) {
	g.t.Helper()
	wait.Until(g.t, fmt.Sprint(open, " connections are counted"), func() bool { return g.hasMetric(fmt.Sprint("ashlar_s3_connections ", open)) })
}

func TestAnUploadThatIsRefusedForItsSchemeFreesItsConnection(t *testing.T) {
	files := trusttest.New(t).Issue(trust.Block)
	certificate, err := OpenCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	g := startGateway(t, Config{Certificate: certificate}, nil)
	_ = g.offerUpload("/media/film", http.StatusBadRequest).Close()
	g.awaitConnections(0)
}

func TestAnUploadAboveTheLimitFreesItsConnection(t *testing.T) {
	g := startGateway(t, Config{Limits: Limits{Conns: 2}, drain: time.Millisecond}, nil)
	g.putFilm(16 << 20)
	g.get("/media/film")
	g.get("/media/film")
	_ = g.offerUpload("/media/second", http.StatusServiceUnavailable).Close()
	g.awaitConnections(2)
}

func TestAStopEndsTheDiscardOfARefusedUpload(t *testing.T) {
	g := startGateway(t, Config{drain: time.Millisecond}, nil)
	g.putFilm(16 << 20)
	g.get("/media/film") // It outlasts the drain, so the gateway waits for all its handlers.
	key, object := g.signed.Key, url.URL{Scheme: "http", Host: g.address, Path: "/missing/film"}
	link := sigv4.Presign(http.MethodPut, object, key.ID, key.Secret, s3.DefaultRegion, time.Now(), time.Hour)
	conn := g.offerUpload(strings.TrimPrefix(link, "http://"+g.address), http.StatusNotFound)
	go g.stop()
	wait.Until(t, "the gateway has closed the connection", func() bool {
		_, err := conn.Write([]byte("more"))
		return err != nil
	})
}
