package carry

// These verdicts are shared by the commands that copy within one cluster, which package metaserver/state implements.

var (
	ofTargetBucket = own("the target's bucket decides")
	newVersion     = own("the result is a new version")
	lockStays      = leftOut("a lock stays with its version, and a new version gets the bucket's default retention", "lock the new version with `ashlar lock`")
)

const (
	setACL       = "set it with PutObjectAcl, or use a bucket policy"
	allowOwner   = "allow the former owner with a bucket policy"
	sameBucket   = "if the bucket was not created anew or adopted since"
	trashOrOwner = sameBucket + ", from the trash or by the object's owner"
	notPublic    = ", and without public grants under BlockPublicAcls"
)

// Undelete describes which properties `ashlar undelete` preserves. The command restores an object version from the
// trash, or copies a noncurrent one.
var Undelete = within("undelete", VersionVerdicts{
	ACL:       carriedOnly(trashOrOwner+notPublic, setACL),
	Owner:     carriedOnly(trashOrOwner, allowOwner),
	VersionID: carriedOnly("from the trash with `--version-id`", "the command prints the new one"),
	Date:      carriedOnly("from the trash", "`ashlar ls --versions` shows the old one"),
})

// Restore describes which object properties `ashlar snapshot restore` preserves.
var Restore = within("snapshot restore", VersionVerdicts{
	ACL:   carriedOnly(sameBucket+notPublic, setACL),
	Owner: carriedOnly(sameBucket, allowOwner),
})

// Copy describes which object properties `ashlar cp` preserves within the cluster.
var Copy = within("cp", VersionVerdicts{
	ACL:   carriedOnly("within a bucket, by the object's owner, without `--at`"+notPublic, setACL),
	Owner: carriedOnly("within a bucket, by the object's owner, without `--at`", allowOwner),
})

// Move describes which object properties `ashlar mv` preserves.
var Move = within("mv", VersionVerdicts{
	ACL:   carriedOnly("within a bucket"+notPublic, setACL),
	Owner: carriedOnly("within a bucket", allowOwner),
})

// within describes a command that copies within one cluster. Properties absent from verdicts get the treatment common
// to all such commands.
func within(name string, verdicts VersionVerdicts) *Path {
	for p, v := range (VersionVerdicts{
		Content:     carried,
		ContentType: carried,
		Metadata:    carried,
		Checksums:   carried,
		Parts:       carried,
		Tags:        carriedOnly("from a created or adopted bucket, by a key that may read them", "set them with `ashlar tag set`"),
		Retention:   lockStays,
		LegalHold:   lockStays,
		VersionID:   newVersion,
		Date:        newVersion,
		Redundancy:  ofTargetBucket,
	}) {
		if _, has := verdicts[p]; !has {
			verdicts[p] = v
		}
	}
	return &Path{Name: name, Version: verdicts}
}
