//go:build scenarios

package secure_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/cluster"
)

// TestUpgradeUnderUploads follows the page from the last release and back to it. Meanwhile, S3 clients that never retry keep
// 64 uploads in flight, through a gateway of each release, and read samples through the other. The links of the gateways
// set their pace, so the last copies of some blocks are always on their way.
func TestUpgradeUnderUploads(t *testing.T) {
	const uploads, size, sampleEvery = 64, 16 << 10, 20
	s := newSite(t)
	released := cluster.BuildReleased(t, s.ctx, cluster.LastRelease)
	p := deployBinary(s, released)
	p.must("you$", "ashlar bucket create busy")
	gateways := []*s3test.Client{p.startSlowGateway("host7", released, uploads), p.startSlowGateway("host8", binary, uploads)}
	readsBack := func(gateway *s3test.Client, path string, want []byte) bool {
		a, err := gateway.Do(p.ctx, s3test.Request{Method: http.MethodGet, Path: path})
		if err != nil || !bytes.Equal(a.Body, want) {
			t.Errorf("GET %s%s: %v, %s", gateway.Endpoint, path, err, describeAnswer(a))
			return false
		}
		return true
	}

	var isOver atomic.Bool
	var stored atomic.Int64
	var samples sync.Map
	var uploading sync.WaitGroup
	end := func() {
		isOver.Store(true)
		uploading.Wait()
	}
	defer end()
	for i := range uint64(uploads) {
		uploading.Go(func() {
			random := rand.New(rand.NewPCG(p.seed, i))
			own, other := gateways[i%2], gateways[(i+1)%2]
			for n := 0; !isOver.Load(); n++ {
				q := s3test.Request{Method: http.MethodPut, Path: fmt.Sprintf("/busy/%d-%d", i, n), Body: randomBytes(random, size)}
				if a, err := own.Do(p.ctx, q); err != nil || a.Status != http.StatusOK {
					t.Errorf("PUT %s%s: %v, %s", own.Endpoint, q.Path, err, describeAnswer(a))
					return
				}
				if stored.Add(1)%sampleEvery != 0 {
					continue
				}
				if !readsBack(other, q.Path, q.Body) {
					return
				}
				samples.Store(q.Path, q.Body)
			}
		})
	}
	p.await("the uploads", func() bool { return stored.Load() >= 2*uploads })

	page, began := p.open("operate/upgrade"), time.Now()
	install := func(program string) {
		p.installOnMetaservers(page, program)
		p.installOnBlockservers(page, program)
		p.awaitWhole()
	}
	install(binary)
	page.follow("Hold the upgrade")
	install(released)
	end()
	t.Logf("the upgrade and the way back took %v, and %d objects were stored", time.Since(began).Round(time.Second), stored.Load())
	for path, want := range samples.Range {
		if !readsBack(gateways[0], path.(string), want.([]byte)) {
			return
		}
	}
}

// startSlowGateway starts a gateway without a cache behind a slow link, and returns a client that keeps its connections.
func (p *production) startSlowGateway(name, program string, connections int) *s3test.Client {
	p.t.Helper()
	const bitsPerSecond = 6_000_000
	h := p.host(name)
	endpoint := "http://" + h.address + ":7480"
	p.must("you$", "ashlar token create --role gateway")
	p.serve(h, p.command(h, "", "exec "+program+" s3 --listen "+h.address+" --join 10.0.0.1:7430 --token TOKEN --allow-http --cache 0"))
	p.must("you$", "until curl -fs "+endpoint+"/minio/health/cluster; do sleep 0.2; done")
	p.check(p.network.LimitRate(p.machine(h.address), bitsPerSecond))
	key := p.config("app", allEndpoints).Key
	transport := &http.Transport{MaxIdleConnsPerHost: connections}
	p.t.Cleanup(transport.CloseIdleConnections)
	return &s3test.Client{Endpoint: p.at(endpoint), Key: s3.OneKey{ID: key.ID, Secret: key.SecretText()}, HTTP: &http.Client{Transport: transport}}
}

func describeAnswer(a *s3test.Answer) string {
	if a == nil {
		return "no response"
	}
	return fmt.Sprintf("%d %.300q", a.Status, a.Body)
}
