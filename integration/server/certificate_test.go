//go:build scenarios

package server

import (
	"regexp"
	"strings"
	"testing"
)

func TestAMistypedCertificateIsNotRevoked(t *testing.T) {
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("data")
	unknown := strings.Repeat("0123456789abcdef", 2)
	if out, err := m.Try("certificate", "revoke", unknown); err == nil || !strings.Contains(out+err.Error(), "--force") {
		t.Errorf("an unknown id: %s, %v", out, err)
	}
	m.Run("certificate", "revoke", unknown, "--force")
	// The server has made its own login without a token, so only the rows of its changes name it.
	own := regexp.MustCompile(`"by_certificate": ?"[^"]*([0-9a-f]{32})"`).FindStringSubmatch(m.Run("audit", "--kind", "certificate-revoked", "-o", "json"))
	if own == nil {
		t.Fatal("the audit log does not name the sender's certificate")
	}
	m.Run("certificate", "revoke", own[1])
}
