//go:build scenarios

package dist_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/manual"
	"github.com/ashlar/ashlar/integration/server"
)

// TestPodWithoutSecret follows the Helm page. Kubernetes stores its pod and issues the token that a kubelet would mount,
// and the AWS CLI runs with the pod's environment.
func TestPodWithoutSecret(t *testing.T) {
	ctx := begin(t)
	blocks := manual.Blocks(manual.Section(t, manual.Read(t, repository+"/docs/start/containers.md"), "A pod without a secret"))
	commands, manifest := blocks[0], blocks[1]

	k := startKubernetes(ctx, t)
	k.run("tar", "-xf "+released(t, "ashlar_*_linux_*.tar.gz")+" --strip-components 1")
	m := server.NewMachine(t, filepath.Join(k.dir, "ashlar"), nil)
	started := m.Start("data", "--buckets", "backups,other")
	follow := exec.CommandContext(limitStep(ctx, t), "bash", "-euc", commands)
	follow.Dir, follow.Env = m.Dir, append(slices.Clone(m.Env), "KUBECONFIG="+filepath.Join(k.dir, "kubeconfig"),
		"PATH="+strings.Join([]string{k.dir, filepath.Dir(findCondaTool(t, "kubectl")), os.Getenv("PATH")}, ":"))
	mustOutput(t, follow)

	k.write("pod.yaml", manifest)
	k.run("kubectl", "create namespace apps")
	k.run("kubectl", "--namespace apps create serviceaccount backup")
	k.run("kubectl", "--namespace apps create serviceaccount other")
	k.run("kubectl", "create --validate=strict --filename pod.yaml")
	inPod := func(path string) string {
		return k.run("kubectl", "--namespace apps get pod/backup --output jsonpath={.spec."+path+"}")
	}
	values, env := strings.Fields(inPod("containers[0].env[*].value")), []string{"HOME=" + k.dir, "AWS_EC2_METADATA_DISABLED=true"}
	for i, name := range strings.Fields(inPod("containers[0].env[*].name")) {
		env = append(env, name+"="+values[i])
	}
	const source = "volumes[0].projected.sources[0].serviceAccountToken."
	if mounted := inPod("containers[0].volumeMounts[0].mountPath") + "/" + inPod(source+"path"); !slices.Contains(env, "AWS_WEB_IDENTITY_TOKEN_FILE="+mounted) {
		t.Errorf("the token is at %s, and the environment is %q", mounted, env)
	}
	env = append(env, "AWS_ENDPOINT_URL="+started.Endpoint, "AWS_WEB_IDENTITY_TOKEN_FILE="+filepath.Join(k.dir, "token"))

	// expect runs the AWS CLI with a new token. An empty refusal means success.
	expect := func(token, args, refusal string) {
		t.Helper()
		k.write("token", k.run("kubectl", "--namespace apps create token "+token))
		check(t, os.RemoveAll(filepath.Join(k.dir, ".aws"))) // the CLI keeps sessions there
		aws := k.command("aws", args)
		aws.Env = env
		if _, err := output(aws); (err == nil) != (refusal == "") || err != nil && !strings.Contains(err.Error(), refusal) {
			t.Errorf("aws %s with a token of %s: %v", args, token, err)
		}
	}
	own := inPod("serviceAccountName") + " --bound-object-kind Pod --bound-object-name backup --audience " + inPod(source+"audience")
	expect(own, "s3 cp pod.yaml s3://backups/", "")
	if stored := m.Run("get", "backups/pod.yaml", "-"); strings.TrimSpace(stored) != strings.TrimSpace(manifest) {
		t.Errorf("the object has %q", stored)
	}
	expect(own, "s3 ls s3://other", "AccessDenied")
	expect("other --audience ashlar", "s3 ls s3://backups", "AccessDenied")
	expect("backup", "s3 ls s3://backups", "InvalidIdentityToken")

	// The other way of docs/reference/oidc.md: the leader fetches the keys from the API server.
	m.Run("provider", "delete", "kubernetes")
	k.run("kubectl", "create clusterrolebinding discovery --clusterrole system:service-account-issuer-discovery --group system:unauthenticated")
	m.Run("provider", "create", "kubernetes", "--issuer", kubernetesIssuer, "--audience", "ashlar", "--jwks-url", "https://127.0.0.1:6443/openid/v1/jwks", "--ca", filepath.Join(k.dir, "apiserver.crt"))
	expect(own, "s3 ls s3://backups", "")
}
