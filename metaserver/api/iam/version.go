package iam

import (
	"fmt"
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol/pb"
)

func versionID(number uint32) string { return fmt.Sprint("v", number) }

func describeVersion(of *pb.Identity, v *pb.PolicyVersion) object {
	return object{
		{"VersionId", versionID(v.GetNumber())},
		{"IsDefaultVersion", v.GetNumber() == of.GetDefaultVersion()},
		{"CreateDate", formatDate(v.GetCreatedUnixMs())},
	}
}

func findVersion(of *pb.Identity, id string) (*pb.PolicyVersion, error) {
	for _, v := range of.GetPolicyVersions() {
		if versionID(v.GetNumber()) == id {
			return v, nil
		}
	}
	return nil, notFound("the policy %q has no version %.64q", of.GetName(), id)
}

func createVersion(r *request) (object, error) {
	isDefault, err := r.flag("SetAsDefault")
	if err != nil {
		return nil, err
	}
	var added *pb.PolicyVersion
	one, err := r.update(policy, func(one *pb.Identity) (err error) {
		number := identities.AddVersion(one, r.params["PolicyDocument"])
		if isDefault {
			one.DefaultVersion = number
		}
		added, err = findVersion(one, versionID(number))
		return err
	})
	// Prefer the stored policy version, which has the creation date. It may be missing if another request has already
	// deleted it.
	if stored, err := findVersion(one, versionID(added.GetNumber())); err == nil {
		added = stored
	}
	return object{{"PolicyVersion", describeVersion(one, added)}}, err
}

func getVersion(r *request) (object, error) {
	one, err := r.find(policy)
	if err != nil {
		return nil, err
	}
	v, err := findVersion(one, r.params["VersionId"])
	return object{{"PolicyVersion", append(describeVersion(one, v), field{"Document", escapeDocument(v.GetDocument())})}}, err
}

// listVersions lists the versions of a policy, newest first.
func listVersions(r *request) (object, error) {
	p, err := r.page()
	if err != nil {
		return nil, err
	}
	one, err := r.find(policy)
	found, next := cutPage(p, one.GetPolicyVersions(), func(v *pb.PolicyVersion) string { return fmt.Sprintf("%08x", ^v.GetNumber()) })
	return endPage(object{{"Versions", listOf(found, func(v *pb.PolicyVersion) object { return describeVersion(one, v) })}}, next), err
}

func setDefaultVersion(r *request) (object, error) {
	return r.change(policy, func(one *pb.Identity) error {
		v, err := findVersion(one, r.params["VersionId"])
		one.DefaultVersion = v.GetNumber()
		return err
	})
}

func deleteVersion(r *request) (object, error) {
	return r.change(policy, func(one *pb.Identity) error {
		v, err := findVersion(one, r.params["VersionId"])
		if err != nil {
			return err
		}
		if v.GetNumber() == one.GetDefaultVersion() {
			return deleteConflict("%s is the default version of the policy %q; make another the default, or delete the policy",
				versionID(v.GetNumber()), one.GetName())
		}
		one.PolicyVersions = slices.DeleteFunc(one.PolicyVersions, func(other *pb.PolicyVersion) bool { return other == v })
		return nil
	})
}
