package gateway

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestPortOfWebsites: it has the gateway's certificate, serves no S3, and sends plain HTTP to HTTPS.
func TestPortOfWebsites(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca := trusttest.New(t)
	files := ca.Issue(trust.Block)
	certificate, err := OpenCertificate(files.Cert, files.Key, slog.New(slog.DiscardHandler))
	must(err)
	port, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	g := startGateway(t, Config{Certificate: certificate, AllowLocalHTTP: true, Website: farListener{port}}, nil)
	film := g.putFilm(100)
	_, err = g.client.SetBucket(t.Context(), "media", client.BucketChange{Settings: &client.Settings{
		{Kind: pb.SettingKind_SETTING_KIND_WEBSITE, Value: []byte(`{"IndexDocument":{"Suffix":"film"}}`)},
		client.PolicySetting(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::media/*"}]}`),
	}})
	must(err)
	get := func(scheme, host, path string) (*http.Response, []byte) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+port.Addr().String()+path, nil)
		must(err)
		r.Host = host
		response, err := ca.HTTP().Transport.RoundTrip(r)
		must(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		must(err)
		return response, body
	}
	if response, body := get("https://", "media.localhost", "/"); !bytes.Equal(body, film) {
		t.Errorf("the index document: %s %s", response.Status, body)
	}
	if response, _ := get("https://", "127.0.0.1", "/media/film"); response.StatusCode != http.StatusNotFound {
		t.Errorf("a request of S3: %s", response.Status)
	}
	if response, _ := get("http://", "media.localhost", "/a?b"); response.Header.Get("Location") != "https://media.localhost/a?b" {
		t.Errorf("plain HTTP: %s %v", response.Status, response.Header)
	}
}
