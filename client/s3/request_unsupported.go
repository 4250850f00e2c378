package s3

import (
	"net/http"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/protocol"
)

// A promise is a header that asks for a guarantee, such as encryption. The gateway refuses one that it does not
// support, because ignoring it would mislead the client. It ignores what S3 ignores. request_elements.go does the
// same for XML, and TestModel sends every member of S3's API model.

// selectors are the query parameters with which S3 selects an operation. A request with one of them never falls back to
// the default operation for its path, even if the gateway does not support the selected one.
var selectors = map[string][]string{
	service: {"max-directory-buckets"},
	bucket: {
		"abac", "accelerate", "acl", "analytics", "cors", "default-storage-class", "delete", "encryption", "events", "intelligent-tiering", "inventory",
		"lifecycle", "location", "logging", "metadataAnnotationTable", "metadataConfiguration", "metadataInventoryTable", "metadataJournalTable",
		"metadataTable", "metrics", "notification", "object-lock", "ownershipControls", "policy", "policyStatus", "publicAccessBlock", "replication",
		"requestPayment", "session", "tagging", "uploads", "versioning", "versions", "website",
		// These are MinIO's.
		"minio-inventory", "qos", "qos-metrics", "replication-check", "replication-metrics", "replication-reset-status",
	},
	object: {
		"acl", "annotation", "annotationName", "attributes", "encryption", "legal-hold", "part", "renameObject", "restore", "retention", "select",
		"tagging", "torrent", "uploadId", "uploads",
	},
}

// isSelector reports whether a parameter selects the operation of a request. Any other one is ignored, unless the
// operation reads it.
func isSelector(method, level, name, value string) bool {
	switch {
	case slices.Contains(selectors[level], name):
		return true
	case method == http.MethodGet || method == http.MethodHead || isHoisted(name):
		return false
	case name == "versionId":
		return method != http.MethodDelete || level != object
	}
	// A misrouted write could overwrite or delete an object, so be stricter with writes. Treat both bucket and object
	// subresources as selecting an operation, and also any parameter without a value, because future S3 operations will
	// look like that.
	return value == "" || name == "partNumber" || slices.Contains(selectors[bucket], name) || slices.Contains(selectors[object], name)
}

// promise is a family of request headers that ask for a guarantee, such as encryption, and so must not be silently
// ignored.
type promise struct {
	// prefix is the common prefix of the header names. The first family that matches applies.
	prefix string
	// kept are the accepted values: they only ask for the default behaviour.
	kept []string
}

var promises = []promise{
	// Encryption.
	{prefix: "X-Amz-Server-Side-Encryption-Bucket-Key-Enabled", kept: []string{"false"}},
	{prefix: "X-Amz-Server-Side-Encryption"},
	// Locks.
	{prefix: lockEnabledHeader, kept: []string{"false", "False"}},
	{prefix: eventHoldHeader + "-"},
	{prefix: eventHoldHeader, kept: []string{"OFF"}},
	{prefix: "X-Amz-Object-Lock-"},
	// Conditions and checks.
	{prefix: "X-Amz-If-"},
	{prefix: "X-Amz-Object-If-"},
	{prefix: checksumHeader},
	// What is stored, and where.
	{prefix: copySource + "-"},
	{prefix: "X-Amz-Rename-Source"},
	{prefix: "X-Amz-Write-Offset-Bytes"},
	{prefix: grantHeaders},
	{prefix: "X-Amz-Bucket-Namespace", kept: []string{"global"}},
	{prefix: storageClassHeader, kept: []string{standardClass, reducedClass}},
	// No object has annotations, so copying them and excluding them give the same result.
	{prefix: "X-Amz-Object-Annotation-Directive", kept: []string{"COPY", "EXCLUDE"}},
}

var (
	// checksumOptions are headers that share the x-amz-checksum- prefix but carry options instead of a checksum.
	checksumOptions = []string{checksumAlgorithm, checksumType, "X-Amz-Checksum-Mode"}
	copyConditions  = []string{copySource + "-If-Match", copySource + "-If-None-Match", copySource + "-If-Modified-Since", copySource + "-If-Unmodified-Since"}
)

// refuseHeaders responds with NotImplemented to a header that asks for a guarantee, unless the operation supports it.
func (q *request) refuseHeaders(h http.Header, served []string) error {
	for name := range h {
		if strings.HasPrefix(name, "X-Minio-") {
			if err := q.refuseExtension(h, name); err != nil {
				return err
			}
		}
		if !strings.HasPrefix(name, "X-Amz-") || q.ignoresHeader(name) {
			continue
		}
		at := slices.IndexFunc(promises, func(p promise) bool { return strings.HasPrefix(name, p.prefix) })
		if at < 0 || slices.Contains(served, name) || slices.Contains(checksumOptions, name) || checksumOf(name) != nil {
			continue
		}
		if strings.HasPrefix(name, copySource) && !slices.Contains(served, copySource) {
			continue // Programs that copy in parts send the same headers with each step.
		}
		if value := listIn(h, name); value != "" && !slices.Contains(promises[at].kept, value) {
			return refuseHeader(name, value, promises[at].kept)
		}
	}
	return nil
}

// refuseHeader shows the value only if the header has accepted values, because otherwise it may be an encryption key.
func refuseHeader(name, value string, kept []string) error {
	what := "the header " + strings.ToLower(name)
	if len(kept) > 0 {
		what += ": " + protocol.Quote(value) + "; use " + strings.Join(kept, " or ")
	}
	return notImplemented(what)
}
