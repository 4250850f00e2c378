package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

// The rules that decide access belong to the cluster, so that no election, replacement or restore ends them. Each
// metaserver announces its flags in its member row. A rule begins when one member has its flag, and ends only when all
// members have that flag as false. A missing flag changes nothing. Nor does the removal of a member:
// a restore removes all of them, one by one, and the last may have the flag as false.

// AccessRulesLevel is the feature level from which the state has the access rules, and the flags of the metaservers.
const AccessRulesLevel = 7

func validateAccessFlags(f *pb.AccessFlags) error {
	for _, value := range []pb.AccessFlags_Value{f.GetRequireKeys(), f.GetMinioAccess()} {
		if value < pb.AccessFlags_UNSET || value > pb.AccessFlags_OFF {
			return protocol.Errorf(protocol.InvalidArgument, "the value %d of an access flag is unknown", value)
		}
	}
	return nil
}

// copyAccessFlags leaves out unknown fields, which a row must not have.
func copyAccessFlags(f *pb.AccessFlags) *pb.AccessFlags {
	if f == nil {
		return nil
	}
	return &pb.AccessFlags{RequireKeys: f.RequireKeys, MinioAccess: f.MinioAccess, AcceptsPlain: f.AcceptsPlain}
}

func sameAccessFlags(x, y *pb.AccessFlags) bool {
	if x == nil || y == nil {
		return x == y
	}
	return x.RequireKeys == y.RequireKeys && x.MinioAccess == y.MinioAccess && x.AcceptsPlain == y.AcceptsPlain
}

// updateAccessRules applies the flags of the members, after one of them has announced itself.
func (a *applier) updateAccessRules() {
	if a.level() < AccessRulesLevel {
		return
	}
	members, err := MetaMembers(a)
	a.noteError(err)
	old := a.cluster.AccessRules
	rules := DecideAccessRules(old, members)
	changes := []*pb.AuditSetting{
		{Name: "keys_required", Before: numberOf(old.GetKeysRequired()), After: numberOf(rules.GetKeysRequired())},
		{Name: "minio_access", Before: numberOf(old.GetMinioAccess()), After: numberOf(rules.GetMinioAccess())},
	}
	if slices.ContainsFunc(changes, func(s *pb.AuditSetting) bool { return s.Before != s.After }) {
		a.cluster.AccessRules = rules
		a.takeVersion()
		a.auditChanges(pb.AuditKind_AUDIT_KIND_SETTINGS, "", changes)
	}
}

// DecideAccessRules returns the rules that follow from the present ones and the flags of the members; nil if none is on.
func DecideAccessRules(present *pb.AccessRules, members []*record.MetaMember) *pb.AccessRules {
	keysRequired := decideAccessRule(present.GetKeysRequired(), members, (*pb.AccessFlags).GetRequireKeys)
	minioAccess := decideAccessRule(present.GetMinioAccess(), members, (*pb.AccessFlags).GetMinioAccess)
	if !keysRequired && !minioAccess {
		return nil
	}
	return &pb.AccessRules{KeysRequired: keysRequired, MinioAccess: minioAccess}
}

// decideAccessRule reports whether the rule of one flag is on.
func decideAccessRule(wasOn bool, members []*record.MetaMember, flagOf func(*pb.AccessFlags) pb.AccessFlags_Value) bool {
	areAllOff := len(members) > 0
	for _, m := range members {
		switch flagOf(m.AccessFlags) {
		case pb.AccessFlags_ON:
			return true
		case pb.AccessFlags_UNSET:
			areAllOff = false
		}
	}
	return wasOn && !areAllOff
}
