//go:build scenarios

package dist_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// kubernetes is a kube-apiserver with its etcd, on the loopback of the test's own network namespace.
type kubernetes struct {
	t   *testing.T
	ctx context.Context
	dir string
}

const kubernetesIssuer = "https://kubernetes.default.svc.cluster.local"

const kubeconfig = `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
"clusters": [{"name": "test", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "apiserver.crt"}}],
"users": [{"name": "test", "user": {"token": %q}}],
"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "storage"}}]}`

// usualPorts is held by the test whose API server runs.
var usualPorts sync.Mutex

func startKubernetes(ctx context.Context, t *testing.T) *kubernetes {
	t.Helper()
	usualPorts.Lock()
	t.Cleanup(usualPorts.Unlock)
	k, token := &kubernetes{t, ctx, t.TempDir()}, rand.Text()
	k.write("tokens.csv", token+",test,test,system:masters\n")
	k.write("kubeconfig", fmt.Sprintf(kubeconfig, token))
	mustOutput(t, exec.Command("openssl", "genrsa", "-out", filepath.Join(k.dir, "accounts.key"), "2048"))
	k.serve("etcd", "--data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380")
	k.serve("kube-apiserver", "--etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none "+
		"--cert-dir . --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/24 "+
		"--authorization-mode RBAC --service-account-issuer "+kubernetesIssuer+" --service-account-key-file accounts.key --service-account-signing-key-file accounts.key")
	wait.Within(t, limitStep(ctx, t), "the API server", func() bool {
		_, err := output(k.command("kubectl", "get --raw /readyz"))
		return err == nil
	})
	k.run("kubectl", "create namespace storage")
	k.run("kubectl", "label namespace storage pod-security.kubernetes.io/warn=restricted")
	return k
}

func (k *kubernetes) write(name, text string) {
	k.t.Helper()
	check(k.t, os.WriteFile(filepath.Join(k.dir, name), []byte(text), 0o600))
}

// command prepares a program that knows only this API server.
func (k *kubernetes) command(program, args string) *exec.Cmd {
	return k.commandWithin(limitStep(k.ctx, k.t), program, args)
}

func (k *kubernetes) commandWithin(ctx context.Context, program, args string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, findCondaTool(k.t, program), strings.Fields(args)...)
	cmd.Dir, cmd.Env = k.dir, []string{"HOME=" + k.dir, "KUBECONFIG=" + filepath.Join(k.dir, "kubeconfig")}
	cluster.EndWithTest(cmd)
	return cmd
}

func (k *kubernetes) run(program, args string) string {
	k.t.Helper()
	return mustOutput(k.t, k.command(program, args))
}

func (k *kubernetes) get(what string, into any) {
	k.t.Helper()
	check(k.t, json.Unmarshal([]byte(k.run("kubectl", "get --output json "+what)), into))
}

func (k *kubernetes) secret(name string) map[string][]byte {
	k.t.Helper()
	var secret struct{ Data map[string][]byte }
	k.get("secret/"+name, &secret)
	return secret.Data
}

func (k *kubernetes) serve(program, args string) {
	k.t.Helper()
	var log strings.Builder
	cmd := k.commandWithin(k.ctx, program, args)
	cmd.Stderr = &log
	check(k.t, cmd.Start())
	k.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if k.t.Failed() {
			k.t.Logf("the log of %s ends with: %s", program, log.String()[max(0, log.Len()-500):])
		}
	})
}
