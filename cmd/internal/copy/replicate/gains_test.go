package replicate

import (
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/internal/s3/slashes"
	"github.com/ashlar/ashlar/internal/security/identities"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

// keyMoves has the ways in which the keys and identities of the source become valid at the target.
var keyMoves = map[string]func(*sites, Promoter) []KeyPromotion{
	"promotion": func(s *sites, p Promoter) []KeyPromotion {
		if s.findIdentity(s.target, &pb.IdentityRef{Kind: identities.User, Name: "narrow"}) == nil { // the first attempt
			if done := s.runWithKeys(Config{Source: s.source}); !strings.Contains(string(done.Lacks), "in contracts") {
				s.Errorf("the replication does not warn: %+v", done)
			}
		}
		_, done, err := p.Promote(s.Context(), s.bucket)
		s.must(err)
		return done
	},
	"export": func(s *sites, p Promoter) []KeyPromotion {
		data, _, err := CollectIdentities(s.Context(), s.source)
		s.must(err)
		done, err := p.RestoreIdentities(s.Context(), data, []string{s.bucket})
		s.must(err)
		return done
	},
}

func TestArrivingKeysGainNothing(t *testing.T) {
	for name, move := range keyMoves {
		startSites(t).with(name, client.BucketChange{}, func(s *sites) {
			ctx, narrow := s.Context(), []*pb.Grant{{Verbs: uint32(access.Read), Bucket: s.bucket}}
			s.check(s.target.CreateBucket(ctx, "contracts", client.BucketChange{}))
			s.createKey(s.source, &pb.KeyCreateRequest{Name: "writer", Grants: grants(access.Write)})
			s.createKey(s.source, &pb.KeyCreateRequest{Name: "tenant", Owner: "finance", Grants: grants(access.All)})
			s.createKey(s.source, &pb.KeyCreateRequest{Name: "app", Grants: narrow})
			s.putIdentity(s.source, &pb.Identity{Kind: identities.User, Name: "narrow", Grants: narrow})
			s.addStaff()
			s.createKey(s.source, &pb.KeyCreateRequest{Name: "laptop", User: "ann"})
			policy := s.reserveName("gone")
			expect := func(done []KeyPromotion, outcome string, names ...string) {
				s.Helper()
				for _, name := range names {
					if !slices.ContainsFunc(done, func(k KeyPromotion) bool { return k.Name == name && k.Outcome == outcome }) {
						s.Errorf("%s is not %s: %+v", name, outcome, done)
					}
				}
			}
			done := move(s, Promoter{Target: s.target})
			expect(done, protocol.KeyAdded, "tenant", "app", "narrow")
			expect(done, KeyFailed, "writer", "staff", "ann", "laptop")
			expect(move(s, Promoter{Target: s.target, AcceptWiderAccess: true}), protocol.KeyAdded, "writer", "staff", "ann", "laptop")

			if name == "export" {
				s.check(s.target.CreateBucket(ctx, s.bucket, client.BucketChange{Settings: &client.Settings{client.PolicySetting(policy)}}))
			}
			_, err := admin.New(s.target).PutIdentity(ctx, &pb.IdentityPutRequest{Identity: &pb.Identity{Kind: identities.User, Name: "gone"}})
			if protocol.KindOf(err) != protocol.Conflict {
				s.Errorf("a new user with the name of a deleted one: %v", err)
			}
		})
	}
}

// reserveName deletes a user of the source whom the bucket's policy admits, and returns that policy.
func (s *sites) reserveName(name string) (policy string) {
	user := s.putIdentity(s.source, &pb.Identity{Kind: identities.User, Name: name})
	policy = `{"Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::ashlar:user/` + name +
		`"},"Action":"s3:GetObject","Resource":"arn:aws:s3:::` + s.bucket + `/*"}}`
	s.must(s.source.SetBucketPolicy(s.Context(), s.bucket, policy))
	s.must(deleteIdentity(s.Context(), s.source, s.findIdentity(s.source, user)))
	return policy
}

func TestSlashRuleFollows(t *testing.T) {
	startSites(t).with("slashes", client.BucketChange{}, func(s *sites) {
		for _, rule := range []slashes.Rule{slashes.DroppedInReads, slashes.Dropped} {
			s.check(s.source.Put(s.Context(), protocol.GatewayBucket, slashes.RecordPrefix+s.bucket, strings.NewReader(""),
				client.WithUserMetadata(map[string]string{slashes.RecordKey: string(rule)})))
			s.replicate(Config{})
			if info, err := askBucket(s.Context(), s.target, s.bucket); err != nil || info.GetSlashRule() != string(rule) {
				s.Errorf("the copy has the rule %q, not %q: %v", info.GetSlashRule(), rule, err)
			}
		}
	})
}
