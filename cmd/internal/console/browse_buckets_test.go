//go:build scenarios

package console_test

import (
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestTenantsSeeTheirOwnQuota(t *testing.T) {
	t.Parallel()
	s := openSite(t, "docs", client.BucketChange{Owner: new("acme")})
	s.put("a", "content")
	_, _, err := admin.New(s.Client).SetLimit(t.Context(), identities.OwnerLimit("acme"), func(l *pb.Limit) {
		l.QuotaBytes, l.QuotaBuckets = 20<<30, 9
	})
	must(t, err)
	open := func(owner string, grants ...string) *consoletest.Page {
		return s.SignIn(s.CreateKeyAs(&pb.KeyCreateRequest{Owner: owner}, grants...)).Get("/buckets").ExpectNo("unknown")
	}
	open("acme", "all:*", "identity").Expect(200, "Size quota 20 GiB 7 B used Bucket quota 9 1 used")
	open("acme", "all:other").Expect(200, "Size quota 20 GiB Bucket quota 9", "need the permission identity").ExpectNo("7 B")
	open("rival", "all:*", "identity").Expect(200).ExpectNo("20 GiB", "share this quota")
}
