package transfer

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/client"
	"github.com/ashlar/ashlar/client/ashlartest"
	"github.com/ashlar/ashlar/client/embedded"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

func TestAWriterThatMayNotReadAddsNoSecondVersion(t *testing.T) {
	tier.Need(t, tier.CI)
	ctx, ca, dir := t.Context(), trusttest.New(t), t.TempDir()
	meta := filepath.Join(dir, "meta-1")
	if err := errors.Join(os.Mkdir(meta, 0o700), os.WriteFile(filepath.Join(meta, "ashlar-secrets.key"), []byte(strings.Repeat("s", 32)), 0o600)); err != nil {
		t.Fatal(err)
	}
	c := ashlartest.Start(t, ashlartest.WithMetaservers(1), func(c *embedded.Config) {
		c.Dir, c.MetaTLS, c.BlockTLS = dir, ca.Issue(trust.Meta), ca.Issue(trust.Block)
	}).Open(client.Config{TLS: ca.Issue(trust.Admin)})
	for bucket, want := range map[string]int{"plain": 2, "versioned": 1} {
		change := client.BucketChange{Settings: &client.Settings{client.PolicySetting(
			`{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::` + bucket + `/*"}]}`)}}
		if bucket == "versioned" {
			change.Versioning = client.VersioningEnabled
		}
		if _, err := c.CreateBucket(ctx, bucket, change); err != nil {
			t.Fatal(err)
		}
		writes := 0
		_, err := storeOnce(ctx, c, bucket, "a", func() (client.Object, error) {
			o, err := c.Put(ctx, bucket, "a", strings.NewReader("content"))
			writes++
			if writes == 1 {
				err = cmp.Or(err, errorOfKind(protocol.UnknownOutcome))
			}
			return o, err
		}, func(client.Object) bool { return true })
		if writes != want || want == 2 && err != nil || want == 1 && protocol.KindOf(err) != protocol.UnknownOutcome {
			t.Errorf("%s: %d writes, want %d: %v", bucket, writes, want, err)
		}
	}
}
