package s3

import (
	"net/http"
	"slices"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// operation is one kind of request.
type operation struct {
	// name is its name in S3.
	name string
	at   route
	// action is the operation's name in policies. isDecidedLater means that the headers alone are not enough to
	// authorize it (see decidedLater). withAction sets both.
	action         access.Action
	isDecidedLater bool
	// effects declare which kinds of data the operation reveals and changes. A gateway refuses to start if they are
	// missing or inconsistent with the policy action.
	effects effects
	// verb is the permission that the access key's Scope must allow. If that depends on more than the URL path, verb is
	// Find, and the handler (run) checks the rest.
	verb Verb
	// need is the ACL permission that allows the operation to callers other than the bucket's owner. If it is zero,
	// only the owner may run it.
	need need
	// headers lists the supported headers among those that request a guarantee, such as encryption or object lock (see
	// promise). The operation refuses other such headers.
	headers []string
	// takesVersion allows versionId in a PUT. An upload cannot have one.
	takesVersion bool
	// plain marks operations that may use cached bucket metadata (findRow).
	plain bool
	run   func(*request) error
}

type effects = access.Effects

var (
	readsSettings   = effects{Reveals: access.Settings}
	changesSettings = effects{Changes: access.Settings}
	storesObject    = effects{Changes: access.Content, MayChange: access.Tags | access.ACLs | access.Locks}
)

// operations lists everything that the gateway can do. To add an operation, add a line here.
var operations = []operation{
	// Objects.
	{
		name: "GetObject", at: route{http.MethodGet, object, ""},
		effects: effects{Reveals: access.Names | access.Content | access.Metadata, MayReveal: access.Tags | access.Locks},
		verb:    Read, need: readObject, plain: true, run: (*request).getObject,
	},
	{
		name: "HeadObject", at: route{http.MethodHead, object, ""},
		effects: effects{Reveals: access.Names | access.Metadata, MayReveal: access.Tags | access.Locks},
		verb:    Read, need: readObject, plain: true, run: (*request).headObject,
	},
	{
		name: "PutObject", at: route{http.MethodPut, object, ""}, effects: storesObject, verb: Write,
		need: writeBucket, plain: true, headers: lockHeaders, run: (*request).putObject,
	},
	{
		name: "CopyObject", at: route{http.MethodPut, object, copySource}, effects: storesObject, verb: Write, need: writeBucket, run: (*request).copyObject,
		headers: slices.Concat(copyConditions, lockHeaders, []string{copySource}),
	},
	{
		name: "DeleteObject", at: route{http.MethodDelete, object, ""}, effects: effects{Changes: access.Content},
		verb: Delete, need: writeBucket, plain: true, run: (*request).deleteObject,
	},
	{
		name: "DeleteObjects", at: route{http.MethodPost, bucket, "delete"},
		effects: effects{Changes: access.Content}, verb: Find, need: writeBucket, run: (*request).deleteObjects,
	},
	{
		name: "GetObjectAttributes", at: route{http.MethodGet, object, "attributes"},
		effects: effects{Reveals: access.Names}, verb: Read, need: readObject, run: (*request).getAttributes,
	},

	// Buckets and listings.
	{name: "ListBuckets", at: route{http.MethodGet, service, ""}, effects: effects{MayReveal: access.Buckets}, run: (*request).listBuckets},
	{
		name: "CreateBucket", at: route{http.MethodPut, bucket, ""}, verb: Write, headers: []string{lockEnabledHeader}, run: (*request).createBucket,
		effects: effects{Reveals: access.Settings, Changes: access.Buckets, MayChange: access.Settings},
	},
	{name: "HeadBucket", at: route{http.MethodHead, bucket, ""}, effects: readsSettings, verb: Find, need: readBucket, run: (*request).headBucket},
	{name: "DeleteBucket", at: route{http.MethodDelete, bucket, ""}, effects: effects{Changes: access.Buckets}, verb: Delete, run: (*request).deleteBucket},
	{name: "GetBucketLocation", at: route{http.MethodGet, bucket, "location"}, effects: readsSettings, verb: Find, run: (*request).getLocation},
	{
		name: "ListObjects", at: route{http.MethodGet, bucket, ""}, effects: effects{Reveals: access.Names, MayReveal: access.Metadata | access.Tags},
		verb: Find, need: readBucket, run: (*request).listObjects,
	},
	{
		name: "ListObjectVersions", at: route{http.MethodGet, bucket, "versions"},
		effects: effects{Reveals: access.Names, MayReveal: access.Metadata | access.Tags}, verb: Find, need: readBucket, run: (*request).listVersions,
	},
	{
		name: "ListenBucketNotification", at: route{http.MethodGet, bucket, "events"},
		effects: effects{Reveals: access.Names, MayReveal: access.Metadata}, verb: Find, run: (*request).listen,
	},

	// Multipart uploads.
	{
		name: "CreateMultipartUpload", at: route{http.MethodPost, object, "uploads"}, effects: effects{Changes: access.Uploads},
		verb: Write, need: writeBucket, headers: lockHeaders, run: (*request).createUpload,
	},
	{
		name: "UploadPart", at: route{http.MethodPut, object, "partNumber&uploadId"},
		effects: effects{Changes: access.Uploads}, verb: Write, need: writeBucket, plain: true, run: (*request).putPart,
	},
	{
		name: "UploadPartCopy", at: route{http.MethodPut, object, "partNumber&uploadId&" + copySource},
		effects: effects{Changes: access.Uploads}, verb: Write, need: writeBucket, run: (*request).copyPart,
		headers: slices.Concat(copyConditions, []string{copySource, copySource + "-Range"}),
	},
	{
		name: "CompleteMultipartUpload", at: route{http.MethodPost, object, "uploadId"},
		effects: effects{Changes: access.Content | access.Uploads}, verb: Write, need: writeBucket, run: (*request).completeUpload,
	},
	{
		name: "AbortMultipartUpload", at: route{http.MethodDelete, object, "uploadId"},
		effects: effects{Changes: access.Uploads}, verb: Write, need: writeBucket, run: (*request).abortUpload,
	},
	{
		name: "ListParts", at: route{http.MethodGet, object, "uploadId"},
		effects: effects{Reveals: access.Uploads}, verb: Write, need: writeBucket, run: (*request).listOwnParts,
	},
	{
		name: "ListMultipartUploads", at: route{http.MethodGet, bucket, "uploads"},
		effects: effects{Reveals: access.Uploads}, verb: Find, need: readBucket, run: (*request).listUploads,
	},

	// Settings of objects.
	{
		name: "GetObjectAcl", at: route{http.MethodGet, object, "acl"}, effects: effects{Reveals: access.ACLs},
		verb: Read, need: need{object, protocol.PermissionReadACL}, run: (*request).getACL,
	},
	{
		name: "PutObjectAcl", at: route{http.MethodPut, object, "acl"}, effects: effects{Changes: access.ACLs},
		verb: Write, need: need{object, protocol.PermissionWriteACL}, run: (*request).putACL,
		takesVersion: true,
	},
	{
		name: "GetObjectTagging", at: route{http.MethodGet, object, "tagging"},
		effects: effects{Reveals: access.Tags}, verb: Read, need: ownObject, run: (*request).getTags,
	},
	{
		name: "PutObjectTagging", at: route{http.MethodPut, object, "tagging"},
		effects: effects{Changes: access.Tags}, verb: Write, need: ownObject, run: (*request).putTags,
		takesVersion: true,
	},
	{
		name: "DeleteObjectTagging", at: route{http.MethodDelete, object, "tagging"},
		effects: effects{Changes: access.Tags}, verb: Write, need: ownObject, run: (*request).deleteTags,
	},
	{
		name: "PutObjectAnnotation", at: route{http.MethodPut, object, "annotation&annotationName"},
		effects: effects{Changes: access.Metadata}, verb: Write, run: (*request).putAnnotation,
	},

	// Object lock.
	{
		name: "GetObjectLockConfiguration", at: route{http.MethodGet, bucket, "object-lock"},
		effects: readsSettings, verb: List, run: (*request).getLockConfiguration,
	},
	{
		name: "PutObjectLockConfiguration", at: route{http.MethodPut, bucket, "object-lock"},
		effects: changesSettings, verb: Write, run: (*request).putLockConfiguration,
	},
	{
		name: "GetObjectRetention", at: route{http.MethodGet, object, "retention"},
		effects: effects{Reveals: access.Locks}, verb: Read, run: (*request).getRetention,
	},
	{
		name: "PutObjectRetention", at: route{http.MethodPut, object, "retention"},
		effects: effects{Changes: access.Locks}, verb: Write, takesVersion: true, run: (*request).putRetention,
	},
	{
		name: "GetObjectLegalHold", at: route{http.MethodGet, object, "legal-hold"},
		effects: effects{Reveals: access.Locks}, verb: Read, run: (*request).getLegalHold,
	},
	{
		name: "PutObjectLegalHold", at: route{http.MethodPut, object, "legal-hold"},
		effects: effects{Changes: access.Locks}, verb: Write, takesVersion: true, run: (*request).putLegalHold,
	},

	// Settings of buckets.
	{name: "GetBucketVersioning", at: route{http.MethodGet, bucket, "versioning"}, effects: readsSettings, verb: Find, run: (*request).getVersioning},
	{name: "PutBucketVersioning", at: route{http.MethodPut, bucket, "versioning"}, effects: changesSettings, verb: Write, run: (*request).putVersioning},
	{
		name: "GetBucketAcl", at: route{http.MethodGet, bucket, "acl"}, effects: readsSettings,
		verb: List, need: need{bucket, protocol.PermissionReadACL}, run: (*request).getACL,
	},
	{
		name: "PutBucketAcl", at: route{http.MethodPut, bucket, "acl"}, effects: changesSettings,
		verb: Write, need: need{bucket, protocol.PermissionWriteACL}, run: (*request).putACL,
	},
	{name: "GetBucketPolicy", at: route{http.MethodGet, bucket, "policy"}, effects: readsSettings, verb: List, run: (*request).getPolicy},
	{name: "PutBucketPolicy", at: route{http.MethodPut, bucket, "policy"}, effects: changesSettings, verb: Write, run: (*request).putPolicy},
	{name: "DeleteBucketPolicy", at: route{http.MethodDelete, bucket, "policy"}, effects: changesSettings, verb: Write, run: (*request).deletePolicy},
	{name: "GetBucketPolicyStatus", at: route{http.MethodGet, bucket, "policyStatus"}, effects: readsSettings, verb: List, run: (*request).getPolicyStatus},
	{name: "GetBucketTagging", at: route{http.MethodGet, bucket, "tagging"}, effects: readsSettings, verb: List, run: bucketTags.get},
	{name: "PutBucketTagging", at: route{http.MethodPut, bucket, "tagging"}, effects: changesSettings, verb: Write, run: bucketTags.put},
	{name: "DeleteBucketTagging", at: route{http.MethodDelete, bucket, "tagging"}, effects: changesSettings, verb: Write, run: bucketTags.delete},
	{name: "GetBucketCors", at: route{http.MethodGet, bucket, "cors"}, effects: readsSettings, verb: List, run: bucketCORS.get},
	{name: "PutBucketCors", at: route{http.MethodPut, bucket, "cors"}, effects: changesSettings, verb: Write, run: bucketCORS.put},
	{name: "DeleteBucketCors", at: route{http.MethodDelete, bucket, "cors"}, effects: changesSettings, verb: Write, run: bucketCORS.delete},
	{name: "GetBucketWebsite", at: route{http.MethodGet, bucket, "website"}, effects: readsSettings, verb: List, run: bucketWebsite.get},
	{name: "PutBucketWebsite", at: route{http.MethodPut, bucket, "website"}, effects: changesSettings, verb: Write, run: bucketWebsite.put},
	{name: "DeleteBucketWebsite", at: route{http.MethodDelete, bucket, "website"}, effects: changesSettings, verb: Write, run: (*request).deleteWebsite},
	{name: "GetBucketLifecycleConfiguration", at: route{http.MethodGet, bucket, "lifecycle"}, effects: readsSettings, verb: List, run: (*request).getLifecycle},
	{
		name: "PutBucketLifecycleConfiguration", at: route{http.MethodPut, bucket, "lifecycle"},
		effects: changesSettings, verb: Delete, run: (*request).putLifecycle,
	},
	{name: "DeleteBucketLifecycle", at: route{http.MethodDelete, bucket, "lifecycle"}, effects: changesSettings, verb: Write, run: bucketLifecycle.delete},
	{
		name: "GetBucketNotificationConfiguration", at: route{http.MethodGet, bucket, "notification"},
		effects: readsSettings, verb: List, run: (*request).getNotifications,
	},
	{
		name: "PutBucketNotificationConfiguration", at: route{http.MethodPut, bucket, "notification"},
		effects: changesSettings, verb: Delete, run: (*request).putNotifications,
	},
	{name: "GetBucketEncryption", at: route{http.MethodGet, bucket, "encryption"}, effects: readsSettings, verb: List, run: (*request).getBucketEncryption},
	{name: "PutBucketEncryption", at: route{http.MethodPut, bucket, "encryption"}, effects: changesSettings, verb: Write, run: bucketEncryption.put},
	{
		name: "DeleteBucketEncryption", at: route{http.MethodDelete, bucket, "encryption"},
		effects: changesSettings, verb: Write, run: (*request).deleteBucketEncryption,
	},
	{name: "GetPublicAccessBlock", at: route{http.MethodGet, bucket, "publicAccessBlock"}, effects: readsSettings, verb: List, run: bucketBlock.get},
	{name: "PutPublicAccessBlock", at: route{http.MethodPut, bucket, "publicAccessBlock"}, effects: changesSettings, verb: Write, run: bucketBlock.put},
	{
		name: "DeletePublicAccessBlock", at: route{http.MethodDelete, bucket, "publicAccessBlock"},
		effects: changesSettings, verb: Write, run: bucketBlock.delete,
	},
	{name: "GetBucketOwnershipControls", at: route{http.MethodGet, bucket, "ownershipControls"}, effects: readsSettings, verb: List, run: bucketOwnership.get},
	{
		name: "PutBucketOwnershipControls", at: route{http.MethodPut, bucket, "ownershipControls"},
		effects: changesSettings, verb: Write, run: bucketOwnership.put,
	},
	{
		name: "DeleteBucketOwnershipControls", at: route{http.MethodDelete, bucket, "ownershipControls"},
		effects: changesSettings, verb: Write, run: bucketOwnership.delete,
	},
}

// featuresOff respond as S3 does for a bucket in which the feature was never switched on.
var featuresOff = []operation{
	{
		name: "ListObjectAnnotations", at: route{http.MethodGet, object, "annotation"},
		effects: effects{Reveals: access.Metadata}, verb: Read, need: readObject, run: (*request).listAnnotations,
	},
	{
		name: "GetObjectAnnotation", at: route{http.MethodGet, object, "annotation&annotationName"},
		effects: effects{Reveals: access.Metadata}, verb: Read, need: readObject,
		run: (*request).getAnnotation,
	},
	{name: "GetBucketRequestPayment", at: route{http.MethodGet, bucket, "requestPayment"}, effects: readsSettings, verb: List, run: (*request).getPayer},
	{
		name: "GetBucketAccelerateConfiguration", at: route{http.MethodGet, bucket, "accelerate"},
		effects: readsSettings, verb: List, run: unset("AccelerateConfiguration"),
	},
	{name: "GetBucketLogging", at: route{http.MethodGet, bucket, "logging"}, effects: readsSettings, verb: List, run: unset("BucketLoggingStatus")},
	{
		name: "GetBucketReplication", at: route{http.MethodGet, bucket, "replication"},
		effects: readsSettings, verb: List, run: missing("ReplicationConfigurationNotFoundError"),
	},
	{name: "DeleteBucketReplication", at: route{http.MethodDelete, bucket, "replication"}, effects: readsSettings, verb: Write, run: (*request).deleteNothing},
	{name: "GetBucketAbac", at: route{http.MethodGet, bucket, "abac"}, effects: readsSettings, verb: Find, run: (*request).getABAC},
	{
		name: "ListBucketAnalyticsConfigurations", at: route{http.MethodGet, bucket, "analytics"},
		effects: readsSettings, verb: Find, run: listNone("ListBucketAnalyticsConfigurationResult"),
	},
	{
		name: "ListBucketIntelligentTieringConfigurations", at: route{http.MethodGet, bucket, "intelligent-tiering"},
		effects: readsSettings, verb: Find, run: listNone("ListBucketIntelligentTieringConfigurationsOutput"),
	},
	{
		name: "ListBucketInventoryConfigurations", at: route{http.MethodGet, bucket, "inventory"},
		effects: readsSettings, verb: Find, run: listNone("ListInventoryConfigurationsResult"),
	},
	{
		name: "ListBucketMetricsConfigurations", at: route{http.MethodGet, bucket, "metrics"},
		effects: readsSettings, verb: Find, run: listNone("ListMetricsConfigurationsResult"),
	},
}

// formUpload is not in operations, because its parameters and its signature are in the body.
var formUpload = operation{name: "PostObject", effects: storesObject, verb: Write, headers: lockHeaders, need: writeBucket}.withAction()

// operationAt finds operations by their route.
var operationAt = indexOperations()

func (op operation) describe() access.Route {
	return access.Route{Name: op.name, Action: op.action, Effects: op.effects}
}

// Routes returns, for each S3 operation, the kinds of data that it reveals and changes.
func Routes() (routes []access.Route) {
	for _, op := range slices.Concat(operations, featuresOff, []operation{formUpload, usageCall, getPage}) {
		routes = append(routes, op.withAction().describe())
	}
	return routes
}

func indexOperations() map[route]operation {
	index := map[route]operation{}
	for _, op := range slices.Concat(operations, featuresOff) {
		op = op.withAction()
		index[op.at] = op
		if op.takesVersion {
			index[route{op.at.method, op.at.level, op.at.sub + "&versionId"}] = op
		}
	}
	return index
}
