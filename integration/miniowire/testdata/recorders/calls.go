// This program makes the calls of minio-go. It ignores errors, because the proxy records each status.
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/cors"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/policy"
	"github.com/minio/minio-go/v7/pkg/replication"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"
)

const etag, foreignVersion = "8d777f385d3dfec8815d20f7496026dc", "11111111-2222-4333-8444-555555555555"

var (
	ctx          = context.Background()
	c            = connect("us-east-1")
	b, version   string
	past, future = time.Date(2015, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	pairs        = map[string]string{"k": "v w"}
	tagSet       = must(tags.NewTags(pairs, true))
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(region string) *minio.Client {
	return must(minio.New(os.Getenv("ENDPOINT"), &minio.Options{Creds: credentials.NewEnvMinio(), Region: region, TrailingHeaders: true, MaxRetries: 1}))
}

func begin(fixture, title string) {
	response := must(http.Get("http://" + os.Getenv("ENDPOINT") + "/-/" + fixture + "/" + url.PathEscape(title)))
	must(fmt.Fscan(response.Body, &b, &version))
}

func each[T any](fixture, title string, options map[string]T, call func(T)) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		begin(fixture, title+" "+name)
		call(options[name])
	}
}

func drain[T any](results <-chan T) {
	for range results {
	}
}

func feed[T any](values ...T) <-chan T {
	all := make(chan T, len(values))
	for _, value := range values {
		all <- value
	}
	close(all)
	return all
}

func data() *strings.Reader { return strings.NewReader("data") }

func get(name string, o minio.GetObjectOptions) {
	io.Copy(io.Discard, must(c.GetObject(ctx, b, name, o)))
}

func main() {
	callBuckets()
	callSettings()
	callUploads()
	callCopies()
	callReads()
	callDeletions()
	callLocks()
	callPresigned()
	callOthers()
}

func callBuckets() {
	create := func(o minio.MakeBucketOptions) { connect(o.Region).MakeBucket(ctx, b, o) }
	each("none", "MakeBucket", map[string]minio.MakeBucketOptions{"plain": {}, "Region": {Region: "eu-west-1"}, "ObjectLocking": {ObjectLocking: true}, "ForceCreate": {ForceCreate: true}}, create)
	each("object", "MakeBucket again", map[string]minio.MakeBucketOptions{"plain": {}, "ForceCreate": {ForceCreate: true}, "ForceCreate ObjectLocking": {ForceCreate: true, ObjectLocking: true}}, create)
	for _, fixture := range []string{"none", "empty", "versions", "retained"} {
		begin(fixture, "RemoveBucket")
		c.BucketExists(ctx, b)
		c.RemoveBucket(ctx, b)
		begin(fixture, "RemoveBucket ForceDelete")
		c.RemoveBucketWithOptions(ctx, b, minio.RemoveBucketOptions{ForceDelete: true})
	}
	begin("empty", "ListBuckets and GetBucketLocation")
	c.ListBuckets(ctx)
	connect("").GetBucketLocation(ctx, b)
}

func callSettings() {
	each("empty", "SetBucketVersioning", map[string]minio.BucketVersioningConfiguration{
		"Enabled": {Status: "Enabled"}, "Suspended": {Status: "Suspended"}, "MFADelete": {Status: "Enabled", MFADelete: "Disabled"},
		"ExcludedPrefixes": {Status: "Enabled", ExcludedPrefixes: []minio.ExcludedPrefix{{Prefix: "dir/"}}},
		"ExcludeFolders":   {Status: "Enabled", ExcludeFolders: true}, "PurgeOnDelete": {Status: "Enabled", PurgeOnDelete: "Enabled"},
	}, func(o minio.BucketVersioningConfiguration) {
		c.SetBucketVersioning(ctx, b, o)
		c.GetBucketVersioning(ctx, b)
		c.PutObject(ctx, b, "dir/b", data(), 4, minio.PutObjectOptions{})
	})
	days, tag := lifecycle.Expiration{Days: 30}, lifecycle.Tag{Key: "k", Value: "v"}
	each("empty", "SetBucketLifecycle", map[string]lifecycle.Rule{
		"Days": {Expiration: days}, "Prefix": {Expiration: days, Prefix: "dir/"}, "Tag": {Expiration: days, RuleFilter: lifecycle.Filter{Tag: tag}},
		"And":                   {Expiration: days, RuleFilter: lifecycle.Filter{And: lifecycle.And{Prefix: "dir/", Tags: []lifecycle.Tag{tag}, ObjectSizeLessThan: 9}}},
		"Date":                  {Expiration: lifecycle.Expiration{Date: lifecycle.ExpirationDate{Time: future}}},
		"DeleteMarker":          {Expiration: lifecycle.Expiration{DeleteMarker: true}},
		"DeleteAll":             {Expiration: lifecycle.Expiration{Days: 30, DeleteAll: true}},
		"DelMarkerExpiration":   {DelMarkerExpiration: lifecycle.DelMarkerExpiration{Days: 3}},
		"AllVersionsExpiration": {Expiration: days, AllVersionsExpiration: lifecycle.AllVersionsExpiration{Days: 3}},
		"NoncurrentDays":        {NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 3, NewerNoncurrentVersions: 2}},
		"only a count":          {NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NewerNoncurrentVersions: 2}},
		"Abort":                 {Expiration: days, AbortIncompleteMultipartUpload: lifecycle.AbortIncompleteMultipartUpload{DaysAfterInitiation: 3}},
		"Transition":            {Transition: lifecycle.Transition{Days: 3, StorageClass: "COLD"}},
		"Compression":           {Expiration: days, Compression: &lifecycle.Compression{Days: 3}},
	}, func(rule lifecycle.Rule) {
		rule.ID, rule.Status = "rule", "Enabled"
		c.SetBucketLifecycle(ctx, b, &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}})
		c.GetBucketLifecycle(ctx, b)
		c.SetBucketLifecycle(ctx, b, lifecycle.NewConfiguration())
	})
	each("empty", "SetBucketEncryption", map[string]*sse.Configuration{"S3": sse.NewConfigurationSSES3(), "KMS": sse.NewConfigurationSSEKMS("test-key")}, func(o *sse.Configuration) {
		c.SetBucketEncryption(ctx, b, o)
		c.GetBucketEncryption(ctx, b)
		c.RemoveBucketEncryption(ctx, b)
	})
	for _, event := range []notification.EventType{"s3:ObjectCreated:*", "s3:ObjectAccessed:*", "s3:ObjectCreated:PutTagging", "s3:Replication:*", "s3:Scanner:ManyVersions"} {
		begin("empty", "SetBucketNotification "+string(event))
		queue := notification.NewConfig(notification.NewArn("minio", "sqs", "", "hook", "webhook"))
		queue.AddEvents(event, notification.ObjectRemovedAll)
		queue.AddFilterPrefix("dir/")
		var config notification.Configuration
		config.AddQueue(queue)
		c.SetBucketNotification(ctx, b, config)
		c.GetBucketNotification(ctx, b)
		c.RemoveAllBucketNotification(ctx, b)
	}
	begin("empty", "SetBucketTagging")
	c.SetBucketTagging(ctx, b, tagSet)
	c.GetBucketTagging(ctx, b)
	c.RemoveBucketTagging(ctx, b)
	begin("empty", "SetBucketPolicy")
	c.SetCannedBucketPolicy(ctx, b, policy.BucketPolicyReadWrite)
	c.GetBucketPolicy(ctx, b)
	c.SetBucketPolicy(ctx, b, "")
	begin("empty", "SetBucketCors")
	c.GetBucketCors(ctx, b)
	c.SetBucketCors(ctx, b, cors.NewConfig([]cors.Rule{{AllowedMethod: []string{"GET"}, AllowedOrigin: []string{"*"}}}))
	c.SetBucketCors(ctx, b, nil)
}

func callUploads() {
	var absent, matching minio.PutObjectOptions
	absent.SetMatchETagExcept("*")
	matching.SetMatchETag(etag)
	put := func(o minio.PutObjectOptions) { c.PutObject(ctx, b, "a", strings.NewReader("new"), 3, o) }
	each("object", "PutObject", map[string]minio.PutObjectOptions{"SetMatchETagExcept": absent, "SetMatchETag": matching}, put)
	each("empty", "PutObject", map[string]minio.PutObjectOptions{
		"headers": {
			UserMetadata: maps.Clone(pairs), UserTags: pairs, ContentType: "a/b", ContentEncoding: "br", ContentDisposition: "inline", ContentLanguage: "de",
			CacheControl: "no-cache", Expires: future, StorageClass: "REDUCED_REDUNDANCY", WebsiteRedirectLocation: "/b",
		},
		"SendContentMd5": {SendContentMd5: true}, "DisableContentSha256": {DisableContentSha256: true},
		"SSE-S3": {ServerSideEncryption: encrypt.NewSSE()}, "SSE-KMS": {ServerSideEncryption: must(encrypt.NewSSEKMS("test-key", nil))},
		"SSE-C":  {ServerSideEncryption: must(encrypt.NewSSEC(make([]byte, 32)))},
		"SHA256": {Checksum: minio.ChecksumSHA256}, "SHA1": {Checksum: minio.ChecksumSHA1}, "CRC32": {Checksum: minio.ChecksumCRC32},
		"CRC64NVME": {Checksum: minio.ChecksumCRC64NVME}, "SHA512": {Checksum: minio.ChecksumSHA512}, "XXHash3": {Checksum: minio.ChecksumXXHash3},
	}, put)
	each("lockable", "PutObject", map[string]minio.PutObjectOptions{
		"locks":                    {Mode: minio.Governance, RetainUntilDate: future, LegalHold: minio.LegalHoldEnabled},
		"SourceMTime":              {Internal: minio.AdvancedPutOptions{SourceMTime: past}},
		"SourceETag":               {Internal: minio.AdvancedPutOptions{SourceETag: etag}},
		"SourceVersionID":          {Internal: minio.AdvancedPutOptions{SourceVersionID: foreignVersion}},
		"ReplicationValidityCheck": {Internal: minio.AdvancedPutOptions{ReplicationValidityCheck: true}},
		"ReplicationRequest": {Internal: minio.AdvancedPutOptions{
			ReplicationRequest: true, ReplicationStatus: minio.ReplicationStatusReplica, RetentionTimestamp: past, TaggingTimestamp: past, LegalholdTimestamp: past,
		}},
	}, put)
	each("empty", "PutObject in parts", map[string]minio.ChecksumType{"plain": minio.ChecksumNone, "SHA256": minio.ChecksumSHA256, "FullObjectCRC32": minio.ChecksumFullObjectCRC32}, func(sum minio.ChecksumType) {
		c.PutObject(ctx, b, "a", data(), -1, minio.PutObjectOptions{PartSize: 5 << 20, AutoChecksum: sum, UserMetadata: maps.Clone(pairs)})
		c.GetObjectAttributes(ctx, b, "a", minio.ObjectAttributesOptions{MaxParts: 5})
	})
	begin("empty", "PutObject large")
	c.PutObject(ctx, b, "a", strings.NewReader(strings.Repeat("z", 5<<20+1)), 5<<20+1, minio.PutObjectOptions{PartSize: 5 << 20, NumThreads: 1})
	get("a", minio.GetObjectOptions{PartNumber: 2})
	begin("empty", "AppendObject")
	put(minio.PutObjectOptions{Checksum: minio.ChecksumCRC64NVME})
	c.AppendObject(ctx, b, "a", data(), 4, minio.AppendObjectOptions{})
	begin("empty", "PutObjectFanOut")
	c.PutObjectFanOut(ctx, b, data(), minio.PutObjectFanOutRequest{
		Entries: []minio.PutObjectFanOutEntry{{Key: "a"}, {Key: "b", UserMetadata: pairs, UserTags: pairs, ContentType: "a/b"}}, Checksum: minio.ChecksumCRC32C.ChecksumBytes([]byte("data")),
	})
	each("empty", "PutObjectsSnowball", map[string]bool{"plain": false, "Compress": true}, func(compress bool) {
		c.PutObjectsSnowball(ctx, b, minio.SnowballOptions{InMemory: true, Compress: compress}, feed(minio.SnowballObject{Key: "a", Size: 4, ModTime: past, Content: data()}))
	})
	begin("upload", "RemoveIncompleteUpload")
	for upload := range c.ListIncompleteUploads(ctx, b, "b", true) {
		minio.Core{Client: c}.ListObjectParts(ctx, b, "b", upload.UploadID, 0, 10)
	}
	c.RemoveIncompleteUpload(ctx, b, "b")
}

func callCopies() {
	each("lockable", "CopyObject", map[string]minio.CopyDestOptions{
		"plain": {}, "ChecksumType": {ChecksumType: minio.ChecksumSHA256}, "ContentType": {ContentType: "a/b"},
		"replace": {ReplaceMetadata: true, UserMetadata: pairs, ReplaceTags: true, UserTags: pairs, ContentType: "a/b", Expires: future},
		"locks":   {Mode: minio.Governance, RetainUntilDate: future, LegalHold: minio.LegalHoldEnabled},
	}, func(o minio.CopyDestOptions) {
		o.Bucket, o.Object = b, "b"
		c.CopyObject(ctx, o, minio.CopySrcOptions{Bucket: b, Object: "a", VersionID: version, MatchETag: etag, MatchModifiedSince: past})
	})
	begin("large", "ComposeObject")
	c.ComposeObject(ctx, minio.CopyDestOptions{Bucket: b, Object: "b", NumThreads: 1}, minio.CopySrcOptions{Bucket: b, Object: "large"}, minio.CopySrcOptions{Bucket: b, Object: "a"})
}

func callReads() {
	list := func(o minio.ListObjectsOptions) { drain(c.ListObjects(ctx, b, o)) }
	each("tree", "ListObjects", map[string]minio.ListObjectsOptions{
		"plain": {}, "pages": {Recursive: true, MaxKeys: 2, StartAfter: "a"}, "UseV1": {UseV1: true, MaxKeys: 2}, "WithMetadata": {WithMetadata: true},
		"WithRestoreStatus": {WithRestoreStatus: true, Prefix: "dir/"}, "Unsorted": {Unsorted: true, Recursive: true},
	}, list)
	each("versions", "ListObjects WithVersions", map[string]minio.ListObjectsOptions{"pages": {WithVersions: true, MaxKeys: 1}, "WithMetadata": {WithVersions: true, WithMetadata: true}}, list)
	begin("zip", "ListObjects in a zip file")
	inZip := minio.ListObjectsOptions{Prefix: "b.zip/", Recursive: true}
	inZip.Set("x-minio-extract", "true")
	list(inZip)
	var extract, ranged minio.GetObjectOptions
	begin("zip", "GetObject in a zip file")
	extract.Set("x-minio-extract", "true")
	get("b.zip/inner", extract)
	begin("versions", "GetObject and StatObject")
	ranged.SetRange(1, 2)
	ranged.SetMatchETag(etag)
	ranged.SetModified(past)
	get("a", ranged)
	get("a", minio.GetObjectOptions{VersionID: version, Checksum: true})
	c.StatObject(ctx, b, "missing", minio.StatObjectOptions{})
	c.StatObject(ctx, b, "a", minio.StatObjectOptions{Internal: minio.AdvancedGetOptions{ReplicationDeleteMarker: true, IsReplicationReadyForDeleteMarker: true, ReplicationProxyRequest: "false"}})
	begin("none", "StatObject")
	c.StatObject(ctx, b, "a", minio.StatObjectOptions{})
	begin("object", "GetObjectACL")
	c.GetObjectACL(ctx, b, "a")
}

func callDeletions() {
	each("tree", "RemoveObject ForceDelete", map[string]string{"object": "a", "folder": "dir/", "folder without slash": "dir", "part of a name": "di"}, func(name string) {
		c.RemoveObject(ctx, b, name, minio.RemoveObjectOptions{ForceDelete: true})
	})
	remove := func(o minio.RemoveObjectOptions) {
		c.RemoveObject(ctx, b, "a", o)
		c.StatObject(ctx, b, "a", minio.StatObjectOptions{})
	}
	each("versions", "RemoveObject", map[string]minio.RemoveObjectOptions{
		"plain": {}, "ForceDelete": {ForceDelete: true}, "ReplicationValidityCheck": {Internal: minio.AdvancedRemoveOptions{ReplicationValidityCheck: true}},
		"ReplicationDeleteMarker": {VersionID: foreignVersion, Internal: minio.AdvancedRemoveOptions{
			ReplicationDeleteMarker: true, ReplicationMTime: past, ReplicationRequest: true, ReplicationStatus: minio.ReplicationStatusReplica,
		}},
	}, remove)
	begin("retained", "RemoveObject ForceDelete")
	remove(minio.RemoveObjectOptions{ForceDelete: true})
	begin("retained", "RemoveObject GovernanceBypass")
	remove(minio.RemoveObjectOptions{VersionID: version})
	remove(minio.RemoveObjectOptions{VersionID: version, GovernanceBypass: true})
	begin("retained", "RemoveObjects")
	drain(c.RemoveObjects(ctx, b, feed(minio.ObjectInfo{Key: "a"}), minio.RemoveObjectsOptions{}))
	drain(c.RemoveObjects(ctx, b, feed(minio.ObjectInfo{Key: "a", VersionID: version}), minio.RemoveObjectsOptions{GovernanceBypass: true}))
}

func callLocks() {
	begin("lockable", "SetObjectLockConfig")
	c.SetObjectLockConfig(ctx, b, new(minio.Governance), new(uint(1)), new(minio.Years))
	c.GetObjectLockConfig(ctx, b)
	c.SetObjectLockConfig(ctx, b, nil, nil, nil)
	begin("retained", "PutObjectRetention")
	c.PutObjectRetention(ctx, b, "a", minio.PutObjectRetentionOptions{GovernanceBypass: true, Mode: new(minio.Governance), RetainUntilDate: &future, VersionID: version})
	c.GetObjectRetention(ctx, b, "a", version)
	c.PutObjectRetention(ctx, b, "a", minio.PutObjectRetentionOptions{GovernanceBypass: true})
	begin("lockable", "PutObjectLegalHold")
	c.PutObjectLegalHold(ctx, b, "a", minio.PutObjectLegalHoldOptions{VersionID: version, Status: new(minio.LegalHoldEnabled)})
	c.GetObjectLegalHold(ctx, b, "a", minio.GetObjectLegalHoldOptions{})
}

func callPresigned() {
	begin("object", "presigned URLs")
	must(http.Get(must(c.PresignedGetObject(ctx, b, "a", time.Hour, url.Values{"response-content-disposition": {`attachment; filename="b"`}})).String()))
	must(http.Head(must(c.PresignedHeadObject(ctx, b, "a", time.Hour, nil)).String()))
	must(http.DefaultClient.Do(must(http.NewRequest("PUT", must(c.PresignedPutObject(ctx, b, "b", time.Hour)).String(), data()))))
	each("empty", "PresignedPostPolicy", map[string]func(*minio.PostPolicy){
		"headers": func(p *minio.PostPolicy) {
			p.SetContentType("a/b")
			p.SetContentDisposition("inline")
			p.SetContentEncoding("br")
			p.SetContentLengthRange(1, 9)
			p.SetUserMetadata("k", "v")
			p.SetSuccessStatusAction("201")
		},
		"SetTagging": func(p *minio.PostPolicy) {
			p.SetTagging("<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
		},
		"SetChecksum":   func(p *minio.PostPolicy) { p.SetChecksum(minio.ChecksumCRC32C.ChecksumBytes([]byte("data"))) },
		"SetEncryption": func(p *minio.PostPolicy) { p.SetEncryption(encrypt.NewSSE()) },
	}, func(set func(*minio.PostPolicy)) {
		p := minio.NewPostPolicy()
		p.SetBucket(b)
		p.SetKey("a")
		p.SetExpires(future)
		set(p)
		target, fields, _ := c.PresignedPostPolicy(ctx, p)
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			form.WriteField(name, fields[name])
		}
		io.Copy(must(form.CreateFormFile("file", "file")), data())
		form.Close()
		must(http.Post(target.String(), form.FormDataContentType(), &body))
	})
}

func callOthers() {
	begin("versions", "PutObjectTagging")
	c.PutObjectTagging(ctx, b, "a", tagSet, minio.PutObjectTaggingOptions{VersionID: version})
	c.GetObjectTagging(ctx, b, "a", minio.GetObjectTaggingOptions{VersionID: version})
	c.RemoveObjectTagging(ctx, b, "a", minio.RemoveObjectTaggingOptions{})
	begin("versions", "replication")
	c.SetBucketReplication(ctx, b, replication.Config{Rules: []replication.Rule{{
		ID: "rule", Status: "Enabled", Priority: 1, Destination: replication.Destination{Bucket: "arn:minio:replication::id:other"},
		DeleteMarkerReplication: replication.DeleteMarkerReplication{Status: "Enabled"}, DeleteReplication: replication.DeleteReplication{Status: "Enabled"},
	}}})
	c.GetBucketReplication(ctx, b)
	c.GetBucketReplicationMetrics(ctx, b)
	c.GetBucketReplicationMetricsV2(ctx, b)
	c.CheckBucketReplication(ctx, b)
	c.ResetBucketReplicationOnTarget(ctx, b, time.Hour, "arn")
	c.GetBucketReplicationResyncStatus(ctx, b, "arn")
	c.CancelBucketReplicationResync(ctx, b, "arn")
	c.RemoveBucketReplication(ctx, b)
	begin("empty", "QOS")
	c.SetBucketQOS(ctx, b, &minio.QOSConfig{Version: "v1"})
	c.GetBucketQOS(ctx, b)
	c.GetBucketQOSMetrics(ctx, b, "")
	begin("empty", "inventory")
	c.GenerateInventoryConfigYAML(ctx, b, "id")
	c.PutBucketInventoryConfiguration(ctx, b, "id", "apiVersion: v1")
	c.GetBucketInventoryConfiguration(ctx, b, "id")
	c.ListBucketInventoryConfigurations(ctx, b, "")
	c.GetBucketInventoryJobStatus(ctx, b, "id")
	c.DeleteBucketInventoryConfiguration(ctx, b, "id")
	begin("object", "PutObjectAnnotation")
	c.PutObjectAnnotation(ctx, b, "a", "note", data(), minio.PutObjectAnnotationOptions{})
	begin("object", "RemoveObjectAnnotation")
	c.GetObjectAnnotation(ctx, b, "a", "note", minio.GetObjectAnnotationOptions{})
	c.ListObjectAnnotations(ctx, b, "a", minio.ListObjectAnnotationsOptions{})
	c.RemoveObjectAnnotation(ctx, b, "a", "note", minio.RemoveObjectAnnotationOptions{})
	begin("object", "UpdateObjectEncryption")
	c.UpdateObjectEncryption(ctx, b, "a", minio.UpdateObjectEncryptionOptions{KMSKeyArn: "test-key"})
	begin("object", "RestoreObject, PromptObject and SelectObjectContent")
	c.RestoreObject(ctx, b, "a", "", minio.RestoreRequest{Days: new(1)})
	c.PromptObject(ctx, b, "a", "text", minio.PromptObjectOptions{LambdaArn: "arn"})
	c.SelectObjectContent(ctx, b, "a", minio.SelectObjectOptions{
		Expression: "select * from s3object", ExpressionType: minio.QueryExpressionTypeSQL,
		InputSerialization:  minio.SelectObjectInputSerialization{CSV: &minio.CSVInputOptions{}},
		OutputSerialization: minio.SelectObjectOutputSerialization{CSV: &minio.CSVOutputOptions{}},
	})
	begin("empty", "ListenBucketNotification and ListenNotification")
	<-c.ListenBucketNotification(ctx, b, "dir/", ".txt", []string{"s3:ObjectCreated:*", "s3:ObjectAccessed:*"})
	<-c.ListenNotification(ctx, "", "", []string{"s3:BucketCreated:*", "s3:ObjectCreated:*"})
}
