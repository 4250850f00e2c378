package carry

var ifNodesFit = carriedOnly("if the nodes of the new cluster fit it", "set it with `ashlar bucket set`")

// Export describes what `ashlar export` preserves. A property counts as preserved if `ashlar import` restores it into a
// new bucket.
var Export = &Path{
	Name: "export",
	Bucket: BucketVerdicts{
		BucketOwner:       carried,
		Versioning:        carried,
		ObjectLock:        carried,
		DefaultRetention:  carried,
		PublicAccessBlock: carried,
		Ownership:         carried,
		Policy:            carried,
		BucketACL:         carried,
		CORS:              carried,
		Website:           carriedOnly("if it would not show an unpublished draft", "run `ashlar website publish`, and import again"),
		WebsiteSnapshot:   leftOut("snapshots stay in their cluster", "run `ashlar website publish` after the import"),
		BucketTags:        carried,
		Lifecycle:         carried,
		Notifications:     carriedOnly("if their webhook is registered here", "run `ashlar webhook set` before the last import"),
		Encryption:        carried,
		Quota:             carried,
		Trash:             carried,
		SnapshotSchedule:  carried,
		Feed:              carried,
		BucketRedundancy:  ifNodesFit,
		CodeWrites:        ifNodesFit,
		BlockSize:         carried,
		Cut:               carried,
		Compression:       carried,
		Published:         leftOut("snapshots stay in their cluster", "take and publish one after the import"),
	},
	Version: VersionVerdicts{
		Content:     carried,
		ContentType: carried,
		Metadata:    carried,
		Checksums:   carried,
		Parts:       carried,
		Tags:        carried,
		ACL:         carried,
		Owner:       carried,
		Retention:   carried,
		LegalHold:   carried,
		VersionID:   carried,
		Date:        carried,
		Redundancy:  ofTargetBucket,
	},
}
