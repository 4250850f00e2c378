package s3

import (
	"crypto/tls"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol/access"
)

// This file describes a request in the terms of policies: its action, and its facts: the values of the condition keys.

// otherActions maps S3 operations to their policy actions, where the two names differ.
var otherActions = map[string]access.Action{
	"HeadObject": access.GetObject, "GetWebsitePage": access.GetObject, "GetObjectAnnotation": access.GetObject, "ListObjectAnnotations": access.GetObject,
	"PostObject": access.PutObject, "CopyObject": access.PutObject, "PutObjectAnnotation": access.PutObject,
	"CreateMultipartUpload": access.PutObject, "UploadPart": access.PutObject, "UploadPartCopy": access.PutObject,
	"CompleteMultipartUpload": access.PutObject, "ListParts": access.ListMultipartUploadParts,
	"DeleteObjects": access.DeleteObject,

	"ListBuckets": access.ListAllMyBuckets, "ListObjects": access.ListBucket, "ListObjectVersions": access.ListBucketVersions,
	"ListMultipartUploads": access.ListBucketMultipartUploads, "DataUsageInfo": access.ListAllMyBuckets,

	"DeleteBucketTagging": access.PutBucketTagging, "DeleteBucketCors": access.PutBucketCORS,
	"DeleteBucketOwnershipControls": access.PutBucketOwnershipControls,
	"GetPublicAccessBlock":          access.GetBucketPublicAccessBlock,
	"PutPublicAccessBlock":          access.PutBucketPublicAccessBlock, "DeletePublicAccessBlock": access.PutBucketPublicAccessBlock,
	"GetObjectLockConfiguration": access.GetBucketObjectLockConfiguration, "PutObjectLockConfiguration": access.PutBucketObjectLockConfiguration,
	"GetBucketLifecycleConfiguration": access.GetLifecycleConfiguration,
	"PutBucketLifecycleConfiguration": access.PutLifecycleConfiguration, "DeleteBucketLifecycle": access.PutLifecycleConfiguration,
	"GetBucketAccelerateConfiguration": access.GetAccelerateConfiguration, "GetBucketNotificationConfiguration": access.GetBucketNotification,
	"PutBucketNotificationConfiguration": access.PutBucketNotification,
	"GetBucketEncryption":                access.GetEncryptionConfiguration,
	"PutBucketEncryption":                access.PutEncryptionConfiguration, "DeleteBucketEncryption": access.PutEncryptionConfiguration,
	"GetBucketReplication": access.GetReplicationConfiguration, "DeleteBucketReplication": access.PutReplicationConfiguration,

	// These reveal only that the bucket exists.
	"GetBucketAbac": access.HeadBucket, "ListBucketAnalyticsConfigurations": access.HeadBucket, "ListBucketInventoryConfigurations": access.HeadBucket,
	"ListBucketMetricsConfigurations": access.HeadBucket, "ListBucketIntelligentTieringConfigurations": access.HeadBucket,
}

// decidedLater lists the operations whose objects or condition values are not in the request's headers, but in its body
// or in its multipart upload record. They reveal nothing to the client until the metaservers have authorized them.
var decidedLater = map[string]bool{
	"DeleteObjects": true, "PutObjectTagging": true, "PutObjectRetention": true, "PutObjectLegalHold": true,
	"UploadPart": true, "UploadPartCopy": true, "CompleteMultipartUpload": true,
}

// withAction fills in the policy action of an entry of the table operations.
func (op operation) withAction() operation {
	if op.action = otherActions[op.name]; op.action == 0 {
		op.action = access.FindAction(op.name)
	}
	op.isDecidedLater, op.headers = decidedLater[op.name], slices.Concat(op.headers, encryptionHeadersOf(op.name))
	if err := op.describe().Check(); err != nil {
		panic(err) // the table is a constant
	}
	return op
}

// asAction returns the request as policies see it. It is zero if the body names the objects.
func (q *request) asAction() access.Request {
	r := access.Request{Action: q.operation.action, Bucket: q.bucket, Name: q.name}
	switch {
	case r.Action.IsListing():
		r.Name = q.query.Get("prefix")
	case r.Action.IsOnObject() && q.name == "":
		return access.Request{}
	case r.Action.IsOnObject():
		r.VersionID = q.query.Get("versionId")
	}
	return r
}

// The values of access.KeySignatureVersion and access.KeyAuthType.
const (
	signedV2, signedV4                          = "AWS", "AWS4-HMAC-SHA256"
	signedInHeader, signedInQuery, signedInForm = "REST-HEADER", "REST-QUERY-STRING", "POST"
)

// collectFacts returns the values of the policy condition keys for the request. h has its headers, or the equivalent
// fields of a form upload.
func (q *request) collectFacts(h http.Header) access.Facts {
	const usualFacts = 8
	facts := q.factsOfConnection(make(access.Facts, 0, usualFacts))
	add := func(key, value string) {
		if value != "" {
			facts = append(facts, access.Fact{Key: key, Value: value})
		}
	}
	switch {
	case q.anonymous:
	case q.signed.verify == nil:
		add(access.KeySignatureVersion, signedV2)
	default:
		add(access.KeySignatureVersion, signedV4)
	}
	switch {
	case q.anonymous:
	case q.operation.name == formUpload.name:
		add(access.KeyAuthType, signedInForm)
	case first(h, "Authorization") != "":
		add(access.KeyAuthType, signedInHeader)
	default:
		add(access.KeyAuthType, signedInQuery)
	}
	for _, k := range access.HeaderKeys {
		value := first(h, k.Header)
		switch {
		case k.Header == "Referer" || k.Header == "User-Agent":
			value = first(q.http.Header, k.Header) // No field of a form stands for these.
		case q.operation.isDecidedLater && slices.Contains(headersOfUpload, k.Header):
			continue // A part or a completion ignores these headers, and uses those of its upload.
		case k.Key == access.KeyLockMode || k.Key == access.KeyLegalHold:
			continue // They count only as part of the lock that is set (factsOfLock).
		case k.Key == access.KeyIfNoneMatch && value != "*" && q.operation.action == access.PutObject:
			continue // With an ETag, the put overwrites. Policies ask for this key to prevent that.
		case k.Key == access.KeyIfMatch && q.name == "":
			continue // DeleteObjects ignores it.
		case k.Key == access.KeyCopySource && value != "":
			value = q.plainCopySource()
		}
		add(k.Key, value)
	}
	if slices.Contains([]string{"CreateMultipartUpload", "UploadPart", "UploadPartCopy"}, q.operation.name) {
		add(access.KeyCreatesObject, "false")
	}
	switch action := q.operation.action; {
	case action.IsListing() && action != access.ListenBucketNotification: // A stream ignores both.
		add(access.KeyDelimiter, q.query.Get("delimiter"))
		add(access.KeyMaxKeys, q.query.Get("max-keys"))
	case action == access.PutObject && !q.operation.isDecidedLater:
		facts = append(facts, q.factsOfUpload(h)...)
	}
	return facts
}

// factsOfConnection appends the condition values that describe the client's connection.
func (q *request) factsOfConnection(facts access.Facts) access.Facts {
	facts = append(facts, access.Fact{Key: access.KeySecureTransport, Value: strconv.FormatBool(q.isTLSProven)})
	if q.http.TLS != nil && !q.isProxied {
		facts = append(facts, access.Fact{Key: access.KeyTLSVersion, Value: strings.TrimPrefix(tls.VersionName(q.http.TLS.Version), "TLS ")})
	}
	if from := q.address(); from.IsValid() {
		facts = append(facts, access.Fact{Key: access.KeySourceIP, Value: from.String()})
	}
	for _, address := range q.forwardedFor {
		facts = append(facts, access.Fact{Key: access.KeyForwardedFor, Value: address})
	}
	return facts
}

// factsOfUpload returns the condition values for a new object's tags and lock, which must be parsed from headers. It
// skips invalid headers, which the operation itself refuses.
func (q *request) factsOfUpload(h http.Header) (facts access.Facts) {
	copiesTags := q.operation.name == "CopyObject" && first(h, taggingDirective) != "REPLACE"
	if text := first(h, taggingHeader); text != "" && !copiesTags {
		tags, _ := parseTags(text)
		facts = access.TagFacts(tags.ToWire().GetTags())
	}
	if lock, err := q.parseLock(h); err == nil && lock != (client.LockChange{}) {
		facts = append(facts, q.factsOfLock(lock)...)
	}
	return facts
}

// plainCopySource returns BUCKET/NAME however the client has spelled it, so that no spelling gets around a Deny.
// Operations that copy nothing ignore the header, and have no source.
func (q *request) plainCopySource() string {
	if !slices.Contains(q.operation.headers, copySource) {
		return ""
	}
	header := first(q.http.Header, copySource)
	if bucket, name, _, err := parseCopySource(header); err == nil {
		return bucket + "/" + name
	}
	return header
}
