//go:build scenarios

package credentials

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/metaserver/authority"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/access"
)

// TestSealerOfAuthority: the authority of the cluster, which each metaserver has, protects the secrets of
// keys. Then a user has no file to copy.
func TestSealerOfAuthority(t *testing.T) {
	a, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	text, err := a.PEM()
	if err != nil {
		t.Fatal(err)
	}
	id, sealed := access.MakeID([10]byte{1}), []byte(nil)
	for range 2 {
		s := &Secrets{Folder: Folder{Dir: t.TempDir()}, TLS: true}
		if _, err := s.Sealer(); protocol.KindOf(err) != protocol.PreconditionFailed {
			t.Errorf("without a file: %v", err)
		}
		if err := os.WriteFile(filepath.Join(s.Dir, AuthorityFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		sealer, err := s.Sealer()
		if err != nil {
			t.Fatal(err)
		}
		if sealed == nil {
			sealed = sealer.Seal(id, access.Secret{1})
		} else if secret, err := sealer.Open(id, sealed); err != nil || secret != (access.Secret{1}) {
			t.Errorf("another metaserver opens it: %v", err)
		}
	}
}
