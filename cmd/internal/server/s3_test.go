package server

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client/s3"
)

func TestHostsOfACertificateAreNotDroppedInSilence(t *testing.T) {
	for _, hosts := range [][]string{nil, {"s3.example"}} {
		var log bytes.Buffer
		cfg := GatewayConfig{S3: s3.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, HTTPSHosts: hosts}
		g, err := OpenJoiningGateway("127.0.0.1:0", t.TempDir(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		g.Close()
		if hasWarned := strings.Contains(log.String(), "--https-hosts gives no certificate"); hasWarned != (hosts != nil) {
			t.Errorf("with the hosts %v, the log is %q", hosts, log.String())
		}
	}
}

func TestOwnHostsOfAGateway(t *testing.T) {
	cfg := GatewayConfig{URL: "https://s3.example.com:9000", HTTPSHosts: []string{"Files.example.com", "service", "192.0.2.1", "rack.example.com"}}
	got := cfg.listOwnHosts(gatewayPlace{address: ":7480", machine: &gatewayMachine{host: "one.rack.example.com"}})
	if want := []string{"s3.example.com", "files.example.com"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
