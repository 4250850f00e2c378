//go:build scenarios

package kubernetes_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/tier"
)

// lasting is longer than the three probes after which a pod is not ready, and than the wait of a pod that is alone.
const lasting = 30 * time.Second

func TestARolloutWaitsForAPodThatIsDown(t *testing.T) {
	s := install(t, tier.Full, "")
	const others = "pod/store-ashlar-1 pod/store-ashlar-2"
	old := s.get(others, ".items[*].metadata.uid")
	s.keepDown(0, func() {
		s.follow("rollout restart")
		s.expectWaiting(2, s.pod(0)+`\S* does not respond`)
		if s.get(others, ".items[*].metadata.uid") != old {
			t.Fatal("a pod has restarted while another one was down")
		}
	})
	s.awaitWell()
	s.expectNoCrash()
	s.client.verify()

	t.Log("an uninstall ends although a pod is down")
	s.client.stop()
	s.keepDown(0, func() { s.run("helm uninstall store; kubectl wait --for delete --timeout 1h " + others) })
}

func TestAFailedDiskInEachPod(t *testing.T) {
	s := install(t, tier.Full, "disks: {count: 2}")
	s.run(s.ashlar("node settings --down-after 10s --away-after 10s"))
	for ordinal, volume := range s.findVolumes()[3:] {
		// The server may write meanwhile, and notices the loss by its marker.
		_, err := output(s.node.onNode(s.ctx, "cd /mnt/"+volume+"; find . -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t lost+found {} +"))
		check(t, err)
		s.awaitNoRedundancy(ordinal)
		s.awaitOutput(s.ashlar("node list"), fmt.Sprintf(`(?s)(away.*){%d}`, ordinal+1))
		s.awaitOutput(s.ashlar("status"), `(?m)^at risk +0 `)
	}
	s.expectLastingService()
	s.awaitEndpoints(3)
	s.expectNoCrash()

	t.Log("the volumes can be replaced")
	for ordinal := range 3 {
		s.follow("delete pvc", "store-ashlar-2", s.pod(ordinal), "disk0", "disk1")
		s.awaitOutput("kubectl exec "+s.pod(ordinal)+" -- ashlar doctor || true", "disk forget /disk1")
		s.follow("disk forget", "store-ashlar-2", s.pod(ordinal), "disk0", "disk1")
	}
	// The last disk may join the layout after all is well, because its pod's other disk has the copies.
	s.awaitOutput(s.ashlar("node list"), `(?s)( up .*){6}`)
	s.awaitWell()
	s.expectNodes(6)
	s.client.verify()
}

func (s *store) expectLastingService() {
	s.t.Helper()
	for began := time.Now(); time.Since(began) < lasting; {
		s.client.awaitWrite()
	}
	s.client.verify()
}

// expectWaiting checks that a pod has got its signal, says why it does not stop, and keeps running.
func (s *store) expectWaiting(ordinal int, why string) {
	s.t.Helper()
	log, pattern := "kubectl logs "+s.pod(ordinal), "delays its stop.*"+why
	s.awaitOutput(log, pattern)
	s.expectLastingService()
	state := s.run("kubectl get pod/" + s.pod(ordinal) + " --output 'jsonpath={.metadata.deletionTimestamp} {.status.containerStatuses[0].started}'")
	if !strings.HasSuffix(state, "Z true") {
		s.t.Fatalf("%s has not waited: %q", s.pod(ordinal), state)
	}
}

// awaitEndpoints waits until the S3 Service sends traffic to this many pods.
func (s *store) awaitEndpoints(count int) {
	s.t.Helper()
	s.awaitOutput("kubectl get endpointslices --selector kubernetes.io/service-name="+s.name+
		" --output 'jsonpath={.items[*].endpoints[*].conditions.ready}'", fmt.Sprintf(`^(false ?)*(true ?(false ?)*){%d}$`, count))
}

// awaitNoRedundancy waits until a pod can serve, but fails the check for redundancy.
func (s *store) awaitNoRedundancy(ordinal int) {
	s.t.Helper()
	s.awaitOutput("kubectl exec "+s.pod(ordinal)+" -- ashlar health", "")
	address := s.get("pod/"+s.pod(ordinal), ".status.podIP") + ":7480"
	q, err := http.NewRequestWithContext(s.ctx, http.MethodGet, "http://"+address+"/minio/health/ready", nil)
	check(s.t, err)
	q.Header.Set("X-Ashlar-Check", "redundancy")
	s.await("the check for redundancy to fail", func() error {
		response, err := s.transportTo(address).RoundTrip(q)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable {
			return fmt.Errorf("%s responds with %s", s.pod(ordinal), response.Status)
		}
		return nil
	})
}
