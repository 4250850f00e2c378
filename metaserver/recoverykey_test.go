package metaserver_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/servers"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
)

// startInviting starts a metaserver with an authority of its own, and returns its invitation.
func startInviting(t *testing.T, noRecoveryKey bool, changes ...func(*metaserver.Config)) (*group, metaserver.Invitation) {
	t.Helper()
	invited := make(chan metaserver.Invitation, 1)
	g := startGroup(t, 1, func(c *metaserver.Config) {
		servers.WriteAuthority(t, c.Dir)
		c.Invite, c.NoRecoveryKey = func(i metaserver.Invitation) { invited <- i }, noRecoveryKey
		for _, change := range changes {
			change(c)
		}
	})
	return g, awaitInvitation(t, invited)
}

func awaitInvitation(t *testing.T, invited chan metaserver.Invitation) (i metaserver.Invitation) {
	t.Helper()
	select {
	case i = <-invited:
	case <-time.After(generous):
		t.Fatal("there is no invitation")
	}
	return i
}

// backUp returns a backup by the leader, and writes it to a file.
func (g *group) backUp(t *testing.T, name string) (path string, b replica.CheckedBackup) {
	t.Helper()
	var text bytes.Buffer
	if err := g.leader().Backup(g.context(), &text); err != nil {
		t.Fatal(err)
	}
	b, err := replica.CheckBackup(bytes.NewReader(text.Bytes()))
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(g.dir, name)
	write(t, path, text.Bytes())
	return path, b
}

func typed(text string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) { return text, nil }
}

// TestRecoveryKey: the recovery key of a new cluster brings back its authority after all folders are lost, and the
// file that protects the secrets of keys. Every wrong key is refused before anything is written.
func TestRecoveryKey(t *testing.T) {
	t.Parallel()
	g, invitation := startInviting(t, false)
	lost := g.configs[0]
	secrets := filepath.Join(lost.Dir, "ashlar-secrets.key")
	write(t, secrets, []byte(strings.Repeat("s", 32)))
	path, b := g.backUp(t, "backup")
	if b.Secrets == nil || !strings.HasSuffix(invitation.RecoveryKey, b.Secrets.KeyName()) {
		t.Fatalf("the backup is not for the key in the invitation: %+v", b)
	}
	want := readAuthority(t, lost.Dir).Pin()
	g.stop(0)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	bare := filepath.Join(g.dir, "bare")
	write(t, bare, text[:b.Size])
	another, err := sealed.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	typo := "2" + invitation.RecoveryKey[1:]
	if typo == invitation.RecoveryKey {
		typo = "3" + typo[1:]
	}

	restored := lost
	restored.Dir, restored.RestoreGeneration = filepath.Join(g.dir, "restored"), 2
	for name, c := range map[string]struct{ backup, key, says string }{
		"a typing error":           {path, typo, "typing error"},
		"another key":              {path, another.Text(), "needs the one that ends in " + b.Secrets.KeyName()},
		"nothing typed":            {path, "", "not a recovery key"},
		"a backup without secrets": {bare, invitation.RecoveryKey, "has no secrets"},
		"no backup":                {"", invitation.RecoveryKey, "add --restore-from"},
	} {
		restored.RestoreFrom, restored.RecoveryKey = c.backup, typed(c.key)
		if _, err := metaserver.Start(t.Context(), restored); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := os.Stat(restored.Dir); !errors.Is(err, fs.ErrNotExist) {
			t.Fatalf("%s: the folder was made: %v", name, err)
		}
	}

	// The folder has another authority: one of them is a mistake.
	restored.RestoreFrom, restored.RecoveryKey = path, typed(strings.ToLower(invitation.RecoveryKey))
	servers.WriteAuthority(t, restored.Dir)
	if _, err := metaserver.Start(t.Context(), restored); protocol.KindOf(err) != protocol.InvalidArgument || !strings.Contains(err.Error(), "has another ashlar-authority.pem") {
		t.Errorf("beside another CA: %v", err)
	}
	if err := os.RemoveAll(restored.Dir); err != nil {
		t.Fatal(err)
	}

	invited := make(chan metaserver.Invitation, 1)
	restored.Invite, restored.NoRecoveryKey = func(i metaserver.Invitation) { invited <- i }, true
	g.configs[0] = restored
	g.start(0)
	g.waitReady()
	if got := awaitInvitation(t, invited); got.RecoveryKey != "" || got.LacksRecoveryKey || got.Block == "" {
		t.Errorf("the recovery key is still valid, and the invitation has or needs another one: %+v", got)
	}
	if got := readAuthority(t, restored.Dir).Pin(); got != want {
		t.Error("the restored cluster has another CA")
	}
	if got, err := os.ReadFile(filepath.Join(restored.Dir, "ashlar-secrets.key")); err != nil || string(got) != strings.Repeat("s", 32) {
		t.Errorf("the file that protects the secrets of keys: %q, %v", got, err)
	}
	if _, again := g.backUp(t, "again"); again.Secrets == nil || again.Secrets.KeyName() != b.Secrets.KeyName() {
		t.Errorf("the next backup is for another key: %+v", again)
	}

	// The settings may stay in a script: a later start asks for nothing.
	g.stop(0)
	g.configs[0].RecoveryKey = func(context.Context) (string, error) { return "", errors.New("asked again") }
	g.start(0)
	g.waitReady()
}

// TestLogGetsNoRecoveryKey: if the invitation goes into a log, it only says that a recovery key is missing. The
// findings say so too, until there is one.
func TestLogGetsNoRecoveryKey(t *testing.T) {
	t.Parallel()
	g, i := startInviting(t, true)
	if i.RecoveryKey != "" || !i.LacksRecoveryKey {
		t.Errorf("the invitation: %+v", i)
	}
	if _, b := g.backUp(t, "backup"); b.Secrets != nil {
		t.Errorf("a backup is sealed for the key that ends in %s, which nobody has", b.Secrets.KeyName())
	}
	c := rpc.NewClient(rpc.ClientConfig{Trust: g.leader().Trust(), Servers: trust.Meta})
	defer c.Close()
	isFound := func() bool {
		var found pb.FindingsAnswer
		if err := c.Call(t.Context(), g.leader().ClientAddr(), protocol.PathFindings, &pb.FindingsRequest{}, &found); err != nil {
			t.Fatal(err)
		}
		return slices.ContainsFunc(found.GetFindings(), func(f *pb.Finding) bool { return f.GetCode() == "no-recovery-key" })
	}
	if !isFound() {
		t.Error("no finding says that the cluster has no recovery key")
	}
	key, err := sealed.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	operator := admin.NewTLSClient(protocol.ID{}, g.leader().Trust())
	defer operator.Close()
	if err := operator.PutRecoveryKey(t.Context(), g.leader().AdminAddr(), key.Public()); err != nil {
		t.Fatal(err)
	}
	if name, err := g.leader().BackupKey(t.Context()); err != nil || !strings.HasSuffix(key.Text(), name) || name == "" || isFound() {
		t.Errorf("the next backup is for %q, %v; a finding says that there is no key: %v", name, err, isFound())
	}
}
