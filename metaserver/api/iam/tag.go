package iam

import (
	"slices"
	"strings"

	"github.com/ashlar/ashlar/internal/s3/awsquery"
	"github.com/ashlar/ashlar/protocol/pb"
)

func describeTag(tag *pb.Meta) object {
	return object{{"Key", tag.GetKey()}, {"Value", tag.GetValue()}}
}

// withKey returns a test for the tag with this key. As in AWS, the tags of users and roles ignore its case.
func (k kind) withKey(key string) func(*pb.Meta) bool {
	return func(tag *pb.Meta) bool {
		return tag.GetKey() == key || (k == user || k == role) && strings.EqualFold(tag.GetKey(), key)
	}
}

func (r *request) tags(k kind) (tags []*pb.Meta, err error) {
	for _, member := range r.params.Members("Tags") {
		if _, hasValue := member["Value"]; member["Key"] == "" || !hasValue || len(member) != 2 {
			return nil, awsquery.Invalid("each of the Tags must have a Key and a Value, and nothing else")
		}
		if slices.ContainsFunc(tags, k.withKey(member["Key"])) {
			return nil, awsquery.Invalid("two tags have the key %.128q", member["Key"])
		}
		tags = append(tags, &pb.Meta{Key: member["Key"], Value: member["Value"]})
	}
	return tags, nil
}

func (k kind) tag(r *request) (object, error) {
	tags, err := r.tags(k)
	if err != nil {
		return nil, err
	}
	return r.change(k, func(one *pb.Identity) error {
		for _, tag := range tags {
			one.Tags = append(slices.DeleteFunc(one.Tags, k.withKey(tag.GetKey())), tag)
		}
		return nil
	})
}

func (k kind) untag(r *request) (object, error) {
	return r.change(k, func(one *pb.Identity) error {
		for _, key := range r.params.List("TagKeys") {
			one.Tags = slices.DeleteFunc(one.Tags, k.withKey(key))
		}
		return nil
	})
}

func (k kind) listTags(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(k)
	found, next := cutPage(p, one.GetTags(), (*pb.Meta).GetKey)
	return endPage(object{{"Tags", listOf(found, describeTag)}}, next), err
}
