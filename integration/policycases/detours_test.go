//go:build scenarios

package policycases

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// These tests try the ways around a Deny that the native API has.

// hide makes a bucket with an object secret of one block, which nobody may read. It returns the object as a listing shows it.
func (c *cluster) hide(t *testing.T, bucket string, content []byte) (app *client.Client, listed client.Object) {
	t.Helper()
	app = c.setUp(t, bucket, Case{Keys: []Key{own}, Policy: policy(deny(everybody, "s3:GetObject", "BUCKET/secret"))})["own"]
	must(t, errorOf(c.operator.Put(t.Context(), bucket, "secret", bytes.NewReader(content))))
	for e, err := range app.List(t.Context(), bucket) {
		must(t, err)
		listed = e.Object
	}
	return app, listed
}

// testDigests: the digest in a listing is the hash of the only block, and gives neither its bytes nor an object with them.
func (c *cluster) testDigests(t *testing.T) {
	ctx, content := t.Context(), oneBlock(100)
	app, o := c.hide(t, "digests", content)
	if got, err := c.operator.GetBlock(ctx, o.Digest); err != nil || !bytes.Equal(got, content) {
		t.Fatalf("the digest is not the hash of a block: %v", err)
	}
	wantKind(t, "read the block", errorOf(app.GetBlock(ctx, o.Digest)), protocol.Unauthorized)

	var layout pb.Layout
	must(t, app.Ask(ctx, protocol.PathLayout, &pb.LayoutRequest{}, &layout))
	must(t, errorOf(app.Put(ctx, "digests", "mine", bytes.NewReader(oneBlock(101)))))
	var mine pb.LookupAnswer
	must(t, app.Ask(ctx, protocol.PathLookup, &pb.LookupRequest{Bucket: "digests", Name: "mine"}, &mine))
	blocks := &pb.Blocks{Hashes: o.Digest[:], PlainSizes: []uint32{uint32(o.Size)}, StoredSizes: []uint32{uint32(o.Size)}}
	commit := func(blocks *pb.Blocks, passes [][]byte) error {
		return app.Ask(ctx, protocol.PathCommit, &pb.CommitRequest{Bucket: "digests", Name: "copy", Size: uint64(o.Size), Blocks: blocks, Passes: passes}, &pb.CommitAnswer{})
	}
	for with, passes := range map[string][][]byte{"no pass": nil, "the pass of the layout": {layout.GetPass()}, "the pass to another block": mine.GetPasses()} {
		wantKind(t, "a commit with "+with, commit(blocks, passes), protocol.ClaimsRefused)
		hold := &pb.HoldRequest{Hold: bytes.Repeat([]byte{1}, 16), Bucket: "digests", Name: "mine", Version: mine.GetObject().GetVersion(), Blocks: blocks, Passes: passes}
		wantKind(t, "a hold with "+with, app.Ask(ctx, protocol.PathHold, hold, &pb.HoldAnswer{}), protocol.ClaimsRefused)
	}
	must(t, commit(mine.GetBlocks(), mine.GetPasses()))
}

func (c *cluster) testCopies(t *testing.T) {
	ctx := t.Context()
	app, o := c.hide(t, "copies", oneBlock(102))
	from, version := client.Source{Bucket: "copies", Name: "secret"}, pbversion.To(o.Version)
	copyPage := func(bucket, name string) error {
		q := &pb.UploadCopyRequest{Upload: make([]byte, 16), Sources: []*pb.CopySource{{Bucket: bucket, Name: name, Version: version, Blocks: 1}}}
		return app.Ask(ctx, protocol.PathUploadCopy, q, &pb.UploadAppendAnswer{})
	}
	for what, err := range map[string]error{
		"copy":          errorOf(app.Copy(ctx, from, "elsewhere", "a")),
		"compose":       errorOf(app.Compose(ctx, "elsewhere", "a", []client.Source{from, from})),
		"move":          errorOf(app.Move(ctx, from, "copies", "shown")),
		"copy a prefix": errorOf(app.CopyPrefix(ctx, "copies", "s", "elsewhere", "")),
		"move a prefix": errorOf(app.MovePrefix(ctx, "copies", "", "elsewhere", "")),
		"copy a page":   copyPage("copies", "secret"),
		"null version":  errorOf(readAll(ctx, app, "copies", "secret", client.WithVersionID(protocol.NullVersionID))),
		"hold":          app.Ask(ctx, protocol.PathHold, &pb.HoldRequest{Hold: bytes.Repeat([]byte{2}, 16), Bucket: "copies", Name: "secret", Version: version}, &pb.HoldAnswer{}),
	} {
		wantKind(t, what, err, protocol.Unauthorized)
	}
	if err := copyPage(protocol.BackupBucket, protocol.LatestBackup); err == nil || !strings.Contains(err.Error(), "is reserved") {
		t.Errorf("a copy of the backup of the metadata: %v", err)
	}
}

// testInheritedAttributes: a commit is decided by the tags and the ACL that its object gets, whichever way they come.
func (c *cluster) testInheritedAttributes(t *testing.T) {
	ctx := t.Context()
	stored := []Object{{Name: "public", ACL: publicRead}, {Name: "tagged", Tags: secret}}
	for bucket, one := range map[string]Case{
		"by-policy": {Policy: policy(deny(everybody, "s3:PutObject", "BUCKET/*", when("StringLike", "s3:x-amz-acl", `"public*"`)))},
		"by-action": {Policy: policy(deny(everybody, "s3:PutObjectAcl", "BUCKET/*"))},
		"by-block":  {Block: &pb.PublicAccessBlock{BlockPublicAcls: true}},
	} {
		one.Keys, one.Objects = []Key{own}, stored
		app := c.setUp(t, bucket, one)["own"]
		o, err := app.Stat(ctx, bucket, "public")
		must(t, err)
		for what, q := range map[string]*pb.CommitRequest{
			"labels":    {Name: "new", Labels: &pb.Labels{Data: []byte(`{"ACL": [{"To": "` + protocol.Everybody + `", "Permission": "READ"}]}`)}},
			"a renewal": {Name: "public", Labels: &pb.Labels{Origin: pbversion.To(o.Version)}},
			"a source":  {Name: "new", AttributesFrom: &pb.ObjectVersion{Bucket: bucket, Name: "public", Version: pbversion.To(o.Version)}},
		} {
			q.Bucket, q.Inline, q.Size = bucket, []byte("leak"), 4
			wantKind(t, bucket+": new public content through "+what, app.Ask(ctx, protocol.PathCommit, q, &pb.CommitAnswer{}), protocol.Unauthorized)
		}
		must(t, errorOf(app.Copy(ctx, client.Source{Bucket: bucket, Name: "tagged"}, bucket, "new")))
	}

	app := c.setUp(t, "tags", Case{Keys: []Key{own}, Objects: stored, Policy: policy(
		deny(everybody, "s3:GetObjectTagging", "BUCKET/tagged"), deny(everybody, "s3:PutObjectTagging", "BUCKET/bare/*"),
	)})["own"]
	labels := &pb.Labels{Data: []byte(`{"Tags": {"TagSet": {"Tag": [{"Key": "a", "Value": "b"}]}}}`)}
	hidden, shown := client.Source{Bucket: "tags", Name: "tagged"}, client.Source{Bucket: "by-block", Name: "tagged"}
	for what, err := range map[string]error{
		"hidden tags by a move":   errorOf(app.Move(ctx, hidden, "tags", "moved")),
		"hidden tags by a prefix": errorOf(app.CopyPrefix(ctx, "tags", "tag", "elsewhere", "")),
		"new tags by a copy":      errorOf(app.Copy(ctx, shown, "tags", "bare/a")),
		"new tags by a prefix":    errorOf(app.CopyPrefix(ctx, "by-block", "tag", "tags", "bare/")),
		"new tags by labels":      app.Ask(ctx, protocol.PathCommit, &pb.CommitRequest{Bucket: "tags", Name: "bare/a", Labels: labels}, &pb.CommitAnswer{}),
	} {
		wantKind(t, what, err, protocol.Unauthorized)
	}
}

// testTrashOfDeletedBucket: the trash outlives its bucket, and neither the policy nor the owner may be lost that way.
func (c *cluster) testTrashOfDeletedBucket(t *testing.T) {
	ctx := t.Context()
	app, _ := c.hide(t, "bin", []byte(Content))
	tenant := c.setUp(t, "tenant-bin", Case{Owner: "visitor", Keys: []Key{guest}, Objects: objects("secret")})["guest"]
	for bucket, deleter := range map[string]*client.Client{"bin": app, "tenant-bin": tenant} {
		must(t, errorOf(c.operator.SetBucket(ctx, bucket, client.BucketChange{TrashKeep: new(time.Hour)})))
		must(t, deleter.Delete(ctx, bucket, "secret"))
	}
	wantKind(t, "delete a bucket with a policy", errorOf(app.DeleteBucket(ctx, "bin")), protocol.Unauthorized)
	must(t, errorOf(c.operator.DeleteBucket(ctx, "bin")))

	must(t, errorOf(tenant.DeleteBucket(ctx, "tenant-bin")))
	wantKind(t, "undelete a tenant's object", errorOf(app.Undelete(ctx, "tenant-bin", "secret")), protocol.NoSuchBucket)
	wantKind(t, "take the name by a put", errorOf(app.Put(ctx, "tenant-bin", "a", strings.NewReader(Content))), protocol.NoSuchBucket)
	wantKind(t, "take the name", errorOf(app.CreateBucket(ctx, "tenant-bin", client.BucketChange{})), protocol.BucketExists)
	must(t, errorOf(tenant.Undelete(ctx, "tenant-bin", "secret")))

	// The policy comes back with the bucket.
	must(t, errorOf(c.operator.Undelete(ctx, "bin", "secret")))
	wantKind(t, "read what has come back", errorOf(app.Stat(ctx, "bin", "secret")), protocol.Unauthorized)

	// A new bucket of the name gets nothing of the former one, not even for a key whose grants name it.
	stored, err := tenant.Stat(ctx, "tenant-bin", "secret")
	must(t, err)
	must(t, tenant.Delete(ctx, "tenant-bin", "secret"))
	id := strings.Repeat("b", protocol.MultipartIDLength)
	upload := []string{protocol.MultipartPrefix + "tenant-bin/open  " + id, protocol.PartPrefix + id + "/00001"}
	for _, name := range upload {
		must(t, errorOf(c.operator.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(Content))))
	}
	must(t, errorOf(tenant.DeleteBucket(ctx, "tenant-bin")))
	for _, name := range upload {
		wantKind(t, "find the upload of a deleted bucket", errorOf(c.operator.Stat(ctx, protocol.GatewayBucket, name)), protocol.NotFound)
	}
	must(t, errorOf(tenant.CreateBucket(ctx, "tenant-bin", client.BucketChange{})))
	next := c.setUp(t, "beside-bin", Case{Keys: []Key{{Name: "next", Allow: "all:tenant-bin history:tenant-bin"}}})["next"]
	for _, key := range []*client.Client{tenant, next} {
		wantKind(t, "undelete from the former bucket", errorOf(key.Undelete(ctx, "tenant-bin", "secret")), protocol.NotFound)
		wantKind(t, "ask for the former bucket", errorOf(key.Undelete(ctx, "tenant-bin", "secret", client.Former())), protocol.Unauthorized)
		for d, err := range key.ListDeleted(ctx, "tenant-bin") {
			t.Errorf("the new bucket's trash has %v: %v", d, err)
		}
	}
	wantKind(t, "read the former bucket's past", errorOf(next.Stat(ctx, "tenant-bin", "secret", client.At(stored.Version))), protocol.BeyondHorizon)
	must(t, errorOf(c.operator.Stat(ctx, "tenant-bin", "secret", client.At(stored.Version))))
	must(t, errorOf(c.operator.Undelete(ctx, "tenant-bin", "secret", client.Former())))
}

// testGatewayBucket: the key of a gateway without the grant gateway uses ashlar.s3, but cannot get around a policy there.
func (c *cluster) testGatewayBucket(t *testing.T) {
	ctx := t.Context()
	clients := c.setUp(t, "closed", Case{
		Keys: []Key{
			{Name: "own", Allow: "all:* all:ashlar.s3"},
			guest,
			{Name: "starred", Allow: "all:*"},
			{Name: "wide", Policy: policy(allow(noPrincipal, "s3:*", "*"))},
			{Name: "gateway", Allow: "gateway"},
			{Name: "historian", Allow: "gateway all,history:*"},
		},
		Policy: policy(deny(everybody, "s3:*Object", "BUCKET/*.key")),
	})
	must(t, errorOf(c.operator.CreateBucket(ctx, "drafts", client.BucketChange{})))
	must(t, errorOf(c.operator.Put(ctx, "drafts", "unmarked", strings.NewReader(Content))))
	snapshot, err := c.operator.CreateSnapshot(ctx, "drafts", "draft")
	must(t, err)
	id := func(digit string) string { return strings.Repeat(digit, protocol.MultipartIDLength) }
	record := func(object, digit string) string { return protocol.MultipartPrefix + object + "  " + id(digit) }
	part := func(digit string) string { return protocol.PartPrefix + id(digit) + "/00001" }
	verbs := map[string]func(*client.Client, string) error{
		"put": func(c *client.Client, name string) error {
			return errorOf(c.Put(ctx, protocol.GatewayBucket, name, strings.NewReader(Content)))
		},
		"get": func(c *client.Client, name string) error {
			return errorOf(readAll(ctx, c, protocol.GatewayBucket, name))
		},
		"rm": func(c *client.Client, name string) error { return c.Delete(ctx, protocol.GatewayBucket, name) },
		"cp -r": func(c *client.Client, name string) error {
			return errorOf(c.CopyPrefix(ctx, protocol.GatewayBucket, name, "elsewhere", ""))
		},
		"cp -r to": func(c *client.Client, prefix string) error {
			return errorOf(c.CopyPrefix(ctx, protocol.GatewayBucket, "draft/", protocol.GatewayBucket, prefix))
		},
		"mv -r to": func(c *client.Client, prefix string) error {
			return errorOf(c.MovePrefix(ctx, protocol.GatewayBucket, "draft/", protocol.GatewayBucket, prefix))
		},
		"cp -r --at to": func(c *client.Client, prefix string) error {
			return errorOf(c.CopyPast(ctx, "drafts", "", snapshot.At, protocol.GatewayBucket, prefix))
		},
		"undelete": func(c *client.Client, name string) error {
			return errorOf(c.Undelete(ctx, protocol.GatewayBucket, name))
		},
	}
	must(t, errorOf(c.operator.Put(ctx, protocol.GatewayBucket, "setup/host1", strings.NewReader(""), client.WithUserMetadata(map[string]string{"k": "v"}))))
	for o, err := range clients["own"].List(ctx, protocol.GatewayBucket, client.WithPrefix("setup/")) {
		if err != nil || len(o.UserMetadata) > 0 {
			t.Errorf("a key lists the record of a setup with %v: %v", o.UserMetadata, err)
		}
	}
	var listing pb.ListAnswer
	wantKind(t, "a wildcard lists the uploads of all owners",
		clients["starred"].Ask(ctx, protocol.PathList, &pb.ListRequest{Bucket: protocol.GatewayBucket}, &listing), protocol.Unauthorized)
	must(t, errorOf(c.operator.Put(ctx, protocol.GatewayBucket, "bucket/old", strings.NewReader(""))))
	const refused = protocol.Unauthorized
	for _, one := range []struct {
		who, verb, name string
		want            protocol.Kind
	}{
		{"own", "put", "bucket/unmarked", refused},
		{"guest", "put", "bucket/older", refused},
		{"wide", "put", "bucket/older", refused},
		{"gateway", "put", "bucket/unmarked", refused},
		{"gateway", "undelete", "bucket/unmarked", refused},
		{"gateway", "put", "setting/old/bucket/acl", 0},
		{"own", "put", "setting/old/bucket/acl", 0},
		{"guest", "put", "setting/old/bucket/acl", refused},
		{"gateway", "put", "draft/unmarked", 0},
		{"gateway", "cp -r to", "bucket/", refused},
		{"gateway", "cp -r to", "setting/unmarked/", refused},
		{"gateway", "mv -r to", "b", refused},
		{"gateway", "cp -r to", "copy/", 0},
		{"historian", "cp -r --at to", "bucket/", refused},
		{"historian", "cp -r --at to", "past/", 0},
		{"own", "put", "setup/host2", refused},
		{"own", "get", "setup/host1", refused},
		{"own", "rm", "setup/host1", refused},
		{"gateway", "put", "setup/host1", refused},
		{"gateway", "cp -r to", "setu", refused},
		{"own", "put", "last-export/0", 0},
		{"own", "put", "missing-replica/old", refused},
		{"own", "put", "minio-move", refused},
		{"own", "rm", "minio-marks/old/deleted/0", refused},
		{"own", "put", "gateway/host/127.0.0.1:9000", refused},
		{"gateway", "put", "gateway/host/127.0.0.1:9000", 0},
		{"own", "get", "gateway/host/127.0.0.1:9000", 0},
		{"own", "rm", "gateway/host/127.0.0.1:9000", refused},
		{"gateway", "put", "minio-move", refused},
		{"gateway", "cp -r to", "minio", refused},
		{"own", "put", record("old/a", "1"), 0},
		{"own", "put", part("1"), 0},
		{"own", "get", part("1"), 0},

		{"own", "put", record("closed/a.key", "2"), refused},
		{"gateway", "put", record("closed/a.key", "2"), 0},
		{"gateway", "put", part("2"), 0},
		{"own", "get", part("2"), refused},
		{"own", "put", part("2"), refused},
		{"own", "rm", part("2"), refused},
		{"own", "rm", record("closed/a.key", "2"), refused},
		{"own", "cp -r", protocol.PartPrefix, refused},
		{"own", "put", record("old/b", "2"), refused},

		{"gateway", "rm", record("closed/a.key", "2"), 0},
		{"own", "get", part("2"), refused},
		{"own", "put", record("old/b", "2"), refused},
		{"own", "rm", part("2"), 0},

		{"own", "put", record("closed/a.txt", "3"), 0},
		{"own", "put", part("3"), 0},
		{"own", "get", part("3"), 0},
	} {
		wantKind(t, one.who+" "+one.verb+" "+one.name, verbs[one.verb](clients[one.who], one.name), one.want)
	}
}
