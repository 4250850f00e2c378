package metaserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/ashlar/ashlar/internal/security/securerandom"
	"github.com/ashlar/ashlar/metaserver/credentials"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/protocol"
)

// goldenIdentity is the identity file as released builds write it.
const goldenIdentity = `{
  "format": 1,
  "cluster": "0101010101010101010101010101010a",
  "server": "02020202020202020202020202020203",
  "bootstrap": false,
  "join": [
    "127.0.0.1:7430"
  ],
  "formed": true
}
`

func TestIdentityGolden(t *testing.T) {
	cluster, _ := protocol.ParseID("0101010101010101010101010101010a")
	server, _ := protocol.ParseID("02020202020202020202020202020203")
	id := identity{Format: 1, Cluster: cluster, Server: server, Join: []string{"127.0.0.1:7430"}, Formed: true}
	dir := filepath.Join(t.TempDir(), "new", "folder")
	if _, err := loadIdentity(dir); !errors.Is(err, errNoIdentity) {
		t.Fatalf("a missing folder: %v", err)
	}
	if err := id.save(dir); err != nil {
		t.Fatal(err)
	}
	body, err := os.ReadFile(filepath.Join(dir, identityFile))
	if err != nil || string(body) != goldenIdentity {
		t.Fatalf("saved %s, %v", body, err)
	}
	got, err := loadIdentity(dir)
	if err != nil || got.Cluster != cluster || got.Server != server || !got.Formed || len(got.Join) != 1 {
		t.Errorf("loaded %+v, %v", got, err)
	}
	if err := os.Remove(filepath.Join(dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/null", filepath.Join(dir, identityFile)); err != nil {
		t.Fatal(err)
	}
	if _, err := loadIdentity(dir); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("a link in place of the file: %v", err)
	}
}

// TestRaiseFormat: before a server announces a new feature level, it raises the format
// number in its folder. Builds that do not know the level refuse that number.
func TestRaiseFormat(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, identityFile), []byte(goldenIdentity), 0o600); err != nil {
		t.Fatal(err)
	}
	old, err := loadIdentity(dir)
	if err != nil || old.Format != 1 {
		t.Fatalf("a folder of the first release: %+v, %v", old, err)
	}
	raised, err := old.raiseFormat(dir, identityFormat)
	if err != nil || raised.Format != identityFormat {
		t.Fatalf("%+v, %v", raised, err)
	}
	again, err := loadIdentity(dir)
	if err != nil || again.Format != identityFormat || again.Server != old.Server || !again.Formed {
		t.Errorf("loaded %+v, %v", again, err)
	}
	if kept, err := again.raiseFormat(dir, 2); err != nil || kept.Format != identityFormat {
		t.Errorf("the format fell: %+v, %v", kept, err)
	}
	later := again
	later.Format++
	if err := later.save(dir); err != nil {
		t.Fatal(err)
	}
	if _, err := loadIdentity(dir); protocol.KindOf(err) != protocol.Unsupported {
		t.Errorf("the folder of a later release: %v", err)
	}
	if kept, err := old.raiseFormat(filepath.Join(dir, identityFile), identityFormat); err == nil || kept.Format != 1 {
		t.Errorf("a folder that cannot be written keeps its level: %+v, %v", kept, err)
	}
}

func TestRaiseFormatCreatesNoFolder(t *testing.T) {
	dir, old := filepath.Join(t.TempDir(), "meta"), identity{Format: 1}
	if kept, err := old.raiseFormat(dir, identityFormat); protocol.KindOf(err) != protocol.Disk || kept.Format != 1 {
		t.Errorf("%+v, %v", kept, err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the folder was created: %v", err)
	}
}

func FuzzIdentity(f *testing.F) {
	f.Add([]byte(goldenIdentity))
	f.Add([]byte(`{"format":2}`))
	f.Add([]byte(`{"format":1,"cluster":"00","server":""}`))
	f.Add([]byte(`{}{}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		id, err := parseIdentity(body)
		if err != nil {
			if k := protocol.KindOf(err); k != protocol.Corrupt && k != protocol.Unsupported {
				t.Errorf("kind %v", k)
			}
			return
		}
		if id.Format < 1 || id.Format > identityFormat || id.Cluster.IsZero() || id.Server.IsZero() {
			t.Errorf("accepted %+v", id)
		}
	})
}

// TestRestoreReplacesNothing: a restore never replaces the folder of a server. It deletes
// the remains of an unfinished restore only if the backup is complete.
func TestRestoreReplacesNothing(t *testing.T) {
	dir, torn := t.TempDir(), filepath.Join(t.TempDir(), "torn")
	for _, name := range []string{torn, filepath.Join(dir, "left")} {
		if err := os.WriteFile(name, []byte("ASHS"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	id := identity{Format: identityFormat, Cluster: securerandom.ID(), Server: securerandom.ID(), Bootstrap: true, Formed: true}
	cfg, err := Config{Dir: dir, RestoreFrom: torn, RestoreGeneration: 2}.withDefaults()
	if err = errors.Join(err, id.save(dir)); err != nil {
		t.Fatal(err)
	}
	if _, err := loadOrCreateIdentity(t.Context(), cfg, ports{}); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("over the folder of a server: %v", err)
	}
	id.Bootstrap, id.Restored = false, true
	if err := id.save(dir); err != nil {
		t.Fatal(err)
	}
	if err := (Config{RestoreGeneration: protocol.MaxGeneration + 1}).checkRestoreGeneration(); protocol.KindOf(err) != protocol.InvalidArgument {
		t.Errorf("a generation above the limit: %v", err)
	}
	if got, err := loadOrCreateIdentity(t.Context(), cfg, ports{}); err != nil || got.Server != id.Server {
		t.Errorf("a restored folder starts again as it was: %v", err)
	}
	s := &Server{cfg: cfg, identity: id}
	if err := s.restore(replica.Config{Dir: dir}); protocol.KindOf(err) != protocol.Corrupt {
		t.Errorf("from a torn file: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "left")); err != nil {
		t.Errorf("a torn file took what was there: %v", err)
	}
}

// TestSecretsBeforeTheStart: the file that protects the secrets of keys may be in the folder before its
// first start.
func TestSecretsBeforeTheStart(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, credentials.SecretsFile), []byte("random"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := loadIdentity(dir); !errors.Is(err, errNoIdentity) {
		t.Error(err)
	}
}

func TestFieldOfALaterFormatIsNoDamage(t *testing.T) {
	for format, want := range map[uint32]protocol.Kind{identityFormat: protocol.Corrupt, identityFormat + 1: protocol.Unsupported} {
		if _, err := parseIdentity(fmt.Appendf(nil, `{"later": true, "format": %d}`, format)); protocol.KindOf(err) != want {
			t.Errorf("format %d: %v", format, err)
		}
	}
}
