package s3_test

// The samples of TestModel. Each shows that a member is read: the response or the stored state differs without it. The
// tests of each feature check what exactly it does.

// requiredValues has the members that a request needs, unless their value can be 1.
var requiredValues = map[string]string{"?uploadId": "$UPLOAD", "x-amz-copy-source": "$BUCKET/source", "x-amz-object-attributes": "ObjectParts"}

const replacing = " x-amz-metadata-directive=REPLACE"

// memberSamples are added to the plain request of any operation. Each is the sample of its first member.
var memberSamples = []string{
	"cache-control=no-store" + replacing, "content-disposition=inline" + replacing, "content-encoding=br" + replacing,
	"content-language=fi" + replacing, "content-type=text/x-sample" + replacing, "expires=never" + replacing, "x-amz-meta-=red" + replacing,
	"x-amz-metadata-directive=REPLACE x-amz-meta-=red", "x-amz-tagging=a=b x-amz-tagging-directive=REPLACE", "x-amz-tagging-directive=OTHER",
	"x-amz-storage-class=REDUCED_REDUNDANCY", "x-amz-website-redirect-location=/other", "x-amz-acl=authenticated-read",

	`if-match="other"`, "if-none-match=*", "if-modified-since=$FUTURE", "if-unmodified-since=$PAST", "range=bytes=0-1",
	`x-amz-copy-source-if-match="other"`, "x-amz-copy-source-if-none-match=*", "x-amz-copy-source-if-modified-since=$FUTURE",
	"x-amz-copy-source-if-unmodified-since=$PAST", "x-amz-copy-source-range=bytes=0-1",
	"x-amz-expected-bucket-owner=other", "x-amz-source-expected-bucket-owner=other", "x-amz-mp-object-size=99",

	"content-md5=AAAAAAAAAAAAAAAAAAAAAA==", "x-amz-checksum-algorithm=SHA1", "x-amz-checksum-type=FULL_OBJECT x-amz-checksum-algorithm=CRC32",
	"x-amz-checksum-mode=ENABLED", "x-amz-checksum-crc32=AAAAAA==", "x-amz-checksum-crc32c=AAAAAA==", "x-amz-checksum-crc64nvme=AAAAAAAAAAA=",
	"x-amz-checksum-md5=AAAAAAAAAAAAAAAAAAAAAA==", "x-amz-checksum-sha1=wrong", "x-amz-checksum-sha256=wrong", "x-amz-checksum-sha512=wrong",
	"x-amz-checksum-xxhash3=AAAAAAAAAAA=", "x-amz-checksum-xxhash64=AAAAAAAAAAA=", "x-amz-checksum-xxhash128=AAAAAAAAAAAAAAAAAAAAAA==",

	"x-amz-object-lock-mode=COMPLIANCE x-amz-object-lock-retain-until-date=$SOON", "x-amz-object-lock-legal-hold=ON",
	"x-amz-object-lock-retain-until-date=$SOON x-amz-object-lock-mode=COMPLIANCE",
	"x-amz-bucket-object-lock-enabled=true", "x-amz-object-ownership=ObjectWriter", "x-amz-transition-default-minimum-object-size=varies_by_storage_class",

	"x-amz-server-side-encryption=AES128", "x-amz-server-side-encryption-customer-algorithm=AES256",
	"x-amz-server-side-encryption-customer-key=short", "x-amz-server-side-encryption-customer-key-md5=short",
	"x-amz-copy-source-server-side-encryption-customer-algorithm=AES256", "x-amz-copy-source-server-side-encryption-customer-key=short",
	"x-amz-copy-source-server-side-encryption-customer-key-md5=short",

	"?versionId=null", "?partNumber=2", "?response-cache-control=a", "?response-content-disposition=a", "?response-content-encoding=a",
	"?response-content-language=a", "?response-content-type=a", "?response-expires=a",

	"?prefix=z", "?delimiter=o", "?encoding-type=url", "?marker=z", "?start-after=z", "?continuation-token=!", "?fetch-owner=true",
	"?key-marker=z", "?version-id-marker=null ?key-marker=$OBJECT", "?upload-id-marker=0 ?key-marker=$OBJECT", "?part-number-marker=1",
	"?max-keys=0", "?max-uploads=0", "?max-parts=0", "?max-buckets=1", "?bucket-region=other", "?annotation-prefix=a",
	"x-amz-max-parts=0", "x-amz-part-number-marker=1",
}

const (
	samplePart      = "/Part/PartNumber=1 /Part/ETag=$ETAG"
	sampleRule      = "/Rule/ID=rule /Rule/Status=Enabled"
	sampleExpiry    = sampleRule + " /Rule/Expiration/Days=1"
	sampleLock      = "/ObjectLockEnabled=Enabled /Rule/DefaultRetention/Mode=GOVERNANCE"
	sampleIndex     = "/IndexDocument/Suffix=index.html"
	sampleRouting   = " /RoutingRules/RoutingRule"
	sampleGrant     = "/AccessControlList/Grant/Permission=READ /AccessControlList/Grant/Grantee"
	sampleQueue     = " /QueueConfiguration"
	sampleFilterAnd = " /Rule/Filter/And"
)

var (
	aclSamples = []string{
		sampleGrant + "/URI=http://acs.amazonaws.com/groups/global/AuthenticatedUsers", sampleGrant + "/ID=ashlar",
		"/Owner/ID=other " + sampleGrant + "/ID=ashlar", "x-amz-acl=authenticated-read",
	}
	tagSamples = []string{"/TagSet/Tag/Key=a /TagSet/Tag/Value=b"}
)

// operationSamples have the bodies. The first of an operation is its plain request, which must succeed.
var operationSamples = map[string][]string{
	"PutObject": {"body=content"}, "UploadPart": {"body=content"},
	"PutBucketAcl": aclSamples, "PutObjectAcl": aclSamples, "PutBucketTagging": tagSamples, "PutObjectTagging": tagSamples,
	"CreateBucket": {"/Tags/Tag/Key=a /Tags/Tag/Value=b"},
	"CompleteMultipartUpload": {
		samplePart, samplePart + " /Part/ChecksumCRC32=wrong", samplePart + " /Part/ChecksumCRC32C=wrong", samplePart + " /Part/ChecksumCRC64NVME=wrong",
		samplePart + " /Part/ChecksumSHA1=wrong", samplePart + " /Part/ChecksumSHA256=wrong", samplePart + " /Part/ChecksumSHA512=wrong",
		samplePart + " /Part/ChecksumMD5=wrong", samplePart + " /Part/ChecksumXXHASH64=wrong", samplePart + " /Part/ChecksumXXHASH3=wrong",
		samplePart + " /Part/ChecksumXXHASH128=wrong",
	},
	"DeleteObject": {"", "?versionId=$VERSION x-amz-bypass-governance-retention=true"},
	"DeleteObjects": {
		"/Object/Key=$OBJECT", "/Object/Key=$OBJECT /Quiet=true", "/Object/Key=$OBJECT /Object/ETag=other", "/Object/Key=$OBJECT /Object/Size=1",
		"/Object/Key=$OBJECT /Object/VersionId=$VERSION x-amz-bypass-governance-retention=true",
	},
	"PutObjectLegalHold": {"/Status=ON"},
	"PutObjectRetention": {"/Mode=GOVERNANCE /RetainUntilDate=$LATER", "/Mode=GOVERNANCE /RetainUntilDate=$SOON x-amz-bypass-governance-retention=true"},

	"PutObjectLockConfiguration": {sampleLock + " /Rule/DefaultRetention/Days=1", sampleLock + " /Rule/DefaultRetention/Years=1"},
	"PutBucketVersioning":        {"/Status=Enabled"},
	"PutBucketOwnershipControls": {"/Rule/ObjectOwnership=ObjectWriter"},
	"PutPublicAccessBlock":       {"/BlockPublicAcls=true /IgnorePublicAcls=true /BlockPublicPolicy=true /RestrictPublicBuckets=true"},
	"PutBucketEncryption":        {"/Rule/BucketKeyEnabled=true", "/Rule/ApplyServerSideEncryptionByDefault/SSEAlgorithm=AES256"},

	"PutBucketPolicy": {`body={"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::$BUCKET/*"}]}`},
	"PutBucketCors": {
		"/CORSRule/ID=a /CORSRule/AllowedMethod=GET /CORSRule/AllowedOrigin=* /CORSRule/AllowedHeader=a /CORSRule/ExposeHeader=a /CORSRule/MaxAgeSeconds=1",
	},
	"PutBucketLifecycleConfiguration": {
		sampleExpiry + " /Rule/Prefix=a", sampleRule + " /Rule/Expiration/Date=2500-01-01T00:00:00Z",
		sampleRule + " /Rule/Expiration/ExpiredObjectDeleteMarker=true", sampleRule + " /Rule/AbortIncompleteMultipartUpload/DaysAfterInitiation=1",
		sampleRule + " /Rule/NoncurrentVersionExpiration/NoncurrentDays=1 /Rule/NoncurrentVersionExpiration/NewerNoncurrentVersions=1",
		sampleExpiry + " /Rule/Filter/Prefix=a", sampleExpiry + " /Rule/Filter/Tag/Key=a /Rule/Filter/Tag/Value=b",
		sampleExpiry + " /Rule/Filter/ObjectSizeGreaterThan=1", sampleExpiry + " /Rule/Filter/ObjectSizeLessThan=9",
		sampleExpiry + sampleFilterAnd + "/Prefix=a" + sampleFilterAnd + "/Tag/Key=a" + sampleFilterAnd + "/Tag/Value=b" +
			sampleFilterAnd + "/ObjectSizeGreaterThan=1" + sampleFilterAnd + "/ObjectSizeLessThan=9",
	},
	"PutBucketNotificationConfiguration": {
		sampleQueue + "/Id=a" + sampleQueue + "/Queue=arn:ashlar:sqs::hook:webhook" + sampleQueue + "/Event=s3:ObjectCreated:*" +
			sampleQueue + "/Filter/S3Key/FilterRule/Name=prefix" + sampleQueue + "/Filter/S3Key/FilterRule/Value=a",
	},
	"PutBucketWebsite": {
		sampleIndex + " /ErrorDocument/Key=404.html", "/RedirectAllRequestsTo/HostName=example.com /RedirectAllRequestsTo/Protocol=https",
		sampleIndex + sampleRouting + "/Condition/HttpErrorCodeReturnedEquals=404" + sampleRouting + "/Condition/KeyPrefixEquals=a" +
			sampleRouting + "/Redirect/HostName=example.com" + sampleRouting + "/Redirect/HttpRedirectCode=302" +
			sampleRouting + "/Redirect/Protocol=https" + sampleRouting + "/Redirect/ReplaceKeyPrefixWith=b",
		sampleIndex + sampleRouting + "/Redirect/ReplaceKeyWith=b",
	},
}
