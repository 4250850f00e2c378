package report

import (
	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// CheckMigrated returns NotAdopted while the S3 settings of b are still objects in protocol.GatewayBucket. Until the
// leader has adopted them, b looks as if it had none.
func CheckMigrated(b client.Bucket) error {
	switch b.State {
	case client.BucketCreated, client.BucketImplicit, client.BucketAbsent:
		return nil
	default:
		return errNotMigrated()
	}
}

// CheckAttributesMigrated is CheckMigrated for the tags and the ACL of an object in b. b is zero if it is not known.
func CheckAttributesMigrated(b client.Bucket, o client.Object) error {
	switch {
	case b.State == client.BucketMarked, b.State == client.BucketAdopting:
		return errNotMigrated()
	case b.State == client.BucketImplicit && o.Labels != "":
		return protocol.Errorf(protocol.NotAdopted,
			"the tags and the ACL that an S3 client has set are missing until the bucket is permanent: `ashlar bucket set %s --owner ashlar`", b.Name)
	}
	return nil
}

func errNotMigrated() error {
	return protocol.Errorf(protocol.NotAdopted, "the S3 settings of this bucket are still being migrated; try again later, or see `ashlar doctor`")
}
