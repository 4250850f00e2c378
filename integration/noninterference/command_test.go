//go:build scenarios

package noninterference

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/integration/cluster"
	"github.com/ashlar/ashlar/integration/wait"
)

// commands has arguments in which B is the target, OWN the key's own bucket, and AT the version of the snapshot.
var commands = []struct {
	use  use
	line string
}{
	{reads, "ls -r B/"},
	{reads, "ls --versions -r B/"},
	{reads, "ls --deleted -r B/"},
	{reads, "ls -r B/ --at AT"},
	{reads, "find B"},
	{reads, "stat B/" + secret},
	{reads, "get B/" + secret + " - --at AT"},
	{reads, "watch B --after oldest --once"},
	{reads, "bucket policy B"},
	{alters, "cp -r ashlar://B/closed ashlar://OWN/copy"},
	{alters, "snapshot restore B AT"},
	{alters, "snapshot publish B snap published --accept-wider-access"},
	{alters, "website publish B"},
	{alters, "bucket fork B OWN-fork --accept-wider-access"},
	{writes, "undelete B/" + trashed},
}

// commandsWithoutTarget run once.
var commandsWithoutTarget = []string{"ls", "ls --deleted", "du", "bucket list", "job list", "status", "ls -r OWN/"}

func (w *world) runAsUser(args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), wait.Limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, *binary, args...)
	cmd.Dir, cmd.Env = w.machine.Dir, []string{"HOME=" + w.userHome}
	cluster.EndWithTest(cmd)
	return cmd.CombinedOutput()
}

func (v *visit) walkCommands(at *target, changes bool) {
	if !slices.Contains(v.fewTargets, at.bucket) {
		return
	}
	var lines []string
	for _, c := range commands {
		if v.sends(c.use, at, changes) {
			lines = append(lines, c.line)
		}
	}
	if !changes && at.bucket == v.fewTargets[0] {
		lines = append(lines, commandsWithoutTarget...)
	}
	fill := strings.NewReplacer("OWN", v.key.ownBucket(), "AT", versionText(at), "B", at.bucket)
	for _, line := range lines {
		_, _ = v.runCommand(fill.Replace(line))
	}
}

// runCommand runs a command with the key, and judges its output.
func (v *visit) runCommand(line string) ([]byte, error) {
	args := append(strings.Fields(line), "--use-key", filepath.Join(v.w.machine.Dir, v.key.id+".key"), "--connect-timeout", "1m")
	if !strings.HasPrefix(line, "get ") {
		args = append(args, "-o", "json")
	}
	out, err := v.w.runAsUser(args...)
	if v.judge("ashlar "+line, out); strings.Contains(string(out), "--help") {
		v.w.t.Errorf("the probe `ashlar %s` is not understood: %s", line, out)
	}
	return out, err
}
