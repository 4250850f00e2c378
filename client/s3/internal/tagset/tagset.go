// Package tagset has S3's TagSet element. The names of its fields are those of S3's XML, and of the JSON that
// package legacy reads.
package tagset

import "github.com/ashlar/ashlar/protocol/pb"

// Tag is one key with its value.
type Tag struct{ Key, Value string }

// Set is a list of tags, which may be invalid.
type Set struct{ Tag []Tag }

// FromWire converts tags from protobuf, preserving their order.
func FromWire(tags *pb.Tags) (s Set) {
	for _, t := range tags.GetTags() {
		s.Tag = append(s.Tag, Tag{t.GetKey(), t.GetValue()})
	}
	return s
}

// ToWire converts the tags to protobuf, preserving their order and any duplicate keys.
func (s Set) ToWire() *pb.Tags {
	tags := &pb.Tags{}
	for _, t := range s.Tag {
		tags.Tags = append(tags.Tags, &pb.Meta{Key: t.Key, Value: t.Value})
	}
	return tags
}
