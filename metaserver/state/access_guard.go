package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// A metaserver authorizes a request before it proposes the command (access.Decide). The command carries the state
// version of that decision, and the buckets and objects whose rules were read. If one of them has changed since, apply
// returns Busy, and the retry is authorized again. So once a Deny is acknowledged, no write gets past it, and apply
// never evaluates a policy.

// guardAccessCheck refuses a command if the access rules that authorized it may have changed since.
func (a *applier) guardAccessCheck(c *record.Command) error {
	if c.Access == nil || a.level() < 3 {
		return nil
	}
	at := VersionFromPB(c.Access.At)
	if at.Less(VersionFromPB(a.cluster.BucketsChanged)) && a.m.enforces(DecisionNamesBucket) {
		for _, bucket := range c.Access.Buckets {
			if at.Less(bucketVersion(a.cluster, a.bucketRow(bucket))) {
				return protocol.Errorf(protocol.Busy, "the settings of bucket %s changed while the request was in flight; send it again", bucket)
			}
		}
	}
	for _, checked := range c.Access.Objects {
		o, err := findCheckedObject(a, checked)
		a.noteError(err)
		hasChanged := (o == nil) != checked.Missing || at.Less(VersionFromPB(o.GetVersion())) || at.Less(VersionFromPB(o.GetAttributesChanged()))
		if hasChanged && a.m.enforces(DecisionNamesObject) {
			return protocol.Errorf(protocol.Busy, "%s in bucket %s changed while the request was in flight; send it again",
				protocol.Quote(checked.Name), checked.Bucket)
		}
	}
	if q := c.GetUndelete(); q != nil && c.Access.Trashed != nil && a.level() >= 10 {
		if trashed, _ := a.describeTrashed(q); trashed != VersionFromPB(c.Access.Trashed) {
			return protocol.Errorf(protocol.Busy, "the trash of bucket %s changed while the request was in flight; send it again", q.Bucket)
		}
	}
	return nil
}

// callerOwner returns the tenant (owner) on whose behalf the command runs.
func (a *applier) callerOwner() string {
	return cmp.Or(a.asked.access.GetOwner(), protocol.DefaultOwner)
}

// isRefusedItem reports whether authorization denied item i of a batch delete.
func (a *applier) isRefusedItem(i int) bool {
	_, found := slices.BinarySearch(a.asked.access.GetRefusedItems(), uint32(i))
	return found
}

// attachOwner sets the owner of a newly committed object. The proposer has chosen it according to the bucket's S3
// Object Ownership setting.
func (a *applier) attachOwner(object *record.Object) {
	check := a.asked.access
	if check == nil || check.ObjectOwner == nil || protocol.CheckOwner(*check.ObjectOwner) != nil {
		return
	}
	if at := ownAttributes(object); at.GetOwner() != *check.ObjectOwner {
		object.Attributes = &pb.Attributes{Tags: at.GetTags(), Acl: at.GetAcl(), Owner: *check.ObjectOwner}
	}
}

// markAccessChanged records in a bucket's row that the current command changes its access rules. Migrating the bucket's
// settings from the old format (adoption) is not such a change.
func (a *applier) markAccessChanged(row *record.Bucket) {
	if !IsCreated(row) || VersionFromPB(row.AccessChanged) == VersionFromPB(a.nextVersion()) {
		return
	}
	if a.keepsRights(row.AccessChanged) {
		row.RightsKeptSince = lastLossInBucket(row)
	} else {
		row.RightsKeptSince = nil
	}
	row.AccessChanged = a.nextVersion()
}

// hasAccessChanged reports whether a change to the bucket's access rules after the metadata version since may have
// removed a permission.
func (a *applier) hasAccessChanged(bucket string, since protocol.Version) bool {
	return a.level() >= 3 && since.Less(VersionFromPB(lastLossInBucket(a.bucketRow(bucket)))) && a.m.enforces(NewRulesEndJob)
}

// isGuarded reports whether a bucket may deny a request that the grants of the default owner's access keys allow.
func isGuarded(row *record.Bucket, level uint32) bool {
	hasOwner := IsCreated(row) && row.Owner != ""
	hasSource := level >= 10 && HasSetting(row, kindStandby)
	return hasOwner || hasSource || HasSetting(row, pb.SettingKind_SETTING_KIND_POLICY)
}

// noteBucketChange updates the cluster's change markers before a bucket's row is stored, so that metaservers invalidate
// their caches.
func (a *applier) noteBucketChange(bucket string, row *record.Bucket) {
	if a.level() < 3 {
		return
	}
	a.cluster.BucketsChanged = row.Version
	old := a.bucketRow(bucket)
	differs := old.Owner != row.Owner || VersionFromPB(old.AccessChanged) != VersionFromPB(row.AccessChanged)
	was, is := isGuarded(old, a.level()), isGuarded(row, a.level())
	if was != is || is && differs {
		a.cluster.GuardsChanged = row.Version
	}
}

// encryptionRule is a command's access check or a job. Either may require or forbid SSE-C for the objects that it
// stores.
type encryptionRule interface {
	GetDeniesSsec() bool
	GetRequiresSsec() bool
}

func (a *applier) deniesEncryptionOf(rule encryptionRule, o *record.Object) bool {
	hasSSEC := protocol.IsEncrypted(o.UserMetadata)
	return a.level() >= 5 && (hasSSEC && rule.GetDeniesSsec() || !hasSSEC && rule.GetRequiresSsec())
}
