//go:build scenarios

package integration_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
)

// TestRestoreIdentities: after a restore, all five kinds are as in the backup, and a user's key has its rights.
func TestRestoreIdentities(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c, ctx := startCluster(t, cluster.Config{})
	run := func(line string) string {
		t.Helper()
		return runCommand(t, ctx, c, strings.Fields(line)...)
	}
	listAll := func() (all string) {
		for _, kind := range []string{"provider", "policy", "group", "role", "user"} {
			listed := run(kind + " list --json")
			if all += listed; listed == "" {
				t.Fatalf("there is no %s", kind)
			}
		}
		return all
	}
	run("bucket create docs")
	run("provider create corp --issuer https://127.0.0.1:1 --audience ashlar")
	run(`policy create reading --document {"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::docs/*"}]}`)
	run("group create staff --attach reading")
	run("user create ann --group staff")
	run(`role create ci --trust {"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::ashlar:user/ann"}}]}`)
	run("key create --user ann --name laptop")
	before, file := listAll(), filepath.Join(t.TempDir(), "backup")
	runCommand(t, ctx, c, "cluster", "backup", file)
	run("user delete ann")
	run("user create bob")

	for _, m := range c.Members() {
		m.Kill()
	}
	if err := c.Restore(ctx, file, 2); err != nil {
		t.Fatal(err)
	}
	if after := listAll(); after != before {
		t.Errorf("the backup had\n%s\nand the restore has\n%s", before, after)
	}
	if answer := run("key can laptop read docs/a"); !strings.Contains(answer, "\nyes") || !strings.Contains(answer, "reading") {
		t.Errorf("the key of the user: %s", answer)
	}
	run("user set ann --leave staff")
}
