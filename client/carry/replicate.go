package carry

import "github.com/ashlar/ashlar/protocol"

var atPromotion = carriedOnly("at the promotion", "run `ashlar replicate promote`")

// Replicate describes which bucket and object properties `ashlar replicate` preserves.
var Replicate = &Path{
	Name: "replicate",
	Bucket: BucketVerdicts{
		BucketOwner:       carried,
		Versioning:        carried,
		ObjectLock:        carried,
		DefaultRetention:  carried,
		PublicAccessBlock: atPromotion,
		Ownership:         atPromotion,
		Policy:            carriedOnly("at the promotion, though a Deny applies at once", atPromotion.Advice),
		BucketACL:         atPromotion,
		CORS:              atPromotion,
		Website:           carriedOnly("at the promotion, if it would not show an unpublished draft", "run `ashlar website publish`, and promote again"),
		WebsiteSnapshot:   leftOut("snapshots stay in their cluster", "run `ashlar website publish` at the second site"),
		BucketTags:        atPromotion,
		Lifecycle:         atPromotion,
		Notifications:     carriedOnly("at the promotion, if the webhooks exist", "add them, and run `ashlar replicate promote`"),
		Encryption:        atPromotion,
		Quota:             atPromotion,
		Trash:             carriedOnly("at the promotion, if it is longer than `--trash`", atPromotion.Advice),
		SnapshotSchedule:  atPromotion,
		Feed:              atPromotion,
		BucketRedundancy:  own("it depends on the nodes of each site"),
		CodeWrites:        carriedOnly("if the bucket there has an erasure code", "give it one, with `--code-writes on`"),
		BlockSize:         atPromotion,
		Cut:               atPromotion,
		Compression:       carried,
		Published:         leftOut("snapshots stay in their cluster", "take and publish one at the second site"),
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

// Fingerprint hashes the property's name and x's value of it. A replication target stores the hash to distinguish
// settings copied from the source from those set locally.
func (p *Property[T]) Fingerprint(x T) []byte {
	sum := protocol.HashOf([]byte(p.Name + "\x00" + p.value(x)))
	return sum[:]
}
