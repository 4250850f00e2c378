//go:build scenarios

package browser

import (
	"crypto/x509"
	"net/http"
	"os"
	"strconv"
	"testing"

	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestAttack recovers from ransomware in the console, on a desktop and on a phone.
func TestAttack(t *testing.T) {
	runScript(t, "attack.mjs", "FULL="+strconv.FormatBool(tier.Includes(tier.Full)), "PICTURES="+*pictures)
}

func (s *site) strike(bucket, key, count string) {
	objects, err := strconv.Atoi(count)
	must(s.t, err)
	s.attack = server.NewAttack(s.t, bucket, objects, s.createKey("app", bucket), s.createKey(key, bucket))
	s.attack.Strike()
}

func (s *site) createKey(name, bucket string) *s3test.Client {
	certificate, err := os.ReadFile(s.certificate)
	must(s.t, err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(certificate)
	c := s.first.CreateKey(server.Started{Endpoint: s.endpoint}, name, "all:"+bucket)
	c.HTTP.Transport.(*http.Transport).TLSClientConfig.RootCAs = trusted
	return c
}
