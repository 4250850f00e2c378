//go:build scenarios

package browser

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"flag"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

var keycloak = flag.String("keycloak", "", "the folder that `.ci/tools keycloak` prints")

const (
	// providerHost is another site than the console's, so the browser treats cookies as it does for a real provider.
	providerHost = "127.0.0.2"
	// keycloakStart bounds the start of Keycloak.
	keycloakStart = 10 * time.Minute
)

func TestKeycloak(t *testing.T) {
	tier.Need(t, tier.Release)
	if *keycloak == "" || *tools == "" {
		t.Fatal("this needs Keycloak and a browser: make sign-in")
	}
	runScript(t, "keycloak.mjs")
}

// provider is what a script needs to know of Keycloak. CA is a file.
type provider struct {
	Issuer string `json:"issuer"`
	CA     string `json:"ca"`
}

// startKeycloak starts Keycloak with the realm of testdata, whose client is the console at this URL.
func (s *site) startKeycloak(console string) provider {
	t, home := s.t, s.t.TempDir()
	must(t, os.CopyFS(home, os.DirFS(*keycloak)))
	realm, err := os.ReadFile(filepath.Join("testdata", "realm.json"))
	must(t, err)
	must(t, os.MkdirAll(filepath.Join(home, "data", "import"), 0o700))
	must(t, os.WriteFile(filepath.Join(home, "data", "import", "corp-realm.json"), []byte(strings.Replace(string(realm), "CONSOLE", console, 1)), 0o600))
	both, err := os.ReadFile(s.certificate)
	must(t, err)
	certificate, key := pem.Decode(both)
	ca, keyFile := filepath.Join(home, "ca.pem"), filepath.Join(home, "key.pem")
	must(t, os.WriteFile(ca, pem.EncodeToMemory(certificate), 0o600))
	must(t, os.WriteFile(keyFile, key, 0o600))

	port := strconv.Itoa(cluster.ReserveBasePort(t))
	address := net.JoinHostPort(providerHost, port)
	cmd := exec.CommandContext(t.Context(), filepath.Join(home, "bin", "kc.sh"), "start", "--optimized", "--import-realm", "--cache=local",
		"--http-host="+providerHost, "--https-port="+port, "--hostname=https://"+address, "--https-certificate-file="+ca, "--https-certificate-key-file="+keyFile)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "JAVA_HOME=" + os.Getenv("JAVA_HOME"), "HOME=" + home, "JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1"}
	logFile := filepath.Join(home, "log")
	log, err := os.Create(logFile)
	must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	// kc.sh passes this signal on to Java, which would outlive a kill of the script.
	cmd.Cancel, cmd.WaitDelay = func() error { return cmd.Process.Signal(syscall.SIGTERM) }, wait.Limit
	cluster.EndWithTest(cmd)
	must(t, cmd.Start())
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	t.Cleanup(func() {
		<-ended
		if text, _ := os.ReadFile(logFile); t.Failed() {
			t.Logf("the log of Keycloak:\n%s", text)
		}
	})

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(both)
	client := http.Client{Timeout: wait.Limit, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	started := provider{Issuer: "https://" + address + "/realms/corp", CA: ca}
	ctx, cancel := context.WithTimeout(t.Context(), keycloakStart)
	defer cancel()
	wait.Within(t, ctx, "Keycloak", func() bool {
		select {
		case <-ended:
			t.Fatal("Keycloak has ended")
		default:
		}
		response, err := client.Get(started.Issuer)
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	return started
}
