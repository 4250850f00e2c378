//go:build scenarios

package server

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/protocol/trust/join"
)

func TestACopiedMachineIsRefused(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	m, clone := NewMachine(t, ashlar, nil), NewMachine(t, ashlar, nil)
	m.Start("disk")
	key := regexp.MustCompile(`([0-9A-Z]{5}-){5}[0-9A-Z]{5}`).FindString(m.Run("cluster", "recovery-key"))
	must(t, os.WriteFile(filepath.Join(clone.Dir, "key"), []byte(key), 0o600))
	saved := filepath.Join(clone.Dir, "saved")
	m.Run("cluster", "backup", saved)
	m.Stop()
	for _, name := range []string{"disk", "spare"} {
		must(t, exec.Command("cp", "-a", filepath.Join(m.Dir, "disk"), filepath.Join(clone.Dir, name)).Run())
	}
	m.Start("disk")

	must(t, os.RemoveAll(filepath.Join(clone.Dir, "spare", "meta")))
	before := describeFolder(t, filepath.Join(clone.Dir, "spare"))
	for _, withKey := range [][]string{nil, {"--recovery-key-file", "key"}} {
		restore := append([]string{"--restore-from", "saved", "--restore-generation", "2"}, withKey...)
		expect(t, clone.Refused(slices.Concat([]string{"spare"}, restore)...), "has a leader", "cluster drill", "--replace-running-cluster")
	}
	if after := describeFolder(t, filepath.Join(clone.Dir, "spare")); after != before {
		t.Errorf("a refused restore has changed\n%s\nto\n%s", before, after)
	}

	expect(t, clone.Refused("disk"), "copy")
	wait.Until(t, "doctor names the copy", func() bool {
		said, _ := m.Try("doctor")
		return strings.Contains(said, "two processes are")
	})
	m.Run("put", saved, "docs/later")
}

func TestLostNamesMachinesThatRun(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	var all []*Machine
	for i, zone := range []string{"one", "two", "three"} {
		m := NewMachine(t, ashlar, nil)
		m.Env = append(m.Env, "ASHLAR_SERVER_ZONE="+zone)
		line := []string{"disk"}
		if all = append(all, m); i > 0 {
			line = append(all[0].JoinWords(), line...)
		}
		m.Start(line...)
	}
	// The others know the address of the first from their start, and that of the last only after some seconds.
	m, other := all[0], all[2]
	awaitStatus(m, "three machines vote", func(s status) bool { return s.voters() == 3 && len(s.Metaservers) == 3 && len(s.Blockservers) == 3 })
	wait.Until(t, "the first machine has saved the addresses of the others", func() bool {
		login, err := join.Load(filepath.Join(m.Dir, "disk", "login.pem"))
		return err == nil && len(login.Servers.Client) == 3
	})
	m.Stop()
	putFiles(t, other, "docs", 1, 1)
	line := []string{"disk", "--lost", "two,three", "--accept-loss"}
	m.Start(line...)
	expect(t, m.Log(), "--lost is ignored", "has a leader")
	m.Stop()
	// A start without the flag makes the machine forget that it has ignored these names.
	m.Start("disk")
	awaitStatus(m, "nothing was removed", func(s status) bool { return s.voters() == 3 && len(s.Blockservers) == 3 })
	m.Stop()
	putFiles(t, other, "docs", 2, 1)

	m.Start(append(line, "--replace-running-cluster")...)
	wait.Until(t, "the old group gives way", func() bool { return strings.Contains(other.Log(), "has continued without this metaserver") })
	putFiles(t, m, "after", 3, 1)
}
