//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

func hasSpareSecrets(m *Machine, disk string) bool {
	_, err := os.Stat(filepath.Join(m.Dir, disk, "secrets.key"))
	return err == nil
}

// A start without a terminal makes no recovery key.
func TestARebuildKeepsAccessKeysWithoutARecoveryKey(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newStoreBed(t, "a --metadata-dir ssd")
	wait.Until(t, "the data disk has the secrets", func() bool { return hasSpareSecrets(b.Machine, "a") })
	b.Run("cluster", "backup", "--into-blocks")
	b.Stop()

	b.shell("rm -r ssd; mkdir ssd")
	if plan := b.Run(b.rebuildLine("--accept-loss")...); strings.Contains(plan, "new secret") {
		t.Errorf("the rebuild loses the CA:\n%s", plan)
	}
	b.recover()
}

func TestARestoreKeepsAccessKeysWithoutARecoveryKey(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	b := newStoreBed(t, "a")
	wait.Until(t, "the disk has the secrets", func() bool { return hasSpareSecrets(b.Machine, "a") })
	b.Run("cluster", "backup", "saved")
	b.Stop()

	b.shell("rm -r a/meta")
	b.Start("a", "--restore-from", "saved", "--restore-generation", "2")
	b.load.Verify(b.client)

	makeRecoveryKey(b.Machine)
	wait.Until(t, "the secrets are erased", func() bool { return !hasSpareSecrets(b.Machine, "a") })
}

func TestSpareSecretsAreEncryptedWithTheirDisk(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	m := NewMachine(t, ashlar, nil)
	m.Run("root-key", "new", "root.key")
	m.Start("a", "--root-key-command", "cat root.key")
	wait.Until(t, "the disk has the secrets", func() bool { return hasSpareSecrets(m, "a") })
	if found := listPrivateKeys(filepath.Join(m.Dir, "a", "secrets.key")); len(found) > 0 {
		t.Errorf("%q has the key of the CA in plaintext", found)
	}
}
