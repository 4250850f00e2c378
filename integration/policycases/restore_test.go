//go:build scenarios

package policycases

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// testRestoreAndPublish: neither gets around the verb history or a Deny, and only who may delete snapshots sets keep rules.
func (c *cluster) testRestoreAndPublish(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "kept", Case{Keys: []Key{
		{Name: "manager", Allow: "all,configure:*"},
		{Name: "historian", Allow: "all,history:*"},
		{Name: "both", Allow: "all,configure,history:*"},
		{Name: "reader", Allow: "read,list:kept-shown"},
		{Name: "lister", Allow: "list:kept-shown"},
	}})
	must(t, errorOf(c.operator.Put(ctx, "kept", "secret/a", bytes.NewReader(oneBlock(10)))))
	s, err := c.operator.CreateSnapshot(ctx, "kept", "before")
	must(t, err)
	restore := func(who, undo string) error {
		job, err := clients[who].RestorePrefix(ctx, "kept", "", s.At, client.Restore{Undo: undo})
		if err != nil {
			return err
		}
		return errorOf(clients[who].WaitPrefix(ctx, job, nil))
	}
	shows := client.BucketChange{Shows: client.SnapshotRef{Bucket: "kept", Snapshot: "before"}}
	publish := func(who string) error { return errorOf(clients[who].CreateBucket(ctx, "kept-shown", shows)) }
	wantKind(t, "a restore without history", restore("manager", ""), protocol.Unauthorized)
	wantKind(t, "an undo snapshot without configure", restore("historian", "undo"), protocol.Unauthorized)
	must(t, restore("historian", ""))
	must(t, restore("both", "undo"))
	schedule := client.BucketChange{SnapshotSchedule: &client.SnapshotSchedule{Every: time.Hour, Last: 1}}
	wantKind(t, "keep rules without purge", errorOf(clients["both"].SetBucket(ctx, "kept", schedule)), protocol.Unauthorized)

	wantKind(t, "publishing without history", publish("manager"), protocol.Unauthorized)
	wantKind(t, "publishing without configure", publish("historian"), protocol.Unauthorized)
	wantKind(t, "publishing for a key that may not read the bucket", publish("both"), protocol.PreconditionFailed)
	shows.AcceptWiderAccess = true
	must(t, publish("both"))
	must(t, errorOf(clients["reader"].Stat(ctx, "kept-shown", "secret/a")))
	wantKind(t, "a read with list alone", errorOf(clients["lister"].Stat(ctx, "kept-shown", "secret/a")), protocol.Unauthorized)
	must(t, errorOf(c.operator.DeleteBucket(ctx, "kept-shown")))

	switchWebsite := func(who string) error {
		return errorOf(clients[who].SetBucket(ctx, "kept", client.BucketChange{WebsiteSnapshot: new("before")}))
	}
	for _, who := range []string{"manager", "historian"} {
		wantKind(t, "a switch of the website by the "+who, switchWebsite(who), protocol.Unauthorized)
		wantKind(t, "a rollback of the website by the "+who, errorOf(clients[who].RollBackWebsite(ctx, "kept")), protocol.Unauthorized)
	}
	must(t, switchWebsite("both"))
	must(t, errorOf(clients["both"].SetBucket(ctx, "kept", client.BucketChange{WebsiteSnapshot: new("")})))

	denial := `{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::kept/secret/*"}]}`
	must(t, errorOf(c.operator.SetBucket(ctx, "kept", client.BucketChange{Settings: &client.Settings{client.PolicySetting(denial)}})))
	wantKind(t, "publishing against a Deny", publish("both"), protocol.Unauthorized)
	wantKind(t, "a switch of the website against a Deny", switchWebsite("both"), protocol.Unauthorized)
	wantKind(t, "a copy of the past against a Deny", errorOf(clients["both"].CopyPast(ctx, "kept", "", s.At, "kept", "open/")), protocol.Unauthorized)

	// A Deny that spares the publisher goes with the snapshot, also beside a policy of its own.
	denial = strings.Replace(denial, `"Resource"`, `"Condition":{"Null":{"aws:userid":"false"}},"Resource"`, 1)
	must(t, errorOf(c.operator.SetBucket(ctx, "kept", client.BucketChange{Settings: &client.Settings{client.PolicySetting(denial)}})))
	own := `{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:ListBucket","Resource":"arn:aws:s3:::kept-shown"}}`
	for _, settings := range []client.Settings{nil, {client.PolicySetting(own)}} {
		shows.Settings = &settings
		must(t, errorOf(c.operator.CreateBucket(ctx, "kept-shown", shows)))
		wantKind(t, "a read against the bucket's Deny", errorOf(clients["reader"].Stat(ctx, "kept-shown", "secret/a")), protocol.Unauthorized)
		for _, err := range clients["reader"].List(ctx, "kept-shown") {
			if (err != nil) != (settings != nil) {
				t.Errorf("a listing with the own settings %v: %v", settings, err)
			}
		}
		must(t, errorOf(c.operator.DeleteBucket(ctx, "kept-shown")))
	}
}
