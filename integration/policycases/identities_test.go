//go:build scenarios

package policycases

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func parseGrants(t *testing.T, texts string) (grants []*pb.Grant) {
	t.Helper()
	for text := range strings.FieldsSeq(texts) {
		g, err := access.ParseGrant(text)
		must(t, err)
		grants = append(grants, identities.GrantToPB(g))
	}
	return grants
}

func (c *cluster) addIdentity(t *testing.T, x *pb.Identity) {
	t.Helper()
	must(t, errorOf(admin.New(c.operator).PutIdentity(t.Context(), &pb.IdentityPutRequest{Identity: x})))
}

// openAsUser gives a user the key with this id, which has the limits of k.
func (c *cluster) openAsUser(t *testing.T, user string, k Key) *client.Client {
	t.Helper()
	q := &pb.KeyImportRequest{Id: k.Name, Secret: "the secret of " + k.Name, User: user, Owner: &k.Owner, Grants: parseGrants(t, k.Allow), Policy: &k.Policy}
	must(t, errorOf(admin.New(c.operator).ImportKey(t.Context(), q)))
	return c.open(t, mustKey(t, k.Name, k.Name))
}

// TestUsersAndRoles has the places that do not just ask access.Decide. The first part needs a cluster without rules.
func TestUsersAndRoles(t *testing.T) {
	c := startCluster(t)
	t.Run("passes", c.testPassesOfUsers)
	t.Run("what only the native API has", c.testLimitsBeyondS3)
	t.Run("key can", c.testKeyCanForIdentities)
	t.Run("a bucket of an old gateway", c.testMarkerBindsUsers)
}

// testPassesOfUsers: where a key with the same grants reads every block, a user and a limit do not.
func (c *cluster) testPassesOfUsers(t *testing.T) {
	ctx := t.Context()
	plain := c.setUp(t, "blocks", Case{Keys: []Key{own}})["own"]
	c.addIdentity(t, &pb.Identity{Kind: identities.User, Name: "pat", Grants: parseGrants(t, "all:*")})
	whole, narrow := c.openAsUser(t, "pat", Key{Name: "pat-whole"}), c.openAsUser(t, "pat", Key{Name: "pat-narrow", Allow: "list:* read:blocks/open/"})
	must(t, errorOf(whole.Put(ctx, "blocks", "open/a", bytes.NewReader(oneBlock(2)))))
	passOf := func(who *client.Client) string {
		var layout pb.Layout
		must(t, who.Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{}, &layout))
		return string(layout.GetPass())
	}
	if access.IsLimited(passOf(plain)) || !access.IsLimited(passOf(whole)) {
		t.Errorf("the pass of the key is limited: %t; that of the user: %t", access.IsLimited(passOf(plain)), access.IsLimited(passOf(whole)))
	}
	if got, err := readAll(ctx, narrow, "blocks", "open/a"); err != nil || !bytes.Equal(got, oneBlock(2)) {
		t.Errorf("read %d bytes within the limit: %v", len(got), err)
	}
	if passOf(narrow) != "" {
		t.Error("a limit without write gets a pass to store blocks")
	}
	wantKind(t, "an upload", narrow.Ask(ctx, protocol.PathUploadCreate, &pb.UploadCreateRequest{Bucket: "blocks"}, &pb.UploadCreateAnswer{}), protocol.Unauthorized)
}

func (c *cluster) testLimitsBeyondS3(t *testing.T) {
	ctx := t.Context()
	c.setUp(t, "limits", Case{Objects: objects("in/a", "out/a"), Policy: policy(allow(named("arn:aws:iam::ashlar:user/lee"), "s3:*", "BUCKET*"))})
	c.setUp(t, "limits-other", Case{})
	must(t, c.operator.Ask(ctx, protocol.PathBucketUpdate, &pb.BucketUpdateRequest{Bucket: "limits", Change: &pb.BucketChange{FeedKeepMs: new(uint64(86_400_000))}}, &pb.BucketChangeAnswer{}))
	c.addIdentity(t, &pb.Identity{Kind: identities.User, Name: "lee", Grants: parseGrants(t, "all,configure,history:* identity")})
	whole, narrow := c.openAsUser(t, "lee", Key{Name: "lee-whole"}), c.openAsUser(t, "lee", Key{Name: "lee-narrow", Allow: "all:limits/in/"})
	for what, try := range map[string]func(*client.Client) error{
		"the feed": func(c *client.Client) error {
			return c.Ask(ctx, protocol.PathFeedRead, &pb.FeedRequest{Bucket: "limits"}, &pb.FeedAnswer{})
		},
		"a snapshot": func(c *client.Client) error {
			return c.Ask(ctx, protocol.PathSnapshotCreate, &pb.SnapshotCreateRequest{Bucket: "limits", Name: "snap"}, &pb.SnapshotAnswer{})
		},
		"a job": func(c *client.Client) error { return errorOf(c.DeletePrefix(ctx, "limits", "out/")) },
		"a wider key": func(c *client.Client) error {
			return errorOf(admin.New(c).CreateKey(ctx, &pb.KeyCreateRequest{User: "lee"}))
		},
	} {
		wantKind(t, what+" with a limit", try(narrow), protocol.Unauthorized)
		wantKind(t, what+" without", try(whole), 0)
	}
	wantKind(t, "a job within the limit", errorOf(narrow.DeletePrefix(ctx, "limits", "in/")), 0)
	for who, want := range map[*client.Client]string{whole: "limits limits-other ", narrow: "limits "} {
		var names string
		for b, err := range who.ListBuckets(ctx) {
			if must(t, err); strings.HasPrefix(b.Name, "limits") {
				names += b.Name + " "
			}
		}
		if names != want {
			t.Errorf("the list of buckets has %q, not %q", names, want)
		}
	}
	for who, want := range map[*client.Client]int{whole: 2, narrow: 0} {
		if own, err := admin.New(who).Ticket(ctx, &pb.KeyTicketRequest{}); err != nil || len(own.GetGrants()) != want {
			t.Errorf("a key learns %v, not %d grants: %v", own, want, err)
		}
	}
	wantKind(t, "the bucket of gateways", errorOf(whole.Put(ctx, protocol.GatewayBucket, "a", strings.NewReader(Content))), protocol.Unauthorized)
}

func (c *cluster) testKeyCanForIdentities(t *testing.T) {
	c.setUp(t, "homes", Case{Owner: "acme"})
	c.setUp(t, "foreign", Case{Owner: "other", Policy: policy(allow(named(access.AccountOf("acme")), "s3:GetObject", "BUCKET/*"))})
	home := &pb.Identity{Kind: identities.Policy, Owner: "acme", Name: "home"}
	identities.SetDocument(home, policy(allow(noPrincipal, "s3:*Object", "homes/${aws:username}/*"), deny(noPrincipal, "s3:PutObject", "homes/*/locked")))
	for _, x := range []*pb.Identity{
		home,
		{Kind: identities.Group, Name: "staff", Attached: []string{"home"}},
		{Kind: identities.User, Name: "ann", Groups: []string{"staff"}, Grants: parseGrants(t, "all:foreign")},
		{Kind: identities.User, Name: "gone", Attached: []string{"readwrite"}, Disabled: true},
		{
			Kind: identities.Role, Name: "ci", TrustPolicy: policy(`{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": "*"}`),
			InlinePolicies: []*pb.InlinePolicy{{Name: "team", Document: policy(allow(noPrincipal, "s3:GetObject", "homes/${jwt:team}/*"))}},
		},
	} {
		x.Owner = "acme"
		c.addIdentity(t, x)
	}
	c.openAsUser(t, "ann", Key{Name: "ann-reader", Owner: "acme", Allow: "read:*"})
	for _, one := range []struct {
		q           *pb.KeyCanRequest
		action      access.Action
		place, want string
	}{
		{&pb.KeyCanRequest{User: "ann"}, put, "homes/ann/a", "true policy group/staff home 1"},
		{&pb.KeyCanRequest{User: "ann"}, put, "homes/ann/locked", "false policy group/staff home 2"},
		{&pb.KeyCanRequest{User: "ann"}, put, "homes/bob/a", "false nothing   0"},
		{&pb.KeyCanRequest{User: "ann"}, get, "foreign/a", "true bucket-policy   1"},
		{&pb.KeyCanRequest{User: "ann"}, put, "foreign/a", "false other-owner   0"},
		{&pb.KeyCanRequest{User: "ann", SessionPolicy: policy(allow(noPrincipal, "s3:GetObject", "*"))}, put, "homes/ann/a", "false limit the session  0"},
		{&pb.KeyCanRequest{Id: "ann-reader"}, get, "homes/ann/a", "true policy group/staff home 1"},
		{&pb.KeyCanRequest{Id: "ann-reader"}, put, "homes/ann/a", "false limit key/ann-reader  0"},
		{&pb.KeyCanRequest{User: "gone"}, get, "homes/a", "false refused   0"},
		{&pb.KeyCanRequest{Role: "ci", Facts: []*pb.Meta{{Key: "jwt:team", Value: "web"}}}, get, "homes/web/a", "true policy role/ci team 1"},
		{&pb.KeyCanRequest{Role: "ci"}, get, "homes/web/a", "false nothing   0"},
		{&pb.KeyCanRequest{Role: "ci"}, get, "foreign/a", "false nothing   0"},
	} {
		one.q.Owner, one.q.Action = "acme", one.action.String()
		one.q.Bucket, one.q.Name, _ = strings.Cut(one.place, "/")
		ans, err := admin.New(c.operator).KeyCan(t.Context(), one.q)
		must(t, err)
		if got := fmt.Sprintln(ans.GetAllowed(), ans.GetBy(), ans.GetHolder(), ans.GetPolicy(), ans.GetStatement()); got != one.want+"\n" {
			t.Errorf("%v: %q, want %q; %s", one.q, got, one.want, ans.GetReason())
		}
	}
	_, err := admin.New(c.operator).KeyCan(t.Context(), &pb.KeyCanRequest{User: "ann", Action: get.String(), Bucket: "homes", Name: "a"})
	wantKind(t, "a user of another owner than the one asked for", err, protocol.NotFound)
}

// testMarkerBindsUsers: the keys of the default owner reach a bucket that only a gateway's marker gives to a tenant. Its users do not.
func (c *cluster) testMarkerBindsUsers(t *testing.T) {
	ctx := t.Context()
	plain := c.setUp(t, "marker", Case{Keys: []Key{own}})["own"]
	c.addIdentity(t, &pb.Identity{Kind: identities.User, Name: "max", Grants: parseGrants(t, "all:*")})
	user := c.openAsUser(t, "max", Key{Name: "max-key"})
	must(t, errorOf(user.Put(ctx, "marked", "a", strings.NewReader(Content))))
	must(t, errorOf(c.operator.Put(ctx, protocol.GatewayBucket, "bucket/marked", strings.NewReader(""), client.WithUserMetadata(map[string]string{"s3:owner": "tenant"}))))
	wantKind(t, "a key", errorOf(plain.Stat(ctx, "marked", "a")), 0)
	wantKind(t, "a user", errorOf(user.Stat(ctx, "marked", "a")), protocol.Unauthorized)
	for b, err := range user.ListBuckets(ctx) {
		if must(t, err); b.Name == "marked" {
			t.Error("the user's list has the bucket")
		}
	}
}
