package cli

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/blockserver/store"
	"github.com/ashlar/ashlar/cmd/internal/app"
	"github.com/ashlar/ashlar/cmd/internal/recovery/drill"
	"github.com/ashlar/ashlar/cmd/internal/recovery/inventory"
	"github.com/ashlar/ashlar/cmd/internal/server/machine"
	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/pbversion"
	"github.com/ashlar/ashlar/internal/security/atrest"
	"github.com/ashlar/ashlar/metaserver/replica/sealed"
	"github.com/ashlar/ashlar/metaserver/state"
	"github.com/ashlar/ashlar/protocol"
	"github.com/ashlar/ashlar/protocol/pb"
	"github.com/ashlar/ashlar/protocol/trust"
)

// drillBed is a machine with one disk, and an operator with a folder for files.
type drillBed struct {
	*runningMachine
	t                           *testing.T
	disk, files, scratch, where string
}

func newDrillBed(t *testing.T, keys atrest.Keys) *drillBed {
	tier.Need(t, tier.Full)
	t.Parallel()
	b := &drillBed{t: t, disk: t.TempDir(), files: t.TempDir(), scratch: t.TempDir()}
	b.runningMachine = runMachine(t, machine.Config{Disks: []store.Dir{{Path: b.disk}}, Keys: keys, BasePort: cluster.ReserveBasePort(t)})
	b.where = b.status().GetMembers()[0].GetClientAddress()
	return b
}

func (b *drillBed) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *drillBed) status() *pb.ClusterStatus {
	status, err := b.client.Status(b.t.Context())
	b.must(err)
	return status
}

func (b *drillBed) file(name string) string { return filepath.Join(b.files, name) }

func (b *drillBed) put(name string, repeats int) protocol.Hash {
	content := bytes.Repeat([]byte(name), repeats)
	_, err := b.client.Put(b.t.Context(), "docs", name, bytes.NewReader(content))
	b.must(err)
	return protocol.HashOf(content)
}

func (b *drillBed) expect(want int, part string, args ...string) string {
	b.t.Helper()
	code, stdout, stderr := runCommand(b.t, nil, append(args, "--endpoints", b.where, "--tls-cert", b.login, "--tls-key", b.login, "--tls-ca", b.login)...)
	if code != want || !strings.Contains(stdout+stderr, part) {
		b.t.Fatalf("%v: want exit %d and %q, got exit %d\n%s%s", args, want, part, code, stdout, stderr)
	}
	return stdout
}

func (b *drillBed) newKey(name string) sealed.Key {
	typed := b.expect(0, "", "cluster", "recovery-key")
	key, err := sealed.ParseKey(typed)
	b.must(errors.Join(err, os.WriteFile(b.file(name), []byte(typed), 0o600)))
	return key
}

func (b *drillBed) drill(want int, part, key string, args ...string) {
	b.t.Helper()
	if key != "" {
		args = append(args, "--recovery-key-file", b.file(key))
	}
	b.expect(want, part, append([]string{"cluster", "drill", "--scratch", b.scratch}, args...)...)
	if left, err := os.ReadDir(b.scratch); err != nil || len(left) > 0 {
		b.t.Fatalf("the scratch folder has %v: %v", left, err)
	}
}

// watchDrill runs a drill, and calls look when its backup is unpacked.
func (b *drillBed) watchDrill(key sealed.Key, look func()) (*drill.Result, error) {
	login, err := trust.OpenFiles(trust.Files{Cert: b.login, Key: b.login, CA: b.login}, nil)
	b.must(err)
	source, err := inventory.OpenServer(b.t.Context(), b.status().GetNodes()[0].GetAddress(), login)
	b.must(err)
	defer source.Close()
	return drill.Run(b.t.Context(), drill.Config{
		Sources: []inventory.Source{source}, Trust: login, Live: b.client, Key: &key, All: true, Scratch: b.scratch, Notef: b.t.Logf,
		Progress: func(step string, n uint64) {
			if step == "objects counted" && n == 1 {
				look()
			}
		},
	})
}

func TestBackupOnStandardOutput(t *testing.T) {
	b := newDrillBed(t, atrest.Keys{Root: atrest.NewRootKey()})
	b.put("planted-name", 2000)
	b.newKey("key")
	for _, format := range []string{"table", "json"} {
		printed := b.expect(0, "to standard output", "cluster", "backup", "-", "-o", format)
		if strings.Contains(printed, "planted-") {
			t.Error("the backup of an encrypted cluster shows a name")
		}
		b.must(os.WriteFile(b.file(format), []byte(printed), 0o600))
		b.drill(0, "1 of 1 object", "key", b.file(format))
	}
}

func TestDrillFollowsKeys(t *testing.T) {
	b := newDrillBed(t, atrest.Keys{Root: atrest.NewRootKey()})
	b.put("planted-name", 2000)
	b.drill(app.ExitNotFound, "no backup", "")
	b.expect(0, "", "cluster", "backup", "--into-blocks")
	b.drill(app.ExitPrecondition, "no secrets", "")
	first := b.newKey("first")
	b.drill(0, "A restore would work", "first")
	b.drill(app.ExitUsage, first.Name(), "")
	b.expect(0, "", "cluster", "backup", b.file("monday"))

	second := b.newKey("second")
	for _, dir := range []string{"", "meta", "blocks/data"} {
		_, err := atrest.OpenFolder(atrest.Dir(filepath.Join(b.disk, dir)), atrest.Keys{Recovery: second.Private()})
		b.must(err)
	}
	b.drill(app.ExitPrecondition, second.Name(), "first")
	b.drill(app.ExitPrecondition, first.Name(), "second", b.file("monday"))
	b.drill(0, "1 of 1 object", "first", b.file("monday"))
	looked := false
	_, err := b.watchDrill(second, func() { looked = len(readTree(t, b.scratch)) > 0 && len(filesThatShow(t, b.scratch)) == 0 })
	if b.must(err); !looked {
		t.Error("the scratch folder is empty, or has plaintext")
	}

	other := []string{"rebuild", "--blockservers", b.status().GetNodes()[0].GetAddress(), "--recovery-key-file", b.file("first")}
	b.expect(0, "asks for the recovery key that ends in "+second.Name(), append(other, b.file("found"), "--of-generation", "1")...)
	b.expect(app.ExitNotFound, "no backup of generation 7", append(other, b.file("none"), "--of-generation", "7")...)
	b.drill(0, "would work", "second", b.file("found"))
	b.expect(0, "makes a new CA", append(other, b.file("bare"), "--without-secrets")...)
	b.drill(app.ExitPrecondition, "no secrets", "first", b.file("bare"))
	b.must(os.Truncate(b.file("found"), 1000))
	b.drill(app.ExitData, "", "second", b.file("found"))

	b.expect(0, "backing up", "certificate", "replace-authority")
	b.drill(0, "would work", "second")
	wait.Until(t, "the drill refuses the backup with the old CA", func() bool {
		code, _, stderr := runCommand(t, nil, "cluster", "drill", b.file("monday"), "--recovery-key-file", b.file("first"), "--scratch", b.scratch,
			"--endpoints", b.where, "--tls-cert", b.login, "--tls-key", b.login, "--tls-ca", b.login)
		return code == app.ExitPrecondition && strings.Contains(stderr, "no longer uses")
	})
}

func TestDrillFindsLosses(t *testing.T) {
	b := newDrillBed(t, atrest.Keys{})
	pathOf := func(h protocol.Hash) string {
		name := h.String()
		return filepath.Join(b.disk, "blocks", "data", name[:2], name[2:4], name)
	}
	rotten, deleted := pathOf(b.put("rotten", 2000)), pathOf(b.put("deleted", 2000))
	b.put("good", 2000)
	key := b.newKey("key")
	b.expect(0, "", "cluster", "backup", b.file("monday"))
	b.put("small", 1)
	b.drill(0, "would lose  1 object and", "key", b.file("monday"))
	b.drill(0, "2 of 3 objects", "key", "--sample", "2")
	b.drill(0, `"ok": true`, "key", "-o", "json", "--blockservers", b.status().GetNodes()[0].GetAddress())

	// Garbage collection during a drill is no loss, because a newer backup has allowed it.
	wait.Until(t, "the blocks have files", func() bool {
		_, first := os.Stat(rotten)
		_, second := os.Stat(deleted)
		return first == nil && second == nil
	})
	_, err := b.watchDrill(key, func() {
		b.must(b.client.Delete(t.Context(), "docs", "deleted"))
		wait.Until(t, "the block is deleted", func() bool {
			b.must(b.client.Ask(t.Context(), protocol.PathWorkRetry, &pb.WorkRetryRequest{Class: state.ClassCondemn}, &pb.WorkRetryAnswer{}))
			_, err := os.Stat(deleted)
			return err != nil
		})
	})
	b.must(err)
	b.drill(app.ExitData, "docs/deleted", "key", b.file("monday"), "--sample", "1")

	b.expect(0, "", "cluster", "backup", "--into-blocks")
	manifests, err := filepath.Glob(filepath.Join(b.disk, "blocks", "data", "ashlar-metadata-?"))
	b.must(err)
	newest := "\nversion " + pbversion.From(b.status().GetLastBackupVersion()).String() + "\n"
	for _, path := range manifests {
		if strings.Contains(readTree(t, path)[path], newest) {
			b.must(os.WriteFile(path, []byte("damaged"), 0o600))
			address := b.status().GetNodes()[0].GetAddress()
			b.drill(app.ExitData, "may miss the newest backup", "key", "--blockservers", address)
			b.expect(0, "A newer backup may exist", "rebuild", b.file(filepath.Base(path)), "--blockservers", address)
			b.must(os.Remove(path))
		}
	}
	b.drill(app.ExitData, "would go back to version", "key")

	stored, err := os.ReadFile(rotten)
	b.must(err)
	stored[len(stored)-6] ^= 0xff
	b.must(os.WriteFile(rotten, stored, 0o600))
	b.drill(app.ExitData, "docs/rotten", "key", "--all")
}
