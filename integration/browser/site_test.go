//go:build scenarios

package browser

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/server"
	"github.com/ashlar/ashlar/integration/wait"
)

// request is what a script asks for. Do is "start", "move", "kill", "run", "keycloak", or a step of an attack.
type request struct {
	Do, Machine string
	Args        []string
}

// site has the machines of one cluster. The first that starts founds it.
type site struct {
	t *testing.T
	// certificate is the file that makes the gateways and the consoles speak HTTPS.
	certificate string
	first       *server.Machine
	machines    map[string]*server.Machine
	// endpoint is the gateway of the machine that has started last.
	endpoint string
	attack   *server.Attack
}

func newSite(t *testing.T) *site {
	return &site{t: t, certificate: writeCertificate(t), machines: map[string]*server.Machine{}}
}

func (s *site) serve(r request) any {
	switch r.Do {
	case "start":
		return s.start(r.Machine, r.Args)
	case "move":
		return s.startPausedMove()
	case "kill":
		s.machines[r.Machine].Kill()
	case "run":
		return s.first.Run(r.Args...)
	case "keycloak":
		return s.startKeycloak(r.Args[0])
	case "attack":
		s.strike(r.Args[0], r.Args[1], r.Args[2])
	case "await-refusal":
		s.attack.AwaitRefusal()
	case "check-restored":
		s.attack.CheckRestored()
	case "check-undone":
		s.attack.CheckRestoredWithUploads()
	default:
		s.t.Fatalf("the script asks for %q", r.Do)
	}
	return nil
}

func (s *site) start(name string, args []string) server.Started {
	args = slices.Concat(args, []string{"--zone", name})
	if !slices.Contains(args, "--trusted-proxies") { // Otherwise the proxy has the certificate.
		args = append(args, "--https-cert", s.certificate)
	}
	if s.machines[name] == nil {
		s.machines[name] = server.NewMachine(s.t, ashlar, nil)
		s.machines[name].Env = append(s.machines[name].Env, "ASHLAR_CONNECT_TIMEOUT="+wait.Limit.String(), "AWS_CA_BUNDLE="+s.certificate,
			"SSL_CERT_FILE="+s.certificate)
		if s.first == nil {
			s.first = s.machines[name]
		} else {
			args = append(args, s.first.JoinWords()...)
		}
	}
	started := s.machines[name].Start(args...)
	s.endpoint = started.Endpoint
	return started
}

// writeCertificate writes a self-signed certificate for loopback and its key into one file.
func writeCertificate(t *testing.T) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	form := &x509.Certificate{
		Subject: pkix.Name{CommonName: "loopback"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1), net.ParseIP(providerHost)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	certificate, err := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	file := filepath.Join(t.TempDir(), "https.pem")
	must(t, os.WriteFile(file, slices.Concat(
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	), 0o600))
	return file
}
