package s3_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/moving"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/lifecycle"
)

func (b *moveBed) setRules(bucket string, rules ...lifecycle.Rule) {
	b.succeed(b.c.SetLifecycle(b.t.Context(), bucket, lifecycle.Config{Rules: rules}))
}

func (b *moveBed) takeExpired(bucket string, mayCopy bool) {
	b.t.Helper()
	_, err := s3.ViewMovingBucket(b.move, bucket, b.c, nil).TakeExpired(b.t.Context(), func() bool { return mayCopy })
	b.succeed(err)
}

func (b *moveBed) awaitGone(paths ...string) {
	b.t.Helper()
	for _, path := range paths {
		wait.Until(b.t, path+" expires", func() bool { return b.do("HEAD", path, "").status == 404 })
	}
}

func TestRulesRunDuringTheMove(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(*moveBed) {})
	past := time.Unix(0, 0)
	b.must(200, "PUT", "/plain/outer", "overwritten")
	partial := client.Importing(client.Import{Modified: time.Now()})
	b.succeed(errorOf(b.c.Put(moving.Context(t.Context()), "plain", "outer-1", strings.NewReader("partial"), partial)))
	b.setRules("plain",
		lifecycle.Rule{Prefix: "outer", Date: past}, lifecycle.Rule{Prefix: "sum-CRC", Date: past},
		lifecycle.Rule{Prefix: "sum-SHA", Days: lifecycle.MaxDays}, lifecycle.Rule{Prefix: "dir", Date: past, Disabled: true},
		lifecycle.Rule{Tags: []lifecycle.Tag{{Key: "a", Value: "1"}}, Date: past})
	for range 2 {
		b.must(200, "PUT", "/plain/outer-of-client", "new")
		b.awaitGone("/plain/outer-of-client")
	}
	if got := b.must(200, "GET", "/plain/outer", "").body; got != "overwritten" || b.countCopies("/plain/outer-1") != 1 {
		t.Fatalf("the scan has touched a name that could fall back to MinIO: %q", got)
	}

	b.takeExpired("plain", false)
	expired := []string{"/plain/outer", "/plain/outer-1", "/plain/sum-CRC32", "/plain/headers"}
	b.awaitGone(expired...)
	b.restart()
	for _, path := range expired {
		b.must(404, "HEAD", path, "")
	}
	for _, path := range []string{"/plain/sum-SHA1", "/plain/dir0", "/plain/large"} {
		b.must(200, "HEAD", path, "")
	}
	b.copyAll()
	b.finish()
	b.must(404, "HEAD", "/plain/sum-CRC32", "")
}

func TestSparedCopiesExpireAfterTheMove(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(*moveBed) {})
	b.copyAll()
	b.setRules("plain", lifecycle.Rule{Prefix: "sum-CRC", Date: time.Unix(0, 0)})
	b.must(200, "PUT", "/plain/sum-CRC-of-client", "new")
	b.awaitGone("/plain/sum-CRC-of-client")
	if b.countCopies("/plain/sum-CRC32") == 0 {
		t.Fatal("the scan has not spared the copy")
	}
	b.finish()
	b.awaitGone("/plain/sum-CRC32")
}

func TestUnmovedVersionsExpire(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(*moveBed) {})
	b.setRules("versioned", lifecycle.Rule{NewerVersions: 1})
	b.takeExpired("versioned", false)
	if n := b.countCopies("/versioned/"); n > 0 {
		t.Fatalf("%d versions were copied without space", n)
	}
	b.takeExpired("versioned", true)
	wait.Until(t, "all but one noncurrent version expire", func() bool { return b.countCopies("/versioned/a") == 2 })
	if b.countCopies("/versioned/deleted") > 0 {
		t.Error("a name was copied of which nothing is due")
	}
}

func TestHeaderOfAnOverdueObjectNamesNoPastDay(t *testing.T) {
	tier.Need(t, tier.CI)
	b := newMoveBed(t, func(*moveBed) {})
	b.setRules("versioned", lifecycle.Rule{Date: time.Unix(0, 0)})
	b.takeExpired("versioned", false)
	today := func() string { return time.Now().UTC().Truncate(24 * time.Hour).Format(http.TimeFormat) }
	before := today()
	got := b.must(200, "HEAD", "/versioned/a", "").header.Get("X-Amz-Expiration")
	if !strings.Contains(got, before) && !strings.Contains(got, today()) {
		t.Errorf("the header is %q", got)
	}
}
