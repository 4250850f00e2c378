//go:build scenarios

package integration_test

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/tier"
	"github.com/ashlar/ashlar/integration/wait"
)

// A restored cluster cannot know what its buckets held between the backup and the restore.
func TestTimesThatARestoreHasLostAreRefused(t *testing.T) {
	tier.Need(t, tier.Full)
	t.Parallel()
	c, ctx := startCluster(t, cluster.Config{})
	buckets := []string{"versions", "trash"}
	runCommand(t, ctx, c, "bucket", "create", "versions", "--lock")
	runCommand(t, ctx, c, "bucket", "create", "trash", "--trash", "1d")
	putEverywhere := func(name string) (after string) {
		sdk := openClient(t, ctx, c)
		defer sdk.Close()
		for _, bucket := range buckets {
			if _, err := sdk.Put(ctx, bucket, name, strings.NewReader(name)); err != nil {
				t.Fatal(err)
			}
		}
		return awaitNextSecond(t, ctx)
	}
	known := putEverywhere("first")
	awaitNextSecond(t, ctx)
	putEverywhere("second")
	file := filepath.Join(t.TempDir(), "backup")
	runCommand(t, ctx, c, "cluster", "backup", file)
	awaitNextSecond(t, ctx)
	lost := putEverywhere("third")

	for _, m := range c.Members() {
		m.Kill()
	}
	if err := c.Restore(ctx, file, 2); err != nil {
		t.Fatal(err)
	}
	for _, bucket := range buckets {
		for _, want := range []struct {
			args        []string
			exitCode    int
			has, hasNot string
		}{
			{[]string{"ls", bucket, "--at", known}, 0, "first", "second"},
			{[]string{"ls", bucket, "--at", lost}, 3, "was recovered", "first"},
			{[]string{"snapshot", "restore", bucket, lost}, 3, "incomplete:", "to undo this"},
			{[]string{"ls", bucket, "--at", "incomplete:" + lost}, 10, "second", "third"},
			{[]string{"snapshot", "restore", bucket, "incomplete:" + lost}, 10, "2 objects unchanged", "third"},
		} {
			cmd := c.Command(ctx, want.args...)
			out, _ := cmd.CombinedOutput()
			code, text := cmd.ProcessState.ExitCode(), string(out)
			if code != want.exitCode || !strings.Contains(text, want.has) || strings.Contains(text, want.hasNot) {
				t.Errorf("want %+v, got exit code %d:\n%s", want, code, text)
			}
		}
	}
}

// awaitNextSecond returns a time that lies after all changes so far, and before all later ones.
func awaitNextSecond(t *testing.T, ctx context.Context) string {
	t.Helper()
	next := time.Now().Truncate(time.Second).Add(time.Second)
	wait.Within(t, ctx, "the next second", func() bool { return time.Now().After(next) })
	return next.Format(time.RFC3339)
}
