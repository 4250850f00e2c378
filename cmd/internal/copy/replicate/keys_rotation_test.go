package replicate

import (
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/admin"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol/pb"
)

func (s *sites) hasSecret(c *client.Client, id, secret string) bool {
	_, err := admin.New(c).ImportKey(s.Context(), &pb.KeyImportRequest{Id: id, Secret: secret, Update: true, KeepName: true, KeepGrants: true, DryRun: true})
	return err == nil
}

func TestAReplacedSecretEndsAtBothSites(t *testing.T) {
	tier.Need(t, tier.CI)
	startSites(t).with("rotations", client.BucketChange{}, func(s *sites) {
		ctx := s.Context()
		rotate := func(c *client.Client, id string, keepOld time.Duration) string {
			resp, err := admin.New(c).RotateKey(ctx, id, keepOld)
			s.must(err)
			return resp.GetSecret()
		}
		early, late, leaked, gradual := s.newKey(), s.newKey(), s.newKey(), s.newKey()
		s.runWithKeys(Config{Source: s.source})
		rotate(s.source, early.ID, 0)
		s.runWithKeys(Config{Source: s.source})
		unsent := rotate(s.source, late.ID, 0)
		s.put(s.source, "a", "1")
		s.replicate(Config{})
		if s.promoteKeys(s.target, s.bucket); s.hasSecret(s.target, early.ID, early.SecretText()) {
			s.Error("a replaced secret works after the failover")
		}

		fresh := rotate(s.target, leaked.ID, 0)
		rotate(s.target, gradual.ID, time.Hour)
		back := Config{Source: s.target, Target: s.source, Rejoin: s.status(s.target).Complete}
		for range 2 {
			s.runWithKeys(back)
			if s.hasSecret(s.source, leaked.ID, leaked.SecretText()) || s.hasSecret(s.source, leaked.ID, fresh) {
				s.Error("the leaked secret works at the other site, or the new one before the promotion")
			}
			if !s.hasSecret(s.source, gradual.ID, gradual.SecretText()) || !s.hasSecret(s.source, late.ID, unsent) {
				s.Error("a secret has ended that is kept for a while, or that is the newer one")
			}
		}
		if s.promoteKeys(s.source, s.bucket); !s.hasSecret(s.source, leaked.ID, fresh) {
			s.Error("the promotion has not brought the new secret")
		}
	})
}
