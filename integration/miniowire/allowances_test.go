//go:build scenarios

package miniowire

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// allowance is an intended difference in the replay of a recorded request.
type allowance struct {
	// manual has the words with which the manual lists it. It is empty if the SDKs give the same result in either case.
	manual string
	// request and facts match the lines of the failure that the test would report otherwise. The request is followed by
	// " in " and the title of its recording.
	request, facts *regexp.Regexp
}

func allow(manual, request, facts string) *allowance {
	return &allowance{manual, regexp.MustCompile(request), regexp.MustCompile(facts)}
}

const notImplemented = `, Ashlar: status=501 NotImplemented$`

var allowances = []*allowance{
	allow("| PutBucketReplication | no |", `^PUT \S+\?replication=? `, notImplemented),
	allow("| DeleteBucketReplication | always off |", `^DELETE \S+\?replication=? `, `, Ashlar: status=204$`),
	allow("| RestoreObject | no |", `^POST \S+\?restore`, notImplemented),
	allow("| SelectObjectContent | no |", `^POST \S+\?select`, notImplemented),
	allow("| UpdateObjectEncryption | no |", `^PUT \S+/a\?encryption`, notImplemented),
	allow("| DeleteObjectAnnotation | no |", `^DELETE \S+\?annotation`, notImplemented),
	// MinIO does not know annotations, and returns the object.
	allow("| GetObjectAnnotation | always off |", `^GET \S+annotationName`, `, Ashlar: status=404 NoSuchAnnotation$`),
	allow("| ListObjectAnnotations | always off |", `^GET \S+\?annotation= `, `^MinIO: [^ ]+=[^ ]+(, CRC .*)?$|^Ashlar: ListObjectAnnotationsOutput/`),
	allow("new annotations and appends", `^PUT (\S+\?annotation|.*x-amz-write-offset-bytes)`, notImplemented),
	allow("an archive that MinIO would unpack", `x-amz-meta-snowball-auto-extract`, notImplemented),
	allow("- SSE-KMS", `aws:kms`, notImplemented),
	allow("without transitions", `<Transition>`, notImplemented),
	allow("and `--expire-all-object-versions`", `<ExpiredObjectAllVersions>true`, `, Ashlar: status=(400|501) `),
	allow("A part that was copied from a range has no MD5", ` in compose_object$`, `(?i)etag=`),
	allow("a write with an unknown parameter that has no value", `^(PUT|DELETE) \S+[?&](qos|minio-inventory|replication-reset)`, notImplemented),
	allow("with a `versionId` that is not empty", `^PUT \S+\?versionId=[^& ]+ `, notImplemented),
	allow("work once the bucket has a feed", `^GET /\$\S+events=`, `, Ashlar: status=400 InvalidRequest$`),
	allow("Each command watches one bucket", `^GET /\?events=`, `, Ashlar: status=400 InvalidRequest$`),
	allow("every object and bucket reports `AES256`", ``, `^Ashlar: (.*encryption=AES256$|bucket ServerSideEncryptionConfiguration/)`),
	allow("every object and bucket reports `AES256`", `^GET \S+\?encryption`, `^MinIO: status=404 .*, Ashlar: status=200$`),
	allow("`NextVersionIdMarker` is a position in the listing", `versions`, `^Ashlar: ListVersionsResult/NextVersionIdMarker=`),
	allow("| `x-minio-force-delete` for a folder", `x-minio-force-delete`, `, Ashlar: status=(400 InvalidRequest|409 BucketNotEmpty|404 NoSuchBucket)$`),
	allow("| `x-minio-force-create` for a bucket that exists", `x-minio-force-create`, `, Ashlar: status=409 `),
	allow("| `x-minio-source-*` in a write", `^(PUT|POST|DELETE) .*x-minio-source-`, notImplemented),
	allow("the status of MinIO's replication, QoS and inventory", `^GET \S+[?&](replication-|qos|minio-inventory)`, notImplemented),
	allow("| `x-minio-extract`", `x-minio-extract`, `, Ashlar: status=501`),
	allow("| `x-minio-fanout-list`", `(?i)fanout`, `, Ashlar: status=(403|501) `),
	allow("| versioning with `ExcludedPrefixes`", `(?i)<ExcludedPrefixes>|<ExcludeFolders>true|<PurgeOnDelete>|<MfaDelete>Enabled`, notImplemented),
	allow("| lifecycle rules with `DelMarkerExpiration`", `<(DelMarkerExpiration|AllVersionsExpiration|Compression)>`, `, Ashlar: status=400 MalformedXML$`),
	allow("| events of replication", `s3:(Replication|Scanner):`, `, Ashlar: status=400 InvalidArgument$`),
	allow("has `ObjectParts` only for a multipart object", `^GET \S+\?attributes`, `^MinIO: \S+/(ObjectParts/|Checksum/)`),
	allow(s3Headers, ``, `^Ashlar: (.* )?x-amz-(abort-.*|bucket-region|checksum-type|copy-source-version-id|transition-default-.*|website-redirect-location)=`),
	allow(s3Headers, ``, `^Ashlar: (x-amz-version-id=|.* x-amz-version-id=null)`),
	// The SDKs turn the codes of a 404 into results, so those must be equal.
	allow(s3Errors, `^DELETE `, `^MinIO: status=40[05] .*, Ashlar: status=40[0359] `),
	allow(s3Errors, `^PUT \S+\?lifecycle`, `^MinIO: status=400 .*, Ashlar: status=400 `),
	allow(s3Errors, `^GET `, `^MinIO: status=400 NoSuchObjectLockConfiguration, Ashlar: status=404 NoSuchObjectLockConfiguration$`),
	allow(s3Errors, `^POST \S+lambdaArn`, `^MinIO: status=400 BadRequest`+notImplemented),
	allow(takesMore, `\?cors`, `^MinIO: status=(501|404) .*, Ashlar: status=20.$|^Ashlar: bucket CORSConfiguration/`),
	allow(takesMore, `x-amz-checksum-(sha512|xxhash3)`, `^MinIO: status=400 .*, Ashlar: status=200$|^Ashlar: a\[0\] `),
	allow("keeps the tags in `CreateBucket`", `<CreateBucketConfiguration.*<Tags>`, `^Ashlar: bucket Tagging/`),
	// The SDKs take the checksum of a completed upload from the body.
	allow("", `^POST \S+uploadId=`, `^MinIO: x-amz-checksum-`),
	// For the SDKs, a missing legal hold is one that is off.
	allow("", `\?legal-hold`, `^MinIO: (status=400 NoSuchObjectLockConfiguration, Ashlar: status=200|.* x-amz-object-lock-legal-hold=OFF)$`),
}

// unimportant matches the differences that any request may have, and that need no entry in the manual.
var unimportant = regexp.MustCompile(strings.Join([]string{
	// Ashlar honours or reports members of S3 that MinIO drops.
	`^Ashlar: .*/(AbortIncompleteMultipartUpload/\w+|BucketRegion|Checksum\w+|Grantee/(ID|DisplayName))=`,
	`^Ashlar: .*x-amz-checksum-(crc|sha)\w+=`,
	// MinIO reports the parameters of its erasure coding.
	`^MinIO: \S+/Internal/[KM]=`,
}, "|"))

func TestManualListsAllowances(t *testing.T) {
	var manual string
	for _, name := range []string{"reference/s3-differences.md", "reference/s3.md", "use/watch.md", "reference/minio-mode.md"} {
		page, err := os.ReadFile("../../docs/" + name)
		if err != nil {
			t.Fatal(err)
		}
		manual += string(page)
	}
	for _, a := range allowances {
		if !strings.Contains(manual, a.manual) {
			t.Errorf("the test allows a difference for %q, but the manual does not say %q", a.request, a.manual)
		}
	}
}
