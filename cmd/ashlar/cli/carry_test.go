package cli_test

import (
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/carry"
	"github.com/ashlar/ashlar/client/s3"
	"github.com/ashlar/ashlar/client/s3/s3test"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/lifecycle"
	"github.com/ashlar/ashlar/protocol/pb"
)

// carrySite is a cluster with a gateway.
type carrySite struct {
	*importTest
	c *client.Client
}

func newCarrySite(t *testing.T) carrySite {
	it := newImportTest(t)
	c, err := client.Open(t.Context(), client.Config{Endpoints: strings.Split(it.flags[1], ",")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	it.expect(0, "", "webhook", "set", "hook", it.gateway.URL+"/no-such-bucket")
	return carrySite{it, c}
}

func (s carrySite) must(_ any, err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s carrySite) send(method, target, body string, header ...string) *s3test.Answer {
	s.Helper()
	u, err := url.Parse(target)
	s.must(nil, err)
	q := s3test.Request{Method: method, Path: u.Path, Query: u.Query(), Body: []byte(body), Header: http.Header{}}
	for i := 0; i < len(header); i += 2 {
		q.Header.Set(header[i], header[i+1])
	}
	got, err := (&s3test.Client{Endpoint: s.gateway.URL, Key: sourceKey}).Do(s.Context(), q)
	if s.must(nil, err); got.Status >= 300 {
		s.Fatalf("%s %s: %s", method, target, got.Body)
	}
	return got
}

// makeFullBucket makes a bucket with every property but carry.Published, which excludes objects of its own.
func (s carrySite) makeFullBucket(name string) {
	setting := func(kind pb.SettingKind, m proto.Message) client.Setting {
		value, err := proto.Marshal(m)
		s.must(nil, err)
		return client.Setting{Kind: kind, Value: value}
	}
	rules, err := client.LifecycleSetting(lifecycle.Config{Rules: []lifecycle.Rule{{ID: "old", Prefix: "tmp/", Days: 30}}})
	s.must(nil, err)
	s.must(s.c.CreateBucket(s.Context(), name, client.BucketChange{
		Owner: new("alice"), Versioning: client.VersioningEnabled, ObjectLock: true, DefaultRetention: &client.DefaultRetention{Mode: client.Governance, Days: 1},
		QuotaBytes: new(int64(1 << 30)), QuotaObjects: new(int64(1000)), TrashKeep: new(900 * time.Hour), FeedKeep: new(50 * time.Hour),
		SnapshotSchedule: &client.SnapshotSchedule{Every: 24 * time.Hour, Last: 2}, Redundancy: new(2), BlockSize: new(256 << 10), CutByContent: new(true),
		Compression: new(client.CompressionBetter),
		Settings: &client.Settings{
			rules, client.NotificationSetting([]client.NotificationRule{{ID: "n", Webhook: "hook", Events: []string{"s3:ObjectCreated:*"}, Prefix: "tmp/", ARN: "arn:minio:sqs::hook:webhook"}}),
			client.PolicySetting(fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["ashlar"]},"Action":["s3:*"],"Resource":["arn:aws:s3:::%s","arn:aws:s3:::%[1]s/*"]}]}`, name)),
			setting(carry.KindOf(carry.BucketTags), client.Tags{"team": "a"}.ToWire()),
			setting(carry.KindOf(carry.BucketACL), client.ACL{{Grantee: "bob", Permission: protocol.PermissionRead}}.ToWire()),
			setting(carry.KindOf(carry.PublicAccessBlock), &pb.PublicAccessBlock{IgnorePublicAcls: true}),
			setting(carry.KindOf(carry.Encryption), &pb.BucketEncryption{Algorithm: "AES256"}),
			{Kind: carry.KindOf(carry.Ownership), Value: []byte(protocol.ObjectWriter)},
			{Kind: carry.KindOf(carry.Website), Value: []byte(`{"IndexDocument":{"Suffix":"index.html"},"RoutingRules":[{"Redirect":{"ReplaceKeyPrefixWith":""}}]}`)},
			{Kind: carry.KindOf(carry.CORS), Value: []byte(`{"CORSRule":[{"AllowedMethod":["GET"],"AllowedOrigin":["*"]}]}`)},
		},
	}))
	s.must(s.c.CreateSnapshot(s.Context(), name, "site"))
	s.must(s.c.SetBucket(s.Context(), name, client.BucketChange{WebsiteSnapshot: new("site")}))
}

// carriedVersion is a version, and what S3 says about its parts.
type carriedVersion struct {
	client.Object
	parts string
}

func (s carrySite) read(bucket, name string) carriedVersion {
	s.Helper()
	s.must(s.gateway.Config.Handler.(*s3.Gateway).EndAbandonedUploads(s.Context()))
	o, err := s.c.Stat(s.Context(), bucket, name)
	s.must(nil, err)
	path := "/" + bucket + "/" + name
	part := s.send("GET", path+"?partNumber=1", "", "X-Amz-Checksum-Mode", "ENABLED")
	all := s.send("GET", path+"?attributes", "", "X-Amz-Object-Attributes", "ETag,Checksum,ObjectParts,ObjectSize")
	return carriedVersion{o, fmt.Sprint(part.Header["X-Amz-Checksum-Sha256"], string(all.Body), string(part.Body))}
}

// putFullVersion stores a version with every property. Its metadata leaves no room for the table of parts.
func (s carrySite) putFullVersion(bucket, name string) carriedVersion {
	s.Helper()
	path := "/" + bucket + "/" + name
	var upload struct{ UploadId string }
	s.must(nil, xml.Unmarshal(s.send("POST", path+"?uploads", "", "Content-Type", "text/plain", "Cache-Control", "no-store",
		"X-Amz-Meta-Long", strings.Repeat("x", 2000), "X-Amz-Checksum-Algorithm", "SHA256", "X-Amz-Tagging", "k=v").Body, &upload))
	etag := s.send("PUT", path+"?partNumber=1&uploadId="+upload.UploadId, strings.Repeat("content ", 1000)).Header.Get("ETag")
	s.send("POST", path+"?uploadId="+upload.UploadId, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+"</ETag></Part></CompleteMultipartUpload>")
	acl := client.ACL{{Grantee: protocol.DefaultOwner, Permission: protocol.PermissionAll}, {Grantee: protocol.Everybody, Permission: protocol.PermissionRead}}
	s.must(nil, s.c.SetAttributes(s.Context(), bucket, name, client.AttributeChange{ReplaceACL: true, ACL: acl}))
	s.must(nil, s.c.SetLock(s.Context(), bucket, name, client.Lock{Mode: client.Governance, Until: time.Now().Add(100 * time.Hour).Truncate(time.Second), LegalHold: true}.ToChange()))
	v := s.read(bucket, name)
	for _, p := range carry.VersionProperties {
		if !p.Has(v.Object) {
			s.Errorf("the test's version lacks the %s; give it one in putFullVersion", p.Name)
		}
	}
	if !strings.HasPrefix(v.UserMetadata[protocol.PartTableKey], protocol.StoredPartTable) || !strings.Contains(v.parts, "<Part>") {
		s.Fatalf("the version has no long table of parts: %.500s", v.parts)
	}
	return v
}

// checkVerdicts compares what has arrived with the verdicts. The conditions of all but unmet hold.
func checkVerdicts[T any](t *testing.T, run string, verdicts carry.Verdicts[T], source, target T, unmet ...*carry.Property[T]) {
	t.Helper()
	for p, v := range verdicts {
		want := v.Fate == carry.Carried || v.Fate == carry.Conditional
		for _, other := range unmet {
			if p == other {
				want = v.Fate != carry.Conditional
			}
		}
		if p.Has(source) && p.Same(source, target) != want {
			t.Errorf("%s: the %s has arrived: %v. The verdict in client/carry is %+v.", run, p.Name, !want, v)
		}
	}
}

func (s carrySite) checkVersion(run string, path *carry.Path, source, target carriedVersion, unmet ...*carry.VersionProperty) {
	s.Helper()
	if source.Redundancy == target.Redundancy && source.Bucket == target.Bucket { // The target's own is the same.
		source.Redundancy = 0
	}
	checkVerdicts(s.T, run, path.Version, source.Object, target.Object, unmet...)
	if source.parts != target.parts {
		s.Errorf("%s: S3 has described it as %.700s, and now as %.700s", run, source.parts, target.parts)
	}
}

// runWithin runs a command that makes the object at target, and checks the verdicts and the report.
func (s carrySite) runWithin(path *carry.Path, source carriedVersion, target, command string, unmet ...*carry.VersionProperty) {
	s.Helper()
	said := s.expect(0, "", strings.Fields(command)...)
	bucket, name, _ := strings.Cut(target, "/")
	arrived := s.read(bucket, name)
	s.checkVersion(command, path, source, arrived, unmet...)
	for _, p := range carry.VersionProperties {
		isLost := p.Has(source.Object) && !p.Same(source.Object, arrived.Object) && carry.Counter(&client.LeftOut{}, p) != nil
		note := "left out the " + p.Name + " of 1 object"
		if path == carry.Restore && (p == carry.Retention || p == carry.LegalHold) {
			note = "the " + p.Name + " of 1 object stays on the old versions"
		}
		if strings.Contains(said, note) != isLost {
			s.Errorf("%s: the %s is lost: %v. It says: %s", command, p.Name, isLost, said)
		}
	}
}

// trash deletes a version by its id, and returns it as the trash has it.
func (s carrySite) trash(v carriedVersion) carriedVersion {
	s.must(nil, s.c.SetLock(s.Context(), v.Bucket, v.Name, client.LockChange{LegalHold: new(false)}))
	s.send("DELETE", "/"+v.Bucket+"/"+v.Name+"?versionId="+v.VersionID, "", "X-Amz-Bypass-Governance-Retention", "true")
	s.must(s.gateway.Config.Handler.(*s3.Gateway).EndAbandonedUploads(s.Context()))
	v.Lock.LegalHold = false
	return v
}

// TestVerdictsWithinCluster runs undelete, snapshot restore, cp and mv on versions that have every property.
func TestVerdictsWithinCluster(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newCarrySite(t)
	s.makeFullBucket("full")
	s.must(s.c.CreateBucket(t.Context(), "other", client.BucketChange{}))
	put := func(name string) carriedVersion { return s.putFullVersion("full", name) }
	private := []*carry.VersionProperty{carry.ACL, carry.Owner}

	source := put("cp/a")
	s.runWithin(carry.Copy, source, "full/one", "cp ashlar://full/cp/a ashlar://full/one")
	s.runWithin(carry.Copy, source, "full/job/a", "cp -r ashlar://full/cp ashlar://full/job")
	s.runWithin(carry.Copy, source, "full/filter/a", "cp -r --exclude b ashlar://full/cp ashlar://full/filter")
	s.runWithin(carry.Copy, source, "other/one", "cp ashlar://full/cp/a ashlar://other/one", private...)
	s.runWithin(carry.Copy, source, "other/job/a", "cp -r ashlar://full/cp ashlar://other/job", private...)
	s.runWithin(carry.Move, put("m1"), "full/moved", "mv full/m1 full/moved")
	s.runWithin(carry.Move, put("m2/a"), "full/moves/a", "mv -r full/m2 full/moves")
	s.runWithin(carry.Move, put("m3"), "other/moved", "mv full/m3 other/moved", private...)
	s.runWithin(carry.Move, put("m4/a"), "other/moves/a", "mv -r full/m4 other/moves", private...)

	past := put("past/a")
	s.expect(0, "", "snapshot", "create", "full", "before")
	s.expect(0, "", "rm", "full/past/a")
	s.runWithin(carry.Copy, past, "full/at", "cp --at before ashlar://full/past/a ashlar://full/at", private...)
	s.runWithin(carry.Copy, past, "full/at-job/a", "cp -r --at before ashlar://full/past ashlar://full/at-job", private...)
	s.runWithin(carry.Restore, past, "full/past/a", "snapshot restore full/past before")
	// The same content with other attributes is not the version of the snapshot.
	s.must(s.c.Copy(t.Context(), client.Source{Bucket: "full", Name: "past/a"}, "full", "past/a", client.WithACL(client.ACL{})))
	s.runWithin(carry.Restore, past, "full/past/a", "snapshot restore full/past before")

	trashed := s.trash(put("trashed"))
	s.runWithin(carry.Undelete, trashed, "full/trashed", "undelete full/trashed --version-id "+trashed.VersionID)
	noncurrent := put("noncurrent")
	s.expect(0, "", "rm", "full/noncurrent")
	s.runWithin(carry.Undelete, noncurrent, "full/noncurrent", "undelete full/noncurrent", carry.VersionID, carry.Date)

	trashed, moved := s.trash(put("blocked")), put("m5/a")
	s.expect(0, "", "rm", "full/past/a")
	block, err := proto.Marshal(&pb.PublicAccessBlock{BlockPublicAcls: true})
	s.must(nil, err)
	s.must(s.c.SetBucket(t.Context(), "full", client.BucketChange{Settings: &client.Settings{{Kind: carry.KindOf(carry.PublicAccessBlock), Value: block}}}))
	s.runWithin(carry.Undelete, trashed, "full/blocked", "undelete full/blocked --version-id "+trashed.VersionID, carry.ACL)
	s.runWithin(carry.Restore, past, "full/past/a", "snapshot restore full/past before", carry.ACL)
	s.runWithin(carry.Copy, source, "full/private/a", "cp -r ashlar://full/cp ashlar://full/private", carry.ACL)
	s.runWithin(carry.Copy, source, "full/private/b", "cp ashlar://full/cp/a ashlar://full/private/b", carry.ACL)
	s.runWithin(carry.Move, moved, "full/private/m/a", "mv -r full/m5 full/private/m", carry.ACL)
	for _, name := range []string{"blocked", "past/a", "private/a", "private/b", "private/m/a"} {
		if acl := s.read("full", name).ACL; len(acl) != 1 || acl[0].Grantee != protocol.DefaultOwner {
			t.Errorf("under BlockPublicAcls, %s has the ACL %v", name, acl)
		}
	}
}

// TestVerdictsOfFolder copies a version to a folder and back.
func TestVerdictsOfFolder(t *testing.T) {
	tier.Need(t, tier.Full)
	s, dir := newCarrySite(t), t.TempDir()
	s.makeFullBucket("full")
	source := s.putFullVersion("full", "a")
	said := s.expect(0, "", "sync", "ashlar://full", dir)
	s.expect(0, "", "sync", dir, "ashlar://back")
	back, err := s.c.Stat(t.Context(), "back", "a")
	s.must(nil, err)
	checkVerdicts(t, carry.Download.Name, carry.Download.Version, source.Object, back, carry.ContentType, carry.Metadata)
	for _, p := range carry.Download.Version.Missing(source.Object, back) {
		if !strings.Contains(said, "left out the "+p.Name+" of 1 object") {
			t.Errorf("the %s is lost, and sync says: %s", p.Name, said)
		}
	}
}

func TestVerdictsOfFork(t *testing.T) {
	tier.Need(t, tier.Full)
	s := newCarrySite(t)
	s.makeFullBucket("full")
	s.runWithin(carry.Fork, s.putFullVersion("full", "a"), "fork/a", "bucket fork full fork --owner ashlar")
	source, err := s.c.Bucket(t.Context(), "full", carry.AllSettings())
	s.must(nil, err)
	fork, err := s.c.Bucket(t.Context(), "fork", carry.AllSettings())
	s.must(nil, err)
	checkVerdicts(t, carry.Fork.Name, carry.Fork.Bucket, source, fork, carry.BucketOwner, carry.Policy) // The policy has only an Allow.
}

// TestVerdictsBetweenClusters runs replicate, import and export on a bucket and a version that have every property.
func TestVerdictsBetweenClusters(t *testing.T) {
	tier.Need(t, tier.Full)
	from := newCarrySite(t)
	from.makeFullBucket("full")
	version := from.putFullVersion("full", "a")
	bucket, err := from.c.Bucket(t.Context(), "full", carry.AllSettings())
	from.must(nil, err)
	for _, p := range carry.BucketProperties {
		if !p.Has(bucket) && p != carry.Published && p != carry.CodeWrites { // That needs a code in place of copies; package replicate tests it.
			t.Errorf("the test's bucket lacks the %s; give it one in makeFullBucket", p.Name)
		}
	}
	exported := t.TempDir()
	from.expect(0, "", "export", exported)
	for path, commands := range map[*carry.Path][][]string{
		carry.Replicate: {{"replicate", "--from", from.flags[1]}, {"replicate", "promote", "full"}, {"website", "publish", "full"}, {"replicate", "promote", "full"}},
		carry.Export:    {{"import", exported}, {"website", "publish", "full"}, {"import", exported}},
		carry.Import:    {{"import", from.gateway.URL, "--source-key", from.keyFile, "full"}},
	} {
		t.Run(path.Name, func(t *testing.T) {
			to := newCarrySite(t)
			for _, args := range commands {
				to.expect(-1, "", args...)
			}
			arrived, err := to.c.Bucket(t.Context(), "full", carry.AllSettings())
			to.must(nil, err)
			var unmet []*carry.BucketProperty
			if path == carry.Import { // The source is not MinIO, and neither cluster encrypts.
				unmet = append(unmet, carry.Quota, carry.Encryption)
			}
			checkVerdicts(t, path.Name, path.Bucket, bucket, arrived, unmet...)
			to.checkVersion(path.Name, path, version, to.read("full", "a"))
		})
	}
}
