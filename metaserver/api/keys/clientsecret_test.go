package keys

import (
	"bytes"
	"testing"
)

func TestClientSecretOpensOnlyForItsClient(t *testing.T) {
	s, err := NewSealer(bytes.Repeat([]byte{1}, MinFile))
	if err != nil {
		t.Fatal(err)
	}
	const issuer = "https://a.invalid"
	sealed := s.SealClientSecret(issuer, "console", "sesame")
	if secret, err := s.OpenClientSecret(issuer, "console", sealed); secret != "sesame" || bytes.Contains(sealed, []byte("sesame")) {
		t.Errorf("%q from %q: %v", secret, sealed, err)
	}
	for _, c := range []struct {
		sealer         *Sealer
		issuer, client string
	}{{s, "https://b.invalid", "console"}, {s, issuer, "other"}, {OpenSealer(), issuer, "console"}} {
		if _, err := c.sealer.OpenClientSecret(c.issuer, c.client, sealed); err == nil {
			t.Errorf("it opens for %s and %s", c.issuer, c.client)
		}
	}
}
