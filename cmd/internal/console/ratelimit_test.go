//go:build scenarios

package console_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/cmd/internal/console/web"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestTransfersObeyRateLimits(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	const size = 64 << 10
	c, content := consoletest.Start(t), strings.Repeat("x", size)
	_, err := c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{})
	must(t, err)
	key := c.CreateKey("all:*")
	_, _, err = admin.New(c.Client).SetLimit(t.Context(), identities.KeyLimit(key.ID), func(l *pb.Limit) { l.BytesPerSecond = size })
	must(t, err)
	b, begun := c.SignIn(key), time.Now()
	upload := web.BucketURL("docs", "/upload", "name", "a", "id", "1", "size", strconv.Itoa(size), "offset", "0")
	b.Do("PUT", upload, strings.NewReader(content)).Expect(200)
	b.Get(web.BucketURL("docs", "/content", "name", "a")).Expect(200, content)
	if took := time.Since(begun); took < time.Second {
		t.Errorf("an upload and a download have moved twice the burst in %v", took)
	}
}
