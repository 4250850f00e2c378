package carry_test

import (
	"errors"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

// TestNothingPassesBetweenOwners hands a bucket over, deletes it, and gives its name to a third owner.
func TestNothingPassesBetweenOwners(t *testing.T) {
	tier.Need(t, tier.CI)
	ctx, c := t.Context(), ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1)).Client()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	read := func() client.Bucket {
		b, err := c.Bucket(ctx, "docs", carry.AllSettings())
		must(nil, err)
		return b
	}
	policy := client.PolicySetting(`{"Statement": {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam::web:root"},
		"Action": "s3:GetObject", "Resource": "arn:aws:s3:::docs/*"}}`)
	must(c.CreateBucket(ctx, "docs", client.BucketChange{
		Owner: new("web"), Versioning: client.VersioningEnabled, ObjectLock: true,
		DefaultRetention: &client.DefaultRetention{Mode: client.Governance, Days: 1}, QuotaBytes: new(int64(1 << 20)),
		TrashKeep: new(time.Hour), FeedKeep: new(time.Hour), BlockSize: new(1 << 20), CutByContent: new(true),
		Compression: new(client.CompressionOff), Settings: &client.Settings{policy},
	}))

	handover := client.BucketChange{Owner: new("shop")}
	if _, err := c.SetBucket(ctx, "docs", handover); !errors.Is(err, client.ErrPreconditionFailed) {
		t.Errorf("a new owner, while the policy admits the present one: %v", err)
	}
	handover.Settings = &client.Settings{policy}
	must(c.SetBucket(ctx, "docs", handover))

	deleted := read()
	must(c.DeleteBucket(ctx, "docs"))
	must(c.CreateBucket(ctx, "docs", client.BucketChange{Owner: new("finance")}))
	successor := read()
	notTried := map[*carry.BucketProperty]string{
		carry.WebsiteSnapshot: "a bucket with snapshots cannot be deleted", carry.SnapshotSchedule: "it takes a snapshot at once",
		carry.Published: "such a bucket has none of the others", carry.BucketRedundancy: "it needs more nodes", carry.CodeWrites: "it needs more nodes",
	}
	for _, p := range carry.BucketProperties {
		isRow := carry.KindOf(p) != pb.SettingKind_SETTING_KIND_UNKNOWN // The policy stands for all: one loop deletes them.
		if !p.Has(deleted) && !isRow && notTried[p] == "" {
			t.Errorf("give the first bucket its %s, or say in notTried why not", p.Name)
		}
		if p.Has(deleted) && p.Same(deleted, successor) {
			t.Errorf("another owner has inherited the %s", p.Name)
		}
	}
}
