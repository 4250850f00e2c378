//go:build scenarios

package policycases

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// setUp makes the bucket and the keys of a case, and opens a client for each key.
func (c *cluster) setUp(t *testing.T, bucket string, one Case) map[string]*client.Client {
	t.Helper()
	w := &World{Case: one, Bucket: bucket, Secrets: map[string]access.Key{}, Versions: map[string]string{}}
	w.addBucket(t, c.operator)
	w.addKeys(t, admin.New(c.operator))
	clients := map[string]*client.Client{}
	for name, key := range w.Secrets {
		clients[name] = c.open(t, key)
	}
	return clients
}

// oneBlock returns content that is too long to be inline.
func oneBlock(seed byte) []byte {
	content := make([]byte, 100<<10)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
	return content
}

// errorOf returns the error of a call that has a result too.
func errorOf[T any](_ T, err error) error { return err }

func wantKind(t *testing.T, what string, err error, kind protocol.Kind) {
	t.Helper()
	if protocol.KindOf(err) != kind || (err == nil) != (kind == 0) {
		t.Errorf("%s: %v, want %s", what, err, kind)
	}
}

// TestWhatS3HasNot covers the requests that only the native API has. The first part needs a cluster without rules.
func TestWhatS3HasNot(t *testing.T) {
	c := startCluster(t)
	t.Run("passes", c.testPasses)
	t.Run("batches and prefixes", c.testBatchesAndPrefixes)
	t.Run("racing writers", c.testRacingWriters)
	t.Run("tenants", c.testTenants)
	t.Run("conditions in the list of buckets", c.testConditionalBucketList)
	t.Run("a released key destroys no version", c.testReleasedKey)
	t.Run("a released key adopts no new setting", c.testAdoption)
	t.Run("digests", c.testDigests)
	t.Run("searches", c.testSearches)
	t.Run("file systems", c.testFileSystems)
	t.Run("copies", c.testCopies)
	t.Run("inherited attributes", c.testInheritedAttributes)
	t.Run("the trash of a deleted bucket", c.testTrashOfDeletedBucket)
	t.Run("locks", c.testLocks)
	t.Run("imports", c.testImports)
	t.Run("the past", c.testPast)
	t.Run("restores and published snapshots", c.testRestoreAndPublish)
	t.Run("forks", c.testFork)
	t.Run("the gateway's bucket", c.testGatewayBucket)
}

// testPasses: a client loses its pass to all blocks when a Deny could match it, and its puts and gets go on.
func (c *cluster) testPasses(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "passes", Case{Keys: []Key{own, {Name: "named", Allow: "all:*"}, {Name: "invited", Owner: "visitor"}}})
	isLimited := func(who string) bool {
		var layout pb.Layout
		must(t, clients[who].Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{}, &layout))
		return len(layout.GetPass()) == 0 || access.IsLimited(string(layout.GetPass()))
	}
	round := byte(0)
	store := func(who string) {
		t.Helper()
		round++
		content := oneBlock(round)
		_, err := clients[who].Put(ctx, "passes", "large", bytes.NewReader(content))
		must(t, err)
		if got, err := readAll(ctx, clients[who], "passes", "large"); err != nil || !bytes.Equal(got, content) {
			t.Fatalf("round %d: read %d bytes: %v", round, len(got), err)
		}
	}
	store("named")
	must(t, c.operator.SetBucketPolicy(ctx, "passes", policy(
		deny(named("passes-named"), "s3:GetObject", "passes/secret"), deny(everybody, "s3:DeleteObject", "passes/*"),
		allow(named("passes-invited"), "s3:*Object", "passes/large"),
	)))
	if isLimited("own") || !isLimited("named") || !isLimited("invited") {
		t.Errorf("limited are own %v, named %v, invited %v", isLimited("own"), isLimited("named"), isLimited("invited"))
	}
	store("named")
	clients["invited"] = c.open(t, mustKey(t, "passes-invited", "invited"))
	store("invited")
	must(t, c.operator.SetBucketPolicy(ctx, "passes", ""))
	store("named")
	_, err := c.operator.SetBucket(ctx, "passes", client.BucketChange{Owner: new("finance")})
	if must(t, err); !isLimited("own") {
		t.Error("a key has a pass to the blocks of another owner")
	}
}

func mustKey(t *testing.T, id, name string) access.Key {
	t.Helper()
	key, err := access.NewKey(id, "the secret of "+name)
	must(t, err)
	return key
}

func (c *cluster) testBatchesAndPrefixes(t *testing.T) {
	ctx := t.Context()
	app := c.setUp(t, "jobs", Case{Keys: []Key{own}, Objects: objects("a", "b", "keep/a", "keep/b", "tagged/a", "tmp/a"), Policy: policy(
		deny(everybody, "s3:DeleteObject", "BUCKET/keep/*"),
		deny(everybody, "s3:DeleteObject", "BUCKET/tagged/*", when("StringEquals", "s3:ExistingObjectTag/class", `"secret"`)),
		deny(everybody, "s3:*", "BUCKET/*", when("Bool", "aws:SecureTransport", "false")),
	)})["own"]
	outcomes, err := app.DeleteBatch(ctx, "jobs", []string{"keep/a", "a", "none", "keep/b"})
	must(t, err)
	for i, kind := range []protocol.Kind{protocol.Unauthorized, 0, protocol.NotFound, protocol.Unauthorized} {
		wantKind(t, fmt.Sprint("item ", i), outcomes[i], kind)
	}
	for prefix, kind := range map[string]protocol.Kind{"": protocol.Unauthorized, "k": protocol.Unauthorized, "keep/b": protocol.Unauthorized, "tagged/": protocol.Unauthorized, "tmp/": 0} {
		_, err := app.DeletePrefix(ctx, "jobs", prefix)
		wantKind(t, "rm -r "+prefix, err, kind)
	}
	_, err = app.Move(ctx, client.Source{Bucket: "jobs", Name: "keep/a"}, "jobs", "moved")
	wantKind(t, "a move", err, protocol.Unauthorized)
	for _, name := range []string{"keep/a", "keep/b", "tagged/a"} {
		_, err := app.Stat(ctx, "jobs", name)
		must(t, err)
	}
}

// testRacingWriters: no put gets a later version than the Deny.
func (c *cluster) testRacingWriters(t *testing.T) {
	ctx := t.Context()
	app := c.setUp(t, "race", Case{Keys: []Key{own}})["own"]
	var writers sync.WaitGroup
	var puts atomic.Int64
	last := make([]protocol.Version, 8)
	for i := range last {
		writers.Go(func() {
			for {
				o, err := app.Put(ctx, "race", fmt.Sprint(i), strings.NewReader(Content))
				if err != nil {
					wantKind(t, "the last put", err, protocol.Unauthorized)
					return
				}
				last[i] = o.Version
				puts.Add(1)
			}
		})
	}
	wait.Until(t, "some puts", func() bool { return puts.Load() > 50 })
	b, err := c.operator.SetBucket(ctx, "race", client.BucketChange{Settings: &client.Settings{client.PolicySetting(policy(deny(everybody, "s3:PutObject", "race/*")))}})
	must(t, err)
	writers.Wait()
	if i := slices.IndexFunc(last, b.Version.Less); i >= 0 {
		t.Errorf("a put has version %s, after the Deny at %s", last[i], b.Version)
	}
}

func (c *cluster) testConditionalBucketList(t *testing.T) {
	allowIf := func(operator string) string {
		return policy(`{"Effect": "Allow", "Action": "s3:*", "NotResource": "arn:aws:s3:::other", ` + when(operator, "aws:SourceIp", `["127.0.0.0/8", "::1"]`) + "}")
	}
	clients := c.setUp(t, "listed", Case{Keys: []Key{{Name: "near", Policy: allowIf("IpAddress")}, {Name: "far", Policy: allowIf("NotIpAddress")}}})
	for who, want := range map[string]bool{"near": true, "far": false} {
		var names []string
		for b, err := range clients[who].ListBuckets(t.Context()) {
			must(t, err)
			names = append(names, b.Name)
		}
		if slices.Contains(names, "listed") != want {
			t.Errorf("%s sees %v", who, names)
		}
	}
}

func (c *cluster) testTenants(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "shared", Case{Keys: []Key{own, guest}, Policy: policy(allow(everybody, "s3:*Object", "BUCKET/*"))})
	visitor := clients["guest"]
	_, err := visitor.Put(ctx, "visitors", "a", strings.NewReader(Content))
	wantKind(t, "a put before the bucket exists", err, protocol.NoSuchBucket)
	_, err = visitor.CreateBucket(ctx, "visitors", client.BucketChange{Owner: new("finance")})
	wantKind(t, "a bucket for another owner", err, protocol.Unauthorized)
	_, err = visitor.CreateBucket(ctx, "shared", client.BucketChange{})
	wantKind(t, "a name that is taken", err, protocol.BucketExists)
	if b, err := visitor.CreateBucket(ctx, "visitors", client.BucketChange{}); err != nil || b.Owner != "visitor" {
		t.Fatalf("%+v: %v", b, err)
	}
	for who, want := range map[string]bool{"guest": true, "own": false} {
		var names []string
		for b, err := range clients[who].ListBuckets(ctx) {
			must(t, err)
			names = append(names, b.Name)
		}
		for e, err := range clients[who].List(ctx, "") {
			must(t, err)
			names = append(names, strings.TrimSuffix(e.Name, "/"))
		}
		if slices.Contains(names, "visitors") != want || slices.Contains(names, "shared") == want {
			t.Errorf("%s sees %v", who, names)
		}
	}
	_, err = visitor.Put(ctx, "shared", "a", strings.NewReader(Content), client.WithOwner("finance"))
	must(t, err)
	if o, err := c.operator.Stat(ctx, "shared", "a"); err != nil || o.Owner != "visitor" {
		t.Errorf("the object belongs to %q: %v", o.Owner, err)
	}
}
