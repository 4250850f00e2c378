//go:build scenarios

package rights

import (
	"slices"

	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// addProgram makes a key without a user.
func (s *story) addProgram(owner, grant string) principal {
	g, err := access.ParseGrant(grant)
	s.must(err)
	s.addKey(&pb.KeyCreateRequest{Name: s.newName("program"), Owner: owner, Grants: []*pb.Grant{identities.GrantToPB(g)}})
	return s.principals[len(s.principals)-1]
}

// addToPolicy adds a statement about all objects to the policy of a bucket.
func (s *story) addToPolicy(bucket, effect, who string) {
	h := s.holders[slices.IndexFunc(s.holders, func(h *holder) bool { return h.name == "policy of bucket "+bucket })]
	h.rules = append(h.rules, allowOrDenyReads(bucket, effect, who))
	h.store(h.rules)
}

// shareWith admits a principal to a new bucket, and to one with random rules.
func (s *story) shareWith(owner, name string) {
	bucket, who := s.newName("shared"), arn(owner, name)
	s.fillBucket(bucket, owner)
	s.must(s.sdk.SetBucketPolicy(s.t.Context(), bucket, document(allowOrDenyReads(bucket, allow, who))))
	s.shared = append(s.shared, bucket)
	s.addToPolicy(pick(s.rand, buckets...), allow, who)
}

func allowOrDenyReads(bucket, effect, who string) object {
	return object{"Effect": effect, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::" + bucket + "/*", "Principal": object{"AWS": who}}
}

func (s *story) emptyBucket(bucket string) {
	s.Run("rm", "-r", bucket+"/")
}

func (s *story) reuseBucketName() string {
	bucket, owner := s.newName("scratch"), pick(s.rand, home, tenant)
	s.fillBucket(bucket, owner)
	byGrant := s.addProgram(pick(s.rand, home, tenant), "all:"+bucket)
	s.addKey(&pb.KeyCreateRequest{Name: s.newName("program"), Owner: owner, Policy: document(object{
		"Effect": allow, "Action": "s3:*", "Resource": []string{"arn:aws:s3:::" + bucket, "arn:aws:s3:::" + bucket + "/*"},
	})})
	if allowed, err := s.try(byGrant, request{byGrant.name, "GetObject", bucket, objects[0]}); !allowed {
		s.t.Fatalf("the key for %s cannot read it: %v", bucket, err)
	}
	s.emptyBucket(bucket)
	_, err := s.sdk.DeleteBucket(s.t.Context(), bucket)
	s.must(err)
	s.fillBucket(bucket, "newcomer")
	s.foreign = append(s.foreign, bucket)
	return "giving the name " + bucket + " to another tenant"
}

// createAgain reports false if the name is refused.
func (s *story) createAgain(x *pb.Identity) bool {
	_, err := s.admin.PutIdentity(s.t.Context(), &pb.IdentityPutRequest{Identity: x})
	if protocol.KindOf(err) != protocol.Conflict {
		s.must(err)
	}
	return err == nil
}

// endLast takes the newest key away from the principals.
func (s *story) endLast() {
	last := len(s.principals) - 1
	s.ended = append(s.ended, s.principals[last])
	s.principals = s.principals[:last]
}

func (s *story) reuseUserName() string {
	name, twin, owner := s.newName("leaver"), s.newName("twin"), pick(s.rand, home, tenant)
	user := func(name string) *pb.Identity { return &pb.Identity{Kind: identities.User, Owner: owner, Name: name} }
	s.put(user(name))
	s.addKey(&pb.KeyCreateRequest{Name: "former " + name, Owner: owner, User: name})
	isAdmitted := len(s.shared) == 0 || s.rand.IntN(2) == 0
	if isAdmitted {
		s.shareWith(owner, "user/"+name)
	}
	s.Run("user", "delete", name, "--owner", owner)
	s.endLast()
	if !s.createAgain(user(name)) {
		if !isAdmitted {
			s.t.Fatalf("the name %s is refused, although no policy has it", name)
		}
		return "deleting the user " + name + ", whose name is then refused"
	}
	s.put(user(twin))
	s.addKey(&pb.KeyCreateRequest{Name: name, Owner: owner, User: name})
	s.addKey(&pb.KeyCreateRequest{Name: twin, Owner: owner, User: twin})
	s.twins[name] = twin
	return "creating a second user " + name
}

func (s *story) reuseRoleName() string {
	name, twin, driver := s.newName("task"), s.newName("twin"), s.newName("driver")
	s.put(&pb.Identity{Kind: identities.User, Owner: home, Name: driver})
	s.addKey(&pb.KeyCreateRequest{Name: driver, Owner: home, User: driver})
	role := func(name string) *pb.Identity {
		trust := object{"Effect": allow, "Action": "sts:AssumeRole", "Principal": object{"AWS": arn(home, "user/"+driver)}}
		return &pb.Identity{Kind: identities.Role, Owner: home, Name: name, TrustPolicy: document(trust)}
	}
	session, ok := s.assume(s.principals[len(s.principals)-1], s.put(role(name)))
	if !ok {
		s.t.Fatalf("%s cannot assume %s", driver, name)
	}
	s.shareWith(home, "role/"+name)
	s.Run("role", "delete", name)
	s.ended = append(s.ended, principal{name: "a session of the deleted " + name, credentials: session})
	if !s.createAgain(role(name)) {
		return "deleting the role " + name + ", whose name is then refused"
	}
	s.roles = append(s.roles, identities.Ref(role(name)), s.put(role(twin)))
	s.twins["role "+name] = "role " + twin
	return "creating a second role " + name
}

// grantFolder names the folder a, with which the name of the folder ann begins.
func (s *story) grantFolder() string {
	i := s.rand.IntN(len(buckets))
	owner, place := []string{home, tenant}[i], buckets[i]+"/a"
	s.twins[s.addProgram(owner, "all:"+place).name] = s.addProgram(owner, "all:"+place+"/").name
	return "granting " + place
}
