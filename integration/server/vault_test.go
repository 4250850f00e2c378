//go:build scenarios

package server

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// TestRootKeyInVault starts a server before its Vault, and again while that is sealed. It has the command of
// docs/operate/encryption.md, and the probes of the Helm chart.
func TestRootKeyInVault(t *testing.T) {
	m := newMachines(t, "host1")[0]
	t.Setenv("PATH", os.Getenv("ASHLAR_S3_CLIENTS")+":"+os.Getenv("PATH"))
	if _, err := exec.LookPath("vault"); err != nil {
		t.Skip("this machine lacks Vault; `.ci/tools full` installs it")
	}
	// The machine has a loopback of its own.
	m.Env = append(m.Env, "PATH="+os.Getenv("PATH"), "VAULT_ADDR=http://127.0.0.1:8200", "VAULT_TOKEN=test", "AWS_EC2_METADATA_DISABLED=true")
	vault := func(args ...string) *exec.Cmd {
		words := slices.Concat(m.enter, []string{"vault"}, args)
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir, cmd.Env = m.Dir, m.Env
		cluster.EndWithTest(cmd)
		return cmd
	}
	responds := func(probe string, status int) bool {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.Address+":7480/minio/health/"+probe, nil)
		must(t, err)
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(r)
		return err == nil && response.Body.Close() == nil && response.StatusCode == status
	}
	launch := func() {
		m.Launch("disk", "--listen", m.Address, "--root-key-command", "vault kv get -field=key secret/ashlar/host1")
		wait.Until(t, "the key command has failed", func() bool { return strings.Contains(m.Log(), "root key command failed") })
		if !responds("live", http.StatusOK) || !responds("ready", http.StatusServiceUnavailable) {
			t.Fatal("without its key, the server must be alive and not ready")
		}
	}

	m.Run("root-key", "new", "root.key")
	key := strings.TrimSpace(readFile(t, filepath.Join(m.Dir, "root.key")))
	launch()
	service := vault("server", "-dev", "-dev-root-token-id=test", "-dev-no-store-token", "-dev-listen-address=127.0.0.1:8200")
	out, err := os.Create(filepath.Join(m.Dir, "vault.out"))
	must(t, err)
	defer out.Close()
	service.Stdout = out
	must(t, service.Start())
	defer func() { _, _ = service.Process.Kill(), service.Wait() }()
	var unsealKey []string
	wait.Until(t, "Vault has the root key", func() bool {
		unsealKey = regexp.MustCompile(`Unseal Key: (\S+)\n`).FindStringSubmatch(readFile(t, out.Name()))
		return unsealKey != nil && vault("kv", "put", "secret/ashlar/host1", "key=@root.key").Run() == nil
	})
	must(t, os.Remove(filepath.Join(m.Dir, "root.key")))
	started := m.Await()
	s3 := m.S3(started, started.Key())
	load := NewLoad(t, s3)
	load.Write(s3, 4)
	expect(t, m.Run("status"), "required, 2 of 2 servers")

	must(t, vault("operator", "seal").Run())
	load.Write(s3, 4) // no request needs the key service
	m.Kill()
	launch()
	must(t, vault("operator", "unseal", unsealKey[1]).Run())
	m.Await()
	load.Verify(s3)
	if !responds("ready", http.StatusOK) || strings.Contains(m.Log(), key) {
		t.Fatal("the server is not ready, or has logged its root key")
	}
}
