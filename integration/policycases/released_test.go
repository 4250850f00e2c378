//go:build scenarios

package policycases

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// testReleasedKey does with the widest released grant, and with a client's certificate alone, whatever ends an object.
// Every version with an id stays, and all that takes a new verb is refused.
func (c *cluster) testReleasedKey(t *testing.T) {
	ctx := t.Context()
	for bucket, one := range map[string]Case{"enabled": {Locked: true}, "suspended": {}} {
		one.Versioned, one.Keys, one.Objects = true, []Key{own}, objects("put", "rm", "batch", "mv", "onto", "restored", "rm-r/a", "mv-r/a", "onto-r/a", "purged")
		app := c.setUp(t, bucket, one)["own"]
		change := client.BucketChange{TrashKeep: new(time.Hour)}
		if !one.Locked {
			change.Versioning, app = client.VersioningSuspended, c.open(t, access.Key{})
		}
		must(t, errorOf(c.operator.SetBucket(ctx, bucket, change)))
		trashed, err := c.operator.Stat(ctx, bucket, "restored")
		must(t, err)
		must(t, c.operator.Delete(ctx, bucket, "restored", client.WithVersionID(trashed.VersionID)))
		must(t, errorOf(c.operator.Put(ctx, bucket, "restored", strings.NewReader(Content))))
		kept := map[string]string{}
		for v, err := range c.operator.ListVersions(ctx, bucket) {
			if must(t, err); v.VersionID != protocol.NullVersionID {
				kept[v.Name] = v.VersionID
			}
		}

		for what, err := range tryNewVerbs(t, app, bucket, kept["purged"]) {
			wantKind(t, bucket+": "+what, err, protocol.Unauthorized)
		}
		finish := func(job client.Version, err error) {
			t.Helper()
			must(t, err)
			must(t, errorOf(app.WaitPrefix(ctx, job, nil)))
		}
		must(t, errorOf(app.Put(ctx, bucket, "put", strings.NewReader("other"))))
		must(t, app.Delete(ctx, bucket, "rm"))
		must(t, errorOf(app.DeleteBatch(ctx, bucket, []string{"batch", "batch"})))
		must(t, errorOf(app.Move(ctx, client.Source{Bucket: bucket, Name: "mv"}, bucket, "onto")))
		must(t, errorOf(app.Undelete(ctx, bucket, "restored", client.Replacing())))
		finish(app.DeletePrefix(ctx, bucket, "rm-r/"))
		finish(app.MovePrefix(ctx, bucket, "mv-r/", bucket, "onto-r/"))
		finish(app.DeletePrefix(ctx, bucket, ""))
		wantKind(t, bucket+": delete the bucket", errorOf(app.DeleteBucket(ctx, bucket)), protocol.BucketNotEmpty)
		for name, id := range kept {
			if got, err := readAll(ctx, c.operator, bucket, name, client.WithVersionID(id)); err != nil || string(got) != Content {
				t.Errorf("%s: %s@%s is %q: %v", bucket, name, id, got, err)
			}
		}
	}
	t.Run("bypass", c.testBypass)
}

// tryNewVerbs sends what needs purge, retain, configure or admin. id is a version of the object purged.
func tryNewVerbs(t *testing.T, app *client.Client, bucket, id string) map[string]error {
	ctx := t.Context()
	hold, retain := client.LockChange{LegalHold: new(false)}, client.LockChange{Retention: &client.Retention{Mode: client.Compliance, Until: Step{Days: 1}.Until()}}
	set := func(change client.BucketChange) error { return errorOf(app.SetBucket(ctx, bucket, change)) }
	create := func(change client.BucketChange) error { return errorOf(app.CreateBucket(ctx, bucket+"-new", change)) }
	open := client.Settings{client.PolicySetting(policy(allow(everybody, "s3:*", bucket+"-new/*")))}
	return map[string]error{
		"purge":                   app.Delete(ctx, bucket, "purged", client.WithVersionID(id)),
		"purge the null version":  app.Delete(ctx, bucket, "restored", client.WithVersionID(protocol.NullVersionID)),
		"purge with a bypass":     app.Delete(ctx, bucket, "purged", client.WithVersionID(id), client.BypassingGovernance()),
		"empty the trash":         errorOf(app.EmptyTrash(ctx, bucket)),
		"turn the trash off":      set(client.BucketChange{TrashKeep: new(time.Duration(0))}),
		"lift a legal hold":       app.SetLock(ctx, bucket, "purged", hold),
		"retain":                  app.SetLock(ctx, bucket, "purged", retain),
		"put with a retention":    errorOf(app.Put(ctx, bucket, "new", strings.NewReader(Content), client.WithLock(retain))),
		"copy with a retention":   errorOf(app.Copy(ctx, client.Source{Bucket: bucket, Name: "purged"}, bucket, "new", client.WithLock(retain))),
		"suspend versioning":      set(client.BucketChange{Versioning: client.VersioningSuspended}),
		"turn object lock on":     set(client.BucketChange{ObjectLock: true}),
		"set a default retention": set(client.BucketChange{DefaultRetention: &client.DefaultRetention{}}),
		"take the bucket":         set(client.BucketChange{Owner: new("eve")}),
		"set a quota":             set(client.BucketChange{QuotaObjects: new(int64(1))}),
		"set lifecycle rules":     app.SetLifecycle(ctx, bucket, oneDay),
		"remove the policy":       app.SetBucketPolicy(ctx, bucket, ""),
		"create with versioning":  create(client.BucketChange{Versioning: client.VersioningEnabled}),
		"create with a policy":    create(client.BucketChange{Settings: &open}),
	}
}

// testBypass: the other new verbs do not include bypass.
func (c *cluster) testBypass(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "bypass", Case{Versioned: true, Locked: true, Keys: []Key{{Name: "most", Allow: "all,purge,retain:*"}, {Name: "bypass", Allow: "purge,bypass:*"}}})
	retain := func(days int) client.LockChange {
		return client.LockChange{Retention: &client.Retention{Mode: client.Governance, Until: Step{Days: days}.Until()}}
	}
	o, err := clients["most"].Put(ctx, "bypass", "a", strings.NewReader(Content), client.WithLock(retain(2)))
	must(t, err)
	wantKind(t, "shorten", clients["most"].SetLock(ctx, "bypass", "a", retain(1), client.BypassingGovernance()), protocol.Locked)
	purge := []client.Option{client.WithVersionID(o.VersionID), client.BypassingGovernance()}
	wantKind(t, "purge", clients["most"].Delete(ctx, "bypass", "a", purge...), protocol.Locked)
	must(t, clients["bypass"].Delete(ctx, "bypass", "a", purge...))
}

// testAdoption: only an operator can plant an old setting, and no adoption stores one that release 0.2 did not have.
func (c *cluster) testAdoption(t *testing.T) {
	ctx := t.Context()
	app := c.setUp(t, "adopter", Case{Keys: []Key{{Name: "own", Allow: "all:* all:ashlar.s3"}}})["own"]
	const planted = "setting/planted/bucket/policy"
	text := policy(allow(everybody, "s3:*", "planted/*"))
	must(t, errorOf(app.Put(ctx, "planted", "a", strings.NewReader(Content))))
	wantKind(t, "an old setting of an implicit bucket", errorOf(app.Put(ctx, protocol.GatewayBucket, planted, strings.NewReader(text))), protocol.Unauthorized)
	setting, err := c.operator.Put(ctx, protocol.GatewayBucket, planted, strings.NewReader(text))
	must(t, err)
	_, _, err = app.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: "planted", Step: pb.BucketAdoptRequest_FREEZE})
	must(t, err)
	_, _, err = app.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: "planted", Step: pb.BucketAdoptRequest_COPY, Items: []*pb.AdoptItem{{
		Source: planted, SourceVersion: pbversion.To(setting.Version), Setting: &pb.BucketSetting{Kind: pb.SettingKind_SETTING_KIND_POLICY, Value: []byte(text)},
	}}})
	if err == nil || !strings.Contains(err.Error(), "is not one that gateways stored") {
		t.Errorf("a policy by adoption: %v", err)
	}
	_, _, err = app.Adopt(ctx, &pb.BucketAdoptRequest{Bucket: "planted", Step: pb.BucketAdoptRequest_THAW})
	must(t, err)
	wantKind(t, "an old setting of a created bucket", errorOf(app.Put(ctx, protocol.GatewayBucket, "setting/adopter/bucket/acl", strings.NewReader(""))), protocol.Unsupported)
}
