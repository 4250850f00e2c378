//go:build scenarios

package console_test

import (
	"bytes"
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/overview"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/health/advice"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestOverview(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	operator := c.SignInOperator()
	operator.Await("/", "All is well", "3 blockservers respond", "Create a bucket", "If one machine is lost Data would be lost")

	for _, name := range []string{"a", "b", "c"} {
		if _, err := c.Client.Put(t.Context(), "docs", name, bytes.NewReader(make([]byte, 1<<20))); err != nil {
			t.Fatal(err)
		}
	}
	operator.Get("/").Expect(200, "Objects 3", "Logical size 3.0 MiB", "Saved by deduplication 2.0 MiB", "Saved 99%")
	operator.Await("/", "of new data fit, with 3 copies", "Free on the disks")

	operator.Do("PUT", "/buckets/docs/upload?id=1&name=d&offset=0&size=2048", bytes.NewReader(make([]byte, 2048))).Expect(200)
	operator.Get("/buckets/docs/content?name=a").Expect(200)
	c.SignIn(c.CreateKey("list:docs")).Get("/buckets/docs/content?name=a").Expect(403)
	consoletest.NewBrowser(t, c.S3).Get("/docs/a").Expect(403)
	operator.Await("/", "Served 2 Refused 2 Failed 0", "In 2.0 KiB Out 1.0 MiB")

	operator.Get("/").ExpectNo("Erasure coded")
	code, _ := protocol.NewCode(2, 1)
	if _, err := c.Client.SetBucket(t.Context(), "photos", client.BucketChange{Code: &code}); err != nil {
		t.Fatal(err)
	}
	operator.Get("/").Expect(200, "Erasure coded nothing", "Waiting for erasure coding 0 B", "New data that fits with the code 2+1, until node", "Saved 99%")

	if err := c.Cluster.KillBlockserver(0); err != nil {
		t.Fatal(err)
	}
	operator.Await("/", c.Cluster.BlockEndpoints()[0], "needs attention", "Also: ")

	if p := c.SignIn(c.CreateKey("all:docs")).Get("/"); p.URL != "/buckets" {
		t.Errorf("a key without admin is at %s", p.URL)
	}
}

func TestOverviewWithoutAQuorum(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c := consoletest.Start(t, ashlartest.WithMetaservers(3))
	leader := c.Cluster.Leader()
	for _, i := range []int{(leader + 1) % 3, leader} {
		if err := c.Cluster.KillMetaserver(i); err != nil {
			t.Fatal(err)
		}
	}
	operator := c.SignInOperator()
	var p *consoletest.Page
	wait.For(func() bool {
		p = operator.Get("/").Expect(200).ExpectNo("All is well")
		return strings.Contains(p.Text(), "needs immediate attention")
	})
	p.Expect(200, "needs immediate attention", "Only the leader knows")
	t.Log(p.Text())
	for _, page := range []string{"/keys", "/users", "/load", "/load/rates", "/audit", "/buckets"} {
		shown := operator.Get(page).Expect(200, "here is no leader")
		if !strings.Contains(shown.Body, "The page "+page+" needs a quorum") {
			t.Errorf("%s: %s", page, shown.Body)
		}
	}
	operator.Get("/cluster").Expect(200, "The leader did not respond in time")
}

func TestOverviewShowsTheServersDiagnosis(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t)
	cfg, key := c.Config, c.CreateKey("admin")
	cfg.Diagnose = func(context.Context) ([]*pb.Finding, bool) {
		f := advice.DiskFailed.New("", "a disk hangs", advice.CheckDisk("reconnect it", ""), advice.Run("forget it", "disk", "forget", "/<b>").Else(),
			advice.Run("revoke it", "key", "revoke", "a+b"))
		f.Evidence = []string{"stat /<b>: timeout"}
		return []*pb.Finding{f}, true
	}
	b := c.Serve(cfg, overview.Section(overview.NewHistory("", overview.NewTraffic("", time.Now()))))
	page := b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/").
		Expect(200, "needs attention", "stat /<b>: timeout", "Reconnect it", "ashlar disk forget '/<b>'")
	if !strings.Contains(page.Body, `<a href="/keys/view?id=a%2Bb">Open the key</a>`) {
		t.Errorf("the step has no link: %s", page.Body)
	}
}

func TestHeadlineSaysIfOneDiskHasTheOnlyCopy(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t, ashlartest.WithBlockservers(1))
	c.SignInOperator().Await("/", "; losing one disk would lose data")
}

func TestHeadlineNeedsADiagnosisThatHasReachedTheLeader(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t)
	cfg, key := c.Config, c.CreateKey("admin")
	var missesLeader atomic.Bool
	cfg.Diagnose = func(context.Context) ([]*pb.Finding, bool) { return nil, !missesLeader.Load() }
	b := c.Serve(cfg, overview.Section(overview.NewHistory("", overview.NewTraffic("", time.Now()))))
	b.Post("/signin", "id", key.ID, "secret", key.SecretText(), "next", "/").Expect(200)
	b.Await("/", "All is well")
	missesLeader.Store(true)
	b.Get("/").Expect(200, "The leader did not respond in time").ExpectNo("All is well")
}
