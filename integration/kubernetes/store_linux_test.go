//go:build scenarios

package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/partial"
	"github.com/ashlar/ashlar/integration/tier"
)

const (
	// buildTimeout bounds the start of Kubernetes with the build of its images, and scenarioTimeout the rest of a test.
	buildTimeout, scenarioTimeout = 30 * time.Minute, 25 * time.Minute
	// stepTimeout bounds one command or wait.
	stepTimeout = 8 * time.Minute
	// checkPause is the time between two checks, each of which starts kubectl.
	checkPause = 2 * time.Second

	chart = "deploy/helm/ashlar"
	// baseValues fit the chart on one small node.
	baseValues = "image: {repository: localhost/ashlar}\nantiAffinity: preferred\nresources: {requests: {cpu: 10m, memory: 64Mi}}\n" +
		"buckets: [" + partial.Bucket + "]\n"
)

// store is a release of the chart, in a namespace of its own, and an operator with a folder.
type store struct {
	t              *testing.T
	ctx            context.Context
	node           *node
	dir, namespace string
	// name is that of the StatefulSet and the Service.
	name   string
	client *client
}

// prepare makes the namespace. The operator's folder has values.yaml, and the repository's folder deploy.
func prepare(t *testing.T, least tier.Tier, values string) *store {
	t.Helper()
	tier.Need(t, least)
	building, cancel := context.WithTimeout(t.Context(), buildTimeout)
	defer cancel()
	s := &store{t: t, node: findNode(building, t), dir: t.TempDir(), name: "store-ashlar"}
	s.ctx, cancel = context.WithTimeout(t.Context(), scenarioTimeout)
	t.Cleanup(cancel)
	deploy, err := filepath.Abs(filepath.Join(repository, "deploy"))
	check(t, err)
	check(t, errors.Join(os.Symlink(deploy, filepath.Join(s.dir, "deploy")), os.WriteFile(filepath.Join(s.dir, "values.yaml"), []byte(baseValues+values), 0o600)))
	s.run("install -m 600 " + filepath.Join(s.node.dir, "kubeconfig") + " .")
	s.namespace = s.run(`echo '{"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "test-",
		"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}' | kubectl create --filename - --output jsonpath={.metadata.name}`)
	s.run("kubectl config set-context --current --namespace " + s.namespace)
	t.Cleanup(s.remove)
	return s
}

// install starts a release with some objects, and its client.
func install(t *testing.T, least tier.Tier, values string) *store {
	t.Helper()
	s := prepare(t, least, values)
	s.start(chart)
	return s
}

func (s *store) start(chartAndFlags string) {
	s.t.Helper()
	s.run("helm install store --values values.yaml " + chartAndFlags)
	s.awaitWell()
	s.client = newClient(s)
	s.client.fill()
	s.client.start()
}

func (s *store) remove() {
	s.ctx = context.WithoutCancel(s.ctx)
	if s.client != nil {
		s.client.stop()
	}
	if s.t.Failed() {
		state, _ := s.try(`set +e; exec 2>&1; kubectl get pods,pvc,pdb,jobs; kubectl get events --field-selector type=Warning | tail -n 15
			for command in doctor 'node list' 'member list' 'job list'; do timeout 30 kubectl exec ` + s.pod(0) + ` -- ashlar $command; done
			for pod in $(kubectl get pods --output name); do echo "== $pod"; kubectl logs --all-containers --tail 30 $pod; done`)
		s.t.Log(state)
	}
	// A cascade would delete the pods with their full grace period. They would then wait ten minutes for each other, and
	// the drain of a later scenario would wait for them.
	_, err := s.try("kubectl uncordon node1; kubectl delete statefulsets,cronjobs,jobs --all --cascade=orphan; kubectl delete pods --all --grace-period 1")
	check(s.t, err)
}

// try runs a script of the operator.
func (s *store) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(s.ctx, stepTimeout)
	defer cancel()
	return output(s.command(ctx, script))
}

func (s *store) command(ctx context.Context, script string) *exec.Cmd {
	cmd := s.node.enter(ctx, script)
	cmd.Dir, cmd.Env = s.dir, append(cmd.Env, "HOME="+s.dir, "KUBECONFIG="+filepath.Join(s.dir, "kubeconfig"))
	return cmd
}

func (s *store) run(script string) string {
	s.t.Helper()
	out, err := s.try(script)
	check(s.t, err)
	return out
}

// refuse checks that a script fails, and says why.
func (s *store) refuse(script, why string) {
	s.t.Helper()
	out, err := s.try(script)
	if err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), script), why) {
		s.t.Fatalf("%s must fail with %q, but gives %q and %v", script, why, out, err)
	}
}

// follow runs the block of the page that contains part, after it has replaced pairs of words.
func (s *store) follow(part string, replacements ...string) string {
	s.t.Helper()
	script := strings.NewReplacer(append(replacements, "NAMESPACE", s.namespace)...).Replace(findBlock(s.t, part))
	s.t.Log(time.Now().Format(time.TimeOnly), script)
	return s.run(script)
}

func (s *store) pod(ordinal int) string { return fmt.Sprint(s.name, "-", ordinal) }

// ashlar returns the script that runs a command in the first pod.
func (s *store) ashlar(args string) string { return "kubectl exec " + s.pod(0) + " -- ashlar " + args }

func (s *store) get(object, field string) string {
	s.t.Helper()
	return s.run("kubectl get " + object + " --output 'jsonpath={" + field + "}'")
}

func (s *store) read(name string) []byte {
	s.t.Helper()
	text, err := os.ReadFile(filepath.Join(s.dir, name))
	check(s.t, err)
	return text
}

// await repeats a check until it succeeds.
func (s *store) await(what string, try func() error) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, stepTimeout)
	defer cancel()
	tick := time.NewTicker(checkPause)
	defer tick.Stop()
	for err := try(); err != nil; err = try() {
		select {
		case <-ctx.Done():
			s.t.Fatalf("gave up waiting for %s: %v", what, err)
		case <-tick.C:
		}
	}
}

// awaitOutput repeats a script until it succeeds, and its output matches a regular expression.
func (s *store) awaitOutput(script, pattern string) {
	s.t.Helper()
	s.await(pattern, func() error {
		out, err := s.try(script)
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("%s prints:\n%s", script, out)
		}
		return err
	})
}

// awaitWell waits until all pods are ready and current, all blocks have their copies, and doctor finds nothing.
func (s *store) awaitWell() {
	s.t.Helper()
	s.run("kubectl rollout status statefulset/" + s.name)
	s.awaitOutput(s.ashlar("doctor")+" && "+s.ashlar("status"), `(?m)^at risk +0 `)
	s.t.Log(time.Now().Format(time.TimeOnly), "all is well")
}

// expectNodes checks the number of nodes that are not removed.
func (s *store) expectNodes(want int) {
	s.t.Helper()
	if list := s.run(s.ashlar("node list")); strings.Count(list, "\n") != want || strings.Count(list, " up ") != want {
		s.t.Fatalf("want %d nodes that are up:\n%s", want, list)
	}
}

// expectNoCrash checks that no container of the present pods has ended.
func (s *store) expectNoCrash() {
	s.t.Helper()
	if counts := s.get("pods", ".items[*].status.containerStatuses[*].restartCount"); strings.Trim(counts, "0 ") != "" {
		s.t.Fatalf("the pods have restarted %s times", counts)
	}
}

// loseVolume gives a pod an empty first volume.
func (s *store) loseVolume(ordinal int) {
	s.t.Helper()
	s.follow("delete pvc", "store-ashlar-2", s.pod(ordinal))
}

// findVolumes returns the volumes of all claims, in the order of the claims' names.
func (s *store) findVolumes() []string {
	s.t.Helper()
	return strings.Fields(s.get("pvc", ".items[*].spec.volumeName"))
}
