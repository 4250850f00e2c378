package state

import (
	"cmp"
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// From feature level 4 on, commands that copy or restore an object obey BlockPublicAcls, and count the properties that
// the new version loses. Package client/carry lists the properties that each command preserves.

// withoutBlockedGrants returns the attributes that a new version in bucket may inherit. It removes the ACL's public
// entries if the bucket has BlockPublicAcls. Refusing the version instead would make its data impossible to restore.
func (a *applier) withoutBlockedGrants(bucket string, at *pb.Attributes) *pb.Attributes {
	isPublic := func(e *pb.ACLEntry) bool {
		return access.ACLEntry{Grantee: e.Grantee, Permission: e.Permission}.IsPublic()
	}
	if a.level() < 4 || !slices.ContainsFunc(at.GetAcl().GetEntries(), isPublic) || !a.blocksPublicACLs(bucket) {
		return at
	}
	private := &pb.Attributes{Tags: at.Tags, Owner: at.Owner}
	if kept := slices.DeleteFunc(slices.Clone(at.Acl.Entries), isPublic); len(kept) > 0 {
		private.Acl = &pb.ACL{Entries: kept}
	}
	return private
}

func (a *applier) blocksPublicACLs(bucket string) bool {
	const kind = pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK
	if !HasSetting(a.bucketRow(bucket), kind) {
		return false
	}
	setting, err := BucketSetting(a, bucket, kind)
	a.noteError(err)
	var block pb.PublicAccessBlock
	return block.UnmarshalVT(setting.GetValue()) != nil || block.BlockPublicAcls
}

// countLeftOut adds to counts the properties, such as an ACL or an object lock, that a source object had and its stored
// copy lacks. counts stays nil until something is lost.
func (a *applier) countLeftOut(counts *pb.LeftOut, had *pb.Attributes, lock *record.Lock, placed *record.Object) *pb.LeftOut {
	if a.level() < 4 || had == nil && lock == nil {
		return counts
	}
	has, sum := ownAttributes(placed), cmp.Or(counts, &pb.LeftOut{})
	if len(had.GetTags().GetTags()) > len(has.GetTags().GetTags()) {
		sum.Tags++
	}
	if len(had.GetAcl().GetEntries()) > len(has.GetAcl().GetEntries()) {
		sum.Acl++
	}
	if had.GetOwner() != "" && had.GetOwner() != has.GetOwner() {
		sum.Owner++
	}
	if lock.GetMode() != pb.LockMode_LOCK_MODE_NONE && !keepsAsWell(placed.Lock, lock, a.nowUnixMs) {
		sum.Retention++
	}
	if lock.GetLegalHold() && !placed.Lock.GetLegalHold() {
		sum.LegalHold++
	}
	if sum.SizeVT() == 0 {
		return nil
	}
	return sum
}

// keepsAsWell reports whether the object lock l protects as well as old: old's retention has expired, or l's is at
// least as strict and as long. It is used only for reporting, not for enforcement.
func keepsAsWell(l, old *record.Lock, nowUnixMs int64) bool {
	isAsStrict := l.GetMode() == old.Mode || l.GetMode() == pb.LockMode_LOCK_MODE_COMPLIANCE
	return old.DueUnixMs <= nowUnixMs || isAsStrict && l.GetDueUnixMs() >= old.DueUnixMs
}
