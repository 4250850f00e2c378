package replicate

import (
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
)

func TestEncryptedSource(t *testing.T) {
	tier.Need(t, tier.CI)
	start := func() *client.Client {
		return ashlartest.Start(t, ashlartest.WithMetaservers(1), ashlartest.WithBlockservers(1), func(c *embedded.Config) { c.DisksAreEncrypted = true }).Client()
	}
	s := &sites{T: t, source: start(), target: start(), bucket: "sealed"}
	s.reader = s.source
	require := func(c *client.Client) {
		s.must(c.Ask(t.Context(), protocol.PathClusterSet, &pb.ClusterSetRequest{RequireEncryption: true}, &pb.ClusterSetAnswer{}))
	}
	mustRefuse := func(err error) {
		t.Helper()
		if err == nil || !isLasting(err) || !strings.Contains(err.Error(), "--allow-unencrypted") {
			t.Fatalf("replication into a plain cluster: %v", err)
		}
		if _, err := s.target.Stat(t.Context(), s.bucket, "secret"); protocol.KindOf(err) != protocol.NotFound {
			t.Fatalf("the object has arrived: %v", err)
		}
	}
	s.check(s.source.CreateBucket(t.Context(), s.bucket, client.BucketChange{FeedKeep: new(time.Hour)}))
	s.replicate(Config{})
	running := s.planned()

	require(s.source)
	s.put(s.source, "secret", "content")
	_, err := running.takeTurn(t.Context())
	mustRefuse(err)
	_, err = Run(t.Context(), s.config(Config{}))
	mustRefuse(err)
	s.replicate(Config{AllowUnencrypted: true})
	s.expect(s.target, "secret", "content")

	require(s.target)
	s.put(s.source, "customer", "ciphertext", client.WithUserMetadata(map[string]string{protocol.EncryptedKey: "mark"}))
	s.replicate(Config{Compare: true})
	if o, err := s.target.Stat(t.Context(), s.bucket, "customer"); err != nil || o.UserMetadata[protocol.EncryptedKey] != "mark" {
		t.Errorf("an object of SSE-C arrives as %+v: %v", o, err)
	}
}
