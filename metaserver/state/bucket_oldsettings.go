package state

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Gateways of release 0.2 kept a bucket as objects of protocol.GatewayBucket:
//
//	bucket/BUCKET                                   the marker: the bucket exists
//	setting/BUCKET/bucket/KIND                      a setting of the bucket
//	setting/BUCKET/object/SHA-256 OF THE NAME/KIND  tags or an ACL, which override the object's labels
//
// This file has all of the state's code for this legacy format. The feature level does not cover gateways, so one that
// writes this format may run during an adoption (bucket_adopt.go), and long after it.
const (
	markerPrefix     = "bucket/"
	oldSettingPrefix = "setting/"
	// oldOwnerKey is the user metadata key in which the legacy format stores the owner of a bucket marker or an object.
	// It is absent for the default owner.
	oldOwnerKey = protocol.S3KeyPrefix + "owner"
	// maxOldBucketSettings is the number of kinds of bucket settings in the legacy format.
	maxOldBucketSettings = 5
)

// SetAsidePrefix replaces "setting/" in the name of a setting that an adoption could not copy. The object stays until an
// operator deletes it.
const SetAsidePrefix = "not-adopted/"

func keyMarker(bucket string) []byte { return keyObject(protocol.GatewayBucket, markerPrefix+bucket) }

func keyOldSettings(bucket string) []byte {
	return keyObject(protocol.GatewayBucket, oldSettingPrefix+bucket+"/")
}

func keyOldBucketSettings(bucket string) []byte { return append(keyOldSettings(bucket), "bucket/"...) }

// subjectOfOld returns the bucket that a legacy marker or settings object describes, or "" for any other object.
func subjectOfOld(bucket, name string) string {
	if bucket != protocol.GatewayBucket {
		return ""
	}
	if rest, found := strings.CutPrefix(name, oldSettingPrefix); found {
		subject, _, _ := strings.Cut(rest, "/")
		return subject
	}
	if subject, found := strings.CutPrefix(name, markerPrefix); found {
		return subject
	}
	return ""
}

// OldBucket is a bucket that the leader has to adopt, or whose legacy objects it has to delete.
type OldBucket struct {
	Name  string
	State pb.BucketState
	// HasOldObjects means that the bucket has a marker or legacy settings.
	HasOldObjects bool
}

// AwaitsAdoption reports whether the bucket exists, and is not adopted yet.
func (b OldBucket) AwaitsAdoption() bool {
	return b.State != pb.BucketState_BUCKET_STATE_CREATED && b.State != pb.BucketState_BUCKET_STATE_ABSENT
}

// OldBuckets returns the buckets that have legacy objects, by name. Until the cluster has CreatesRows, it adds the implicit
// buckets, whose objects may have ACLs in their labels. If there are none, it reads no bucket's row.
func OldBuckets(r Reader) (old []OldBucket, err error) {
	cluster, err := ClusterRow(r)
	if err != nil {
		return nil, err
	}
	subjects, err := listOldSubjects(r)
	if err != nil {
		return nil, err
	}
	names := slices.Clone(subjects)
	for after, more := "", !cluster.CreatesRows; more; more = after != "" {
		var page []string
		if page, after, err = listBucketNames(r, "", after, 0, false); err != nil {
			return nil, err
		}
		names = append(names, page...)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if validateCreatable(name) != nil {
			continue
		}
		b := OldBucket{Name: name}
		_, b.HasOldObjects = slices.BinarySearch(subjects, name)
		if b.State, err = FindBucketState(r, cluster, name); err != nil {
			return nil, err
		}
		if b.HasOldObjects || b.AwaitsAdoption() {
			old = append(old, b)
		}
	}
	return old, nil
}

// listOldSubjects returns the sorted names of the buckets that have a marker or legacy settings, some of them twice.
func listOldSubjects(r Reader) (names []string, err error) {
	for _, prefix := range []string{markerPrefix, oldSettingPrefix} {
		q := &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: prefix, Delimiter: "/"}
		for more := true; more; more = q.After != "" {
			page, err := ListObjects(r, q)
			if err != nil {
				return nil, err
			}
			found := page.Prefixes
			if prefix == markerPrefix {
				found = nil
				for _, o := range page.Objects {
					found = append(found, o.Name)
				}
			}
			for _, name := range found {
				names = append(names, SubjectOfOld(name))
			}
			q.After = page.Next
		}
	}
	slices.Sort(names)
	return names, nil
}

// SetAsideSettings returns the settings that adoptions could not copy, by bucket, with names such as "bucket/cors". It
// reads at most one page of them.
func SetAsideSettings(r Reader) (map[string][]string, error) {
	page, err := ListObjects(r, &pb.ListRequest{Bucket: protocol.GatewayBucket, Prefix: SetAsidePrefix})
	settings := map[string][]string{}
	for _, o := range page.GetObjects() {
		bucket, name, found := strings.Cut(strings.TrimPrefix(o.Name, SetAsidePrefix), "/")
		if found && protocol.CheckBucket(bucket) == nil {
			settings[bucket] = append(settings[bucket], name)
		}
	}
	return settings, err
}

// refuseOldGateway returns the error for accessing the legacy marker or settings object of a bucket whose settings are
// in the log. It must not be NotFound: an old gateway would then fall back to the ACL in the object's labels, which
// could make a private object public again.
func refuseOldGateway(subject string) error {
	return protocol.Errorf(protocol.Unsupported, "bucket %s has its settings in the log, and no longer in %s; upgrade this gateway",
		subject, protocol.GatewayBucket)
}

// guardOldRead refuses a lookup of a legacy marker or settings object if the bucket that it describes has its settings
// in the log.
func guardOldRead(r Reader, bucket, name string) error {
	subject := subjectOfOld(bucket, name)
	if subject == "" {
		return nil
	}
	row, err := BucketRow(r, subject)
	if err == nil && IsCreated(row) {
		err = refuseOldGateway(subject)
	}
	return err
}

// guardOldWrite refuses to store or delete a legacy marker or settings object if its bucket's settings are in the log,
// or are being migrated to it. The write would be acknowledged, but have no effect.
func (a *applier) guardOldWrite(bucket, name string) error {
	subject := subjectOfOld(bucket, name)
	if subject == "" {
		return nil
	}
	switch row := a.bucketRow(subject); {
	case row.Frozen:
		return protocol.Errorf(protocol.Busy,
			"the settings of bucket %s cannot change while it is adopted; try again", subject)
	case IsCreated(row):
		return refuseOldGateway(subject)
	}
	return nil
}

// mayChangeOld reports whether a prefix job may store or delete legacy markers or settings. Such a job and a settings
// migration never run at the same time.
func mayChangeOld(job *record.PrefixJob) bool {
	return CoversOld(job.Copy.GetToBucket(), job.Copy.GetToPrefix()) || (job.Copy == nil || job.Copy.Moves) && CoversOld(job.Bucket, job.Prefix)
}

// CoversOld reports whether a name with this prefix can be that of a gateway's marker or old setting.
func CoversOld(bucket, prefix string) bool {
	overlaps := func(other string) bool { return strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) }
	return bucket == protocol.GatewayBucket && (overlaps(markerPrefix) || overlaps(oldSettingPrefix))
}

// readOldSettings returns the first objects whose keys begin with prefix, from the key lower on.
func (a *applier) readOldSettings(prefix, lower []byte, limit int) (page []named) {
	a.noteError(scanRowsBetween(a, lower, prefixEnd(prefix), func(key []byte, o *record.Object) bool {
		_, name := splitObjectKey(key)
		page = append(page, named{name: name, object: o})
		return len(page) < limit
	}))
	return page
}

// removeOld deletes a bucket's legacy marker object, and up to limit legacy settings objects whose keys begin with
// prefix.
func (a *applier) removeOld(bucket string, prefix []byte, limit int) {
	old := a.readOldSettings(prefix, prefix, limit)
	if marker := a.findObject(keyMarker(bucket)); marker != nil {
		old = append(old, named{name: markerPrefix + bucket, object: marker})
	}
	row := &pb.AuditRow{Kind: pb.AuditKind_AUDIT_KIND_DELETE, Bucket: protocol.GatewayBucket}
	for _, n := range old {
		row.Objects = append(row.Objects, a.removeObject(protocol.GatewayBucket, n.name, n.object, pb.TrashCause_TRASH_CAUSE_DELETED))
	}
	if len(old) > 0 {
		a.addAuditRow(row)
	}
}

// oldOwner returns the owner that the metadata of a marker or an object names.
func oldOwner(o *record.Object) string {
	for _, m := range o.UserMetadata {
		if m.Key == oldOwnerKey {
			return m.Value
		}
	}
	return ""
}

// oldAttributes decodes the attributes that earlier gateways stored in an object's labels and metadata, or returns nil.
// Other labels are ignored.
func oldAttributes(o *record.Object) *pb.Attributes {
	owner, data := oldOwner(o), o.Labels.GetData()
	if owner == "" && len(data) == 0 {
		return nil
	}
	out := &pb.Attributes{Owner: owner}
	if len(data) == 0 {
		return out
	}
	var labels struct {
		Tags struct {
			TagSet struct{ Tag []struct{ Key, Value string } }
		}
		ACL []struct{ To, Permission string }
	}
	if json.Unmarshal(data, &labels) != nil {
		return out
	}
	var tags []*pb.Meta
	for _, t := range labels.Tags.TagSet.Tag {
		tags = append(tags, &pb.Meta{Key: t.Key, Value: t.Value})
	}
	if protocol.CheckTags(tags, protocol.MaxObjectTags) == nil {
		out.Tags = knownTags(tags)
	}
	acl := &pb.ACL{}
	for _, g := range labels.ACL {
		acl.Entries = append(acl.Entries, &pb.ACLEntry{Grantee: g.To, Permission: g.Permission})
	}
	if labels.ACL != nil && protocol.CheckACL(acl.Entries) == nil {
		out.Acl = acl
	}
	return out
}
