//go:build scenarios

package dist_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ashlar/ashlar/integration/cluster"
)

const (
	// runValues are those of the release that the test installs.
	runValues = `
image: {repository: ashlar}
disks: {count: 2}
setup:
  buckets:
    docs: {}
`
	// otherValues take the branches of the templates that runValues do not.
	otherValues = `
image: {repository: ashlar, tag: other, pullSecrets: [{name: pull}]}
replicas: 5
disks: {storageClass: local}
secrets: {existingSecret: mine}
buckets: [a, b]
console: {url: "https://console.example.com"}
ingress: {enabled: true, className: public, tlsSecret: public, annotations: {a: b}, serviceAnnotations: {c: d}}
websites: {enabled: true, url: "https://BUCKET.example.net"}
s3: {url: "https://s3.example.com", allowHttp: false, tlsSecret: tls, domain: s3.example.com, trustedProxies: [10.0.0.0/8], service: {type: NodePort, port: 443, annotations: {a: b}}}
antiAffinity: preferred
podDisruptionBudget: false
extraArgs: [--region=here]
extraEnv: [{name: A, value: b}]
nodeSelector: {disks: fast}
tolerations: [{key: storage, operator: Exists}]
podAnnotations: {a: b}
priorityClassName: high
monitoring: {dashboard: true}
export: {schedule: "0 3 * * *", url: "https://s3.example.com/backups", secret: target, args: [--keep=90d]}
drill: {schedule: "0 5 * * 0", secret: recovery}
jobResources: {requests: {memory: 256Mi}}
scratchVolume: {emptyDir: {sizeLimit: 1Gi}}
stopDelaySeconds: 0
stopWaitSeconds: 0
rescueImage: busybox
`
)

func TestChart(t *testing.T) {
	ctx := begin(t)
	k, chart := startKubernetes(ctx, t), released(t, "ashlar-"+version+".tgz")
	k.write("run.yaml", runValues)
	k.write("other.yaml", otherValues)
	for _, values := range []string{"run.yaml", "other.yaml"} {
		k.run("helm", "lint --strict --values "+values+" "+chart)
		k.write("rendered.yaml", k.run("helm", "template store --namespace storage --values "+values+" "+chart))
		// A pod that breaks the restricted Pod Security Standard causes a warning.
		k.run("kubectl", "create --dry-run=server --validate=strict --warnings-as-errors --filename rendered.yaml")
	}
	if want := `image: "` + imagePrefix + "/" + image + `"`; !strings.Contains(k.run("helm", "template store "+chart), want) {
		t.Errorf("without values, the released chart lacks %s", want)
	}
	for flags, says := range map[string]string{"--set image.repository=": "image.repository", "--values run.yaml --set replica=5": "replica"} {
		if _, err := output(k.command("helm", "template store "+chart+" "+flags)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("helm template %s: %v", flags, err)
		}
	}

	install := "upgrade --install store --values run.yaml " + chart
	k.run("helm", install)
	generated := k.secret("store-ashlar")
	template := k.run("kubectl", "get statefulset/store-ashlar --output jsonpath={.spec.template}")
	k.run("helm", install+" --set replicas=4")
	if diff := cmp.Diff(template, k.run("kubectl", "get statefulset/store-ashlar --output jsonpath={.spec.template}")); diff != "" {
		t.Errorf("a fourth pod restarts the others: %s", diff)
	}
	k.run("helm", "uninstall store")
	k.run("helm", install)
	if !cmp.Equal(generated, k.secret("store-ashlar")) {
		t.Error("an upgrade or an uninstall has changed the secrets")
	}
}

func TestChartIngress(t *testing.T) {
	k := &kubernetes{t, begin(t), t.TempDir()}
	render := "template store " + released(t, "ashlar-"+version+".tgz") + " --set ingress.enabled=true,"
	const s3, console = "s3.url=https://s3.test", "console.url=https://console.test"
	for _, c := range []struct{ values, has, lacks string }{
		{s3, `host: "s3.test"`, "store-ashlar-console"},
		{"s3.url=https://S3.test:8443/", `hosts: ["s3.test"]`, "*."},
		{"s3.url=http://s3.test", `host: "s3.test"`, "tls:"},
		{s3 + ",s3.domain=s3.test", `hosts: ["s3.test","*.s3.test"]`, "affinity: cookie"},
		{s3 + ",s3.allowHttp=false", "backend-protocol: HTTPS", "serversscheme: http\n"},
		{s3 + `,ingress.annotations.nginx\.ingress\.kubernetes\.io/proxy-body-size=5g`, "body-size: 5g", `body-size: "0"`},
		{console, "affinity: cookie", `{"name":"s3"}`},
		{console + ",ingress.enabled=false", "targetPort: console", "kind: Ingress"},
	} {
		if got := k.run("helm", render+c.values); !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s must give %q and not %q:\n%s", c.values, c.has, c.lacks, got)
		}
	}
	for _, c := range []struct{ values, says string }{
		{"s3.url=", "has no host name"},
		{"s3.url=s3.test", "must have a host name"},
		{console + "/console", "no path"},
		{s3 + ",console.url=https://s3.test:7490", "different host names"},
		{s3 + ",s3.domain=test", "names a bucket"},
		{"s3.url=http://s3.test,ingress.tlsSecret=public", "would not be used"},
	} {
		if _, err := output(k.command("helm", render+c.values)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s must fail with %q: %v", c.values, c.says, err)
		}
	}
}

// TestChartWithReleasedValues renders as `helm upgrade --reuse-values` does: the last release's defaults replace the new ones.
func TestChartWithReleasedValues(t *testing.T) {
	k := &kubernetes{t, begin(t), t.TempDir()}
	mustOutput(t, exec.Command("cp", "-rL", filepath.Join(repository, "deploy/helm/ashlar"), k.dir))
	const render = "template store ./ashlar --set image.repository=ashlar,secrets.existingSecret=mine"
	renderBoth := func() string {
		return k.run("helm", render) + k.run("helm", render+",ingress.enabled=true,s3.url=https://s3.example.com")
	}
	want := renderBoth()
	released := filepath.Join("../testdata/released", cluster.FolderOfRelease(cluster.LastRelease), "values.yaml")
	mustOutput(t, exec.Command("cp", released, filepath.Join(k.dir, "ashlar")))
	if diff := cmp.Diff(want, renderBoth()); diff != "" {
		t.Error(diff)
	}
}
