//go:build scenarios

package console_test

import (
	"crypto/rand"
	"io"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/cmd/internal/console/consoletest"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestTopAndErrors(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	c := consoletest.Start(t)
	_, err := c.Client.Put(t.Context(), "docs", "a", strings.NewReader("content"))
	consoletest.Must(t, err)
	ann := &pb.Identity{Kind: identities.User, Name: "ann", Grants: []*pb.Grant{{Verbs: uint32(access.Read), Bucket: "docs"}}}
	_, err = admin.New(c.Client).PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: ann})
	consoletest.Must(t, err)
	key := c.CreateKeyAs(&pb.KeyCreateRequest{Name: "test", User: "ann"})
	operator, reader, visitor := c.SignInOperator(), c.SignIn(key), consoletest.NewBrowser(t, c.S3)
	var top, refusals *consoletest.Page
	wait.For(func() bool {
		reader.Get("/buckets/docs/content?name=a").Expect(200)
		_, err := c.Client.Put(t.Context(), "docs", "block", io.LimitReader(rand.Reader, 256<<10))
		consoletest.Must(t, err)
		visitor.Get("/docs/%3Cb%3E").Expect(403)
		top, refusals = operator.Get("/load?sort=bytes").Expect(200), operator.Get("/load/errors").Expect(200)
		return strings.Contains(top.Body, "/load/limit?name="+key.ID) && strings.Contains(refusals.Body, "AccessDenied") &&
			strings.Contains(top.Body, "Slowest disks")
	})
	top.Expect(200, key.ID+" (test, user/ann)", "ConsoleDownload", "docs", "127.0.0.1", "Mean latency Node ", "the Go SDK")
	if refusals.Expect(200, "403", "docs/<b>").ExpectNo(key.ID); strings.Contains(refusals.Body, "<b>") {
		t.Error("the name of an object has become markup")
	}
	operator.Get("/load?sort=color").Expect(400, `not "color"`)
	for _, page := range []string{"", "/errors", "/slow", "/quotas", "/rates", "/limit?scope=owner&name=ashlar"} {
		operator.Get("/load" + page).Expect(200)
		reader.Get("/load" + page).Expect(403)
	}
}

func TestLimits(t *testing.T) {
	t.Parallel()
	c := consoletest.Start(t)
	_, err := c.Client.CreateBucket(t.Context(), "docs", client.BucketChange{})
	consoletest.Must(t, err)
	key := c.CreateKey("all:docs")
	operator, tenant := c.SignInOperator(), c.SignIn(key)
	upload := func(name string) *consoletest.Page {
		return tenant.Do("PUT", "/buckets/docs/upload?id=1&offset=0&size=4&name="+name, strings.NewReader("text"))
	}
	upload("a").Expect(200)

	const owner = "/load/limit?scope=owner&name=ashlar"
	operator.Get(owner).Expect(200, "4 B and 1 object in 1 bucket").ExpectNo("no such")
	operator.Post(owner, "quota", "much", "quota-buckets", "9").Expect(400, "The size quota must be")
	operator.Post(owner, "quota-objects", "1").Expect(200, "Saved the limits", "1 of 1").ExpectNo("of 9", "above its quota")
	upload("b").Expect(403, "quota")
	tenant.Post(owner, "quota-objects", "5").Expect(403)
	// This form was opened before the object quota was set.
	operator.Post(owner, "quota", "3B", "quota-objects", "").Expect(200, "4 B of 3 B", "1 of 1", "above its quota")
	operator.Await(owner, `name="shown-quota-objects" value="1"`)
	operator.Post(owner, "shown-quota", "3B", "shown-quota-objects", "1").Expect(200)
	upload("b").Expect(200)

	const user = "/load/limit?scope=user&name=ann&owner=acme"
	operator.Get(user).Expect(200, "There is no such user yet", "exempt are console pages").ExpectNo("Size quota")
	operator.Post(user, "bandwidth", "2MiB/s").Expect(404, "no such user")
	_, err = admin.New(c.Client).PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Owner: "acme", Name: "ann"}})
	consoletest.Must(t, err)
	operator.Post(user, "bandwidth", "2Mb/s").Expect(400, "is ambiguous")
	operator.Post(user, "bandwidth", "2MiB/s").Expect(200, "user ann of acme off 2 MiB/s")
	operator.Post("/load/limit?scope=key&name="+key.ID, "requests", "50").Expect(200, "key "+key.ID+" (test) 50/s off", "acme")
	operator.Post(user, "bandwidth", "off").Expect(200, key.ID).ExpectNo("acme")
	operator.Post("/load/limit?scope=owner&name=+", "requests", "1").Expect(400, "needs the name")
	operator.Post(owner, "quota", "500").Expect(400, "with a unit")

	operator.Post("/load/limit?scope=key&name=test", "requests", "70").Expect(200, "key "+key.ID+" (test) 70/s").ExpectNo("50/s")
	operator.Post("/load/limit?scope=key&name=tset", "requests", "70").Expect(404, "No key has this id or name")
	operator.Post("/keys/revoke?id=" + key.ID).Expect(200)
	operator.Get("/load/rates").Expect(200, key.ID+" no such key")
	operator.Post("/load/limit?scope=key&name="+key.ID, "shown-requests", "70").Expect(200, "No rate limits yet")
	operator.Get("/audit").Expect(200, "limit of the owner ashlar; quota 3 B", "limit of the user ann of acme; bandwidth 2 MiB/s")
}
