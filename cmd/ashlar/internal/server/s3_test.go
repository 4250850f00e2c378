package server

import (
	"bytes"
	"log/slog"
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
		if hasWarned := strings.Contains(log.String(), "--https-hosts has no effect"); hasWarned != (hosts != nil) {
			t.Errorf("with the hosts %v, the log is %q", hosts, log.String())
		}
	}
}
