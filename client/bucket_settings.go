package client

import (
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/protocol/pb"
)

// Setting is one setting of a bucket in the state BucketCreated, or a change to that setting. pb.SettingKind documents
// Value for each kind.
type Setting struct {
	Kind  pb.SettingKind
	Value []byte
	// Version is the metadata version at which the setting was stored. It is ignored in a change.
	Version Version
	// Remove deletes the setting.
	Remove bool
	// IfVersion lets a change fail with ErrPreconditionFailed unless the setting has this version. The zero
	// version means that there is no such setting.
	IfVersion *Version
}

// Settings has at most one setting of each kind.
type Settings []Setting

// WithSettings makes Bucket return the settings of these kinds, in the same request.
func WithSettings(kinds ...pb.SettingKind) Option {
	return Option{"WithSettings", verbBucket, func(o *options) { o.settings = kinds }}
}

// Setting returns a setting that WithSettings has asked for, if the bucket has it.
func (b Bucket) Setting(kind pb.SettingKind) (s Setting, found bool) {
	if b.Settings != nil {
		for _, s := range *b.Settings {
			if s.Kind == kind {
				return s, true
			}
		}
	}
	return s, false
}

func (list *Settings) toWire() (out []*pb.BucketSetting) {
	if list == nil {
		return nil
	}
	for _, s := range *list {
		one := &pb.BucketSetting{Kind: s.Kind, Value: s.Value, Remove: s.Remove}
		switch {
		case s.IfVersion == nil:
		case s.IfVersion.IsZero():
			one.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_ABSENT}
		default:
			one.Precondition = &pb.Precondition{Kind: pb.Precondition_IF_VERSION, Version: pbversion.To(*s.IfVersion)}
		}
		out = append(out, one)
	}
	return out
}

func settingsFromWire(settings []*pb.BucketSetting) *Settings {
	if len(settings) == 0 {
		return nil
	}
	out := make(Settings, len(settings))
	for i, s := range settings {
		out[i] = Setting{Kind: s.GetKind(), Value: s.GetValue(), Version: pbversion.From(s.GetVersion())}
	}
	return &out
}
