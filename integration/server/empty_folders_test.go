//go:build scenarios

package server

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func TestAMistypedFolderIsNamed(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	right, typo := filepath.Join(m.Dir, "storage"), filepath.Join(m.Dir, "strage")
	m.Start(right)
	m.Stop()

	// The warning outlasts a restart with the same mistake.
	for range 2 {
		m.Start(typo)
		expect(t, m.Log(), right)
		out, err := m.Try("doctor")
		if err == nil {
			t.Fatalf("doctor has exited with 0:\n%s", out)
		}
		expect(t, out, right, "mistyped")
		if out, _ := m.Try("status"); strings.Contains(out, "All is well") {
			t.Fatal(out)
		}
		m.Stop()
	}

	m.Start(right)
	expect(t, m.AwaitSuccess("doctor"), typo, "whatever clients wrote")
	m.Stop()

	m.Start(typo)
	out, _ := m.Try("doctor")
	must(t, os.Remove(regexp.MustCompile(`rm (\S+)`).FindStringSubmatch(out)[1]))
	if out := m.AwaitSuccess("doctor"); strings.Contains(out, right) {
		t.Fatal(out)
	}
}

func TestAMistypedFolderWithTheSameKeyIsRefused(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	declare := func(id string) {
		m.Env = append(m.Env, "ASHLAR_SERVER_ACCESS_KEY="+id, "ASHLAR_SERVER_SECRET_KEY=the-long-secret-of-"+id)
	}
	declare("one")
	m.Start("storage")
	m.Stop()
	// A service manager repeats the start.
	for range 2 {
		expect(t, m.Refused("strage"), filepath.Join(m.Dir, "storage"), "mkdir -p "+filepath.Join(m.Dir, "strage"))
	}
	must(t, os.Mkdir(filepath.Join(m.Dir, "strage"), 0o700))
	m.Start("strage")
	m.Stop()
	declare("other")
	m.Start("experiment")
}

func TestTheOldFolderOfAMovedStoreIsRefused(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	rename := func(from, to string) { must(t, os.Rename(filepath.Join(m.Dir, from), filepath.Join(m.Dir, to))) }
	m.Start("old")
	m.Stop()
	must(t, exec.Command("cp", "-a", filepath.Join(m.Dir, "old"), filepath.Join(m.Dir, "new")).Run())
	m.Start("new")
	m.Run("bucket", "create", "later")
	m.Stop()
	expect(t, m.Refused("old"), "out of date", filepath.Join(m.Dir, "new"))

	// Neither another name for the old folder nor the absence of the new one makes it current.
	rename("old", "kept")
	rename("new", "old")
	refusal := m.Refused("kept")
	m.Start("old")
	expect(t, m.Run("bucket", "list"), "later")
	m.Stop()

	must(t, os.Remove(regexp.MustCompile(`delete (\S+\.json)`).FindStringSubmatch(refusal)[1]))
	m.Start("kept")
}

func TestANewStoreAfterADeletedOneIsWell(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Start("first")
	m.Stop()
	must(t, os.RemoveAll(filepath.Join(m.Dir, "first")))
	m.Start("second")
	m.AwaitSuccess("doctor")
	m.Stop()
	m.Start("third", "--format")
	m.AwaitSuccess("doctor")
}

func TestAVerbIsNoFolder(t *testing.T) {
	m := NewMachine(t, ashlar, nil)
	expect(t, m.Refused("start", "data"), "./start")
	for _, name := range []string{"start", "data"} {
		if _, err := os.Stat(filepath.Join(m.Dir, name)); err == nil {
			t.Errorf("the folder %s was created", name)
		}
	}
}

func TestAMistypedFolderDoesNotReplaceAPeer(t *testing.T) {
	p := newPods(t, 3, "storage")
	p.start(p.all...)
	first, last := p.all[0], p.all[2]
	last.Stop()
	flags := []string{"--listen", last.Address, "--peers", listAddresses(p.peers...), "--allow-http"}
	expect(t, last.Refused(append(flags, "strage")...), filepath.Join(last.Dir, "storage"), "check the name of the folder")
	must(t, os.Mkdir(filepath.Join(last.Dir, "strage"), 0o700))
	for range 2 {
		expect(t, last.Refused(append(flags, "strage")...), filepath.Join(last.Dir, "storage"), "--format")
	}
	awaitStatus(first, "no node was added", func(s status) bool { return len(s.Blockservers) == 3 })

	last.Start(append(flags, "storage")...)
	awaitStatus(first, "the machine is back", hasThreeMachines(1))
	if out := last.AwaitSuccess("doctor"); strings.Contains(out, "strage") {
		t.Errorf("the refused folder is reported:\n%s", out)
	}

	last.Stop()
	last.Start(append(flags, "new", "--format")...)
	awaitStatus(first, "the new folder has replaced the old one", hasThreeMachines(1))
}

// deleteSetAside waits until doctor calls that safe for count items, and runs its commands.
func deleteSetAside(m *Machine, count int) {
	m.t.Helper()
	var commands []string
	var out string
	isSafe := wait.For(func() bool {
		var report struct {
			Findings []struct {
				Code, What string
				Steps      []struct{ Command string }
			}
		}
		out, _ = m.Try("doctor", "-o", "json")
		_ = json.Unmarshal([]byte(out), &report)
		commands = nil
		for _, f := range report.Findings {
			if f.Code == "files-set-aside" && strings.HasPrefix(f.Steps[0].Command, "rm ") {
				expect(m.t, f.What, "and takes ")
				commands = append(commands, f.Steps[0].Command)
			}
		}
		return len(commands) == count
	})
	if !isSafe {
		m.t.Fatalf("doctor does not offer to delete %d items:\n%s", count, out)
	}
	for _, command := range commands {
		must(m.t, exec.Command("sh", "-c", command).Run())
	}
	awaitNoFinding(m, "files-set-aside")
}
