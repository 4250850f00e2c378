//go:build scenarios

package server

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// memberOn returns the id of a disk's metaserver, or "".
func memberOn(m *Machine, disk string) string {
	var identity struct{ Server string }
	text, _ := os.ReadFile(filepath.Join(m.Dir, disk, "meta", "ashlar-meta.json"))
	_ = json.Unmarshal(text, &identity)
	return identity.Server
}

func listMatches(m *Machine, pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(m.Dir, pattern))
	return paths
}

// overwriteFiles changes files in place, as a disk does.
func overwriteFiles(m *Machine, pattern string, change func([]byte)) {
	m.t.Helper()
	hasChanged := false
	for _, path := range listMatches(m, pattern) {
		before, err := os.ReadFile(path)
		must(m.t, err)
		after := slices.Clone(before)
		change(after)
		hasChanged = hasChanged || !bytes.Equal(before, after)
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		must(m.t, err)
		_, err = f.Write(after)
		must(m.t, err)
		must(m.t, f.Close())
	}
	if !hasChanged {
		m.t.Fatalf("nothing has changed in %s", pattern)
	}
}

func zeroAll(b []byte) { clear(b) }

func replacing(old, changed string) func([]byte) {
	return func(b []byte) { copy(b, bytes.ReplaceAll(b, []byte(old), []byte(changed))) }
}

// awaitRebuilt waits until a new member on the disk votes in place of the member old.
func awaitRebuilt(m *Machine, disk, old string) {
	m.t.Helper()
	wait.Until(m.t, "a new member has replaced that of disk "+disk, func() bool {
		list, _ := m.Try("member", "list", "-o", "json")
		now := memberOn(m, disk)
		return now != "" && strings.Contains(list, now) && !strings.Contains(list, old)
	})
	awaitStatus(m, "three members vote", func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 })
}

func TestDamagedMembersAreRebuiltFromTheOtherDisks(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("a", "b", "c")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	for _, damage := range []struct {
		disk, files string
		change      func([]byte)
	}{
		{"a", "replica/log/*.log", zeroAll},
		{"b", "ashlar-meta.json", replacing(memberOn(m, "b"), strings.Repeat("1", len(memberOn(m, "b"))))},
		{"a", "replica/state/*/MANIFEST-*", zeroAll},
		{"c", "ashlar-authority.pem", zeroAll},
		{"a", "replica/raft.db", replacing("AshlarIdentity", "AshlarIdentitx")},
	} {
		load.Write(c, 4)
		old := memberOn(m, damage.disk)
		m.Stop()
		overwriteFiles(m, damage.disk+"/meta/"+damage.files, damage.change)
		m.Start("a", "b", "c")
		awaitRebuilt(m, damage.disk, old)
	}
	load.Verify(c)
	awaitStatus(m, "each disk has its blocks", func(s status) bool { return s.hasCopies(3) })
	awaitFinding(m, "metadata-repaired")

	// The fourth damage on one disk waits for a person.
	old := memberOn(m, "a")
	m.Stop()
	overwriteFiles(m, "a/meta/replica/raft.db", zeroAll)
	m.Start("a", "b", "c")
	wait.Until(t, "doctor blames the disk", func() bool {
		text, _ := m.Try("doctor")
		return strings.Contains(text, "keeps damaging its metadata")
	})
	kept := listMatches(m, "a/meta.damaged-*")
	if len(kept) != 3 || memberOn(m, "a") != old {
		t.Fatalf("the old folders are %q", kept)
	}
	must(t, os.RemoveAll(kept[0]))
	awaitRebuilt(m, "a", old)
}

func TestADamagedMachineWaitsForAQuorumWithoutIt(t *testing.T) {
	names := []string{"one", "two", "three"}
	all := newMachines(t, names...)
	for i, m := range all {
		m.Env = append(m.Env, "ASHLAR_SERVER_ZONE="+names[i])
	}
	t.Parallel()
	one, two := all[0], all[1]
	key := newRootKey(one)
	line := func(m *Machine) []string { return []string{"disk", "--listen", m.Address, "--root-key-file", key} }
	first := one.Start(line(one)...)
	for _, m := range all[1:] {
		m.Start(append(line(m), one.JoinWords()...)...)
	}
	awaitRoles(one, "one three two")
	c := one.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 8)
	old := memberOn(one, "disk")
	one.Stop()
	two.Kill()
	overwriteFiles(one, "disk/meta/replica/raft.db", zeroAll)
	one.Launch(line(one)...)
	wait.Until(t, "the server waits", func() bool { return !one.IsRunning() || strings.Contains(one.Log(), "quorum") })
	if moved := listMatches(one, "disk/meta.*"); len(moved) > 0 || memberOn(one, "disk") != old {
		t.Fatalf("moved aside without a quorum: %q", moved)
	}
	two.Start(line(two)...)
	one.Await()
	awaitRebuilt(one, "disk", old)
	awaitRoles(one, "one three two")
	load.Verify(c)
}

func TestAMemberIsRebuiltWhileTheServerRuns(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("a", "b", "c")
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	load.Write(c, 100)
	m.Stop()
	m.Start("a", "b", "c") // now the objects are in files that the table has not read yet
	old := memberOn(m, "b")
	m.Run("member", "transfer", old)
	overwriteFiles(m, "b/meta/replica/state/*/*.sst", zeroAll)
	load.Start(c)
	awaitRebuilt(m, "b", old)
	load.AwaitMore(4)
	load.Verify(c)
}

func TestAppliedDamageOnTheOnlyDiskIsOnlyReported(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	for kind, files := range map[string]string{"database": "raft.db", "segments": "log/*.log"} {
		m := NewMachine(t, ashlar, nil)
		m.Start("a", "--raft-log", kind)
		m.Run("bucket", "create", "ledger-2024")
		m.Run("bucket", "create", "later")
		old := memberOn(m, "a")
		m.Stop()
		overwriteFiles(m, "a/meta/replica/"+files, replacing("ledger-2024", "ledger-2025"))
		for range 2 {
			m.Start("a", "--raft-log", kind)
			expect(t, m.Run("bucket", "list"), "ledger-2024")
			awaitFinding(m, "metadata-repaired")
			m.Stop()
		}
		if memberOn(m, "a") != old {
			t.Errorf("%s: the member was rebuilt", kind)
		}
	}
}
