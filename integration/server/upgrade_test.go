//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/internal/cluster/featurelevel"
	"github.com/ashlar/ashlar/internal/cluster/release"
	"github.com/ashlar/ashlar/internal/disk/durablefile"
)

// awaitUpgrade waits until the upgrade has this state, and then checks what the state promises.
func awaitUpgrade(m *Machine, state string) {
	m.t.Helper()
	var s struct {
		Level   int `json:"feature_level"`
		Upgrade struct {
			State     string
			CanGoBack bool `json:"can_go_back"`
		}
	}
	wait.Until(m.t, "the upgrade is "+state, func() bool {
		text, _ := m.Try("status", "-o", "json")
		return json.Unmarshal([]byte(text), &s) == nil && s.Upgrade.State == state
	})
	isAtNewLevel, mayGoBack := s.Level == release.FeatureLevel, state == "pending" || state == "held"
	if isAtNewLevel != (state == "finalized") || s.Upgrade.CanGoBack != mayGoBack {
		m.t.Fatalf("the status is %+v", s)
	}
}

// awaitPrinted repeats a command until it succeeds and prints part.
func awaitPrinted(m *Machine, part string, args ...string) {
	m.t.Helper()
	var text string
	var err error
	if !wait.For(func() bool {
		text, err = m.Try(args...)
		return err == nil && strings.Contains(text, part)
	}) {
		m.t.Fatalf("ashlar %q does not print %q: %v\n%s", args, part, err, text)
	}
}

// Under S3 load, all machines go to this release, back to the last one, and forward again. Then the upgrade is finalized.
func TestUpgradeCanBeUndone(t *testing.T) {
	needMachines(t)
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	t.Run("plain", func(t *testing.T) { testUpgradeAndBack(t, released, false) })
	t.Run("encrypted", func(t *testing.T) { testUpgradeAndBack(t, released, true) })
	t.Run("new folders", func(t *testing.T) { testNewFoldersGoBack(t, released) })
	t.Run("interrupted finalization", func(t *testing.T) { testInterruptedFinalization(t, released) })
}

func testUpgradeAndBack(t *testing.T, released string, isEncrypted bool) {
	all := newMachines(t, "one", "two", "three", "four")
	t.Parallel()
	one, four := all[0], all[3]
	for _, m := range all {
		m.Env = append(m.Env, "ASHLAR_SERVER_LISTEN="+m.Address)
		m.SetBinary(released)
		if isEncrypted {
			m.Env = append(m.Env, "ASHLAR_SERVER_ROOT_KEY_FILE="+newRootKey(m))
		}
	}
	first := one.Start("disk")
	makeRecoveryKey(one)
	c := one.S3(first, first.Key())
	load := NewLoad(t, c)
	join := func(m *Machine) Started { return m.Start(append([]string{"disk"}, one.JoinWords()...)...) }
	join(all[1])
	stops := []func(){load.Start(all[2].S3(join(all[2]), first.Key())), load.Start(c)}
	awaitVoters := func() { awaitStatus(one, "three voters respond", func(s status) bool { return s.voters() == 3 }) }
	awaitVoters()
	install := func(binary string, on ...*Machine) {
		for _, m := range on {
			m.Kill() // The other release has to replay the journals.
			load.AwaitMore(3)
			m.SetBinary(binary)
			m.Start("disk")
			awaitVoters()
			load.AwaitMore(3)
		}
	}

	install(ashlar, one)
	expectFailure(one, "earlier release", "cluster", "upgrade", "finalize")
	install(ashlar, all[1:3]...)
	awaitUpgrade(one, "pending")
	four.SetBinary(ashlar)
	join(four)
	awaitPrinted(one, "will be finalized in 6 days; the servers can go back to release "+featurelevel.FloorRelease, "status")
	one.Run("cluster", "upgrade", "hold")

	install(released, all...)
	load.Verify(c)

	install(ashlar, all[:3]...)
	awaitUpgrade(one, "held")
	expectFailure(one, four.Address, "cluster", "upgrade", "finalize")
	four.Stop()
	expectFailure(one, "no response", "cluster", "upgrade", "finalize")
	install(ashlar, four)
	awaitPrinted(one, "cannot go back", "cluster", "upgrade", "finalize")
	awaitUpgrade(one, "finalized")
	expectFailure(one, "no upgrade to hold", "cluster", "upgrade", "hold")

	one.Stop()
	one.SetBinary(released)
	one.Launch("disk")
	wait.Until(t, "the earlier release refuses the folder", func() bool { return strings.Contains(one.Log(), "ashlar-meta.json has format") })
	install(ashlar, one)
	for _, stop := range stops {
		stop()
	}
	load.Verify(c)
	t.Logf("%d objects", len(load.written()))
}

// testNewFoldersGoBack: the last release opens the folders, backups and exports that this one makes before finalization.
func testNewFoldersGoBack(t *testing.T, released string) {
	m := newMachines(t, "one")[0]
	t.Parallel()
	m.Env = append(m.Env, "ASHLAR_SERVER_LISTEN="+m.Address)
	m.SetBinary(released)
	first := m.Start("a")
	makeRecoveryKey(m)
	c := m.S3(first, first.Key())
	load := NewLoad(t, c)
	restart := func(binary string, args ...string) {
		m.Stop()
		m.SetBinary(binary)
		m.Start(args...)
		load.Verify(c)
	}
	restart(ashlar, "a")
	load.Write(c, 4)
	awaitPrinted(m, "will be finalized", "status")
	awaitPrinted(m, "All is well", "doctor")
	m.Run("cluster", "upgrade", "hold")
	must(t, os.Mkdir(filepath.Join(m.Dir, "exported"), 0o700))
	m.Run("export", "exported")
	m.Run("cluster", "backup", "saved")
	restore := func(binary, generation string) {
		m.Stop()
		must(t, os.RemoveAll(filepath.Join(m.Dir, "a", "meta")))
		restart(binary, "a", "--restore-from", "saved", "--restore-generation", generation, "--recovery-key-file", "recovery")
	}
	restore(released, "2")
	m.Run("export", "verify", "exported")
	restore(ashlar, "3")
	awaitUpgrade(m, "held")
	for _, binary := range []string{ashlar, released} {
		restart(binary, "a", "b", "c")
		awaitStatus(m, "three metaservers vote", func(s status) bool { return s.voters() == 3 })
		load.Write(c, 4)
	}
	load.Verify(c)
}

// testInterruptedFinalization: the level waits for a folder that cannot be marked, and rises after a crash.
func testInterruptedFinalization(t *testing.T, released string) {
	m, disks := newMachines(t, "one")[0], []string{"a", "b", "c"}
	t.Parallel()
	for _, binary := range []string{released, ashlar} {
		m.Kill()
		m.SetBinary(binary)
		m.Start(disks...)
		awaitStatus(m, "three metaservers vote", func(s status) bool { return s.voters() == 3 })
	}
	obstacle := filepath.Join(m.Dir, "c", "meta", "ashlar-meta.json"+durablefile.TempSuffix)
	must(t, os.MkdirAll(filepath.Join(obstacle, "obstacle"), 0o700))
	awaitPrinted(m, "will be finalized", "status")
	finalize := m.Command("cluster", "upgrade", "finalize")
	must(t, finalize.Start())
	wait.Until(t, "the upgrade waits for one metaserver", func() bool {
		text, _ := m.Try("status")
		_, names, _ := strings.Cut(text, "not yet announced by")
		names, _, _ = strings.Cut(names, ";")
		return strings.Count(names, "metaserver") == 1
	})
	awaitUpgrade(m, "finalizing")
	_ = finalize.Process.Kill()
	if finalize.Wait() == nil {
		t.Fatal("the command has reported success")
	}
	m.Kill()
	must(t, os.RemoveAll(obstacle))
	m.Start(disks...)
	awaitUpgrade(m, "finalized")
}
