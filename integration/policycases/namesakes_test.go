//go:build scenarios

package policycases

import (
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestNoRightPassesToALaterBucket(t *testing.T) {
	c, ctx := startCluster(t), t.Context()
	clients := c.setUp(t, "backups", Case{Owner: "shop", Keys: []Key{
		{Name: "own", Owner: "shop", Allow: "all:BUCKET all:later"},
		{Name: "guest", Allow: "all:BUCKET"},
		{Name: "policy", Owner: "bank", Policy: policy(allow(noPrincipal, "s3:*", "BUCKET/*"))},
	}})
	expect := func(when string, want protocol.Kind, keys ...string) {
		t.Helper()
		for _, key := range keys {
			wantKind(t, when+", a read by "+key, errorOf(clients[key].Stat(ctx, "backups", "a")), want)
		}
	}
	put := func(bucket string) { must(t, errorOf(c.operator.Put(ctx, bucket, "a", strings.NewReader(Content)))) }
	replace := func(owner string) {
		must(t, c.operator.Delete(ctx, "backups", "a"))
		must(t, errorOf(c.operator.DeleteBucket(ctx, "backups")))
		must(t, errorOf(c.operator.CreateBucket(ctx, "backups", client.BucketChange{Owner: &owner})))
		put("backups")
	}
	set := func(q *pb.KeyImportRequest) {
		q.Id, q.Update = "backups-guest", true
		must(t, errorOf(admin.New(c.operator).ImportKey(ctx, q)))
	}
	put("backups")
	expect("at first", 0, "own", "guest", "policy")
	replace("clinic")
	expect("in another owner's bucket", protocol.Unauthorized, "own", "guest", "policy")
	if _, err := clients["guest"].Stat(ctx, "backups", "a"); !strings.Contains(err.Error(), "--rebind backups") {
		t.Errorf("the refusal names no next step: %v", err)
	}
	for name, err := range clients["policy"].ListBuckets(ctx) {
		t.Errorf("a key sees %v: %v", name, err)
	}
	set(&pb.KeyImportRequest{Grants: parseGrants(t, "all:backups read:photos")})
	expect("after another change of the key", protocol.Unauthorized, "guest")
	replace("shop")
	expect("in the first owner's new bucket", 0, "own", "guest", "policy")
	replace("clinic")
	set(&pb.KeyImportRequest{KeepGrants: true, Rebind: []string{"backups"}})
	expect("after an operator has shared it", 0, "guest")

	wantKind(t, "a tenant makes an implicit bucket", errorOf(clients["own"].Put(ctx, "later", "a", strings.NewReader(Content))), protocol.NoSuchBucket)
	put("later")
	wantKind(t, "a read in a later implicit bucket", errorOf(clients["own"].Stat(ctx, "later", "a")), protocol.Unauthorized)
}

func TestAGrantForAFolderOpensOnlyThatFolder(t *testing.T) {
	c, ctx := startCluster(t), t.Context()
	clients := c.setUp(t, "docs", Case{
		Objects: []Object{{Name: "reports"}, {Name: "reports/a"}, {Name: "reports-private/a"}},
		Keys: []Key{
			{Name: "place", Allow: "all:scratch all:docs/reports"}, {Name: "folder", Allow: "all:scratch all:docs/reports/"}, {Name: "prefix", Allow: "all:scratch all:docs/reports*"},
		},
	})
	list := func(who, prefix string) error {
		for _, err := range clients[who].List(ctx, "docs", client.WithPrefix(prefix)) {
			return err
		}
		return nil
	}
	for who, want := range map[string]string{"place": "yynynn", "folder": "nynynn", "prefix": "yyyyyy"} {
		got := ""
		for _, err := range []error{
			errorOf(clients[who].Stat(ctx, "docs", "reports")),
			errorOf(clients[who].Stat(ctx, "docs", "reports/a")),
			errorOf(clients[who].Stat(ctx, "docs", "reports-private/a")),
			list(who, "reports/"),
			list(who, "reports"),
			errorOf(clients[who].CopyPrefix(ctx, "docs", "reports", "scratch", "")),
		} {
			got += map[bool]string{true: "n", false: "y"}[protocol.KindOf(err) == protocol.Unauthorized]
		}
		if got != want {
			t.Errorf("the grant for the %s allows %s, not %s", who, got, want)
		}
	}
}
