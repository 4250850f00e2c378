package carry

var (
	setAtTarget  = leftOut("the second site has its own settings", "set it there")
	privateThere = leftOut("the second site is private", "allow the same with a bucket policy there")
)

// Replicate is `ashlar replicate`.
var Replicate = &Path{
	Name: "replicate",
	Bucket: BucketVerdicts{
		BucketOwner:       setAtTarget,
		Versioning:        carried,
		ObjectLock:        carried,
		DefaultRetention:  setAtTarget,
		PublicAccessBlock: setAtTarget,
		Ownership:         setAtTarget,
		Policy:            setAtTarget,
		BucketACL:         privateThere,
		CORS:              setAtTarget,
		BucketTags:        setAtTarget,
		Lifecycle:         setAtTarget,
		Notifications:     setAtTarget,
		Quota:             setAtTarget,
		Trash:             own("`--trash` sets that of the second site"),
		SnapshotSchedule:  setAtTarget,
		Feed:              own("each site has its own feed"),
		BucketRedundancy:  own("it depends on the nodes of each site"),
		BlockSize:         setAtTarget,
		Published:         leftOut("snapshots stay in their cluster", "take and publish one at the second site"),
	},
	Version: VersionVerdicts{
		Content:     carried,
		ContentType: carried,
		Metadata:    carried,
		Checksums:   carried,
		Parts:       carried,
		Tags:        carried,
		ACL:         privateThere,
		Owner:       leftOut("objects belong to the bucket's owner at the second site", "allow other owners with a bucket policy there"),
		Retention:   carried,
		LegalHold:   carried,
		VersionID:   carried,
		Date:        carried,
		Redundancy:  ofTargetBucket,
	},
}
