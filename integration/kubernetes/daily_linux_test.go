//go:build scenarios

package kubernetes_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
)

// TestDailyOperation runs its steps on one release, in a fixed order.
func TestDailyOperation(t *testing.T) {
	s := install(t, tier.Full, "disks: {count: 2}\nsetup: {buckets: {docs: {}}}")
	s.follow("ashlar doctor")
	s.run(s.ashlar("ls docs/"))
	s.backUp()
	s.runCronJobs()
	s.scrapeMetrics()
	s.restart()
	s.keepDown(0, s.client.verify)
	s.awaitWell()
	s.useHTTPS()
}

func (s *store) backUp() {
	s.follow("> recovery.key")
	s.follow("cluster backup -")
	s.follow("ashlar cluster drill")
	// The image has no program that could copy a file into it.
	s.run(`kubectl exec -i store-ashlar-0 -- ashlar put - docs/key <recovery.key
		kubectl exec store-ashlar-0 -- ashlar get docs/key /tmp/key
		kubectl exec -i store-ashlar-0 -- ashlar cluster drill /dev/stdin --recovery-key-file /tmp/key <ashlar-monday`)
}

func (s *store) runCronJobs() {
	const accessKey, secretKey = "backups", "the-secret-of-the-target"
	s.run("helm install target " + chart + " --values values.yaml --wait --set replicas=1,buckets={backups},setup=null " +
		"--set secrets.accessKey=" + accessKey + ",secrets.secretKey=" + secretKey)
	target := "http://target-ashlar:7480"
	s.follow("drill: {schedule", "ACCESS_KEY", accessKey, "SECRET_KEY", secretKey, "https://s3.example.com", target)
	s.follow("create job")
	s.awaitJob("first-drill", "A restore would work")
	s.awaitJob("first-export", "run 1 is complete")
	// kubectl cuts the output if its reader is slow, so it goes to files.
	s.run(s.ashlar("get ledger/object2 - >stored") + "; kubectl exec target-ashlar-0 -- ashlar get backups/ashlar/ledger/object2 - >exported; cmp stored exported")

	// An export in a server's pod needs scratch space too.
	s.run(fmt.Sprintf("printf 'AWS_ACCESS_KEY_ID=%s\\nAWS_SECRET_ACCESS_KEY=%s\\n' | kubectl exec -i store-ashlar-0 -- ashlar export %s/backups/ashlar --target-key -",
		accessKey, secretKey, target))
	s.run(s.ashlar("export forget "+target+"/backups/ashlar") + "; helm uninstall target")

	s.run(`echo '{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "export"},
		"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}' | kubectl create --filename -`)
	upgrade := "helm upgrade store " + chart + " --reuse-values --set export.claim=export"
	s.refuse(upgrade, "either export.url or export.claim")
	s.run(upgrade + ",export.url=; kubectl create job to-claim --from cronjob/store-ashlar-export")
	s.awaitJob("to-claim", "run 1 is complete")
}

// awaitJob waits for the end of a Job, and checks that it has succeeded and what it has printed.
func (s *store) awaitJob(name, printed string) {
	s.t.Helper()
	s.awaitOutput("kubectl get job/"+name+" --output 'jsonpath={.status.conditions[*].type}'", "Complete|Failed")
	log := s.run("kubectl logs --container ashlar --tail 20 --selector job-name=" + name)
	if s.get("job/"+name, ".status.succeeded") != "1" || !strings.Contains(log, printed) {
		s.t.Fatalf("the Job %s prints:\n%s", name, log)
	}
}

func (s *store) scrapeMetrics() {
	s.follow("--role metrics")
	pem := s.read("ashlar.pem")
	login, err := tls.X509KeyPair(pem, pem)
	check(s.t, err)
	address := s.get("pod/store-ashlar-1", ".status.podIP") + ":7430"
	url := "https://store-ashlar-1.store-ashlar-pods." + s.namespace + ".svc.cluster.local:7430/metrics/targets"
	check(s.t, s.fetch(address, url, pem, login))
}

func (s *store) useHTTPS() {
	s.follow("certificate ca")
	address, host := s.get("service/store-ashlar", ".spec.clusterIP")+":7480", "store-ashlar"
	for _, suffix := range []string{"", "." + s.namespace, ".svc", ".cluster.local"} {
		host += suffix
		check(s.t, s.fetch(address, "https://"+host+":7480/minio/health/live", s.read("ca.pem")))
	}
}

// fetch gets a URL from an address, and trusts only the CA in a file.
func (s *store) fetch(address, url string, ca []byte, logins ...tls.Certificate) error {
	transport := s.transportTo(address)
	transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: logins}
	transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(ca)
	response, err := (&http.Client{Transport: transport, Timeout: requestTimeout}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}

// restart gives each pod a new address. The Service must never lead to a pod that has stopped.
func (s *store) restart() {
	before := len(s.client.failures.Items())
	s.follow("rollout restart")
	s.awaitWell()
	for _, err := range s.client.failures.Items()[before:] {
		if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" {
			s.t.Errorf("during the restart: %v", err)
		}
	}
	for ordinal := range 3 {
		pod := s.pod(ordinal)
		s.run("kubectl exec " + pod + " -- ashlar health")
		s.awaitOutput("kubectl exec "+pod+" -- ashlar doctor", "")
		if log := s.run("kubectl logs " + pod); strings.Contains(log, "is not a setting") {
			s.t.Errorf("%s has an unknown variable:\n%s", pod, log)
		}
	}
}

// TestRenderTwice applies what Argo CD would.
func TestRenderTwice(t *testing.T) {
	s := prepare(t, tier.Full, "nodeSelector: {disks: none}")
	render := "helm template store " + chart + " --values values.yaml"
	const apply = " | kubectl apply --filename -"
	s.run(render + apply)
	secrets := s.get("secret/store-ashlar", ".data")
	s.refuse(render+apply, "immutable")
	s.run(render + " --set secrets.existingSecret=store-ashlar" + apply)
	if s.get("secret/store-ashlar", ".data") != secrets {
		t.Error("the secrets have changed")
	}

	// Helm itself can keep the Secret, so a value can still change it.
	s.run("helm install other " + chart + " --values values.yaml --create-namespace --namespace " + s.namespace + "-new")
	s.run("helm upgrade other " + chart + " --reuse-values --set secrets.accessKey=second --namespace " + s.namespace + "-new")
	s.run("helm uninstall other --namespace " + s.namespace + "-new")
}
