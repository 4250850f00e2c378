//go:build scenarios

package access

import (
	"testing"

	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/trusttest"
)

// TestFindCertificate: revoke takes the file of a certificate, but not that of an authority. Nobody shows that
// one, so the command would report a success that protects nothing.
func TestFindCertificate(t *testing.T) {
	files := trusttest.New(t).Issue(trust.Client)
	if id, err := findCertificate(files.Cert); err != nil || id.IsZero() {
		t.Errorf("a client's certificate: %v, %v", id, err)
	}
	for _, name := range []string{files.CA, files.Key, "no-such-file"} {
		if id, err := findCertificate(name); protocol.KindOf(err) != protocol.InvalidArgument {
			t.Errorf("%s: %v, %v", name, id, err)
		}
	}
}
