package state

import (
	"cmp"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func validateSetAttributes(q *pb.AttributesRequest) error {
	return cmp.Or(validateCall(q.Call), validateObjectName(q.Bucket, q.Name), protocol.CheckVersionID(q.VersionId), validateAttributeChange(q.Change))
}

func (f *request) addSetAttributes(q *pb.AttributesRequest) {
	c := q.Change
	f.addNumber(147).addVersionID(q.VersionId).addText(q.Bucket).addText(q.Name).addVersion(q.IfVersion).
		addFlag(c.GetReplaceTags()).addFlag(c.GetReplaceAcl()).addTagsAndACL(c.GetTags(), c.GetAcl()).addNumber(uint64(len(c.GetRemoveTags())))
	for _, key := range c.GetRemoveTags() {
		f.addText(key)
	}
}

// setAttributes changes the tags or the ACL of an object. The object keeps its version and its date, so
// running reads, preconditions and lifecycle rules do not notice.
func (a *applier) setAttributes(q *pb.AttributesRequest) *record.Result {
	return a.setAttributesAndOwner(q, nil)
}

// setAttributesAndOwner is setAttributes that can also change the object's owner, as imports need. If owner is nil, the
// owner is unchanged.
func (a *applier) setAttributesAndOwner(q *pb.AttributesRequest, owner *string) *record.Result {
	object := a.findVersion(q.Bucket, q.Name, q.VersionId)
	if object == nil || object.DeleteMarker {
		return a.refuseWith(notFoundError(q.Bucket, q.Name, q.VersionId))
	}
	if q.IfVersion != nil && !object.isAtVersion(q.VersionId, q.IfVersion) {
		return a.refuse(protocol.PreconditionFailed, "the object is at version %s, not %s", VersionFromPB(object.Version), VersionFromPB(q.IfVersion))
	}
	bucket, err := a.createdBucket(q.Bucket)
	if err != nil {
		return a.refuseWith(err)
	}
	changed, err := changeAttributes(AttributesOf(bucket, object.Object), q.Change)
	if err != nil {
		return a.refuseWith(err)
	}
	names := nameChanges(q.Change)
	if owner != nil {
		changed.Owner, names = *owner, append(names, "owner")
	}
	a.keepAdoption(q.Bucket, bucket)
	a.storeAttributes(object, changed, q.Change, false)
	a.addAuditRow(&pb.AuditRow{
		Kind: pb.AuditKind_AUDIT_KIND_ATTRIBUTES, Bucket: q.Bucket,
		Objects: []*pb.AuditObject{{Name: q.Name, Version: object.Version, VersionId: q.VersionId}}, Changed: names,
	})
	return a.success()
}

func nameChanges(c *pb.AttributeChange) (changed []string) {
	if changesTags(c) {
		changed = append(changed, "tags")
	}
	if c.GetReplaceAcl() {
		changed = append(changed, "acl")
	}
	return changed
}

func changesTags(c *pb.AttributeChange) bool {
	return c.GetReplaceTags() || len(c.GetRemoveTags())+len(c.GetTags().GetTags()) > 0
}
