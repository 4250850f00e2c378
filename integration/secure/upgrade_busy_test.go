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

// TestUpgradeUnderUploads follows the page from the last release, while an S3 client that never retries keeps 64 uploads
// in flight. The gateway's link sets their pace, so the last copies of some blocks are always on their way.
func TestUpgradeUnderUploads(t *testing.T) {
	const uploads, size, bitsPerSecond = 64, 16 << 10, 12_000_000
	s := newSite(t)
	released := cluster.BuildReleased(t, s.ctx, cluster.LastRelease)
	p := deployBinary(s, released)
	p.must("you$", "ashlar bucket create busy && ashlar token create --role gateway")
	gateway := p.host("host7")
	p.serve(gateway, p.command(gateway, "", "exec "+released+" s3 --listen 10.0.0.7 --join 10.0.0.1:7430 --token TOKEN --allow-http --cache 0"))
	p.must("you$", "until curl -fs http://10.0.0.7:7480/minio/health/cluster; do sleep 0.2; done")
	p.check(p.network.LimitRate(p.machine(gateway.address), bitsPerSecond))
	key := p.config("app", allEndpoints).Key
	c := &s3test.Client{
		Endpoint: p.at("http://10.0.0.7:7480"), Key: s3.OneKey{ID: key.ID, Secret: key.SecretText()},
		HTTP: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: uploads}},
	}
	defer c.HTTP.CloseIdleConnections()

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
			for n := 0; !isOver.Load(); n++ {
				q := s3test.Request{Method: http.MethodPut, Path: fmt.Sprintf("/busy/%d-%d", i, n), Body: randomBytes(random, size)}
				if a, err := c.Do(p.ctx, q); err != nil || a.Status != http.StatusOK {
					t.Errorf("PUT %s: %v, %s", q.Path, err, describeAnswer(a))
					return
				}
				if stored.Add(1)%20 == 0 {
					samples.Store(q.Path, q.Body)
				}
			}
		})
	}
	p.await("the uploads", func() bool { return stored.Load() >= 2*uploads })

	page, began := p.open("operate/upgrade"), time.Now()
	p.upgradeMetaservers(page)
	p.upgradeBlockservers(page)
	p.awaitWhole()
	end()
	t.Logf("the upgrade took %v, and %d objects were stored", time.Since(began).Round(time.Second), stored.Load())
	for path, want := range samples.Range {
		a, err := c.Do(p.ctx, s3test.Request{Method: http.MethodGet, Path: path.(string)})
		if err != nil || !bytes.Equal(a.Body, want.([]byte)) {
			t.Fatalf("GET %s: %v, %s", path, err, describeAnswer(a))
		}
	}
}

func describeAnswer(a *s3test.Answer) string {
	if a == nil {
		return "no response"
	}
	return fmt.Sprintf("%d %.300q", a.Status, a.Body)
}
