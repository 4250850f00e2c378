package service

import (
	"bufio"
	"context"
	"io"
	"os/exec"
	"slices"
	"strings"

	"github.com/ashlar/ashlar/cmd/internal/app/config"
	"github.com/ashlar/ashlar/internal/security/atrest"
)

// maxRotationLog bounds the bytes of a log that are searched for the result of a rotation, from the server's start.
const maxRotationLog = 64 << 20

// rotation is what a server has logged about the rotation of its root key. The zero value means nothing.
type rotation struct {
	isComplete bool
	line       string
}

func (s *roleService) isRotating() bool { return s.once["old-root-key-file"] != "" }

// listRotationSettings returns what one start needs so that it logs the result of a rotation.
func (s *roleService) listRotationSettings() serviceSettings {
	level := config.EnvName("log-level")
	if !s.isRotating() || slices.Contains([]string{"", "debug", "info"}, strings.ToLower(s.wanted()[level])) {
		return nil
	}
	return serviceSettings{{name: level, value: "info"}}
}

// readRotation returns what the server has logged about the rotation since its last start.
func (s *roleService) readRotation(ctx context.Context) rotation {
	_, _ = runProgram(ctx, "journalctl", "--sync") // without it, the last lines may be missing
	args := []string{"--output", "cat", "_SYSTEMD_INVOCATION_ID=" + s.former.invocation}
	if !s.began.IsZero() {
		args = s.unit.selectLog(s.began)
	}
	journal := exec.CommandContext(ctx, "journalctl", args...)
	log, err := journal.StdoutPipe()
	if err != nil || journal.Start() != nil {
		return rotation{}
	}
	defer func() { _, _ = log.Close(), journal.Wait() }()
	return findRotation(io.LimitReader(log, maxRotationLog))
}

// findRotation prefers a warning, because each part of `ashlar server` may log its own result.
func findRotation(log io.Reader) (said rotation) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, maxRotationLog)
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.Contains(line, atrest.RotationIncomplete):
			return rotation{line: line}
		case strings.Contains(line, atrest.RotationComplete):
			said = rotation{isComplete: true, line: line}
		}
	}
	return said
}
