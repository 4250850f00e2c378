//go:build scenarios

package server

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// The steps are those of docs/recover/disk.md, for a disk that still works.
func TestADiskIsSwappedInASmallStore(t *testing.T) {
	tier.Need(t, tier.Full)
	for disks := 1; disks <= 4; disks++ {
		for _, with := range []string{"nothing", "lock", "code", "encryption", "lock+code", "lock+encryption", "code+encryption", "lock+code+encryption"} {
			if disks < 3 && strings.Contains(with, "code") { // The smallest code has three shards.
				continue
			}
			t.Run(fmt.Sprintf("%d-%s", disks, with), func(t *testing.T) {
				t.Parallel()
				swapDisk(t, disks, func(feature string) bool { return strings.Contains(with, feature) })
			})
		}
	}
}

// formatBucketCreation returns the command that makes the bucket of a swap.
func formatBucketCreation(nodes int, has func(feature string) bool) []string {
	create := []string{"bucket", "create", "backups"}
	if has("lock") {
		create = append(create, "--lock", "--retention", "compliance:30d")
	}
	if has("code") {
		create = append(create, "--code", fmt.Sprintf("%d+1", nodes-1), "--code-writes", "on", "--block-size", "128KiB")
	}
	return create
}

func TestADiskIsSwappedWithSeparateRoles(t *testing.T) {
	tier.Need(t, tier.Full)
	for _, with := range []string{"nothing", "lock+code", "encryption", "lock+code+encryption"} {
		t.Run(with, func(t *testing.T) {
			t.Parallel()
			swapDiskOfBlockserver(t, func(feature string) bool { return strings.Contains(with, feature) })
		})
	}
}

func swapDiskOfBlockserver(t *testing.T, has func(feature string) bool) {
	dir, cfg := t.TempDir(), cluster.Config{Binary: ashlar, Metaservers: 1}
	if has("encryption") {
		cfg.Secrets = t.TempDir()
	}
	c, ctx := cluster.StartTest(t, cfg)
	run := func(args ...string) {
		t.Helper()
		if out, err := c.Command(ctx, args...).CombinedOutput(); err != nil {
			t.Fatalf("ashlar %q: %v: %s", args, err, out)
		}
	}
	await := func(args ...string) {
		t.Helper()
		wait.Within(t, ctx, "ashlar "+strings.Join(args, " "), func() bool { return c.Command(ctx, args...).Run() == nil })
	}
	run(formatBucketCreation(len(c.Block), has)...)
	content, file, back := randomBytes(3<<20), filepath.Join(dir, "file"), filepath.Join(dir, "back")
	must(t, os.WriteFile(file, content, 0o600))
	run("put", file, "backups/file")
	sdk, err := c.Client(ctx)
	must(t, err)
	defer sdk.Close()
	wait.Within(t, ctx, "all copies and shards", func() bool {
		s, _ := sdk.Status(ctx)
		return s.GetAtRiskIsListed() && s.GetAtRiskBlocks() == 0
	})
	// Nothing may hide a block that the swap loses.
	run("resync", "pause", "redundancy", "rebuild")

	node, disks := c.Block[0], []string{"--data", filepath.Join(dir, "new")}
	must(t, node.Stop())
	must(t, node.Start(disks...))
	await("node", "drain", node.Data, "--wait")
	run("node", "remove", node.Data)
	must(t, node.Stop())
	must(t, os.RemoveAll(node.Data))
	must(t, node.Start(disks...))
	await("node", "show", filepath.Join(dir, "new"))
	if _, err := os.Stat(node.Data); err == nil {
		t.Error("the folder of the removed disk was made again")
	}

	c.Block[1].Kill()
	if !has("code") {
		c.Block[2].Kill()
	}
	run("get", "backups/file", back)
	if !slices.Equal([]byte(readFile(t, back)), content) {
		t.Error("the object has other bytes")
	}
}

func swapDisk(t *testing.T, disks int, has func(feature string) bool) {
	m, copies := NewMachine(t, ashlar, nil), min(disks, 3)
	line := []string{"old", "b", "c", "d"}[:disks]
	if has("encryption") {
		line = append(line, "--root-key-file", newRootKey(m))
	}
	m.Start(line...)
	awaitStatus(m, "the store is whole", func(s status) bool { return s.hasCopies(copies) && len(s.Blockservers) == disks })
	m.Run(formatBucketCreation(disks, has)...)
	content := randomBytes(3 << 20)
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), content, 0o600))
	m.Run("put", "file", "backups/file")
	// Without a new disk, a drain would take a copy away.
	refuseDrain := func(folder string) {
		if has("lock") && !has("code") && (disks == 2 || disks == 3) {
			awaitRefusal(m, "add the new one first", "node", "drain", filepath.Join(m.Dir, folder))
		}
	}
	refuseDrain("old")
	m.Stop()

	m.Start(append([]string{"new"}, line...)...)
	awaitStatus(m, "the new disk is in use", func(s status) bool {
		return len(s.Blockservers) == disks+1 && s.Blockservers[disks].State == "up" && s.hasCopies(min(disks+1, 3))
	})
	if has("lock") && disks < 3 { // An operator's login alone cannot take the new copy away.
		thief := NewMachine(t, ashlar, nil)
		thief.Run("login", m.JoinWords()[1], "--token", createToken(m, "admin"))
		awaitRefusal(thief, "On the machine of a metaserver", "node", "drain", "1")
	}
	said := awaitNotes(m, "node", "drain", filepath.Join(m.Dir, "old"), "--wait")
	if has("lock") && disks < 3 {
		expect(t, said, "went past it", fmt.Sprintf("fell from %d to %d", disks+1, disks))
	}
	m.AwaitSuccess("node", "remove", filepath.Join(m.Dir, "old"))
	if doctor, _ := m.Try("doctor", "-o", "json"); strings.Contains(doctor, "last-resort") {
		t.Errorf("break-glass mode has stayed on: %s", doctor)
	}
	refuseDrain("b")
	m.Stop()

	must(t, os.RemoveAll(filepath.Join(m.Dir, "old")))
	m.Start(append([]string{"new"}, line[1:]...)...)
	awaitStatus(m, "the store has its former copies", func(s status) bool { return s.hasCopies(copies) })
	m.Run("get", "backups/file", "back")
	if !slices.Equal([]byte(readFile(t, filepath.Join(m.Dir, "back"))), content) {
		t.Error("the object has other bytes")
	}
}

func TestASmallStoreWithALockIsEncrypted(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("old1", "old2")
	m.Run("bucket", "create", "backups", "--lock", "--retention", "compliance:30d")
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), randomBytes(1<<20), 0o600))
	m.Run("put", "file", "backups/file")
	makeRecoveryKey(m)
	m.Stop()
	m.Start("old1", "old2", "new1", "new2", "--root-key-file", newRootKey(m))
	awaitFinding(m, "plain-folders")
	_, err := convert(m)
	must(t, err)
	awaitTwoCopies(m)
}

func TestADeadDiskIsRemovedFromALockedStoreOfTwo(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("old", "b")
	m.Run("bucket", "create", "backups", "--lock", "--retention", "compliance:30d")
	must(t, os.WriteFile(filepath.Join(m.Dir, "file"), randomBytes(1<<20), 0o600))
	m.Run("put", "file", "backups/file")
	m.Stop()
	m.Start("old", "b", "new")
	awaitStatus(m, "the new disk is in use", func(s status) bool { return s.hasCopies(3) && s.voters() == 3 })
	node := regexp.MustCompile(`(?m)^(\d+) .*/old/blocks`).FindStringSubmatch(m.Run("node", "list"))[1]
	m.Stop()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "old")))
	m.Start("b", "new")
	expect(t, awaitNotes(m, "node", "remove", node), "went past it", "fell from 3 to 2")
	awaitTwoCopies(m)
	m.Run("get", "backups/file", "back")
}

// awaitNotes is AwaitSuccess, but returns the standard error too.
func awaitNotes(m *Machine, args ...string) string {
	m.t.Helper()
	var out []byte
	var err error
	if !wait.For(func() bool { out, err = m.Command(args...).CombinedOutput(); return err == nil }) {
		m.t.Fatalf("ashlar %q: %v\n%s", args, err, out)
	}
	return string(out)
}
