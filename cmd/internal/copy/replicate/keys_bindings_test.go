package replicate

import (
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/access"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestAStandbyKeyGetsLaterBindings(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("bindings", client.BucketChange{}, func(s *sites) {
		ctx, source := s.Context(), s.source.Cluster()
		made, err := admin.New(s.source).CreateKey(ctx, &pb.KeyCreateRequest{Grants: []*pb.Grant{{Verbs: uint32(access.Read), Bucket: s.bucket}}})
		s.must(err)
		made.Key.Bindings = nil // as it was copied before the source was finalized
		unbound := &pb.StandbyKey{Key: made.Key, Source: source[:]}
		s.must(admin.New(s.target).SetStandbyKey(ctx, &pb.KeyStandbyRequest{Standby: unbound, Secret: made.Secret}))
		s.runWithKeys(Config{Source: s.source})
		stored, err := readStandbyKeys(ctx, s.target)
		s.must(err)
		if stored[made.Key.Id].GetKey().GetBindings() == nil {
			s.Error("the standby key has no bindings")
		}
	})
}
