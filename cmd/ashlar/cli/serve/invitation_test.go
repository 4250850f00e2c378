package serve

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/cmd/internal/server/control"
	"github.com/ashlar/ashlar/cmd/internal/server/role"
	"github.com/ashlar/ashlar/metaserver"
)

func TestInvitation(t *testing.T) {
	for _, c := range []struct {
		key   string
		lacks bool
		says  string
	}{{"7M2QK", false, "\n  7M2QK\n"}, {"", true, "run `ashlar cluster recovery-key`"}, {"", false, ""}} {
		out := invitation{Invitation: metaserver.Invitation{RecoveryKey: c.key, LacksRecoveryKey: c.lacks}}.describe(byHand)
		if !strings.Contains(out, c.says) || c.says == "" && strings.Contains(out, "recovery") {
			t.Errorf("%+v: %s", c, out)
		}
	}
}

func TestInvitationNamesTheRootKey(t *testing.T) {
	for isEncrypted, want := range map[bool]int{false: 0, true: 2} {
		if out := (invitation{IsEncrypted: isEncrypted}).describe(byHand); strings.Count(out, "--root-key-file FILE --join") != want {
			t.Error(out)
		}
	}
}

func TestServiceGetsItsInvitationFromTheServer(t *testing.T) {
	offer := metaserver.Invitation{Admin: "h:7430", Meta: "m", Block: "b", Gateway: "g", Operator: "o"}
	var server control.Server
	control.Handle(&server, role.PathInvitation, func(context.Context, struct{}) (*invitation, error) {
		return &invitation{Invitation: offer, IsEncrypted: true}, nil
	})
	socket := filepath.Join(t.TempDir(), "record")
	if err := server.Listen(socket); err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	var got invitation
	if err := control.Call(t.Context(), socket, role.PathInvitation, struct{}{}, &got); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		"  ASHLAR_METASERVER_TOKEN=m ashlar service metaserver --listen HOST --root-key-file /etc/ashlar/root.key --join h:7430\n",
		"  ASHLAR_BLOCKSERVER_TOKEN=b ashlar service blockserver --data /srv/ashlar/DISK/blocks --listen HOST --root-key-file /etc/ashlar/root.key --join h:7430\n",
		"  ASHLAR_S3_TOKEN=g ashlar service s3 --listen HOST --join h:7430\n",
		"  ashlar login h:7430 --token o\n",
	} {
		if out := got.describe(asServices); !strings.Contains(out, line) {
			t.Errorf("%q is not in %s", line, out)
		}
	}
}
