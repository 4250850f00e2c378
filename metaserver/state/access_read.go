package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// AccessRules returns the access rules of the bucket with this row. A policy that this build cannot read denies
// everything.
func AccessRules(r Reader, bucket string, row *record.Bucket) (*access.Bucket, error) {
	rules := &access.Bucket{Owner: protocol.DefaultOwner}
	if IsCreated(row) {
		rules.Owner, rules.IsVersioned = BucketOwner(row), row.Versioning != pb.Versioning_VERSIONING_OFF
		rules.PreviousOwners = row.PreviousOwners
	}
	var settings []*pb.BucketSetting
	for _, k := range settingKinds {
		if !k.decidesAccess || !HasSetting(row, k.kind) {
			continue
		}
		setting, err := BucketSetting(r, bucket, k.kind)
		if err != nil {
			return nil, err
		}
		settings = append(settings, &pb.BucketSetting{Kind: k.kind, Value: setting.GetValue()})
	}
	setAccessRules(rules, bucket, settings)
	return rules, nil
}

// setAccessRules applies all settings of a bucket to its rules. Until its promotion, a replica is also limited by the
// settings of its source. If the source's policy is hidden from the replication, only operators have access.
func setAccessRules(rules *access.Bucket, bucket string, settings []*pb.BucketSetting) {
	setRulesOrDenyAll(rules, bucket, settings)
	if !rules.IsStandby {
		return
	}
	standby := standbyOf(settings...) // If it is malformed, the rules deny everything already.
	var source access.Bucket
	setRulesOrDenyAll(&source, bucket, standby.GetSource().GetSettings())
	if slices.Contains(standby.Unknown, pb.SettingKind_SETTING_KIND_POLICY) {
		source.Policy = access.DenyUnknown()
	}
	rules.LimitBySource(&source)
}

func setRulesOrDenyAll(rules *access.Bucket, bucket string, settings []*pb.BucketSetting) {
	for _, s := range settings {
		if SetAccessRule(rules, bucket, s) != nil {
			rules.Policy = access.DenyAll()
			return
		}
	}
}

// SetAccessRule changes rules as the setting s would. It fails if the value is invalid.
func SetAccessRule(rules *access.Bucket, bucket string, s *pb.BucketSetting) (err error) {
	switch s.Kind {
	case pb.SettingKind_SETTING_KIND_POLICY:
		if rules.Policy = nil; !s.Remove {
			rules.Policy, err = access.ParseBucketPolicy(s.Value, bucket)
		}
	case pb.SettingKind_SETTING_KIND_ACL:
		var acl pb.ACL
		err = decodeSetting("acl", s.Value, &acl)
		rules.ACL = aclEntries(&acl)
	case pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK:
		var b pb.PublicAccessBlock
		err = decodeSetting("public-access-block", s.Value, &b)
		rules.BlockPublicACLs, rules.IgnorePublicACLs = b.BlockPublicAcls, b.IgnorePublicAcls
		rules.BlockPublicPolicy, rules.RestrictPublicBuckets = b.BlockPublicPolicy, b.RestrictPublicBuckets
	case kindStandby:
		var standby pb.Standby
		err = decodeSetting("standby", s.Value, &standby)
		rules.IsStandby = !s.Remove && !standby.Promoted
	case pb.SettingKind_SETTING_KIND_OWNERSHIP:
		rules.Ownership = string(s.Value)
	}
	return err
}

func aclEntries(acl *pb.ACL) (entries []access.ACLEntry) {
	for _, e := range acl.GetEntries() {
		entries = append(entries, access.ACLEntry{Grantee: e.GetGrantee(), Permission: e.GetPermission()})
	}
	return entries
}

// AccessOf extracts the attributes that authorization uses.
func AccessOf(at *pb.Attributes) *access.Object {
	o := &access.Object{Owner: at.GetOwner(), ACL: aclEntries(at.GetAcl())}
	for _, t := range at.GetTags().GetTags() {
		o.Tags = append(o.Tags, access.Fact{Key: t.GetKey(), Value: t.GetValue()})
	}
	return o
}

// ObjectAccess returns the attributes of an object that authorization uses, or nil if there is no such object.
func ObjectAccess(r Reader, checked *record.CheckedObject) (*access.Object, error) {
	o, err := findCheckedObject(r, checked)
	if o == nil || err != nil {
		return nil, err
	}
	at, err := lookupAttributes(r, checked.Bucket, o)
	return AccessOf(at), err
}

// PastObjectAccess returns the authorization attributes that an object had at the metadata version at.
func PastObjectAccess(r Reader, bucket, name string, at protocol.Version) (*access.Object, error) {
	return readPastAccess(r, bucket, name, at, FindAt)
}

// LastObjectAccess returns the last authorization attributes of the object that had this name at the metadata version at.
func LastObjectAccess(r Reader, bucket, name string, at protocol.Version) (*access.Object, error) {
	return readPastAccess(r, bucket, name, at, findRowAt)
}

func readPastAccess(r Reader, bucket, name string, at protocol.Version, find pastFinder) (*access.Object, error) {
	o, err := find(r, bucket, name, at)
	if o == nil || err != nil {
		return nil, err
	}
	attributes, err := lookupAttributes(r, bucket, o)
	return AccessOf(attributes), err
}

func findCheckedObject(r Reader, checked *record.CheckedObject) (*record.Object, error) {
	found, err := FindVersion(r, checked.Bucket, checked.Name, checked.VersionId)
	if found == nil && err == nil {
		var cluster *record.Cluster
		if cluster, err = ClusterRow(r); err == nil {
			found, err = findShown(r, cluster, checked.Bucket, checked.Name, checked.VersionId, findRowAt)
		}
	}
	if found == nil || err != nil {
		return nil, err
	}
	return found.Object, nil
}

// RequestedAttributes returns the object attributes that a commit request sets. Old gateways send them in labels and
// user metadata, so those are the fallback.
func RequestedAttributes(q *pb.CommitRequest) *pb.Attributes {
	if q.Attributes != nil {
		return q.Attributes
	}
	return oldAttributes(&record.Object{UserMetadata: q.UserMetadata, Labels: q.Labels})
}

// ResultingAttributes returns the attributes that the object of a commit by copier would have in the state r. A renewal
// (a re-commit of the same object) or a copy inherits some, whatever its content is. source is the object that they
// come from, or nil. A commit is authorized against the resulting attributes. Otherwise one public object would let a
// writer publish anything.
func ResultingAttributes(r Reader, q *pb.CommitRequest, copier string) (at *pb.Attributes, source *record.CheckedObject, err error) {
	isRenewal, from := q.Labels.GetOrigin() != nil, q.AttributesFrom
	switch {
	case isRenewal:
		source = &record.CheckedObject{Bucket: q.Bucket, Name: q.Name}
	case from != nil:
		source = &record.CheckedObject{Bucket: from.Bucket, Name: from.Name, VersionId: from.VersionId}
	default:
		return RequestedAttributes(q), nil, nil
	}
	o, err := findCheckedObject(r, source)
	var row *record.Bucket
	switch source.Missing = o == nil; {
	case source.Missing:
	case isRenewal:
		at = o.Attributes
	default:
		row, err = BucketRow(r, from.Bucket)
		at = attributesOfCopy(row, o, from.Bucket == q.Bucket, movesItsSource(q), copier)
	}
	return cmp.Or(mergeAttributes(q.Attributes, at), RequestedAttributes(q)), source, err
}

// HasTrashed reports whether the trash of a bucket has objects.
func HasTrashed(r Reader, bucket string) (bool, error) { return hasRows(r, keyTrashName(bucket, "")) }

// FindOwner returns the owner of a bucket in any state, or "" if there is no such bucket.
func FindOwner(r Reader, c *record.Cluster, bucket string) (string, error) {
	info, err := findBucketInfo(r, c, bucket)
	if err != nil || info.State == pb.BucketState_BUCKET_STATE_ABSENT {
		return "", err
	}
	return cmp.Or(info.Owner, protocol.DefaultOwner), nil
}

// FindBucketState returns whether a bucket exists, and where its settings are.
func FindBucketState(r Reader, c *record.Cluster, bucket string) (pb.BucketState, error) {
	info, err := findBucketInfo(r, c, bucket)
	return info.GetState(), err
}

func findBucketInfo(r Reader, c *record.Cluster, bucket string) (*pb.BucketInfo, error) {
	row, err := BucketRow(r, bucket)
	if err != nil {
		return nil, err
	}
	return describeBucket(r, c, bucket, row)
}

// SubjectOfOld returns the bucket that a legacy bucket marker or settings object describes, given that object's name in
// protocol.GatewayBucket; "" for any other name.
func SubjectOfOld(name string) string { return subjectOfOld(protocol.GatewayBucket, name) }

// GuardedBuckets returns the names of the buckets that have a bucket policy, a non-default owner or a source at another
// site. Every change to this set, or to these buckets' access rules, advances record.Cluster.GuardsChanged.
func GuardedBuckets(r Reader) (names []string, err error) {
	err = scanRows(r, []byte{tableBuckets}, func(key []byte, row *record.Bucket) bool {
		if isGuarded(row, FeatureLevel) {
			names = append(names, string(key[1:]))
		}
		return true
	})
	return names, err
}
