//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func awaitNoFinding(m *Machine, code string) {
	m.t.Helper()
	var text string
	if !wait.For(func() bool {
		text, _ = m.Try("doctor", "-o", "json")
		return strings.Contains(text, `"findings"`) && !strings.Contains(text, `"`+code+`"`)
	}) {
		m.t.Fatalf("doctor still finds %s:\n%s", code, text)
	}
}

func TestACodeThatDoesNotFitIsNamedEverywhere(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	const why = "new buckets get copies, because the erasure code 2+1 needs 3 blockservers, and the layout has 2"
	m := NewMachine(t, ashlar, nil)
	m.Start("a", "b", "--code", "2+1")
	expect(t, m.Log(), why)
	for _, args := range [][]string{{"status"}, {"status", "-o", "json"}, {"doctor"}, {"cluster", "set"}, {"bucket", "create", "early"}} {
		out, _ := m.Command(args...).CombinedOutput()
		if expect(t, string(out), why); strings.Contains(string(out), "All is well") {
			t.Errorf("%v: %s", args, out)
		}
	}
	m.Stop()
	m.Start("a", "b", "c", "--code", "2+1")
	awaitNoFinding(m, "code-not-in-force")
	expect(t, m.Run("bucket", "create", "late"), "2+1: 1.5 times")
}

func TestDoctorDoesNotWarnOfRunningWrites(t *testing.T) {
	tier.Need(t, tier.Full)
	m := NewMachine(t, ashlar, nil)
	started := m.Start("a", "b", "c")
	c := m.S3(started, started.Key())
	load := NewLoad(t, c)
	for range 8 {
		load.Start(c)
	}
	load.AwaitMore(20)
	inARow := 0
	wait.Until(t, "ten runs of doctor in a row find nothing", func() bool {
		inARow++
		if _, err := m.Try("doctor"); err != nil {
			inARow = 0
		}
		return inARow == 10
	})
	for range 10 {
		if out, _ := m.Try("status"); strings.Contains(out, "All is well") {
			expect(t, out, " 0 blocks with fewer copies")
		}
	}
}

func TestDoctorFindsSecretsThatARestoreHasLost(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	first := m.Start("disk")
	must(t, os.WriteFile(filepath.Join(m.Dir, "secret"), []byte("a-secret-of-this-test"), 0o600))
	webhook := []string{"webhook", "set", "thumbs", "https://127.0.0.1:1/events", "--token-file", "secret"}
	m.Run(webhook...)
	m.Run("provider", "create", "company", "--issuer", "https://127.0.0.1:1", "--client-id", "ashlar", "--client-secret-file", "secret")
	m.Run("doctor")
	m.Run("cluster", "backup", "saved")
	m.Stop()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "disk", "meta")))
	must(t, os.RemoveAll(filepath.Join(m.Dir, "disk", "secrets.key")))
	m.Start("disk", "--restore-from", "saved", "--restore-generation", "2")

	for code, mend := range map[string][]string{
		"key-secrets-lost":      {"key", "rotate", first.AccessKey},
		"webhook-secrets-lost":  webhook,
		"provider-secrets-lost": {"provider", "set", "company", "--client-secret-file", "secret"},
	} {
		awaitFinding(m, code)
		m.Run(mend...)
		awaitNoFinding(m, code)
	}
}

func TestDoctorNamesAnOlderMachine(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	released := cluster.BuildReleased(t, t.Context(), cluster.LastRelease)
	one.SetBinary(released)
	two.SetBinary(released)
	one.Start("disk", "--listen", one.Address)
	two.Start(append([]string{"disk", "--listen", two.Address}, one.JoinWords()...)...)
	wait.Until(t, "both machines have a metaserver", func() bool { return strings.Contains(one.Run("member", "list"), two.Address) })
	upgrade := func(m *Machine) {
		m.Stop()
		m.SetBinary(ashlar)
		m.Start("disk", "--listen", m.Address)
	}
	upgrade(one)
	wait.Until(t, "doctor names both servers of the other machine", func() bool {
		text, _ := one.Try("doctor")
		_, line, _ := strings.Cut(text, "2 different releases")
		line, _, _ = strings.Cut(line, "\n")
		return strings.Count(line, two.Address+":") == 2
	})
	upgrade(two)
	awaitNoFinding(one, "mixed-releases")
	awaitFinding(one, "feature-level")
	awaitPrinted(one, "finalized", "cluster", "upgrade", "finalize")
	awaitNoFinding(one, "feature-level")
}

// After a restore, each dead node has an inventory outstanding for ever.
func TestDeadNodesAreRemovedAfterARestore(t *testing.T) {
	all := newMachines(t, "one", "two")
	t.Parallel()
	one, two := all[0], all[1]
	line := []string{"a", "--listen", one.Address}
	one.Start(line...)
	makeRecoveryKey(one)
	two.Start(append([]string{"a", "b", "--listen", two.Address}, one.JoinWords()...)...)
	wait.Until(t, "three nodes are up", func() bool { return strings.Count(one.Run("node", "list"), " up ") == 3 })
	one.Run("cluster", "set", "--quorum", "2")
	content := string(randomBytes(2 << 20))
	must(t, os.WriteFile(filepath.Join(one.Dir, "file"), []byte(content), 0o600))
	one.Run("put", "file", "docs/file", "--block-size", "64KiB")
	wait.Until(t, "every block has its copies", func() bool { return strings.Contains(one.Run("status"), "All is well") })
	one.Run("cluster", "backup", "saved")
	two.Kill()
	one.Kill()
	must(t, os.RemoveAll(filepath.Join(one.Dir, "a", "meta")))
	one.Start(slices.Concat(line, []string{"--restore-from", "saved", "--restore-generation", "2", "--recovery-key-file", "recovery"})...)

	// Each block has two of its three copies on the dead machine.
	wait.Until(t, "the removal is refused", func() bool {
		_, err := one.Try("node", "remove", "2")
		if err == nil {
			t.Fatal("blocks were left with one copy")
		}
		return strings.Contains(err.Error(), "add 2 nodes")
	})
	one.Stop()
	one.Start(append(line, "b", "c")...)
	one.Run("node", "settings", "--down-after", "5s", "--away-after", "6s")
	for _, node := range []string{"2", "3"} {
		var err error
		if !wait.For(func() bool { _, err = one.Try("node", "remove", node); return err == nil }) {
			t.Fatal(err)
		}
	}
	if one.Run("get", "docs/file", "-") != content {
		t.Error("the object has changed")
	}
}
