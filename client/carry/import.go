package carry

var (
	notInS3     = leftOut("the S3 API does not expose it", "set it with `ashlar bucket set`")
	foreignACLs = leftOut("the ids of another store mean nothing here", "allow the same with a bucket policy")
	ifValid     = carriedOnly("as far as Ashlar accepts it from a client", "write the object again if you need it")
)

// Import describes which bucket and object properties `ashlar import` preserves.
var Import = &Path{
	Name: "import",
	Bucket: BucketVerdicts{
		BucketOwner:       leftOut("the ids of another store mean nothing here", "set it with `ashlar bucket set`"),
		Versioning:        carried,
		ObjectLock:        carried,
		DefaultRetention:  carried,
		PublicAccessBlock: carried,
		Ownership:         carried,
		Policy:            carried,
		BucketACL:         foreignACLs,
		CORS:              carried,
		Website:           carried,
		WebsiteSnapshot:   leftOut("the S3 API does not expose it", "run `ashlar website publish`"),
		BucketTags:        carried,
		Lifecycle:         carried,
		Notifications:     carriedOnly("if their webhook is registered here", "run `ashlar webhook set` before the last import"),
		Quota:             carriedOnly("from MinIO", "set it with `ashlar bucket set`"),
		Encryption:        carriedOnly("if this cluster requires encryption, with SSE-S3 in place of SSE-KMS", "the import needs `--allow-unencrypted`"),
		Trash:             notInS3,
		SnapshotSchedule:  notInS3,
		Feed:              notInS3,
		BucketRedundancy:  notInS3,
		CodeWrites:        notInS3,
		BlockSize:         notInS3,
		Cut:               notInS3,
		Compression:       notInS3,
		Published:         own("it arrives as an ordinary bucket"),
	},
	Version: VersionVerdicts{
		Content:     carried,
		ContentType: ifValid,
		Metadata:    ifValid,
		Checksums:   carried,
		Parts:       carriedOnly("if the source reports it", "a read by partNumber gets the object as one part"),
		Tags:        ifValid,
		ACL:         foreignACLs,
		Owner:       foreignACLs,
		Retention:   carried,
		LegalHold:   carried,
		VersionID:   carried,
		Date:        carried,
		Redundancy:  ofTargetBucket,
	},
}
