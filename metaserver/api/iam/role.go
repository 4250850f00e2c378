package iam

import (
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func createRole(r *request) (object, error) {
	one := &pb.Identity{Name: r.params[role.param], TrustPolicy: r.params["AssumeRolePolicyDocument"]}
	if err := r.editRole(one); err != nil {
		return nil, err
	}
	one, err := r.add(role, one)
	return role.describe(one), err
}

// editRole changes only the fields that the request sets.
func (r *request) editRole(one *pb.Identity) error {
	if description, sent := r.params["Description"]; sent {
		one.Description = description
	}
	seconds, err := r.params.Int("MaxSessionDuration", protocol.DefaultSessionSeconds, protocol.MaxSessionSeconds, int(one.GetMaxSessionSeconds()))
	one.MaxSessionSeconds = uint32(seconds)
	return err
}

// updateRole has an empty result, which the AWS SDKs insist on.
func updateRole(r *request) (object, error) {
	_, err := r.update(role, r.editRole)
	return object{}, err
}

func updateRoleDescription(r *request) (object, error) {
	one, err := r.update(role, r.editRole)
	return role.describe(one), err
}

func updateTrustPolicy(r *request) (object, error) {
	return r.change(role, func(one *pb.Identity) error {
		one.TrustPolicy = r.params["PolicyDocument"]
		return nil
	})
}
