//go:build scenarios

package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
	"github.com/ashlar/ashlar/metaserver/credentials"
)

func hasSpareSecrets(m *Machine, disk string) bool {
	_, err := os.Stat(filepath.Join(m.Dir, disk, "secrets.key"))
	return err == nil
}

func opensSpareSecrets(m *Machine, disks ...string) bool {
	var shares [][]byte
	for _, disk := range disks {
		share, _ := os.ReadFile(filepath.Join(m.Dir, disk, "secrets.key"))
		shares = append(shares, share)
	}
	return credentials.DecodeSpare(shares) != nil
}

// A start without a terminal makes no recovery key.
func TestARebuildKeepsAccessKeysWithoutARecoveryKey(t *testing.T) {
	tier.Need(t, tier.CI)
	t.Parallel()
	for _, disks := range []string{"a", "a b"} {
		t.Run(disks, func(t *testing.T) {
			b := newStoreBed(t, disks+" --metadata-dir ssd")
			wait.Until(t, "the data disks have the secrets", func() bool { return opensSpareSecrets(b.Machine, strings.Fields(disks)...) })
			b.Run("cluster", "backup", "--into-blocks")
			b.Stop()
			if disks != "a" && opensSpareSecrets(b.Machine, "a") {
				t.Error("one of two data disks has the key of the CA, which no removal could revoke")
			}

			b.shell("rm -r ssd; mkdir ssd")
			if plan := b.Run(b.rebuildLine("--accept-loss")...); strings.Contains(plan, "new secret") {
				t.Errorf("the rebuild loses the CA:\n%s", plan)
			}
			b.recover()
		})
	}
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
	if opensSpareSecrets(m, "a") {
		t.Error("the secrets open without the root key")
	}
}
