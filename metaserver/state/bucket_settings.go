package state

import (
	"slices"

	"github.com/ashlar/ashlar/metaserver/state/record"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// settingKinds lists the settings that a created bucket can have. Each is a row of its own, so that
// commits and lookups do not decode them. To add one, add a line here and a value to pb.SettingKind.
var settingKinds = []settingKind{
	{kind: pb.SettingKind_SETTING_KIND_TAGS, name: "tags", maxSize: 96 << 10, validate: validateBucketTags},
	{kind: pb.SettingKind_SETTING_KIND_ACL, name: "acl", maxSize: 16 << 10, validate: validateBucketACL, decidesAccess: true},
	{kind: pb.SettingKind_SETTING_KIND_CORS, name: "cors", maxSize: protocol.MaxCORSSize},
	{kind: pb.SettingKind_SETTING_KIND_PUBLIC_ACCESS_BLOCK, name: "public-access-block", maxSize: 64, validate: validatePublicAccessBlock, decidesAccess: true},
	{kind: pb.SettingKind_SETTING_KIND_OWNERSHIP, name: "ownership", maxSize: 64, validate: validateOwnership, decidesAccess: true},
	lifecycleSetting,
	notificationsSetting,
	standbySetting,
	encryptionSetting,
	websiteSetting,
	firstCopySetting,
	// A policy is parsed before the command is proposed to Raft. If the state machine parsed it, every addition to the
	// policy language would need a new feature level.
	{kind: pb.SettingKind_SETTING_KIND_POLICY, name: "policy", maxSize: access.MaxPolicySize, decidesAccess: true},
}

// maxSettingKinds is the number of bits in record.Bucket.SettingKinds.
const maxSettingKinds = 32

type settingKind struct {
	kind pb.SettingKind
	// name appears in errors and in the audit.
	name    string
	maxSize int
	// decidesAccess is set for the settings that AccessRules reads.
	decidesAccess bool
	// validate checks a value without looking at the state; nil accepts all.
	validate func(bucket string, value []byte) error
	// stored is an optional hook that runs when the setting's value is stored. It runs before the bucket's row is
	// written, and may modify that row.
	stored func(a *applier, bucket string, row *record.Bucket, value []byte)
	// removed is an optional hook that runs when the setting is removed, including when its bucket is deleted.
	removed func(a *applier, bucket string)
}

// findSettingKind returns nil if this build does not know the kind.
func findSettingKind(kind pb.SettingKind) *settingKind {
	if i := slices.IndexFunc(settingKinds, func(k settingKind) bool { return k.kind == kind }); i >= 0 {
		return new(settingKinds[i])
	}
	return nil
}

func keySettings(bucket string) []byte { return append(keyInTable(tableSettings, []byte(bucket)), 0) }

func keySetting(bucket string, kind pb.SettingKind) []byte {
	return append(keySettings(bucket), byte(kind))
}

func settingBit(kind pb.SettingKind) uint32 { return 1 << uint32(kind) }

// HasSetting reports whether a bucket is created and has a setting of this kind.
func HasSetting(row *record.Bucket, kind pb.SettingKind) bool {
	return IsCreated(row) && row.SettingKinds&settingBit(kind) != 0
}

// BucketSetting returns a setting, or nil if the bucket has none. The setting is in effect only if HasSetting reports
// true.
func BucketSetting(r Reader, bucket string, kind pb.SettingKind) (*record.Setting, error) {
	setting := &record.Setting{}
	if ok, err := load(r, keySetting(bucket, kind), setting); !ok || err != nil {
		return nil, err
	}
	return setting, nil
}

func validateSettingChanges(bucket string, c *pb.BucketChange) error {
	for i, s := range c.Settings {
		if err := validateSetting(bucket, s); err != nil {
			return err
		}
		if slices.ContainsFunc(c.Settings[:i], func(other *pb.BucketSetting) bool { return other.Kind == s.Kind }) {
			return protocol.Errorf(protocol.InvalidArgument, "a change must not name the setting %s twice", findSettingKind(s.Kind).name)
		}
	}
	return nil
}

func validateSetting(bucket string, s *pb.BucketSetting) error {
	k := findSettingKind(s.Kind)
	switch {
	case k == nil:
		return protocol.Errorf(protocol.Unsupported, "this build does not know setting %d", s.Kind)
	case s.Remove && len(s.Value) > 0:
		return protocol.Errorf(protocol.InvalidArgument, "a change must either set or remove the setting %s", k.name)
	case len(s.Value) > k.maxSize:
		return protocol.Errorf(protocol.TooLarge, "the setting %s must have at most %d bytes; this one has %d", k.name, k.maxSize, len(s.Value))
	}
	if err := validatePrecondition(s.Precondition); err != nil || s.Remove || k.validate == nil {
		return err
	}
	return k.validate(bucket, s.Value)
}

func decodeSetting(name string, value []byte, out row) error {
	if err := out.UnmarshalVT(value); err != nil {
		return protocol.Errorf(protocol.InvalidArgument, "the setting %s is not valid protobuf: %v", name, err)
	}
	return nil
}

func validateBucketTags(_ string, value []byte) error {
	var tags pb.Tags
	if err := decodeSetting("tags", value, &tags); err != nil {
		return err
	}
	return protocol.CheckTags(tags.Tags, protocol.MaxBucketTags)
}

func validateBucketACL(_ string, value []byte) error {
	var acl pb.ACL
	if err := decodeSetting("acl", value, &acl); err != nil {
		return err
	}
	return protocol.CheckACL(acl.Entries)
}

func validatePublicAccessBlock(_ string, value []byte) error {
	return decodeSetting("public-access-block", value, &pb.PublicAccessBlock{})
}

func validateOwnership(_ string, value []byte) error {
	switch string(value) {
	case protocol.ObjectWriter, protocol.BucketOwnerPreferred, protocol.BucketOwnerEnforced:
		return nil
	}
	return protocol.Errorf(protocol.InvalidArgument, "the ownership must be %s, %s or %s, not %s",
		protocol.ObjectWriter, protocol.BucketOwnerPreferred, protocol.BucketOwnerEnforced, protocol.Quote(string(value)))
}

func (f *request) addSettingChanges(c *pb.BucketChange) {
	for _, s := range c.Settings {
		f.addNumber(2).addNumber(uint64(s.Kind)).addFlag(s.Remove).addText(string(s.Value)).addPrecondition(s.Precondition)
	}
}

// checkSettingChanges checks the preconditions of changes to bucket settings, and stores nothing. The caller runs
// storeSetting once all of the command's checks have passed.
func checkSettingChanges(a *applier, bucket string, _ *record.Bucket, c *pb.BucketChange) (changed []string, err error) {
	for _, s := range c.Settings {
		old, name := &record.Setting{}, findSettingKind(s.Kind).name
		exists := a.load(keySetting(bucket, s.Kind), old)
		switch {
		case checkPrecondition(s.Precondition, exists, VersionFromPB(old.Version)) != nil:
			return nil, protocol.Errorf(protocol.PreconditionFailed, "the setting %s of bucket %s has changed; it is at version %s",
				name, bucket, VersionFromPB(old.Version))
		case !s.Remove:
			changed = append(changed, name)
		case exists:
			changed = append(changed, "no "+name)
		}
	}
	return changed, nil
}

// storeSetting stores or deletes a setting at the next version. The caller then stores row with that version.
func (a *applier) storeSetting(bucket string, row *record.Bucket, s *pb.BucketSetting) {
	if findSettingKind(s.Kind).decidesAccess {
		a.markAccessChanged(row)
	}
	if s.Remove {
		row.SettingKinds &^= settingBit(s.Kind)
		a.delete(keySetting(bucket, s.Kind))
		if removed := findSettingKind(s.Kind).removed; removed != nil {
			removed(a, bucket)
		}
		return
	}
	row.SettingKinds |= settingBit(s.Kind)
	a.store(keySetting(bucket, s.Kind), &record.Setting{Value: s.Value, Version: a.nextVersion()})
	if stored := findSettingKind(s.Kind).stored; stored != nil {
		stored(a, bucket, row, s.Value)
	}
}

func (a *applier) deleteSettings(bucket string, row *record.Bucket) {
	for _, k := range settingKinds {
		if row.SettingKinds&settingBit(k.kind) != 0 {
			a.storeSetting(bucket, row, &pb.BucketSetting{Kind: k.kind, Remove: true})
		}
	}
}
