package metaserver_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver"
	"github.com/ashlar/ashlar/metaserver/api/admin"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/rpc"
	"github.com/ashlar/ashlar/protocol/trust"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

const (
	plantedName    = "planted-name"
	plantedContent = "planted-content"
	plantedSecret  = "planted-secret-of-at-least-32-bytes"
)

// keyedGroup is a group with an authority of its own, whose members each have a root key or none.
type keyedGroup struct {
	*group
	invitation metaserver.Invitation
}

func newRootKeys() atrest.Keys { return atrest.Keys{Root: atrest.NewRootKey()} }

// startKeyedGroup founds a cluster and stores the planted object. Its log keeps nothing behind a snapshot.
func startKeyedGroup(t *testing.T, keys atrest.Keys) *keyedGroup {
	t.Helper()
	invited := make(chan metaserver.Invitation, 1)
	g := &keyedGroup{group: startGroup(t, 1, func(c *metaserver.Config) {
		c.Keys, c.OwnAuthority, c.Replica.TrailingLogs = keys, keys.Root == nil, 1
		c.Invite = func(i metaserver.Invitation) { invited <- i }
	})}
	g.invitation, g.configs[0].Invite = awaitInvitation(t, invited), nil
	g.connect(0)
	g.mustCall(protocol.PathCommit, g.openSession().inlineCommit(plantedName, []byte(plantedContent)), &pb.CommitAnswer{})
	return g
}

// connect makes the group's client use the certificate of server i.
func (g *keyedGroup) connect(i int) {
	g.client.Close()
	g.client = rpc.NewClient(rpc.ClientConfig{Trust: g.servers[i].Trust(), Servers: trust.Meta, Timeout: generous})
}

func (g *keyedGroup) operator() *admin.Client {
	c := admin.NewTLSClient(protocol.ID{}, g.leader().Trust())
	g.t.Cleanup(c.Close)
	return c
}

// newcomer returns the settings of a server that joins with an empty folder.
func (g *keyedGroup) newcomer(name string, keys atrest.Keys) metaserver.Config {
	cfg := elsewhere(g.configs[0])
	cfg.DisksAreEncrypted = false
	cfg.Dir, cfg.Keys, cfg.Join, cfg.Token = filepath.Join(g.dir, name), keys, []string{g.leader().AdminAddr()}, g.invitation.Meta
	return cfg
}

// add starts one more server, and waits until it is ready.
func (g *keyedGroup) add(cfg metaserver.Config) *metaserver.Server {
	g.t.Helper()
	g.configs = append(g.configs, cfg)
	g.start(len(g.configs) - 1)
	s := g.servers[len(g.servers)-1]
	wait.Until(g.t, cfg.Dir+" is ready", func() bool {
		select {
		case <-s.Ready():
			return true
		default:
			return false
		}
	})
	return s
}

func (g *keyedGroup) snapshot(s *metaserver.Server) {
	g.t.Helper()
	if err := g.operator().Snapshot(g.context(), s.AdminAddr()); err != nil {
		g.t.Fatal(err)
	}
}

func (g *keyedGroup) expectPlanted(s *metaserver.Server) {
	g.t.Helper()
	wait.Until(g.t, "the server has the object", func() bool {
		ans, err := g.lookup(s, plantedName, pb.Level_LEVEL_STALE, nil)
		return err == nil && string(ans.GetInline()) == plantedContent
	})
}

// awaitSlots waits until the recovery key opens the folders of all members.
func (g *keyedGroup) awaitSlots(key sealed.Key) {
	g.t.Helper()
	wait.Until(g.t, "all folders have a slot for the recovery key", func() bool {
		return !slices.ContainsFunc(g.status().GetMembers(), func(m *pb.MetaMember) bool { return m.GetEncryption().GetRecoveryKey() != key.Name() })
	})
}

func (g *keyedGroup) recoveryKey() sealed.Key {
	g.t.Helper()
	key, err := sealed.ParseKey(g.invitation.RecoveryKey)
	if err != nil {
		g.t.Fatal(err)
	}
	return key
}

// readFiles returns the files below dir, by their paths.
func readFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			var stored []byte
			stored, err = os.ReadFile(path)
			files[path] = string(stored)
		}
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	return files
}

// findPlanted returns the parts of a folder that show the planted object, a secret or a private key.
func findPlanted(t *testing.T, dir string) (parts []string) {
	t.Helper()
	for path, stored := range readFiles(t, dir) {
		if strings.Contains(stored, "planted-") || strings.Contains(stored, "PRIVATE KEY") {
			part, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(filepath.ToSlash(path[len(dir):]), "/"), "replica/"), "/")
			parts = append(parts, part)
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// refuseStart expects that a start fails and changes no file.
func refuseStart(t *testing.T, cfg metaserver.Config, says string) {
	t.Helper()
	before := readFiles(t, cfg.Dir)
	s, err := metaserver.Start(t.Context(), cfg)
	if err == nil {
		_ = s.Close(t.Context())
	}
	if err == nil || !strings.Contains(err.Error(), says) {
		t.Errorf("want an error about %q, got %v", says, err)
	}
	if !maps.Equal(before, readFiles(t, cfg.Dir)) {
		t.Errorf("the start that was refused for %q has changed files", says)
	}
}

// The second member gets its state as a snapshot. The same search finds everything in an unencrypted folder.
func TestEncryptedFolderShowsNothing(t *testing.T) {
	t.Parallel()
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprint("encrypted=", encrypted), func(t *testing.T) {
			t.Parallel()
			var first, second atrest.Keys
			if encrypted {
				first, second = newRootKeys(), newRootKeys()
			}
			g := startKeyedGroup(t, first)
			g.snapshot(g.servers[0])
			cfg := g.newcomer("second", second)
			cfg.Replica.LogInSegments = true
			write(t, filepath.Join(cfg.Dir, "ashlar-secrets.key"), []byte(plantedSecret))
			s := g.add(cfg)
			g.expectPlanted(s)
			g.mustCall(protocol.PathCommit, g.openSession().inlineCommit("planted-later", nil), &pb.CommitAnswer{})
			g.awaitApplied()
			if s.Status().Snapshot.Index == 0 || g.status().GetEncryptionRequired() != encrypted {
				t.Errorf("the second member has the snapshot %+v; the status is %v", s.Status().Snapshot, g.status())
			}
			g.close()
			want := [][]string{
				{"ashlar-authority-copy.pem", "ashlar-authority.pem", "ashlar-tls.pem", "raft.db", "snapshots", "state"},
				{"ashlar-authority-copy.pem", "ashlar-authority.pem", "ashlar-secrets.key", "ashlar-tls.pem", "log", "snapshots", "state"},
			}
			for i, cfg := range g.configs {
				if got := findPlanted(t, cfg.Dir); encrypted && len(got) > 0 || !encrypted && !slices.Equal(got, want[i]) {
					t.Errorf("the folder of server %d shows something in %v", i, got)
				}
			}
		})
	}
}

func TestRootKeyOfAMetaserver(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	old, next := newRootKeys(), newRootKeys()
	g := startKeyedGroup(t, old)
	g.awaitSlots(g.recoveryKey())
	g.stop(0)
	with := func(keys atrest.Keys) metaserver.Config {
		cfg := g.configs[0]
		cfg.Keys = keys
		return cfg
	}
	refuseStart(t, with(atrest.Keys{}), "no root key was given")
	refuseStart(t, with(next), "the given root key is "+next.Root.Name())
	open := with(old)
	open.Insecure = true
	refuseStart(t, open, "needs TLS")

	dir := g.configs[0].Dir
	keyFile, keyCopy := filepath.Join(dir, atrest.KeyFile), filepath.Join(dir, atrest.KeyFileCopy)
	kept := readFiles(t, dir)[keyCopy]
	if err := errors.Join(os.Remove(keyFile), os.Remove(keyCopy)); err != nil {
		t.Fatal(err)
	}
	refuseStart(t, with(atrest.Keys{}), "has lost "+atrest.KeyFile)
	refuseStart(t, with(old), "has lost "+atrest.KeyFile)
	write(t, keyCopy, []byte(kept))

	for _, keys := range []atrest.Keys{{Root: next.Root, OldRoot: old.Root}, next} {
		g.configs[0].Keys = keys
		g.start(0)
		g.connect(0)
		g.expectPlanted(g.servers[0])
		g.stop(0)
	}
	refuseStart(t, with(old), "the given root key is "+old.Root.Name())
	if files := readFiles(t, dir); files[keyFile] == "" || files[keyFile] != files[keyCopy] {
		t.Error("the missing key file was not repaired")
	}
}

// The root keys and a member are lost. The present recovery key alone opens the survivor, and an earlier one does not.
func TestRecoveryKeyOpensASurvivor(t *testing.T) {
	t.Parallel()
	g := startKeyedGroup(t, newRootKeys())
	g.add(g.newcomer("second", newRootKeys()))
	g.awaitSlots(g.recoveryKey())
	key, err := sealed.NewKey()
	if err == nil {
		err = g.operator().PutRecoveryKey(t.Context(), g.leader().AdminAddr(), key.Public())
	}
	if err != nil {
		t.Fatal(err)
	}
	g.awaitSlots(key)
	g.awaitApplied()
	g.close()

	folder := metaserver.Folder{Dir: g.configs[1].Dir, Keys: atrest.Keys{Recovery: g.recoveryKey().Private()}}
	if _, err := folder.IssueAdmin(); !errors.Is(err, atrest.ErrLocked) {
		t.Errorf("with the earlier recovery key: %v", err)
	}
	folder.Keys.Recovery = key.Private()
	_, issued := folder.IssueAdmin()
	files, named := folder.Certificate()
	_, opened := trust.OpenFiles(files, nil)
	members, read := folder.ReadGroup()
	inspected := folder.Inspect(func(r state.Reader) error {
		_, err := state.LookupObject(r, &pb.LookupRequest{Bucket: "bucket", Name: plantedName})
		return err
	})
	if err := errors.Join(issued, named, opened, read, inspected); err != nil || len(members.Members) != 2 {
		t.Fatalf("%d members: %v", len(members.Members), err)
	}
	if _, err := trust.OpenFiles(join.Names(filepath.Join(folder.Dir, join.FileName)), nil); !errors.Is(err, atrest.ErrLocked) {
		t.Errorf("the certificate without a key: %v", err)
	}

	cfg := &g.configs[1]
	cfg.Keys, cfg.RecoveryKey, cfg.RecoverFromSurvivor, cfg.AcceptLoss = newRootKeys(), typed(key.Text()), true, true
	for range 2 {
		g.start(1)
		<-g.servers[1].Ready()
		g.connect(1)
		g.expectPlanted(g.servers[1])
		g.stop(1)
		cfg.RecoveryKey, cfg.RecoverFromSurvivor = nil, false
	}
	if got := findPlanted(t, cfg.Dir); len(got) > 0 {
		t.Errorf("after the recovery, the folder shows something in %v", got)
	}
}

// A plain cluster gets an encrypted member and loses its plain one. Then no plain server gets a secret or an entry.
func TestMetaserversConvert(t *testing.T) {
	t.Parallel()
	g := startKeyedGroup(t, atrest.Keys{})
	plain, authority := g.servers[0], readFiles(t, g.configs[0].Dir)[filepath.Join(g.configs[0].Dir, authorityFile)]
	g.snapshot(plain)
	s := g.add(g.newcomer("encrypted", newRootKeys()))
	g.expectPlanted(s)
	require := &pb.ClusterSetRequest{RequireEncryption: true}
	if err := g.callLeader(protocol.PathClusterSet, require, &pb.ClusterSetAnswer{}); protocol.KindOf(err) != protocol.PreconditionFailed || !strings.Contains(err.Error(), plain.ID()) {
		t.Fatalf("with a plain member: %v", err)
	}
	g.stop(0)
	withKey := g.configs[0]
	withKey.Keys = newRootKeys()
	refuseStart(t, withKey, "would not be encrypted")
	g.configs[0].DisksAreEncrypted = true
	g.start(0)
	wait.Until(t, "encryption is required", func() bool {
		var ans pb.ClusterSetAnswer
		return g.callLeader(protocol.PathClusterSet, require, &ans) == nil && ans.GetEncryptionRequired()
	})

	g.awaitApplied()
	want := map[string]float64{
		"ashlar_meta_encryption_required": 1, "ashlar_meta_members_by_encryption metaserver plain": 0,
		"ashlar_meta_members_by_encryption metaserver encrypted": 1, "ashlar_meta_members_by_encryption metaserver declared": 1,
	}
	got := s.Gauges(t)
	for series, value := range want {
		if n, has := got[series]; !has || n != value {
			t.Errorf("%s is %v, want %v", series, n, value)
		}
	}

	refuseStart(t, g.newcomer("with a token", atrest.Keys{}), "requires encryption")
	cfg := g.newcomer("with the CA", atrest.Keys{})
	write(t, filepath.Join(cfg.Dir, authorityFile), []byte(authority))
	write(t, filepath.Join(cfg.Dir, "ashlar-meta.json"), fmt.Appendf(nil, `{"format":4,"cluster":"%s","server":"%s","bootstrap":false,"formed":false}`, s.Cluster(), protocol.ID{7}))
	refused, err := metaserver.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := refused.Wait(); err == nil || !strings.Contains(err.Error(), "requires encryption") || refused.Status().LastLog > 0 {
		t.Errorf("a plain server that has the CA ends with %d entries and %v", refused.Status().LastLog, err)
	}
	_ = refused.Close(t.Context())

	g.awaitApplied()
	g.stop(0)
	g.configs[0].DisksAreEncrypted = false
	if _, err := metaserver.Start(t.Context(), g.configs[0]); err == nil || !strings.Contains(err.Error(), "--disks-are-encrypted") {
		t.Errorf("without the declaration: %v", err)
	}
}

func TestRestoreOfAnEncryptedCluster(t *testing.T) {
	t.Parallel()
	g := startKeyedGroup(t, newRootKeys())
	key := g.recoveryKey()
	plain, checked := g.backUp(t, "plain")
	var file bytes.Buffer
	if err := sealed.WriteFile(&file, key.Public(), checked.Cluster, func(w io.Writer) error { return g.leader().Backup(t.Context(), w) }); err != nil {
		t.Fatal(err)
	}
	whole, cut := filepath.Join(g.dir, "whole"), filepath.Join(g.dir, "cut")
	write(t, whole, file.Bytes())
	write(t, cut, file.Bytes()[:file.Len()-1])
	g.stop(0)
	another, err := sealed.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	restore := func(from, recoveryKey string, keys atrest.Keys) metaserver.Config {
		cfg := g.configs[0]
		cfg.Dir, cfg.RestoreFrom, cfg.RestoreGeneration, cfg.Keys = filepath.Join(g.dir, "restored"), from, 2, keys
		if recoveryKey != "" {
			cfg.RecoveryKey = typed(recoveryKey)
		}
		return cfg
	}
	root := newRootKeys()
	refuseStart(t, restore(whole, "", root), "recovery key that ends in "+key.Name())
	refuseStart(t, restore(whole, another.Text(), root), "needs the one that ends in "+key.Name())
	refuseStart(t, restore(cut, key.Text(), root), "truncated")
	refuseStart(t, restore(whole, key.Text(), atrest.Keys{}), "would be plain")
	refuseStart(t, restore(plain, key.Text(), atrest.Keys{}), "requires encryption")

	bare := restore(plain, "", atrest.Keys{})
	bare.Dir += "-plain"
	if _, err := metaserver.Start(t.Context(), bare); err == nil || !strings.Contains(err.Error(), "requires encryption") || len(findPlanted(t, bare.Dir)) > 0 {
		t.Errorf("a plain backup into a plain folder leaves %v: %v", findPlanted(t, bare.Dir), err)
	}

	encryptForLaterKey := func(name, content string) string {
		var later bytes.Buffer
		if err := sealed.WriteFile(&later, another.Public(), checked.Cluster, func(w io.Writer) error {
			_, err := io.WriteString(w, content)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(g.dir, name), later.Bytes())
		return filepath.Join(g.dir, name)
	}
	content := readFiles(t, plain)[plain]
	refuseStart(t, restore(encryptForLaterKey("two-keys", content), another.Text(), root), "the CA in it needs the one that ends in "+key.Name())
	// This is what `rebuild --without-secrets` writes.
	withLaterKey := restore(encryptForLaterKey("rebuilt", content[:checked.Size]), another.Text(), root)
	withLaterKey.Dir += "-later"
	wholeConfig := restore(whole, key.Text(), root)
	g.configs[0] = withLaterKey
	g.configs[0].Dir, g.configs[0].RestoreFrom, g.configs[0].WithoutSecrets = withLaterKey.Dir+"-forced", filepath.Join(g.dir, "two-keys"), true
	g.start(0)
	g.waitReady()
	g.stop(0)
	g.configs[0] = withLaterKey
	g.start(0)
	g.waitReady()
	if name, err := g.servers[0].BackupKey(t.Context()); err != nil || name != another.Name() {
		t.Errorf("the restored cluster has the recovery key %q, which may be lost: %v", name, err)
	}
	g.stop(0)

	g.configs[0] = wholeConfig
	g.start(0)
	g.waitReady()
	g.expectPlanted(g.servers[0]) // with the certificate of the lost server
	g.awaitSlots(key)
	if !g.status().GetEncryptionRequired() {
		t.Error("the restored cluster does not require encryption")
	}
	g.stop(0)
	if got := findPlanted(t, g.configs[0].Dir); len(got) > 0 || bytes.Contains(file.Bytes(), []byte("planted-")) {
		t.Errorf("the file shows the object, or the restored folder does in %v", got)
	}
}
