//go:build scenarios

package policycases

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testLocks: only the verbs retain, bypass and configure touch locks, and a policy can bound a retention.
func (c *cluster) testLocks(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "locks", Case{
		Versioned: true, Policy: policy(deny(everybody, "s3:PutObjectRetention", "BUCKET/*", when("NumericGreaterThan", "s3:object-lock-remaining-retention-days", `"10"`))),
		Keys: []Key{
			own, {Name: "manager", Allow: "configure:BUCKET"}, {Name: "keeper", Allow: "all,retain,purge:BUCKET"}, {Name: "breaker", Allow: "purge,bypass:BUCKET"},
		},
	})
	_, err := clients["own"].SetBucket(ctx, "locks", client.BucketChange{ObjectLock: true})
	wantKind(t, "object lock without configure", err, protocol.Unauthorized)
	_, err = clients["manager"].SetBucket(ctx, "locks", client.BucketChange{ObjectLock: true})
	must(t, err)
	forDays := func(days time.Duration) client.LockChange {
		return client.LockChange{Retention: &client.Retention{Mode: client.Governance, Until: time.Now().Add(days * 24 * time.Hour)}}
	}
	store := func(who string, lock client.LockChange) (client.Object, error) {
		return clients[who].Put(ctx, "locks", "a", strings.NewReader("x"), client.WithLock(lock))
	}
	for _, lock := range []client.LockChange{forDays(1), {LegalHold: new(true)}} {
		_, err = store("own", lock)
		wantKind(t, "a put with a lock, without retain", err, protocol.Unauthorized)
		wantKind(t, "a lock without retain", clients["own"].SetLock(ctx, "locks", "a", lock), protocol.Unauthorized)
	}
	_, err = store("keeper", forDays(11))
	wantKind(t, "a put with a retention that the policy denies", err, protocol.Unauthorized)
	o, err := store("keeper", forDays(10))
	must(t, err)
	wantKind(t, "an extension that the policy denies", clients["keeper"].SetLock(ctx, "locks", "a", forDays(11)), protocol.Unauthorized)
	bypass, id := client.BypassingGovernance(), client.WithVersionID(o.VersionID)
	wantKind(t, "a shorter retention without bypass", clients["keeper"].SetLock(ctx, "locks", "a", forDays(1), bypass), protocol.Locked)
	wantKind(t, "a delete without bypass", clients["keeper"].Delete(ctx, "locks", "a", id, bypass), protocol.Locked)
	wantKind(t, "a delete that does not ask for it", clients["breaker"].Delete(ctx, "locks", "a", id), protocol.Locked)
	must(t, clients["breaker"].Delete(ctx, "locks", "a", id, bypass))
}
