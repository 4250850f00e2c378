package legacy

import (
	"cmp"
	"encoding/json"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/protocol"
)

// keyOwner is the metadata key of an object that someone other than the bucket's owner has stored.
const keyOwner = protocol.S3KeyPrefix + "owner"

// RemoveOwner removes the owner from metadata that was taken from another object.
func RemoveOwner(metadata map[string]string) { delete(metadata, keyOwner) }

// ApplyLabels returns an object or a multipart upload with the tags, the ACL and the owner that were stored with it in
// the legacy format. In a created bucket, the metaservers do that. Labels that no gateway has written are ignored.
func ApplyLabels(o client.Object) client.Object {
	o.Owner = cmp.Or(o.Owner, o.UserMetadata[keyOwner])
	if o.Labels == "" {
		return o
	}
	labels, _ := decode[struct {
		Tags *tagging
		ACL  []grant
	}](json.RawMessage(o.Labels))
	if labels.Tags != nil {
		o.Tags = labels.Tags.toTags()
	}
	if labels.ACL != nil {
		o.ACL = toACL(labels.ACL)
	}
	return o
}
