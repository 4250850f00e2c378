package s3

import (
	"net/http"
	"slices"

	"github.com/ashlar/ashlar/protocol/access"

	"github.com/ashlar/ashlar/protocol"
)

// operation is one kind of request.
type operation struct {
	// name is its name in S3.
	name string
	at   route
	// action is what policies call it, and isDecidedLater is from decidedLater. withAction sets both.
	action         access.Action
	isDecidedLater bool
	// verb is what a Scope must allow. If that depends on more than the path, verb is Find, and run checks the rest.
	verb Verb
	// need is the grant that lets others than the owner of the bucket do it. Without one, only the owner can.
	need need
	// headers are those that it serves among the promises, which are refused otherwise.
	headers []string
	// takesVersion allows versionId in a PUT. An upload cannot have one.
	takesVersion bool
	// plain operations cost no request for the row of their bucket (findRow).
	plain bool
	run   func(*request) error
}

// operations lists everything that the gateway can do. To add an operation, add a line here.
var operations = []operation{
	// Objects.
	{name: "GetObject", at: route{http.MethodGet, object, ""}, verb: Read, need: readObject, plain: true, run: (*request).getObject},
	{name: "HeadObject", at: route{http.MethodHead, object, ""}, verb: Read, need: readObject, plain: true, run: (*request).headObject},
	{name: "PutObject", at: route{http.MethodPut, object, ""}, verb: Write, need: writeBucket, plain: true, headers: lockHeaders, run: (*request).putObject},
	{
		name: "CopyObject", at: route{http.MethodPut, object, copySource}, verb: Write, need: writeBucket, run: (*request).copyObject,
		headers: slices.Concat(copyConditions, lockHeaders, []string{copySource}),
	},
	{name: "DeleteObject", at: route{http.MethodDelete, object, ""}, verb: Delete, need: writeBucket, plain: true, run: (*request).deleteObject},
	{name: "DeleteObjects", at: route{http.MethodPost, bucket, "delete"}, verb: Find, need: writeBucket, run: (*request).deleteObjects},
	{name: "GetObjectAttributes", at: route{http.MethodGet, object, "attributes"}, verb: Read, need: readObject, run: (*request).getAttributes},

	// Buckets and listings.
	{name: "ListBuckets", at: route{http.MethodGet, service, ""}, run: (*request).listBuckets},
	{name: "CreateBucket", at: route{http.MethodPut, bucket, ""}, verb: Write, headers: []string{lockEnabledHeader}, run: (*request).createBucket},
	{name: "HeadBucket", at: route{http.MethodHead, bucket, ""}, verb: Find, need: readBucket, run: (*request).headBucket},
	{name: "DeleteBucket", at: route{http.MethodDelete, bucket, ""}, verb: Delete, run: (*request).deleteBucket},
	{name: "GetBucketLocation", at: route{http.MethodGet, bucket, "location"}, verb: Find, run: (*request).getLocation},
	{name: "ListObjects", at: route{http.MethodGet, bucket, ""}, verb: Find, need: readBucket, run: (*request).listObjects},
	{name: "ListObjectVersions", at: route{http.MethodGet, bucket, "versions"}, verb: Find, need: readBucket, run: (*request).listVersions},
	{name: "ListenBucketNotification", at: route{http.MethodGet, bucket, "events"}, verb: Find, run: (*request).listen},

	// Multipart uploads.
	{name: "CreateMultipartUpload", at: route{http.MethodPost, object, "uploads"}, verb: Write, need: writeBucket, headers: lockHeaders, run: (*request).createUpload},
	{name: "UploadPart", at: route{http.MethodPut, object, "partNumber&uploadId"}, verb: Write, need: writeBucket, plain: true, run: (*request).putPart},
	{
		name: "UploadPartCopy", at: route{http.MethodPut, object, "partNumber&uploadId&" + copySource}, verb: Write, need: writeBucket, run: (*request).copyPart,
		headers: slices.Concat(copyConditions, []string{copySource, copySource + "-Range"}),
	},
	{name: "CompleteMultipartUpload", at: route{http.MethodPost, object, "uploadId"}, verb: Write, need: writeBucket, run: (*request).completeUpload},
	{name: "AbortMultipartUpload", at: route{http.MethodDelete, object, "uploadId"}, verb: Write, need: writeBucket, run: (*request).abortUpload},
	{name: "ListParts", at: route{http.MethodGet, object, "uploadId"}, verb: Write, need: writeBucket, run: (*request).listOwnParts},
	{name: "ListMultipartUploads", at: route{http.MethodGet, bucket, "uploads"}, verb: Find, need: readBucket, run: (*request).listUploads},

	// Settings of objects.
	{name: "GetObjectAcl", at: route{http.MethodGet, object, "acl"}, verb: Read, need: need{object, protocol.PermissionReadACL}, run: (*request).getACL},
	{
		name: "PutObjectAcl", at: route{http.MethodPut, object, "acl"}, verb: Write, need: need{object, protocol.PermissionWriteACL}, run: (*request).putACL,
		takesVersion: true,
	},
	{name: "GetObjectTagging", at: route{http.MethodGet, object, "tagging"}, verb: Read, need: ownObject, run: (*request).getTags},
	{
		name: "PutObjectTagging", at: route{http.MethodPut, object, "tagging"}, verb: Write, need: ownObject, run: (*request).putTags,
		takesVersion: true,
	},
	{name: "DeleteObjectTagging", at: route{http.MethodDelete, object, "tagging"}, verb: Write, need: ownObject, run: (*request).deleteTags},
	{name: "PutObjectAnnotation", at: route{http.MethodPut, object, "annotation&annotationName"}, verb: Write, run: (*request).putAnnotation},

	// Object lock.
	{name: "GetObjectLockConfiguration", at: route{http.MethodGet, bucket, "object-lock"}, verb: List, run: (*request).getLockConfiguration},
	{name: "PutObjectLockConfiguration", at: route{http.MethodPut, bucket, "object-lock"}, verb: Write, run: (*request).putLockConfiguration},
	{name: "GetObjectRetention", at: route{http.MethodGet, object, "retention"}, verb: Read, run: (*request).getRetention},
	{name: "PutObjectRetention", at: route{http.MethodPut, object, "retention"}, verb: Write, takesVersion: true, run: (*request).putRetention},
	{name: "GetObjectLegalHold", at: route{http.MethodGet, object, "legal-hold"}, verb: Read, run: (*request).getLegalHold},
	{name: "PutObjectLegalHold", at: route{http.MethodPut, object, "legal-hold"}, verb: Write, takesVersion: true, run: (*request).putLegalHold},

	// Settings of buckets.
	{name: "GetBucketVersioning", at: route{http.MethodGet, bucket, "versioning"}, verb: Find, run: (*request).getVersioning},
	{name: "PutBucketVersioning", at: route{http.MethodPut, bucket, "versioning"}, verb: Write, run: (*request).putVersioning},
	{name: "GetBucketAcl", at: route{http.MethodGet, bucket, "acl"}, verb: List, need: need{bucket, protocol.PermissionReadACL}, run: (*request).getACL},
	{name: "PutBucketAcl", at: route{http.MethodPut, bucket, "acl"}, verb: Write, need: need{bucket, protocol.PermissionWriteACL}, run: (*request).putACL},
	{name: "GetBucketPolicy", at: route{http.MethodGet, bucket, "policy"}, verb: List, run: (*request).getPolicy},
	{name: "PutBucketPolicy", at: route{http.MethodPut, bucket, "policy"}, verb: Write, run: (*request).putPolicy},
	{name: "DeleteBucketPolicy", at: route{http.MethodDelete, bucket, "policy"}, verb: Write, run: (*request).deletePolicy},
	{name: "GetBucketPolicyStatus", at: route{http.MethodGet, bucket, "policyStatus"}, verb: List, run: (*request).getPolicyStatus},
	{name: "GetBucketTagging", at: route{http.MethodGet, bucket, "tagging"}, verb: List, run: bucketTags.get},
	{name: "PutBucketTagging", at: route{http.MethodPut, bucket, "tagging"}, verb: Write, run: bucketTags.put},
	{name: "DeleteBucketTagging", at: route{http.MethodDelete, bucket, "tagging"}, verb: Write, run: bucketTags.delete},
	{name: "GetBucketCors", at: route{http.MethodGet, bucket, "cors"}, verb: List, run: bucketCORS.get},
	{name: "PutBucketCors", at: route{http.MethodPut, bucket, "cors"}, verb: Write, run: bucketCORS.put},
	{name: "DeleteBucketCors", at: route{http.MethodDelete, bucket, "cors"}, verb: Write, run: bucketCORS.delete},
	{name: "GetBucketLifecycleConfiguration", at: route{http.MethodGet, bucket, "lifecycle"}, verb: List, run: (*request).getLifecycle},
	{name: "PutBucketLifecycleConfiguration", at: route{http.MethodPut, bucket, "lifecycle"}, verb: Delete, run: (*request).putLifecycle},
	{name: "DeleteBucketLifecycle", at: route{http.MethodDelete, bucket, "lifecycle"}, verb: Write, run: bucketLifecycle.delete},
	{name: "GetBucketNotificationConfiguration", at: route{http.MethodGet, bucket, "notification"}, verb: List, run: (*request).getNotifications},
	{name: "PutBucketNotificationConfiguration", at: route{http.MethodPut, bucket, "notification"}, verb: Delete, run: (*request).putNotifications},
	{name: "GetPublicAccessBlock", at: route{http.MethodGet, bucket, "publicAccessBlock"}, verb: List, run: bucketBlock.get},
	{name: "PutPublicAccessBlock", at: route{http.MethodPut, bucket, "publicAccessBlock"}, verb: Write, run: bucketBlock.put},
	{name: "DeletePublicAccessBlock", at: route{http.MethodDelete, bucket, "publicAccessBlock"}, verb: Write, run: bucketBlock.delete},
	{name: "GetBucketOwnershipControls", at: route{http.MethodGet, bucket, "ownershipControls"}, verb: List, run: bucketOwnership.get},
	{name: "PutBucketOwnershipControls", at: route{http.MethodPut, bucket, "ownershipControls"}, verb: Write, run: bucketOwnership.put},
	{name: "DeleteBucketOwnershipControls", at: route{http.MethodDelete, bucket, "ownershipControls"}, verb: Write, run: bucketOwnership.delete},
}

// featuresOff answer as S3 does for a bucket in which the feature was never switched on.
var featuresOff = []operation{
	{name: "ListObjectAnnotations", at: route{http.MethodGet, object, "annotation"}, verb: Read, need: readObject, run: (*request).listAnnotations},
	{
		name: "GetObjectAnnotation", at: route{http.MethodGet, object, "annotation&annotationName"}, verb: Read, need: readObject,
		run: (*request).getAnnotation,
	},
	{name: "GetBucketRequestPayment", at: route{http.MethodGet, bucket, "requestPayment"}, verb: List, run: (*request).getPayer},
	{name: "GetBucketAccelerateConfiguration", at: route{http.MethodGet, bucket, "accelerate"}, verb: List, run: unset("AccelerateConfiguration")},
	{name: "GetBucketLogging", at: route{http.MethodGet, bucket, "logging"}, verb: List, run: unset("BucketLoggingStatus")},
	{name: "GetBucketWebsite", at: route{http.MethodGet, bucket, "website"}, verb: List, run: missing("NoSuchWebsiteConfiguration")},
	{
		name: "GetBucketEncryption", at: route{http.MethodGet, bucket, "encryption"}, verb: List,
		run: missing("ServerSideEncryptionConfigurationNotFoundError"),
	},
	{name: "GetBucketReplication", at: route{http.MethodGet, bucket, "replication"}, verb: List, run: missing("ReplicationConfigurationNotFoundError")},
	{name: "DeleteBucketWebsite", at: route{http.MethodDelete, bucket, "website"}, verb: Write, run: (*request).deleteNothing},
	{name: "DeleteBucketEncryption", at: route{http.MethodDelete, bucket, "encryption"}, verb: Write, run: (*request).deleteNothing},
	{name: "DeleteBucketReplication", at: route{http.MethodDelete, bucket, "replication"}, verb: Write, run: (*request).deleteNothing},
}

// formUpload is not in operations, because its body says what it wants, and who signs it.
var formUpload = operation{name: "PostObject", verb: Write, headers: lockHeaders, need: writeBucket}.withAction()

// operationAt finds operations by their route.
var operationAt = indexOperations()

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
